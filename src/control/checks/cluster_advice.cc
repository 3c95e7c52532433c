#include "control/checks/cluster_advice.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/plural.h"
#include "control/model/listing.h"
#include "control/model/replica_counts.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kMostNamed = 12;

/// 0 if the number is not known.
std::int64_t replicas_in(const cql::Schema& schema, const std::string& keyspace, const std::string& datacenter) {
    const auto found = schema.keyspaces().find(keyspace);
    if (found == schema.keyspaces().end()) return 0;
    auto counts = replica_counts(found->second);
    return counts.contains(datacenter) ? counts[datacenter] : counts["replication_factor"];
}

}  // namespace

std::vector<std::string> node_advice(routing::Side side, const cluster::Topology& topology,
                                     std::vector<ClusterStatus::Down> down) {
    const auto has_route = [&topology](const auto& is_meant) {
        return std::ranges::any_of(topology.nodes,
                                   [&](const auto& node) { return node.route && is_meant(*node.route); });
    };
    const bool has_gateway = has_route([](const auto& route) { return !route.server_name.empty(); });
    const auto name = routing::to_string(side);
    std::vector<std::string> advice;
    if (topology.bypassed) down.push_back({to_string(*topology.bypassed), "it responds only at the contact point"});
    if (!down.empty()) {
        std::vector<std::string> nodes;
        nodes.reserve(down.size());
        for (const auto& one : down) nodes.push_back(fmt::format("{} ({})", one.node, one.why));
        advice.push_back(
            fmt::format("the {} advertises nodes that do not respond: {}", name, first_names(nodes, kMostNamed, "; ")));
        if (!has_gateway) {
            advice.back() += fmt::format(
                ". If they are up, give --{}-routes the way to them: ADDRESS=HOST:PORT for each node, any=HOST:PORT "
                "for a load balancer{}",
                name, topology.is_scylla ? ", or client-routes=CONNECTION_ID for Private Link" : "");
        }
    }
    if (const auto nodes = topology.local_node_count();
        nodes > 1 && !topology.bypassed && has_route([](const auto& route) { return route.is_balanced; })) {
        advice.push_back(fmt::format(
            "the {0} is behind a load balancer, so Penumbra connects until it meets the node that it wants. Each "
            "connection can cost {1} logins or more, and a node that is down causes further ones. Requests take a hop "
            "through the balancer. A port for each node in --{0}-routes saves the logins",
            name, nodes));
    }
    if (has_gateway) {
        advice.push_back(
            fmt::format("the {} has a bundle, and Astra refuses writes at ANY, ONE and LOCAL_ONE. If applications use "
                        "these levels, set --shadow-consistency local_quorum, and change them before Astra is the "
                        "primary",
                        name));
    }
    return advice;
}

std::vector<std::string> target_advice(const cql::Schema& source, const std::vector<const cql::Table*>& held) {
    std::set<std::string> apart, shared;
    std::vector<std::string> tables;
    for (const auto* table : held) {
        const bool is_shared = source.has_keyspace(table->keyspace);
        (is_shared ? shared : apart).insert(table->keyspace);
        if (is_shared) tables.push_back(table->cql_name());
    }
    std::vector<std::string> advice;
    if (!apart.empty()) {
        advice.push_back("the target already has keyspaces that the source lacks, and Penumbra leaves them alone: " +
                         first_names({apart.begin(), apart.end()}, kMostNamed));
    }
    if (!shared.empty()) {
        advice.push_back(fmt::format(
            "the target already holds tables in keyspaces that the source has too: {}. If such a keyspace is somebody "
            "else's, give yours another name there with --map-keyspace {}=NEW_NAME. A table with other people's rows "
            "allows only migrations of named tenants, so others must leave it out with --exclude-table",
            first_names(tables, kMostNamed), *shared.begin()));
    }
    return advice;
}

std::vector<std::string> fewer_replicas(const ClusterView& primary, const ClusterView& shadow,
                                        const std::set<std::string>& keyspaces) {
    std::vector<std::string> texts;
    const auto on_primary = primary.schema();
    const auto on_shadow = shadow.schema();
    if (!on_primary || !on_shadow) return texts;
    const auto primary_datacenter = primary.status().local_datacenter;
    const auto shadow_datacenter = shadow.status().local_datacenter;
    for (const auto& keyspace : keyspaces) {
        const auto wanted = replicas_in(*on_primary, keyspace, primary_datacenter);
        const auto count = replicas_in(*on_shadow, keyspace, shadow_datacenter);
        if (count == 0 || count >= wanted) continue;
        texts.push_back(fmt::format("keyspace {} has {} instead of {}, so it survives the loss of fewer nodes",
                                    keyspace, plural(static_cast<std::uint64_t>(count), "replica"), wanted));
    }
    return texts;
}

}  // namespace penumbra::control
