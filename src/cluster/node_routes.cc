#include "cluster/node_routes.h"

#include <limits>

#include <fmt/format.h>

namespace penumbra::cluster {

namespace {

/// The host id as an IPv6 address. It only names the node, and nothing dials it.
Endpoint endpoint_of_host_id(const cql::Uuid& host_id) {
    return Endpoint::from_address(host_id.view(), kUsualPort).value();
}

/// The one spelling of a host id or an address.
Result<std::string> node_key(std::string_view text) {
    if (const auto host_id = cql::Uuid::parse(text)) return to_string(host_id.value());
    if (const auto address = cql::InetAddress::parse(text))
        return Endpoint::from_address(address.value().view(), 0).value().host();
    return fail(Errc::invalid_argument,
                fmt::format("'{}' is not a node's IP address without a port, a host id, any or client-routes", text));
}

Status add_route(NodeRoutes& routes, std::string_view entry) {
    const auto sign = entry.find('=');
    if (sign == std::string_view::npos) return fail(Errc::invalid_argument, "expected NODE=HOST:PORT");
    const auto key = entry.substr(0, sign);
    const auto value = entry.substr(sign + 1);
    if (key == "client-routes") {
        const auto at = value.find('@');
        if (value.empty() || at == 0 || value.ends_with('@'))
            return fail(Errc::invalid_argument, "expected client-routes=CONNECTION_ID[@HOST]");
        routes.private_links.push_back({std::string(value.substr(0, at))});
        if (at != std::string_view::npos) routes.private_links.back().host = value.substr(at + 1);
        return ok();
    }
    TRY(const auto address, HostPort::parse(value, kUsualPort));
    if (address.port == 0) return fail(Errc::invalid_argument, "port 0 is invalid");
    bool is_new = false;
    if (key == "any") {
        is_new = !std::exchange(routes.balancer, address);
    } else {
        TRY(const auto node, node_key(key));
        is_new = routes.of_node.emplace(node, address).second;
    }
    if (!is_new) return fail(Errc::invalid_argument, fmt::format("{} has two routes", key));
    return ok();
}

std::optional<NodeRoute> published_route(const NodeRoutes::PrivateLink& link, const cql::Rows& rows,
                                         const cql::Uuid& host_id, bool has_tls) {
    for (const auto row : rows) {
        const auto node = row.uuid("host_id");
        if (!node || node.value() != host_id || text_of(row["connection_id"].bytes()) != link.connection_id) continue;
        // Either port may be null.
        const auto port = row.int32(has_tls ? "tls_port" : "port");
        const auto host = link.host.empty() ? std::string(text_of(row["address"].bytes())) : link.host;
        if (port && port.value() > 0 && port.value() <= std::numeric_limits<std::uint16_t>::max() && !host.empty())
            return NodeRoute{{host, static_cast<std::uint16_t>(port.value())}};
    }
    return std::nullopt;
}

}  // namespace

Node behind_gateway(const HostPort& gateway, const cql::Uuid& host_id) {
    return {endpoint_of_host_id(host_id), host_id, {}, {}, {}, {}, NodeRoute{gateway, to_string(host_id)}};
}

Result<NodeRoutes> NodeRoutes::parse(const std::vector<std::string>& entries) {
    NodeRoutes routes;
    for (const auto& entry : entries) {
        if (const auto added = add_route(routes, entry); !added)
            return fail(added.error().in(fmt::format("'{}'", entry)));
    }
    return routes;
}

std::optional<NodeRoute> NodeRoutes::choose(const Node& node) const {
    for (const auto& key : {to_string(node.host_id), node.endpoint.host()}) {
        if (const auto found = of_node.find(key); found != of_node.end()) return NodeRoute{found->second};
    }
    if (node.route && (find_gateway || !private_links.empty())) return node.route;
    if (balancer) return NodeRoute{*balancer, {}, true};
    return std::nullopt;
}

void NodeRoutes::assign(std::vector<Node>& nodes, const cql::Rows& published, bool has_tls,
                        const std::optional<NodeRoute>& control) const {
    std::map<Endpoint, std::size_t> nodes_at;
    for (auto& node : nodes) {
        for (const auto& link : private_links) {
            if (!node.route) node.route = published_route(link, published, node.host_id, has_tls);
        }
        if (find_gateway && control) node.route = behind_gateway(control->address, node.host_id).route;
        node.route = choose(node);
        ++nodes_at[node.endpoint];
    }
    for (auto& node : nodes) {
        if (node.route && nodes_at[node.endpoint] > 1) node.endpoint = endpoint_of_host_id(node.host_id);
    }
}

}  // namespace penumbra::cluster
