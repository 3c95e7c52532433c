#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "control/model/adjustment.h"
#include "control/model/migration.h"
#include "cql/schema/schema.h"
#include "schema/accepted_losses.h"

/// Decides which parts of the schemas must be suspended now, and which can be restored. Pure. The result depends only
/// on the present state, so a crash or a new leader needs no recovery.
///
/// - ScyllaDB refuses old timestamps in a table with CDC. So CDC and vector indexes are suspended while the table
///   awaits a copy. If applications depend on them there, that takes the operator's consent.
/// - With `defer_indexes`, indexes and views are dropped while a table that serves no reads awaits its first copy.
/// - A suspended `tombstone_gc` is restored at once.
/// - With tablets, ScyllaDB creates a table's Paxos table inside its first conditional write, which takes seconds. A
///   shadow gets no such write, so its Paxos tables are created after the copy.
namespace penumbra::control {

/// What one or more migrations do with the tables of a scope.
struct ScopeUse {
    const routing::Scope* scope = nullptr;
    routing::Phase phase = routing::Phase::source_only;
    bool awaits_copy = false;
    bool was_verified = false;
};
/// Migrations that differ only in their tenants share one entry. The entries point into `migrations`.
std::vector<ScopeUse> scope_uses(const std::map<routing::ScopeId, Migration>& migrations);

struct AdjustmentFacts {
    std::array<cql::SchemaPtr, 2> schemas = {};  ///< by Side; null if unknown
    routing::Phase default_phase = routing::Phase::source_only;
    routing::TenantColumns tenant_column = {};
    /// Called only if a table has something to suspend or restore, because it visits all migrations.
    std::function<std::vector<ScopeUse>()> uses = {};
    std::optional<ScopeUse> intent = std::nullopt;  ///< what a command is about to add to `uses`
    bool defer_indexes = false;
    schema::AcceptedLosses accepted = {};
    /// Tables of the target with other people's tenants, by keyspace and name. Their applications use every part.
    std::set<std::pair<std::string, std::string>> shared = {};
};

struct AdjustmentStep {
    Adjustment adjustment;
    bool suspends = false;  ///< the record is stored before the statement runs; otherwise it is removed afterwards
    std::string statement;  ///< empty: only the record is left
};

struct AdjustmentPlan {
    std::vector<AdjustmentStep> steps;
    std::vector<std::string> conflicts;  ///< why the intent must not be carried out
    std::vector<std::pair<routing::Side, cql::Table>> without_paxos;
};

/// Covers the tables of `only`, or all tables if it is null.
AdjustmentPlan plan_adjustments(const AdjustmentFacts& facts, const Adjustments& recorded, const routing::Scope* only);

/// The schema of `side` with its suspended parts. Gates and `schema diff` compare this one.
cql::SchemaPtr with_suspended_parts(const cql::SchemaPtr& schema, const cql::Schema& other, routing::Side side,
                                    const Adjustments& recorded);

}  // namespace penumbra::control
