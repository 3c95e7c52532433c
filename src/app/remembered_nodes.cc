#include "app/remembered_nodes.h"

#include <fstream>
#include <set>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace penumbra::app {

namespace {

std::string contacts_line(const std::vector<HostPort>& contact_points) {
    std::set<std::string> names;
    for (const auto& contact : contact_points) names.insert(fmt::format("{}:{}", contact.host, contact.port));
    return fmt::to_string(fmt::join(names, " "));
}

}  // namespace

std::string nodes_text(const std::vector<HostPort>& contact_points, const cluster::Topology& topology) {
    std::set<std::string> lines;
    for (const auto& node : topology.nodes) {
        if (node.datacenter != topology.local_datacenter) continue;
        const auto route = node.route && !node.route->is_balanced
                               ? fmt::format(" {} {}", to_string(node.route->address), node.route->server_name)
                               : "";
        lines.insert(fmt::format("{} {}{}\n", to_string(node.endpoint), to_string(node.host_id), route));
    }
    return fmt::format("{}\n{}", contacts_line(contact_points), fmt::join(lines, ""));
}

std::filesystem::path nodes_file(const std::filesystem::path& directory, std::string_view cluster) {
    return directory / fmt::format("nodes-{}", cluster);
}

cluster::TopologyPtr remembered_nodes(const std::filesystem::path& file, const std::vector<HostPort>& contact_points) {
    std::ifstream in(file);
    if (std::string first; !std::getline(in, first) || first != contacts_line(contact_points)) return nullptr;
    auto topology = std::make_shared<cluster::Topology>();
    for (std::string line; std::getline(in, line);) {
        std::string address, id, via, server_name;
        std::istringstream(line) >> address >> id >> via >> server_name;
        const auto endpoint = Endpoint::parse(address);
        const auto host_id = cql::Uuid::parse(id);
        if (!endpoint || !host_id) continue;
        topology->nodes.push_back({endpoint.value(), host_id.value(), {}, {}, {}, {}});
        if (const auto route = HostPort::parse(via))
            topology->nodes.back().route = cluster::NodeRoute{route.value(), server_name};
    }
    return topology->nodes.empty() ? nullptr : topology;
}

}  // namespace penumbra::app
