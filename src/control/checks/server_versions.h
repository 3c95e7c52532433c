#pragma once

#include <string>
#include <vector>

#include "control/checks/preflight.h"

namespace penumbra::control {

/// What a cluster's versions mean for a move. `versions`: of its nodes, each once and the oldest first. Pure.
Finding about_versions(std::string about, bool is_scylla, const std::vector<std::string>& versions);

}  // namespace penumbra::control
