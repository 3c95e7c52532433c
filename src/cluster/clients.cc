#include "cluster/clients.h"

#include <algorithm>
#include <set>

#include <boost/algorithm/string/predicate.hpp>
#include <fmt/format.h>
#include <fnmatch.h>

#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"
#include "cql/types/value.h"
#include "runtime/async.h"

namespace penumbra::cluster {

bool ClientName::matches(const std::string& pattern) const {
    const std::array names{user, address, driver, user + "@" + address};
    return std::ranges::any_of(
        names, [&](const std::string& name) { return ::fnmatch(pattern.c_str(), name.c_str(), 0) == 0; });
}

Task<Result<cql::Rows>> read_on_node(Session* session, Endpoint node, std::string select, Deadline by) {
    Bytes request;
    cql::encode_query(request, {}, select, {.consistency = cql::Consistency::one});
    std::optional<Endpoint> asked = node;
    AWAIT_VALUE(const auto reply, session->send_to(&asked, nullptr, std::move(request), {}, by));
    co_return cql::Rows::from_response(reply);
}

namespace {

void add_connections(const cql::Rows& rows, const std::string& own_mark, OtherClients& clients) {
    clients.listed += rows.size();
    for (const auto row : rows) {
        const auto text = [&](std::string_view column, std::string_view otherwise) {
            return std::string(row.has(column) ? text_of(row[column].bytes()) : otherwise);
        };
        ClientName client{text("username", "anonymous"),
                          cql::to_text(*cql::scalar(cql::TypeKind::inet), row["address"]),
                          text("driver_name", "unknown driver")};
        const auto mark = text("driver_version", "");
        if (client.driver == kDriverName && (mark == own_mark || mark == kCommandMark)) continue;
        // A connection cannot write before its login, and its name is not complete yet.
        const auto stage = text("connection_stage", "");
        if (boost::iequals(stage, "established") ||
            (boost::iequals(stage, "authenticating") && client.user == "anonymous"))
            continue;
        ++clients.connections[std::move(client)];
    }
}

}  // namespace

Task<OtherClients> read_other_clients(Session* session, TopologyPtr topology, std::string own_mark, Deadline by) {
    using Gap = OtherClients::Gap;
    if (!topology) co_return OtherClients{{}, 0, Gap::datacenter, "no node is known"};
    const auto& nodes = topology->nodes;
    const std::string table = session->is_scylla() ? "system.clients" : "system_views.clients";
    const auto select = "SELECT address, username, driver_name, driver_version, connection_stage FROM " + table;
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.reserve(nodes.size());
    for (const auto& node : nodes) reads.push_back(read_on_node(session, node.endpoint, select, by));
    const auto results = co_await when_all(std::move(reads));
    OtherClients clients;
    std::set<std::string> answered;
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        if (!results[i]) continue;
        answered.insert(nodes[i].datacenter);
        add_connections(*results[i], own_mark, clients);
    }
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        if (results[i]) continue;
        const auto& error = results[i].error();
        auto gap = answered.contains(nodes[i].datacenter) ? Gap::nodes : Gap::datacenter;
        if (cql::has_code(error, cql::ErrorCode::unauthorized) || cql::has_code(error, cql::ErrorCode::invalid))
            gap = Gap::refused;
        if (gap <= clients.gap) continue;
        clients.gap = gap;
        clients.problem = fmt::format("cannot read {} on {}: {}", table, to_string(nodes[i].endpoint), error.what);
    }
    clients.is_slow = clients.gap == Gap::datacenter && !answered.contains(topology->local_datacenter);
    co_return clients;
}

}  // namespace penumbra::cluster
