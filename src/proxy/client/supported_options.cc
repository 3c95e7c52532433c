#include "proxy/client/supported_options.h"

#include <fmt/format.h>

namespace penumbra::proxy {

namespace {

/// Empty for a proxy without peers.
Location location_for_peers(ShardServices& shard, const cluster::TopologyPtr& primary) {
    const auto& tables = shard.virtual_tables();
    if (tables.ring().nodes().size() == 1) return {};
    const cluster::Topology unknown;
    auto location = tables.location(tables.ring().self_index(), primary ? *primary : unknown);
    for (const auto side : routing::kSides)
        location.coordinators[static_cast<std::size_t>(side)] = local_datacenter(shard, side);
    return location;
}

}  // namespace

std::string_view local_datacenter(ShardServices& shard, routing::Side side) {
    const auto& topology = shard.pool(side).topology();
    return topology ? topology->local_datacenter : shard.context().cluster(side).options().local_datacenter;
}

void encode_supported(ShardServices& shard, Bytes& out, const cql::ResponseHead& head) {
    const auto topology = shard.context().cluster(shard.default_primary()).topology();
    std::string cql_version = "3.4.5";
    if (topology && !topology->system_local.empty()) {
        if (auto text = topology->system_local[0].text("cql_version")) cql_version = text.value();
    }
    std::vector<std::string> versions;
    for (const auto spoken : cql::kAllVersions) {
        if (spoken <= shard.newest_version())
            versions.push_back(fmt::format("{}/{}", static_cast<int>(spoken), cql::to_string(spoken)));
    }
    // No feature of only one cluster is offered. The proxy does the compression itself.
    cql::StringLists options{{"COMPRESSION", {"snappy", "lz4"}},
                             {"CQL_VERSION", {cql_version}},
                             {"PROTOCOL_VERSIONS", {versions.begin(), versions.end()}}};
    const auto location = location_for_peers(shard, topology);
    location.add_to(options);
    cql::encode_supported(out, head, options);
}

}  // namespace penumbra::proxy
