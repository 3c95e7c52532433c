#pragma once

#include <string>

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"

namespace penumbra::control {

/// What an auditor's report requires and what may change after `complete`: the build, the clusters, the tables and the
/// rules in force. It is a JSON object with those members of the schema Report in src/admin/openapi.json.
std::string completion_facts(const routing::Scope& scope, const CoordinatorOptions& options,
                             const Surroundings& surroundings);

}  // namespace penumbra::control
