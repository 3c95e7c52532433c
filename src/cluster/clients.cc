#include "cluster/clients.h"

#include <algorithm>

#include <fmt/format.h>
#include <fnmatch.h>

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

Task<OtherClients> read_other_clients(Session* session, std::vector<Endpoint> nodes, Deadline by) {
    const std::string table = session->is_scylla() ? "system.clients" : "system_views.clients";
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.reserve(nodes.size());
    for (const auto& node : nodes)
        reads.push_back(
            read_on_node(session, node, "SELECT address, username, driver_name, connection_stage FROM " + table, by));
    const auto results = co_await when_all(std::move(reads));
    OtherClients clients;
    if (nodes.empty()) clients.problem = "no node is known";
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (!results[i]) {
            clients.problem =
                fmt::format("cannot read {} on {}: {}", table, to_string(nodes[i]), results[i].error().what);
            continue;
        }
        for (const auto row : results[i].value()) {
            const auto text = [&](std::string_view column, std::string_view otherwise) {
                return std::string(row.has(column) ? text_of(row[column].bytes()) : otherwise);
            };
            const auto stage = text("connection_stage", "");
            const auto driver = text("driver_name", "unknown driver");
            if (driver == "Penumbra" || stage == "established" || stage == "ESTABLISHED") continue;  // no STARTUP yet
            ++clients.connections[{text("username", "anonymous"),
                                   cql::to_text(*cql::scalar(cql::TypeKind::inet), row["address"]), driver}];
        }
    }
    co_return clients;
}

}  // namespace penumbra::cluster
