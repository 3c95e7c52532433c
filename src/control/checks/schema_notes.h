#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "control/checks/preflight.h"
#include "control/schema_adjuster.h"
#include "cql/schema/schema.h"
#include "routing/scope.h"

/// What `penumbra check` and the gate `schemas_agree` say besides the differences of the schemas.
namespace penumbra::control {

/// Names the tables with CDC on the target, and says what their readers must do. Empty if there are none.
std::string cdc_advice(const std::vector<const cql::Table*>& tables, const cql::Schema& source,
                       const cql::Schema& target);

/// What would close `schemas_agree` for a reverse.
struct WayBack {
    std::vector<std::string> problems;     ///< of tables that both clusters have
    std::vector<std::string> target_only;  ///< tables in scope that the source lacks
};
WayBack check_way_back(const cql::Schema& source, const cql::Schema& target, const routing::Scope& scope,
                       const routing::TenantColumns& tenant_column);

/// Closes `schemas_agree` for a lost protection or side effect, a conflict over a suspended part or a blocked way back.
/// Otherwise adds the advice. A move without that gate gets it only if it is closed.
void amend_schema_gate(std::vector<GateResult>& gates, const SchemaAdjuster& adjuster, const Migration& migration,
                       Move move, const routing::TenantColumns& tenant_column);
/// The same for `penumbra check`, and the suspended parts. Leaves out what has nothing to report.
std::vector<Finding> schema_findings(const SchemaAdjuster& adjuster, const std::vector<const cql::Table*>& tables);

}  // namespace penumbra::control
