#pragma once

#include "app/settings/settings.h"

namespace penumbra::app {

/// Fails if a setting requires another one, or another value of it.
Status check_combinations(const Settings& settings);

}  // namespace penumbra::app
