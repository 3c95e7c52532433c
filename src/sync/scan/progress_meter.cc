#include "sync/scan/progress_meter.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace penumbra::sync {

void ProgressMeter::update(SteadyTime now, bool is_paused, std::vector<TableProgress> tables, const ReadCounts& read) {
    constexpr double kWindowSeconds = 10;
    constexpr double kKeyEffort = 0.2;  // in rows
    const auto before = std::exchange(updated_at_, now);
    const auto seconds = is_paused || before == SteadyTime{} ? 0 : std::chrono::duration<double>(now - before).count();
    active_seconds_ += seconds;
    const auto measure = [&](Rate& rate, auto total) {
        const auto growth = static_cast<double>(total) - std::exchange(rate.total, static_cast<double>(total));
        if (seconds <= 0) return rate.per_second;
        // The plain mean applies until the window is full.
        const auto weight = std::max(seconds / active_seconds_, 1 - std::exp(-seconds / kWindowSeconds));
        return rate.per_second += weight * (std::max(growth, 0.0) / seconds - rate.per_second);
    };

    Progress progress;
    double rows_left = 0, effort = 0, effort_before = 0, effort_left = 0;
    bool has_estimate = true;
    for (auto& table : tables) {
        auto& rates = tables_[table.table];
        table.rows_per_second = table.is_done ? 0 : measure(rates.rows, table.rows);
        table.bytes_per_second = table.is_done ? 0 : measure(rates.bytes, table.bytes_read);
        progress.done += table.done;
        progress.total += table.total;
        progress.rows += table.rows;
        has_estimate &= table.rows_left.has_value();
        rows_left += table.rows_left.value_or(0);
        effort_before += static_cast<double>(table.rows_before);
        effort += static_cast<double>(table.rows) + kKeyEffort * table.keys;
        effort_left += table.rows_left.value_or(0) + kKeyEffort * table.keys_left;
    }
    progress.read = read;
    progress.rows_per_second = measure(rows_, progress.rows);
    progress.rows_read_per_second = measure(rows_read_, read.total_rows());
    progress.bytes_per_second = measure(bytes_read_, read.total_bytes());
    const auto effort_per_second = measure(effort_, effort);
    if (has_estimate) {
        const auto done = effort_before + effort;
        progress.rows_expected = progress.rows + static_cast<std::uint64_t>(std::llround(rows_left));
        progress.share = effort_left > 0 ? done / (done + effort_left) : 1;
        if (effort_left == 0) progress.seconds_left = 0;
        if (effort_left > 0 && effort_per_second > 0) progress.seconds_left = effort_left / effort_per_second;
    }
    progress.tables = std::move(tables);
    const std::lock_guard lock(mutex_);
    progress_ = std::move(progress);
}

Progress ProgressMeter::snapshot() const {
    const std::lock_guard lock(mutex_);
    auto progress = progress_;
    progress.waits = note_.text();
    return progress;
}

}  // namespace penumbra::sync
