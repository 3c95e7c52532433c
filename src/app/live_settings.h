#pragma once

#include "app/settings/live_config.h"

namespace penumbra::app {

/// The level of --log-level, for the whole process.
void set_log_level(const Settings& settings);
/// Once, before there are threads.
void choose_log_format(const Settings& settings);

}  // namespace penumbra::app
