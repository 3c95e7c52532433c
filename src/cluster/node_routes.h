#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/topology.h"

namespace penumbra::cluster {

/// A node with a route is known by this port if the cluster names none.
inline constexpr std::uint16_t kUsualPort = 9042;

/// Where the routes to a cluster's nodes come from. The first source that knows a node applies, in the order of the
/// members. Pure, except for `find_gateway`.
struct NodeRoutes {
    /// The rows of ScyllaDB's system.client_routes that have this connection id.
    struct PrivateLink {
        std::string connection_id;
        std::string host = {};  ///< replaces the rows' address, unless it is empty
    };

    std::map<std::string, HostPort> of_node = {};  ///< by host id or advertised address
    std::vector<PrivateLink> private_links = {};
    /// Returns some nodes behind a gateway that takes a host id as the TLS server name. It blocks.
    std::function<Result<std::vector<Node>>()> find_gateway = {};
    std::optional<HostPort> balancer = std::nullopt;

    /// Each entry is NODE=HOST[:PORT], any=HOST[:PORT] or client-routes=CONNECTION_ID[@HOST].
    static Result<NodeRoutes> parse(const std::vector<std::string>& entries);

    bool empty() const { return of_node.empty() && private_links.empty() && !find_gateway && !balancer; }

    /// The route of a node whose own `route` is what the cluster or its gateway said last.
    std::optional<NodeRoute> choose(const Node& node) const;
    /// Sets the route of each node. `published` has the rows of system.client_routes, and `control` is the route of the
    /// connection that read them. Routed nodes that advertise one address get endpoints of their own.
    void assign(std::vector<Node>& nodes, const cql::Rows& published, bool has_tls,
                const std::optional<NodeRoute>& control) const;
};

Node behind_gateway(const HostPort& gateway, const cql::Uuid& host_id);

}  // namespace penumbra::cluster
