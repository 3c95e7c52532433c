#include "control/monitors/client_watch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

/// A gap in a list may last this long. Single nodes are then left out, and more count as hidden clients.
constexpr Nanos kSilencePatience = Seconds(30);

}  // namespace

bool ClientWatch::expects_everyone() const {
    return std::ranges::contains(expected_, "*");
}

Task<void> ClientWatch::run(StopSignal* stop) {
    constexpr Nanos kListInterval = Seconds(2);
    constexpr Nanos kPausePerConnection = Micros(100);
    const auto is_shadowed = [](const auto& one) { return routing::is_shadowed(one.second.phase); };
    std::optional<std::uint64_t> applied;
    while (!stop->requested()) {
        const auto version = setting_changed_.version();
        if (std::exchange(applied, version) != version) co_await forget_expected();
        if (std::ranges::any_of(book_.all(), is_shadowed)) {
            std::ignore = co_await check(kListInterval);  // note() deals with a gap that lasts.
        } else {
            for (auto& watched : sides_) watched.forget_gaps();
        }
        const auto connections = static_cast<std::int64_t>(sides_[0].listed + sides_[1].listed);
        const auto next =
            Deadline::in(Shard::here().clock(), std::max(kListInterval, kPausePerConnection * connections));
        co_await setting_changed_.wait(version, expects_everyone() ? Deadline::never() : next, stop);
    }
}

Task<cluster::OtherClients> ClientWatch::read_side(routing::Side side, Nanos max_age, Nanos timeout) {
    auto answer = co_await of(side).cluster->other_clients(max_age, Deadline::in(Shard::here().clock(), timeout));
    note(side, answer);
    co_return answer;
}

Task<ClientsOfClusters> ClientWatch::read(Nanos max_age, Nanos timeout) {
    std::vector<Task<cluster::OtherClients>> reads;
    reads.reserve(routing::kSides.size());
    for (const auto side : routing::kSides) reads.push_back(read_side(side, max_age, timeout));
    auto lists = co_await when_all(std::move(reads));
    co_return ClientsOfClusters{std::move(lists[0]), std::move(lists[1])};
}

Task<Status> ClientWatch::check_side(routing::Side side, Nanos timeout) {
    if (!of(side).cluster->is_up()) {
        of(side).forget_gaps();
        co_return ok();
    }
    const auto answer = co_await read_side(side, Nanos(0), timeout);
    if (answer.gap < cluster::OtherClients::Gap::datacenter || is_expected(hidden_clients_of(side), expected_))
        co_return ok();
    co_return fail(answer.is_slow ? Errc::timeout : Errc::unavailable,
                   fmt::format("on the {}, {}", routing::to_string(side), answer.problem));
}

Task<Status> ClientWatch::check(Nanos timeout) {
    if (expects_everyone()) co_return ok();
    std::vector<Task<Status>> checks;
    checks.reserve(routing::kSides.size());
    for (const auto side : routing::kSides) checks.push_back(check_side(side, timeout));
    const auto results = co_await when_all(std::move(checks));
    co_return results[0] ? results[1] : results[0];
}

void ClientWatch::note(routing::Side side, const cluster::OtherClients& answer) {
    using Gap = cluster::OtherClients::Gap;
    auto& watched = of(side);
    const auto now = Shard::here().now();
    watched.listed = answer.listed;
    watched.has_listed |= answer.gap < Gap::datacenter;
    // The loss of a cluster changes nothing: its last list stays.
    const auto has_lasted = [&](std::optional<SteadyTime>& since, Gap least) {
        since = answer.gap >= least && watched.cluster->is_up() ? std::optional(since.value_or(now)) : std::nullopt;
        return since && now >= *since + kSilencePatience;
    };
    const bool stays_incomplete = has_lasted(watched.incomplete_since, Gap::nodes);
    // A node also refuses the read while it cannot load the permissions.
    const bool is_hidden =
        has_lasted(watched.blind_since, Gap::datacenter) || (answer.gap == Gap::refused && !watched.has_listed);

    ClientNames unexpected;
    for (const auto& [client, count] : answer.connections) unexpected.insert(client);
    if (is_hidden) unexpected.insert(hidden_clients_of(side));
    std::erase_if(unexpected, [this](const auto& client) { return is_expected(client, expected_); });
    // The client may be on a node that has not answered.
    const bool is_final = answer.gap == Gap::none || is_hidden || (answer.gap == Gap::nodes && stays_incomplete);
    if (unexpected.empty() && !is_final) return;

    event::ClientsSeen seen{side};
    add_clients(seen.connected, unexpected);
    const bool has_changed = std::exchange(watched.noted, seen.connected) != seen.connected;
    if (!has_changed && watched.noted_at == book_.changed().version()) return;
    bool is_news = false;
    for (const auto& [id, migration] : book_.all()) {
        if (!routing::is_shadowed(migration.phase)) continue;
        const auto& known = migration.sync.bypass_of(side);
        auto after = Bypass{known.clients, !seen.connected.empty()};
        add_clients(after.clients, seen.connected);
        if (after == known) continue;
        book_.note(id, seen);
        is_news = true;
    }
    watched.noted_at = book_.changed().version();
    if (!is_news || !has_changed) return;
    if (seen.connected.empty())
        return log_.info("the clients that bypassed Penumbra have left; it verifies the shadows",
                         {kv("cluster", side)});
    log_.warn(describe_bypass(seen.connected, side));
}

Task<void> ClientWatch::forget_expected() {
    const event::ClientsListed listed{expected_};
    ClientNames names;
    std::vector<routing::ScopeId> concerned;
    for (const auto& [id, migration] : book_.all()) {
        bool is_concerned = false;
        for (const auto& bypass : migration.sync.bypasses) {
            for (const auto& client : bypass.clients) {
                if (!is_expected(client, listed.patterns)) continue;
                names.insert(client);
                is_concerned = true;
            }
        }
        if (is_concerned) concerned.push_back(id);
    }
    if (concerned.empty()) co_return;
    for (const auto id : concerned) {
        const auto* migration = book_.find(id);
        if (migration != nullptr && migration->verify.state == VerifyState::running) {
            // A verify that only these clients have caused would keep the gates closed.
            auto without = *migration;
            apply(without, listed, Shard::here().clock().wall_micros());
            if (without.sync.doubts.empty() && without.sync.full_verify) co_await stop_own_job_(id);
        }
        book_.note(id, listed);
    }
    auto entry = done_entry("expected-clients", {});
    entry.reason = "the setting now vouches for " + to_text(names);
    log_.info(entry.reason, {kv("migrations", concerned.size())});
    const auto stored = co_await book_.on_store(&StateStore::begin_audit, entry);
    if (!stored) log_.error("cannot store an entry of the audit log", {kv("error", stored.error())});
}

}  // namespace penumbra::control
