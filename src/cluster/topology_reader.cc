#include "cluster/topology_reader.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/refused_services.h"
#include "cluster/ring_members.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

Result<Node> read_node(const cql::Row& row, const Endpoint& fallback) {
    Node node;
    node.endpoint = fallback;
    if (auto host_id = row.uuid("host_id")) node.host_id = host_id.value();
    if (auto dc = row.text("data_center")) node.datacenter = dc.value();
    if (auto rack = row.text("rack")) node.rack = rack.value();
    if (auto version = row.text("release_version")) node.release_version = version.value();
    TRY(auto tokens, row.texts("tokens"));
    for (const auto& text : tokens) {
        char* end = nullptr;
        const auto token = std::strtoll(text.c_str(), &end, 10);
        if (*end != '\0')
            return fail(Errc::unsupported, fmt::format("token '{}' is not a Murmur3Partitioner token", text));
        node.tokens.emplace_back(token);
    }
    return node;
}

/// Empty for Cassandra, and for a peer that has not announced its features yet.
cql::Features features_in(const cql::Row& row) {
    cql::Features features;
    std::istringstream names(row.text("supported_features").value_or(""));
    for (std::string one; std::getline(names, one, ',');) features.insert(one);
    return features;
}

/// Where a peer takes clients: native_address of peers_v2, rpc_address of peers; 0.0.0.0 means the peer's own address.
std::optional<Endpoint> peer_endpoint(const cql::Row& row, std::uint16_t default_port) {
    auto port = default_port;
    if (auto native = row.int32("native_port")) port = static_cast<std::uint16_t>(native.value());
    for (const auto* column : {"native_address", "rpc_address", "peer", "broadcast_address"}) {
        const auto cell = row[column];
        if (!cell.has_value()) continue;
        if (std::ranges::all_of(cell.bytes(), [](Byte b) { return b == 0; })) continue;
        if (auto endpoint = Endpoint::from_address(cell.bytes(), port)) return endpoint.value();
    }
    return std::nullopt;
}

}  // namespace

Task<Result<std::shared_ptr<Topology>>> TopologyReader::load(TopologyPtr before) {
    auto topology = std::make_shared<Topology>();
    AWAIT_OK(read_local(topology.get()));
    AWAIT_OK(read_peers(topology.get()));
    // LOCAL_QUORUM must keep its replicas when the control connection moves to another data centre.
    if (before && std::ranges::count(topology->nodes, before->local_datacenter, &Node::datacenter) > 0)
        topology->local_datacenter = before->local_datacenter;
    if (!options_.local_datacenter.empty()) topology->local_datacenter = options_.local_datacenter;
    std::set<std::string> centers;
    for (const auto& one : topology->nodes) {
        centers.insert(one.datacenter);
        // The node that was asked may be ahead of others in a rolling upgrade (v5 came with Cassandra 4.0).
        if (!topology->is_scylla && version_less(one.release_version, "4.0"))
            topology->newest_version = std::min(topology->newest_version, cql::ProtocolVersion::v4);
    }
    if (!centers.contains(topology->local_datacenter)) {
        co_return fail(Errc::invalid_argument, fmt::format("the {} cluster has no data centre '{}', only {}", name(),
                                                           topology->local_datacenter, fmt::join(centers, ", ")));
    }
    co_return topology;
}

Task<Status> TopologyReader::read_local(Topology* topology) {
    const auto supported = control_.get()->supported();
    topology->is_scylla = supported.is_scylla;
    topology->tablets = supported.tablets_routing;
    topology->newest_version = supported.newest;

    AWAIT_VALUE(auto local, control_.read("SELECT * FROM system.local WHERE key='local'"));
    if (local.empty()) co_return fail(Errc::malformed, fmt::format("system.local of the {} cluster is empty", name()));
    const auto me = local[0];
    if (auto text = me.text("cluster_name")) topology->cluster_name = text.value();
    CO_TRY(check_service(topology->cluster_name));
    if (auto text = me.text("partitioner")) topology->partitioner = text.value();
    // Before its tokens are read, which are no numbers on some.
    if (!topology->is_murmur3()) {
        co_return fail(Errc::conflict, fmt::format("the {} cluster uses {}; only Murmur3Partitioner is supported",
                                                   name(), topology->partitioner));
    }
    CO_TRY(auto node, read_node(me, control_.get()->peer()));
    // The tables of system_schema came with Cassandra 3.0.
    if (!node.release_version.empty() && version_less(node.release_version, "3.0")) {
        co_return fail(Errc::conflict,
                       fmt::format("it runs Cassandra {}. Penumbra requires Cassandra 3.0 or later: upgrade the "
                                   "cluster first",
                                   node.release_version));
    }
    topology->local_datacenter = node.datacenter;
    topology->nodes.push_back(node);
    if (auto id = me.uuid("schema_version")) topology->schema_version = id.value();
    if (topology->is_scylla) {
        topology->features = features_in(me);
        // ScyllaDB alone has the table, and not in every version.
        const auto versions = co_await control_.read("SELECT version FROM system.versions WHERE key='local'");
        if (versions && !versions.value().empty()) {
            if (auto text = versions.value()[0].text("version")) topology->scylla_version = text.value();
        }
    }
    topology->system_local = std::move(local);
    co_return ok();
}

Task<Status> TopologyReader::read_peers(Topology* topology) {
    const auto own_id = topology->nodes.front().host_id;
    // With routes, the socket's peer says nothing about any node's own address.
    const bool has_routes = !options_.routes.empty();
    const auto port = has_routes ? kUsualPort : control_.get()->peer().port();
    auto peers_read = co_await control_.read("SELECT * FROM system.peers_v2");
    topology->has_peers_v2 = peers_read.has_value();
    if (!peers_read) peers_read = co_await control_.read("SELECT * FROM system.peers");
    CO_TRY(auto peers, std::move(peers_read));
    co_await find_former_peers(topology, &peers);
    for (const auto& row : peers) {
        const auto endpoint = peer_endpoint(row, port);
        if (!endpoint || (!has_routes && *endpoint == control_.get()->peer()) || is_former_peer(row)) continue;
        auto peer = read_node(row, *endpoint);
        // A row without tokens is a node that is joining or was never cleaned up: no driver uses it either.
        if (!peer || peer.value().tokens.empty() || (has_routes && peer.value().host_id == own_id)) continue;
        topology->nodes.push_back(peer.value());
        if (const auto supported = features_in(row); !supported.empty())
            std::erase_if(topology->features, [&](const auto& one) { return !supported.contains(one); });
    }
    const auto own_port = topology->nodes.size() > 1 ? topology->nodes.back().endpoint.port() : port;
    AWAIT_OK(locate_nodes(topology, peer_endpoint(topology->system_local[0], own_port)));
    control_.get()->stands_for(topology->nodes.front().endpoint);
    co_return ok();
}

Task<Status> TopologyReader::locate_nodes(Topology* topology, std::optional<Endpoint> advertised) {
    const auto& routes = options_.routes;
    const auto contact = topology->contact = control_.get()->peer();
    auto& own = topology->nodes.front();
    if (!routes.empty()) {
        cql::Rows published;
        if (!routes.private_links.empty()) {
            auto read = co_await control_.read("SELECT * FROM system.client_routes");
            // Without the table there is no connection over which `check` could list the user's permissions.
            if (!read && cql::has_code(read.error(), cql::ErrorCode::unauthorized)) {
                read.error().what +=
                    fmt::format(". Run as an administrator: GRANT SELECT ON TABLE system.client_routes TO {};",
                                cql::quote_identifier(options_.pool.credentials.username));
            }
            CO_TRY(published, std::move(read));
            topology->has_client_routes = true;
        }
        own.endpoint = advertised.value_or(contact);
        routes.assign(topology->nodes, published, options_.pool.tls != nullptr, control_.get()->options().route);
    }
    if (own.route) co_return ok();
    // A contact point may be a load balancer, which leads to another node with each connection.
    if (advertised && advertised->host() != contact.host() && topology->nodes.size() > 1) {
        if (reached_ == std::pair(*advertised, own.host_id)) {
            own.endpoint = *advertised;
            co_return ok();
        }
        Node direct;
        direct.endpoint = *advertised;
        auto opened = co_await dialer_.open(std::move(direct));
        if (opened) {
            const auto by = Deadline::in(Shard::here().clock(), options_.pool.connect_timeout);
            const auto found = co_await opened.value()->host_id(by);
            Shard::here().dispose(std::move(opened).value());
            if (found && found.value() == own.host_id) {
                reached_.emplace(*advertised, own.host_id);
                own.endpoint = *advertised;
                co_return ok();
            }
        }
        topology->bypassed = advertised;
    }
    if (own.endpoint != contact) own.route = NodeRoute{{contact.host(), contact.port()}, {}, true};
    co_return ok();
}

Task<void> TopologyReader::find_former_peers(const Topology* topology, const cql::Rows* peers) {
    std::set<Bytes> found;
    if (const auto select = peers->empty() ? std::nullopt : select_gossip(*topology)) {
        // Without the right to read it, every peer counts.
        const auto gossip = co_await control_.read(std::string(*select));
        if (gossip) found = peers_outside_ring(*peers, gossip.value());
    }
    for (const auto& address : found) {
        const auto peer = Endpoint::from_address(address, 0);
        if (!peer || former_peers_.contains(address)) continue;
        log_.warn("system.peers lists a node that is not in the ring; Penumbra ignores it",
                  {kv("cluster", name()), kv("peer", peer.value().host())});
    }
    former_peers_ = std::move(found);
}

bool TopologyReader::is_former_peer(const cql::Row& row) const {
    return !former_peers_.empty() && row.has("peer") && former_peers_.contains(copy_of(row["peer"].bytes()));
}

Task<Result<SchemaVersions>> TopologyReader::read_schema_versions(TopologyPtr known) {
    const auto major_of = [](const std::string& release) { return release.substr(0, release.find('.')); };
    const bool has_two_releases =
        known && std::ranges::any_of(known->nodes, [&](const Node& node) {
            return major_of(node.release_version) != major_of(known->nodes.front().release_version);
        });
    const auto* columns = has_two_releases ? "release_version, schema_version" : "schema_version";
    // Both of the same node, hence over the control connection: a node's peers are all but itself.
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.push_back(control_.read(fmt::format("SELECT {} FROM system.local WHERE key='local'", columns)));
    reads.push_back(
        control_.read(fmt::format("SELECT {}{} FROM system.peers", former_peers_.empty() ? "" : "peer, ", columns)));
    auto results = co_await when_all(std::move(reads));
    CO_TRY(const auto local, std::move(results[0]));
    CO_TRY(const auto peers, std::move(results[1]));
    SchemaVersions versions;
    std::string own_major;
    for (const auto* rows : {&local, &peers}) {
        for (const auto row : *rows) {
            const auto version = row.uuid("schema_version");
            if (!version || (rows == &peers && is_former_peer(row))) continue;
            const auto its_major =
                has_two_releases ? major_of(row.text("release_version").value_or("")) : std::string();
            if (rows == &local) {
                versions.here = version.value();
                own_major = its_major;
            }
            if (its_major != own_major) continue;
            versions.all.insert(version.value());
        }
    }
    co_return versions;
}

}  // namespace penumbra::cluster
