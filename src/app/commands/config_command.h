#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "app/settings/settings.h"
#include "cli/environment/surroundings.h"

namespace penumbra::app {

/// What can be wrong with settings beyond their types and limits, without asking a cluster: addresses, certificates,
/// the login map, memory.
Status check_settings(const Settings& settings);

/// `penumbra config check|show|explain|reference|example`; `args` are the words behind `config`. The exit status: 0 all
/// is right, 1 the file has mistakes, 2 wrong usage.
int run_config(const cli::Surroundings& around, const std::vector<std::string>& args, std::ostream& out,
               std::ostream& err);

}  // namespace penumbra::app
