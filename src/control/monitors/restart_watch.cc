#include "control/monitors/restart_watch.h"

#include <algorithm>

namespace penumbra::control {

Task<void> RestartWatch::check(routing::Side side, Nanos timeout) {
    // Within this time the other replicas may not have synced or handed on what a restarted node has lost.
    constexpr Nanos kTogether = Seconds(60);
    auto& watched = sides_[static_cast<std::size_t>(side)];
    if (!watched.cluster->is_up()) co_return;
    const auto answer = co_await watched.cluster->node_starts(Deadline::in(Shard::here().clock(), timeout));
    const auto now = watched.checked_at = Shard::here().now();
    const auto silent =
        static_cast<std::size_t>(std::ranges::count_if(answer.nodes, [](const auto& node) { return !node.second; }));
    watched.is_checked = silent < answer.nodes.size();
    if (!watched.is_checked) co_return;

    auto& known = book_.service.node_starts[static_cast<std::size_t>(side)];
    std::erase_if(known, [&](const auto& node) { return !answer.nodes.contains(node.first); });
    std::erase_if(watched.restarts, [&](const auto& node) {
        const auto found = answer.nodes.find(node.first);
        return now - node.second > kTogether || found == answer.nodes.end() || !found->second;
    });
    bool has_news = false;
    for (const auto& [host, start] : answer.nodes) {
        if (!start) continue;
        // Answers may overtake each other.
        auto& last = known.try_emplace(host, *start).first->second;
        if (*start <= last) continue;
        last = *start;
        watched.restarts[host] = now;
        has_news = true;
    }
    if (!has_news || watched.restarts.size() + silent < std::min(answer.quorum, answer.nodes.size())) co_return;

    std::size_t affected = 0;
    for (const auto& [id, migration] : book_.all()) {
        if (!routing::is_shadowed(migration.phase)) continue;
        book_.note(id, event::ClusterRestarted{side});
        ++affected;
    }
    if (affected > 0) {
        log_.warn("a cluster has restarted and may have lost writes; its migrations will be verified and repaired",
                  {kv("cluster", side), kv("nodes", watched.restarts.size()), kv("migrations", affected)});
    }
}

Task<void> RestartWatch::poll() {
    constexpr Nanos kInterval = Seconds(2);
    const bool is_needed =
        std::ranges::any_of(book_.all(), [](const auto& one) { return routing::is_shadowed(one.second.phase); });
    for (const auto side : routing::kSides) {
        auto& watched = sides_[static_cast<std::size_t>(side)];
        watched.is_checked &= watched.cluster->is_up();
        if (is_needed && (!watched.is_checked || Shard::here().now() >= watched.checked_at + kInterval))
            co_await check(side, Seconds(1));
    }
}

}  // namespace penumbra::control
