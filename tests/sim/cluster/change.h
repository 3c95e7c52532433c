#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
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
    std::string user = {};     ///< empty without passwords
    bool is_fleeting = false;  ///< a second later, the rows are as they would be without this write
};

/// One page that a client has read from a user table or a view.
struct Read {
    Endpoint client;
    std::string statement;
    std::string keyspace;
    std::string table;
    bool is_range = false;  ///< the statement does not name its partitions
    std::size_t rows = 0;   ///< of the result
    /// The statement's token range is a single token.
    bool is_one_token = false;
};

/// Each member may be empty.
struct Observer {
    /// Selects the clients whose changes and reads are reported. Empty: all clients.
    std::function<bool(const Endpoint& client)> wants = {};
    /// Called when the first replica applies a write, which may be long after the request. It may call
    /// Cluster::read() and Cluster::catalog(), but nothing that changes the cluster.
    std::function<void(const Change&)> on_change = {};
    /// Called when a SELECT succeeds, before any delay of its answer. It may call the same functions.
    std::function<void(const Read&)> on_read = {};
    /// Called for the writes of all clients, when the user's permissions allow one.
    std::function<void(std::string_view user, std::string_view statement)> on_allowed = {};
};

}  // namespace penumbra::sim
