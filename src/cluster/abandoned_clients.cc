#include "cluster/abandoned_clients.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "cql/types/value.h"
#include "runtime/async.h"

namespace penumbra::cluster {

namespace {

/// The requests that each other Penumbra has sent on its connections to one node.
Result<std::map<ClientName, std::int64_t>> requests_by_client(const cql::Rows& rows, const std::string& own_mark) {
    std::map<ClientName, std::int64_t> sums;
    for (const auto row : rows) {
        const auto text = [&](std::string_view column, std::string_view otherwise) {
            return std::string(row.has(column) ? text_of(row[column].bytes()) : otherwise);
        };
        if (text("driver_name", "") != kDriverName || text("driver_version", "") == own_mark) continue;
        TRY(const auto count, row.bigint("request_count"));
        sums[{text("username", "anonymous"), cql::to_text(*cql::scalar(cql::TypeKind::inet), row["address"]),
              std::string(kDriverName)}] += count;
    }
    return sums;
}

}  // namespace

Task<void> AbandonedClients::remove_from(OtherClients* clients, Session* session, TopologyPtr topology,
                                         std::string own_mark, Deadline by) {
    if (clients->gap == OtherClients::Gap::none)
        std::erase_if(seen_, [clients](const auto& one) { return !clients->connections.contains(one.first); });
    const auto names = std::views::keys(clients->connections);
    if (session->is_scylla() || !std::ranges::contains(names, kDriverName, &ClientName::driver)) co_return;

    std::vector<Task<Result<cql::Rows>>> reads;
    reads.reserve(topology->nodes.size());
    for (const auto& node : topology->nodes) {
        reads.push_back(read_on_node(
            session, node.endpoint,
            "SELECT address, username, driver_name, driver_version, request_count FROM system_views.clients", by));
    }
    const auto results = co_await when_all(std::move(reads));
    const auto now = Shard::here().now();
    for (const auto& [node, rows] : std::views::zip(topology->nodes, results)) {
        // A node that does not answer keeps its last counts. OtherClients::gap reports such a node.
        if (!rows) continue;
        const auto sums = requests_by_client(*rows, own_mark);
        if (!sums) co_return;  // Without counts, every client stays.
        for (const auto& [client, sum] : *sums) {
            auto& activity = seen_[client];
            if (std::exchange(activity.requests[to_string(node.endpoint)], sum) < sum) activity.last_request = now;
        }
    }
    for (const auto& [client, activity] : seen_) {
        if (now - activity.last_request >= kSilence) clients->connections.erase(client);
    }
}

}  // namespace penumbra::cluster
