#include "sync/rows/report.h"

#include <algorithm>
#include <cmath>

namespace penumbra::sync {

std::string_view to_string(DifferenceKind kind) {
    switch (kind) {
        case DifferenceKind::schema:
            return "schema";
        case DifferenceKind::missing:
            return "missing";
        case DifferenceKind::extra:
            return "extra";
        case DifferenceKind::value:
            return "value";
        case DifferenceKind::absent:
            return "absent";
        case DifferenceKind::unexpected:
            return "unexpected";
        case DifferenceKind::write_time:
            return "write_time";
        case DifferenceKind::expiry:
            return "expiry";
        case DifferenceKind::refused:
            return "refused";
        case DifferenceKind::unread:
            return "unread";
    }
    return "?";
}

void Report::add(Report other) {
    rows += other.rows;
    cells += other.cells;
    statements += other.statements;
    differences += other.differences;
    conflicts += other.conflicts;
    newer_on_shadow += other.newer_on_shadow;
    saved_for_undo += other.saved_for_undo;
    repaired += other.repaired;
    moving += other.moving;
    collections_without_times += other.collections_without_times;
    lists_rewritten += other.lists_rewritten;
    counters_settled += other.counters_settled;
    expired += other.expired;
    refused += other.refused;
    unread += other.unread;
    unknown_fate += other.unknown_fate;
    markers_ended += other.markers_ended;
    markers_left += other.markers_left;
    retries += other.retries;
    for (auto& sample : other.samples) add_sample(std::move(sample));
}

void Report::add_sample(Difference sample) {
    if (samples.size() < kMaxSamples) samples.push_back(std::move(sample));
}

namespace {

/// What a portion costs beside its rows, counted in rows: its requests, also where it is empty.
constexpr double kPortionCost = 50;
/// The pace that counts is that of about so many seconds.
constexpr double kMemorySeconds = 10;

}  // namespace

void ProgressMeter::start(SteadyTime now) {
    started_ = now.time_since_epoch().count();
    const std::lock_guard lock(mutex_);
    looked_at_ = now;
}

ProgressMeter::Table& ProgressMeter::table(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return tables_[name];
}

void ProgressMeter::plan(std::uint64_t total, std::uint64_t already_done) {
    total_ += total;
    done_ += already_done;
    already_done_ += already_done;
}

void ProgressMeter::end(SteadyTime now) {
    ended_ = now.time_since_epoch().count();
}

ProgressMeter::Effort ProgressMeter::effort() const {
    // A portion at work is taken for half done.
    double seen = 0;
    for (const auto& [name, table] : tables_)
        seen += static_cast<double>(table.ended) + static_cast<double>(table.at_work) / 2;
    const auto usual = seen > 0 ? static_cast<double>(rows_) / seen : 0;
    Effort effort;
    for (const auto& [name, table] : tables_) {
        const auto half = static_cast<double>(table.at_work) / 2;
        const auto its = static_cast<double>(table.ended) + half;
        const auto left = static_cast<double>(table.waiting) + half;
        const auto rows = static_cast<double>(table.rows);
        const auto rows_left = left * (its > 0 ? rows / its : usual);
        effort.done += rows + its * kPortionCost;
        effort.left += rows_left + left * kPortionCost;
        effort.rows_left += rows_left;
    }
    return effort;
}

void ProgressMeter::look(SteadyTime now, bool paused) {
    const std::lock_guard lock(mutex_);
    const auto seconds = std::chrono::duration<double>(now - looked_at_).count();
    if (seconds <= 0) return;
    looked_at_ = now;
    const auto rows = static_cast<double>(rows_.load());
    const auto done = effort().done;
    if (!paused) {
        seconds_ += seconds;
        // The plain mean, until there is more than the memory holds.
        const auto weight = std::max(seconds / seconds_, 1 - std::exp(-seconds / kMemorySeconds));
        rows_per_second_ += weight * ((rows - rows_then_) / seconds - rows_per_second_);
        effort_per_second_ += weight * (std::max(done - effort_then_, 0.0) / seconds - effort_per_second_);
    }
    rows_then_ = rows;
    effort_then_ = done;
}

Progress ProgressMeter::snapshot(SteadyTime now) const {
    Progress progress;
    progress.done = done_;
    progress.total = total_;
    progress.rows = rows_;
    const auto started = started_.load();
    if (started == 0) return progress;
    const auto ended = ended_.load();
    const auto until = ended != 0 ? ended : now.time_since_epoch().count();
    const double seconds = std::max(1e-9 * static_cast<double>(until - started), 1e-9);
    progress.rows_per_second = static_cast<double>(progress.rows) / seconds;
    if (ended != 0) {
        progress.seconds_left = 0;
        progress.rows_expected = progress.rows;
        return progress;
    }
    const std::lock_guard lock(mutex_);
    if (seconds_ > 0) progress.rows_per_second = rows_per_second_;
    if (progress.done == already_done_) return progress;  // one portion at least tells how large they are
    const auto effort = this->effort();
    progress.rows_expected = progress.rows + static_cast<std::uint64_t>(std::llround(effort.rows_left));
    const auto pace = seconds_ > 0 ? effort_per_second_ : effort.done / seconds;
    if (pace > 0) progress.seconds_left = effort.left / pace;
    return progress;
}

}  // namespace penumbra::sync
