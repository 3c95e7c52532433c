#include "cluster/tablet_finder.h"

#include <algorithm>
#include <utility>

#include "cluster/table_route.h"
#include "cql/types/scalars.h"
#include "runtime/shard.h"

namespace penumbra::cluster {

const std::vector<cql::Uuid>* TabletFinder::find(const cql::Uuid& table, cql::Token token) {
    constexpr Nanos kLifetime = Seconds(10);
    const auto now = Shard::here().clock().now();
    std::erase_if(windows_, [&](const Window& one) { return now - one.read_at > kLifetime; });
    for (const auto& one : windows_) {
        if (one.table != table || token < one.from) continue;
        if (const auto tablet = one.by_last_token.lower_bound(token); tablet != one.by_last_token.end())
            return &tablet->second;
    }
    return nullptr;
}

Task<std::vector<cql::Uuid>> TabletFinder::hosts_of(Session* session, cql::Uuid table, cql::Token token) {
    // A sample asks for a thousand tokens at once, and the first answers cover most of them.
    constexpr std::size_t kReadsOfTable = 4;
    if (const auto* known = find(table, token)) co_return *known;
    auto& reads = reads_.try_emplace(table, kReadsOfTable).first->second;
    co_await reads.take(1);
    std::vector<cql::Uuid> hosts;
    if (const auto* known = find(table, token)) {
        hosts = *known;
    } else {
        hosts = co_await read_window(session, table, token);
    }
    reads.give(1);
    if (reads.used() == 0) reads_.erase(table);
    co_return hosts;
}

Task<std::vector<cql::Uuid>> TabletFinder::read_window(Session* session, cql::Uuid table, cql::Token token) {
    constexpr Nanos kTimeout = Seconds(1);
    const auto now = Shard::here().clock().now();
    std::vector<cql::Cell> values;
    values.emplace_back(copy_of(table.view()));
    values.emplace_back(cql::encode_bigint(token.value()));
    QueryOptions options;
    options.consistency = cql::Consistency::one;
    options.by = {now + kTimeout};
    const auto rows = co_await session->execute(
        "SELECT last_token, replicas FROM system.tablets WHERE table_id = ? AND last_token >= ? LIMIT 128",
        std::move(values), std::move(options));
    Window window{table, token, now, {}};
    for (std::size_t i = 0; rows && i < rows.value().size(); ++i) {
        const auto row = rows.value()[i];
        const auto last = row.bigint("last_token");
        const auto replicas = read_tablet_replicas(row["replicas"].bytes());
        if (!last || !replicas) break;
        auto& hosts = window.by_last_token[cql::Token(last.value())];
        for (const auto& replica : replicas.value()) hosts.push_back(replica.host);
    }
    if (window.by_last_token.empty()) window = {table, cql::kMinToken, now, {{cql::kMaxToken, {}}}};
    windows_.push_back(std::move(window));
    co_return windows_.back().by_last_token.begin()->second;
}

}  // namespace penumbra::cluster
