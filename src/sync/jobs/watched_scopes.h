#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "sync/io/options.h"
#include "sync/replay/replay_scope.h"
#include "sync/rows/table_shape.h"

/// What the work without a job has in common. It serves all migrations with one read of a table.
namespace penumbra::sync {

using WatchedScopes = std::map<routing::ScopeId, ReplayScope>;

/// Adds what the journal knows of a scope's pending writes for `shadow`: see WorkOptions::oldest_owed.
using AskJournal = std::function<void(routing::ScopeId, routing::Side shadow, WorkOptions&)>;

struct WatchedClusters {
    GuardedSession source;
    GuardedSession target;
    LiveTraffic& traffic;
    RangeLock& range_lock;

    const GuardedSession& of(routing::Side side) const { return side == routing::Side::source ? source : target; }
    Pair pair_of(routing::ScopeId id, const ReplayScope& scope) const;
    /// Errc::not_found if a cluster lacks the table.
    Result<ShapePtr> shape_of(const std::string& keyspace, const std::string& table, const ReplayScope& scope) const;
};

/// The scopes that one scan of a table serves. It reads the union of their tenants.
struct ScopeGroup {
    using KeysByScope = std::map<routing::ScopeId, std::vector<RowKey>>;

    routing::Side primary = routing::Side::source;
    routing::Scope scope;
    routing::TenantColumns tenant_column;
    std::optional<routing::ScopeId> only;  ///< if the partition key does not tell the scope
    std::map<Bytes, routing::ScopeId> by_tenant;

    routing::ScopeId scope_of(const TableShape& shape, const RowKey& key) const {
        return only ? *only : by_tenant.at(shape.tenant_of(key.partition));
    }
    KeysByScope by_scope(const TableShape& shape, std::vector<RowKey> keys) const;
};

/// Groups the scopes that `takes_part`. Each of them must have rows in the table.
std::vector<ScopeGroup> groups_of(const cql::Table& table, const WatchedScopes& scopes,
                                  const std::function<bool(routing::ScopeId)>& takes_part);

}  // namespace penumbra::sync
