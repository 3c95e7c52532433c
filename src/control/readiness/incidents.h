#pragma once

#include <vector>

#include "control/model/workflow.h"
#include "proxy/stats/usage.h"

namespace penumbra::control {

/// Closes the gate statements_ready for each incident that is held against `next_primary`.
void add_incidents(GateResult& gate, const std::vector<proxy::Incident>& incidents, routing::Side next_primary);

}  // namespace penumbra::control
