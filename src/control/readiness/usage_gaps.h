#pragma once

#include <optional>
#include <string>
#include <vector>

#include "control/model/workflow.h"
#include "proxy/stats/usage.h"

/// Closes the gates whose evidence did not fit into the Usage.
namespace penumbra::control {

void add_statement_gaps(GateResult& statements_ready, const std::vector<proxy::UsageGap>& gaps);

/// A gap of permissions is harmless if no role at all loses a right. `losers` are the users that would, or nothing if
/// the roles cannot be listed.
void add_user_gaps(GateResult& users_ready, const std::vector<proxy::UsageGap>& gaps, routing::Side next_primary,
                   const std::optional<std::vector<std::string>>& losers);

}  // namespace penumbra::control
