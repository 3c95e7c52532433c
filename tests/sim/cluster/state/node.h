#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "runtime/endpoint.h"
#include "sim/store/catalog.h"
#include "sim/store/data/replica.h"
#include "sim/store/release.h"

namespace penumbra::sim {

/// A row of system_views.clients.
struct ClientInfo {
    std::string_view stage = "established";
    std::string driver_name = {};
    std::string driver_version = {};
    std::int32_t protocol_version = 0;
    std::string user = {};  ///< empty before a login
    std::int64_t requests = 0;
};

/// The schema that a node keeps until it hears of the next change.
struct OlderSchema {
    SteadyTime until;
    Catalog catalog;
    std::size_t events;  ///< the size of ClusterState::events before that change
};

/// Each fault lasts until its time.
struct NodeFaults {
    SteadyTime misses_writes;
    SteadyTime delays_writes;
    SteadyTime misses_reads;
    SteadyTime overloaded;
    SteadyTime refuses_writes;
    Nanos write_delay{};
    Nanos schema_delay{};
    std::vector<OlderSchema> older_schemas;  ///< oldest first
};

/// A partition as it was before a write, for the loss of the commit log's tail.
struct Undo {
    SteadyTime at;
    cql::Uuid table;
    PartitionKey key;
    PartitionPtr before;
};

struct Node {
    cql::Uuid host_id;
    std::string datacenter;
    Release release = Release::v5_0;
    std::int32_t gossip_generation = 0;
    std::int64_t joined_at = 0;          ///< microseconds; it has no record of an earlier TRUNCATE
    bool is_up = true;                   ///< never outside the ring
    std::uint64_t connection_drops = 0;  ///< the calls of Cluster::drop_connections()
    Millis zone{};                       ///< how far its time zone is ahead of UTC
    NodeFaults faults;
    Replica replica;
    std::deque<Undo> recent_writes;  ///< oldest first
    std::map<Endpoint, ClientInfo> clients;
};

}  // namespace penumbra::sim
