#include "cluster/tablet_finder.h"

#include <algorithm>
#include <utility>

#include "cluster/table_route.h"
#include "cql/types/scalars.h"
#include "runtime/shard.h"

namespace penumbra::cluster {

Task<std::vector<cql::Uuid>> TabletFinder::hosts_of(Session* session, cql::Uuid table, cql::Token token) {
    constexpr Nanos kLifetime = Seconds(10), kTimeout = Seconds(1);
    const auto now = Shard::here().clock().now();
    std::erase_if(windows_, [&](const Window& one) { return now - one.read_at > kLifetime; });
    for (const auto& one : windows_) {
        const auto tablet = one.by_last_token.lower_bound(token);
        if (one.table == table && one.from <= token && tablet != one.by_last_token.end()) co_return tablet->second;
    }
    std::vector<cql::Cell> values;
    values.emplace_back(copy_of(table.view()));
    values.emplace_back(cql::encode_bigint(token.value()));
    QueryOptions options;
    options.consistency = cql::Consistency::one;
    options.by = {now + kTimeout};
    auto reading = session->execute(
        "SELECT last_token, replicas FROM system.tablets WHERE table_id = ? AND last_token >= ? LIMIT 128",
        std::move(values), std::move(options));
    const auto rows = co_await std::move(reading);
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
