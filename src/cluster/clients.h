#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/client_name.h"
#include "cluster/session.h"
#include "cluster/topology.h"

namespace penumbra::cluster {

struct OtherClients {
    /// What the list lacks, the gravest last.
    enum class Gap : std::uint8_t {
        none,
        nodes,       ///< some have not answered
        datacenter,  ///< none of its nodes has answered
        refused,     ///< a node lacks the table, or does not let Penumbra read it
    };

    std::map<ClientName, std::size_t> connections;
    std::size_t listed = 0;  ///< all connections, with Penumbra's own
    Gap gap = Gap::none;
    std::string problem;   ///< the cause of the gap
    bool is_slow = false;  ///< no node of the local data centre has answered, and none has refused
};

/// Asks each node for its connections. It leaves out those of Penumbra's commands, and those with this
/// ConnectionOptions::mark.
Task<OtherClients> read_other_clients(Session* session, TopologyPtr topology, std::string own_mark, Deadline by);

/// Runs a SELECT of a table that describes one node.
Task<Result<cql::Rows>> read_on_node(Session* session, Endpoint node, std::string select, Deadline by);

}  // namespace penumbra::cluster
