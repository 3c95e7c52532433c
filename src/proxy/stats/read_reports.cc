#include "proxy/stats/read_reports.h"

#include <algorithm>
#include <numeric>

#include "base/enum_names.h"

namespace penumbra::proxy {

ENUM_NAMES(ReadResult, equal, late, different, unlike, refused, unanswered, undecided);
std::string_view to_string(ReadResult result) {
    return enum_name(result);
}

ENUM_NAMES(NotCompared, not_shadowed, system_table, not_understood, view, serial, traced, later_page, changing_value,
           write_time, json, nearest, masked, unordered_limit, aggregate, large, busy, cluster_away);
static_assert(kEnumNames<NotCompared>.size() == kNotComparedCount);
std::string_view to_string(NotCompared why) {
    return enum_name(why);
}

void Pauses::answered(SteadyTime asked, SteadyTime answered) {
    if (answered - asked <= kLong) return;
    const bool is_new = count_ == 0 || asked > until_;
    count_ += is_new ? 1 : 0;
    from_ = is_new ? asked : std::min(from_, asked);
    until_ = is_new ? answered : std::max(until_, answered);
    longest_ = std::max(longest_, until_ - from_);
}

std::uint64_t ReadReport::all() const {
    return std::accumulate(results.begin(), results.end(), std::uint64_t{0});
}

void ReadReports::set_copied(std::set<routing::ScopeId> scopes) {
    const std::lock_guard lock(mutex_);
    for (const auto scope : scopes) {
        if (!copied_.contains(scope)) scopes_.erase(scope);
    }
    copied_ = std::move(scopes);
}

bool ReadReports::are_copied(std::span<const routing::ScopeId> scopes) const {
    const std::lock_guard lock(mutex_);
    return !scopes.empty() && std::ranges::all_of(scopes, [this](auto scope) { return copied_.contains(scope); });
}

template <class Note>
void ReadReports::note(std::span<const routing::ScopeId> scopes, Note into) {
    const std::lock_guard lock(mutex_);
    into(all_);
    for (const auto scope : scopes) into(scopes_[scope]);
}

void ReadReports::answered(std::span<const routing::ScopeId> scopes, routing::Side side, SteadyTime asked,
                           SteadyTime answered) {
    note(scopes, [&](Figures& figures) {
        auto& cluster = figures.clusters[static_cast<std::size_t>(side)];
        cluster.times.record(answered - asked);
        cluster.pauses.answered(asked, answered);
    });
}

void ReadReports::ended(std::span<const routing::ScopeId> scopes, ReadResult result) {
    note(scopes, [&](Figures& figures) { ++figures.results[static_cast<std::size_t>(result)]; });
}

void ReadReports::not_compared(NotCompared why) {
    const std::lock_guard lock(mutex_);
    ++not_compared_[static_cast<std::size_t>(why)];
}

std::optional<ReadReport> ReadReports::of(routing::ScopeId scope) const {
    const std::lock_guard lock(mutex_);
    const auto found = scopes_.find(scope);
    if (found == scopes_.end()) return std::nullopt;
    ReadReport report;
    report.results = found->second.results;
    for (std::size_t side = 0; side < report.clusters.size(); ++side) {
        const auto& cluster = found->second.clusters[side];
        report.clusters[side] = {cluster.times.snapshot(), cluster.pauses.count(), cluster.pauses.longest()};
    }
    return report;
}

void ReadReports::collect(metrics::MetricWriter& out) const {
    const std::lock_guard lock(mutex_);
    for (const auto result : kReadResults)
        out.counter("penumbra_shadow_reads_total", "Client reads that were sent to both clusters, by result.",
                    all_.results[static_cast<std::size_t>(result)], {{"result", to_string(result)}});
    for (const auto& [why, name] : kEnumNames<NotCompared>)
        out.counter("penumbra_shadow_reads_skipped_total", "Sampled reads that were not compared, by reason.",
                    not_compared_[static_cast<std::size_t>(why)], {{"reason", name}});
    for (const auto side : {routing::Side::source, routing::Side::target}) {
        const auto& cluster = all_.clusters[static_cast<std::size_t>(side)];
        const metrics::Labels labels{{"cluster", routing::to_string(side)}};
        out.histogram("penumbra_shadow_read_seconds", "Latency of shadow reads on each cluster.",
                      cluster.times.snapshot(), labels);
        out.counter("penumbra_shadow_read_pauses_total", "Periods in which shadow reads took longer than 100 ms.",
                    cluster.pauses.count(), labels);
    }
}

}  // namespace penumbra::proxy
