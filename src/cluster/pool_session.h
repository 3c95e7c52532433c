#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/bounded_cache.h"
#include "cluster/identity.h"
#include "cluster/partition_pace.h"
#include "cluster/session.h"
#include "cluster/table_route.h"
#include "runtime/endpoint.h"

namespace penumbra::cluster {

class Cluster;
class Pool;

/// What a shard's sessions know of one statement that they prepared.
struct SessionStatement {
    struct Ids {
        Bytes id;
        Bytes result_metadata_id;  ///< v5
    };
    /// What the node knows it by: nodes of one version agree, those of a cluster in the middle of an upgrade may not.
    const Ids& on(const Endpoint& node) const;
    void set(const Endpoint& node, Ids ids);

    Ids first;  ///< of the node that was asked first
    std::vector<std::pair<Endpoint, Ids>> others;
    std::vector<std::uint16_t> key_columns;
    TableRoutePtr table;
};

/// Shared by the sessions of one shard.
struct SessionStatements {
    using Ptr = std::shared_ptr<SessionStatement>;

    PartitionPace pace;
    /// By version, keyspace and text.
    BoundedCache<std::string, Ptr> by_key{capacities().background_statements, Capacity::background_statements};
};

/// See Cluster::record_session() for `reads_record`.
std::unique_ptr<Session> make_pool_session(Cluster& cluster, Pool& pool, SessionStatements& statements, LoginPtr login,
                                           bool reads_record = false);

}  // namespace penumbra::cluster
