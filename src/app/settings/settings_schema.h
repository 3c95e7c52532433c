#pragma once

#include <string>

namespace penumbra::app {

/// The JSON Schema of a settings file with dotted names, one setting a line. JSON Schema cannot compare durations or
/// sizes, so their limits are in `x-minimum` and `x-maximum`. `x-live` marks live settings.
std::string settings_schema();

}  // namespace penumbra::app
