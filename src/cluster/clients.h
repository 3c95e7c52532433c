#pragma once

#include <map>
#include <string>
#include <vector>

#include "cluster/session.h"

namespace penumbra::cluster {

struct ClientName {
    std::string user;
    std::string address;
    std::string driver;
    auto operator<=>(const ClientName&) const = default;

    /// `pattern` is a user, an address or a driver, or USER@ADDRESS. It may contain `*`.
    bool matches(const std::string& pattern) const;
};

struct OtherClients {
    std::map<ClientName, std::size_t> connections;
    std::string problem;  ///< why the list may be incomplete; empty if every node answered
};

/// Asks each node for its connections, and leaves out those of Penumbra.
Task<OtherClients> read_other_clients(Session* session, std::vector<Endpoint> nodes, Deadline by);

/// Runs a SELECT of a table that describes one node.
Task<Result<cql::Rows>> read_on_node(Session* session, Endpoint node, std::string select, Deadline by);

}  // namespace penumbra::cluster
