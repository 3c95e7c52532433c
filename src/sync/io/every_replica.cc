#include "sync/io/every_replica.h"

#include "sync/rows/schema_check.h"

namespace penumbra::sync {

std::optional<EveryReplica> plan_every_replica(const GuardedSession& cluster, routing::Side side,
                                               const routing::Scope& scope, const routing::TenantColumns& columns) {
    const auto schema = cluster.schema();
    if (!schema) return EveryReplica{.side = side};
    bool exceeds_quorum = false;
    bool are_three = true;
    for (const auto* table : tables_in_scope(*schema, scope, columns)) {
        const auto replicas = cluster.local_replicas(table->keyspace, cql::kMaxToken);
        // With tablets, `nodes` has every local node. A quorum of one still means a single replica.
        exceeds_quorum |= replicas.nodes.empty() || (replicas.quorum > 1 && replicas.nodes.size() > replicas.quorum);
        are_three &= replicas.nodes.size() == 3 && replicas.remote.empty();
    }
    if (!exceeds_quorum) return std::nullopt;
    return EveryReplica{.side = side, .are_three = are_three};
}

}  // namespace penumbra::sync
