#include "control/monitors/pending_watch.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

/// A shadow that is merely slower than its clients is behind by less.
constexpr Micros kWorthALine = Seconds(5);
/// Some write is always pending under load, so the age of the oldest one ends a lag.
constexpr Micros kCaughtUp = kWorthALine / 2;

}  // namespace

std::string how_long(Nanos time) {
    const auto seconds = std::chrono::round<Seconds>(time).count();
    if (seconds < 60) return fmt::format("{} s", seconds);
    if (seconds < 3600) return fmt::format("{} min {} s", seconds / 60, seconds % 60);
    return fmt::format("{} h {} min", seconds / 3600, seconds % 3600 / 60);
}

std::string PendingWatch::judge(Lag& lag, routing::Side cluster, const journal::Owed& owed, std::int64_t now) {
    // What was rejected waits for an operator, not for the cluster.
    const auto pending = owed.entries - std::min(owed.entries, owed.set_aside);
    if (pending > 0 && lag.since == 0) lag = {owed.oldest_waiting_at != 0 ? owed.oldest_waiting_at : now};
    lag.replayed += lag.pending - std::min(lag.pending, pending);
    lag.pending = pending;
    const auto oldest = owed.oldest_waiting_at != 0 ? owed.oldest_waiting_at : lag.since;
    if (pending == 0 || (lag.told && Micros(now - oldest) < kCaughtUp)) {
        const auto ended = std::exchange(lag, {});
        if (!ended.told) return "";
        return fmt::format("{} caught up after {}, {} {}", routing::to_string(cluster),
                           how_long(Micros(now - ended.since)), ended.replayed,
                           ended.replayed == 1 ? "write" : "writes");
    }
    if (lag.told || Micros(now - oldest) < kWorthALine) return "";
    lag.told = true;
    lag.since = oldest;
    lag.replayed = 0;
    return fmt::format("{} is behind: {} pending and will be replayed", routing::to_string(cluster),
                       pending == 1 ? "1 write is" : fmt::format("{} writes are", pending));
}

void PendingWatch::forget(routing::ScopeId scope) {
    for (const auto side : routing::kSides) lags_.erase({scope, side});
}

void PendingWatch::look(routing::ScopeId scope, std::string_view migration, routing::Side cluster,
                        const journal::Owed& owed, std::int64_t now) {
    // The other cluster was the shadow before a switch.
    lags_.erase({scope, routing::other(cluster)});
    const auto known = lags_.extract({scope, cluster});
    auto lag = known ? known.mapped() : Lag();
    const auto sentence = judge(lag, cluster, owed, now);
    if (lag.pending > 0) lags_.emplace(std::pair(scope, cluster), lag);
    if (sentence.empty()) return;
    const std::initializer_list<Kv> names{kv("cluster", cluster), kv("migration", migration)};
    if (lag.told) {
        log_.warn(sentence, names);
    } else {
        log_.info(sentence, names);
    }
}

}  // namespace penumbra::control
