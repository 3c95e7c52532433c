#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "runtime/endpoint.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

/// What one client request did to one partition.
struct Change {
    enum class Kind : std::uint8_t { write, truncate, read_repair };

    Kind kind = Kind::write;
    Endpoint client;
    std::string statement;  ///< of a BATCH message: its statements, separated by "; "
    std::string keyspace;
    std::string table;
    std::vector<cql::Cell> partition_key;  ///< one value for each column; empty for TRUNCATE
    /// `SELECT *` of the partition, merged over all replicas. For TRUNCATE, of the whole table. A read repair only
    /// copies between replicas, so its `before` and `after` are equal.
    ResultSet before;
    ResultSet after;
};

struct Observer {
    /// Selects the clients whose changes are reported. Empty: all clients.
    std::function<bool(const Endpoint& client)> wants;
    /// Called when the first replica applies a write, which may be long after the request. It may call
    /// Cluster::read() and Cluster::catalog(), but nothing that changes the cluster.
    std::function<void(const Change&)> on_change;
};

}  // namespace penumbra::sim
