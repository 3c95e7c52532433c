#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/token_map.h"
#include "cql/protocol/rows.h"
#include "cql/schema/scylla_features.h"
#include "cql/types/token.h"
#include "cql/types/uuid.h"
#include "runtime/endpoint.h"

namespace penumbra::cluster {

/// The way to a node that cannot be dialled at its own address.
struct NodeRoute {
    HostPort address;
    std::string server_name = {};  ///< by which a gateway chooses the node; empty: the host's
    bool is_balanced = false;      ///< each connection leads to any node

    bool operator==(const NodeRoute&) const = default;
};

struct Node {
    Endpoint endpoint;  ///< its identity, and without a route also the address to dial
    cql::Uuid host_id;
    std::string datacenter;
    std::string rack;
    std::string release_version;
    std::vector<cql::Token> tokens;
    std::optional<NodeRoute> route = std::nullopt;
};

/// What a cluster says of itself, at one moment. Immutable once shared.
struct Topology {
    std::vector<Node> nodes;  ///< the one that was asked first; all data centres
    std::string local_datacenter;
    std::string cluster_name;
    std::string partitioner;
    cql::Uuid schema_version;
    bool is_scylla = false;
    std::string scylla_version;  ///< its own, of the node that was asked; release_version is the Cassandra it resembles
    cql::Rows system_local;      ///< as it came, for the virtual one
    bool has_peers_v2 = false;
    bool has_client_routes = false;  ///< system.client_routes was read for the nodes' routes
    cql::ProtocolVersion newest_version = cql::ProtocolVersion::v4;  ///< that every node speaks
    bool tablets = false;   ///< its nodes tell where tablets are, in payloads of responses
    TokenMapPtr token_map;  ///< of these nodes; null until the schema was read, or when the partitioner is not Murmur3
    Endpoint contact = {};  ///< where the first node was dialled
    /// The address that the first node advertises, if it responds only at `contact`.
    std::optional<Endpoint> bypassed = std::nullopt;
    /// Those that every ScyllaDB node supports. An upgraded node refuses a new feature until the last node has it.
    cql::Features features = {};

    /// Null if no node has this endpoint.
    const Node* node_at(const Endpoint& endpoint) const;
    /// All tokens, sorted.
    std::vector<cql::Token> ring() const;
    /// The oldest one of any node.
    std::string release_version() const;
    std::size_t local_node_count() const;
    bool is_murmur3() const { return partitioner.ends_with("Murmur3Partitioner"); }
};
using TopologyPtr = std::shared_ptr<const Topology>;

/// "4.1.9" < "5.0.5" by numbers, part by part.
bool version_less(const std::string& a, const std::string& b);

}  // namespace penumbra::cluster
