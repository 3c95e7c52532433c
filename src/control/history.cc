#include "control/history.h"

#include <algorithm>
#include <utility>

#include "base/enum_names.h"

namespace penumbra::control {

ENUM_NAMES(History::Mark::Kind, switch_, failover, down, up);
std::string_view to_string(History::Mark::Kind kind) {
    return enum_name(kind);
}

Task<void> History::poll() {
    most_pending_ = std::max<std::uint64_t>(most_pending_, with_.owed.total().entries);
    if (counters_ && Shard::here().now() < counters_->at + kStep) co_return;
    const auto traffic = co_await with_.data_plane.fleet_traffic();
    Counters now{Shard::here().now(), traffic.requests, traffic.errors};
    for (const auto side : routing::kSides) now.answers[static_cast<std::size_t>(side)] = with_.answer_times->sum(side);
    if (counters_) add_sample(*counters_, now);
    counters_ = now;
}

void History::mark_outages() {
    for (const auto side : routing::kSides) {
        const auto state = health_.state_of(side);
        const bool is_down = state == ClusterState::down || state == ClusterState::replaced;
        if (std::exchange(is_down_[static_cast<std::size_t>(side)], is_down) != is_down)
            add_mark({Shard::here().clock().wall_micros(), is_down ? Mark::Kind::down : Mark::Kind::up, side});
    }
}

/// A migration stores when its primary changed last, so that mark survives a restart and a change of leader.
void History::mark_switches() {
    std::erase_if(marked_switches_, [this](const auto& one) { return book_.find(one.first) == nullptr; });
    for (const auto& [id, migration] : book_.all()) {
        const auto at = migration.sync.switched_at;
        if (!at || std::exchange(marked_switches_[id], *at) == *at) continue;
        const auto kind = migration.sync.was_failover ? Mark::Kind::failover : Mark::Kind::switch_;
        add_mark({*at, kind, routing::primary_of(migration.phase), 1});
    }
}

void History::add_mark(Mark mark) {
    // The switches of a wave share one mark.
    const auto same = std::ranges::find_if(marks_, [&mark](const Mark& one) {
        return one.migrations > 0 && one.kind == mark.kind && one.cluster == mark.cluster &&
               std::chrono::abs(Micros(one.at - mark.at)) < kStep;
    });
    if (same != marks_.end()) {
        ++same->migrations;
        return;
    }
    marks_.insert(std::ranges::upper_bound(marks_, mark.at, {}, &Mark::at), mark);
    if (marks_.size() <= kMostMarks) return;
    // A long rollout must not push an incident out.
    const auto oldest_switch = std::ranges::find(marks_, Mark::Kind::switch_, &Mark::kind);
    const bool is_expired = Micros(marks_.back().at - marks_.front().at) > kSpan;
    marks_.erase(is_expired || oldest_switch == marks_.end() ? marks_.begin() : oldest_switch);
}

void History::add_sample(const Counters& before, const Counters& now) {
    const double seconds = std::chrono::duration<double>(now.at - before.at).count();
    Sample sample{.at = Shard::here().clock().wall_micros(),
                  .requests = static_cast<double>(now.requests - before.requests) / seconds,
                  .errors = static_cast<double>(now.errors - before.errors) / seconds,
                  .pending = std::exchange(most_pending_, 0)};
    for (const auto& [id, migration] : book_.all()) {
        if (const auto job = jobs_.at_work(id)) sample.job_rows += job->progress.rows_per_second;
    }
    for (std::size_t side = 0; side < sample.p99.size(); ++side) {
        const auto answers = now.answers[side].since(before.answers[side]);
        if (answers.count > 0) sample.p99[side] = answers.quantile(0.99);
    }
    // A chart requires rising times, also after the clock was set back.
    while (!samples_.empty() && samples_.back().at >= sample.at) samples_.pop_back();
    samples_.push_back(sample);
    if (std::cmp_greater(samples_.size(), kSpan / kStep)) samples_.pop_front();
}

}  // namespace penumbra::control
