#pragma once

#include <memory>

#include "app/settings/settings.h"

namespace penumbra::app {

/// The level of --log-level, for the whole process.
void set_log_level(const Settings& settings);
/// Once, before there are threads.
void choose_log_format(const Settings& settings);

/// The same flags, environment and file, read anew. Any thread but a shard: it reads files.
Result<std::unique_ptr<Settings>> read_again(const Settings& settings);

}  // namespace penumbra::app
