#include "sync/replay/replay_meter.h"

#include <algorithm>

#include "base/redact.h"

namespace penumbra::sync {

std::size_t ReplayMeter::update_window(SteadyTime now) {
    // The replay gives less way to applications once a write has been pending this long.
    constexpr Nanos kBehind = Seconds(1);
    if (now - age_checked_at_ >= kBehind) {
        const auto oldest = context_.journal.owed_total().oldest_appended_at;
        is_behind_ = oldest != 0 && Micros(Shard::here().clock().wall_micros() - oldest) > kBehind;
        age_checked_at_ = now;
    }
    const auto window = context_.pacer().window(is_behind_ ? Pacer::Urgency::falling_behind : Pacer::Urgency::replay);
    return window_ = std::clamp<std::size_t>(window, 1, context_.options.parallelism);
}

void ReplayMeter::succeeded() {
    ++successes_;
    is_paused_ = false;
}

void ReplayMeter::paused(std::string_view migration, std::string_view error) {
    ++pauses_;
    is_paused_ = true;
    if (const auto log = log_.limited(pause_limit_, Shard::here().now()))
        log.info("replay paused: the cluster cannot accept writes; retrying",
                 {kv("cluster", context_.side), kv("migration", migration),
                  kv("error", without_values(std::string(error)))});
}

void ReplayMeter::acknowledged(SteadyTime now) {
    constexpr double kLeastSeconds = 0.2;  // The rate of a few entries would jump.
    constexpr double kSmoothingSeconds = 5;
    ++acknowledged_;
    const auto seconds = std::chrono::duration<double>(now - measured_at_).count();
    if (measured_at_ != SteadyTime{}) {
        if (seconds < kLeastSeconds) return;
        const auto rate = static_cast<double>(acknowledged_ - measured_count_) / seconds;
        const double before = per_second_;
        per_second_ = before == 0 ? rate : before + (rate - before) * std::min(1.0, seconds / kSmoothingSeconds);
    }
    measured_at_ = now;
    measured_count_ = acknowledged_;
}

void ReplayMeter::idle() {
    is_paused_ = false;
    per_second_ = 0;
    measured_at_ = {};
}

ReplayCounts ReplayMeter::counts() const {
    return {.acknowledged = acknowledged_,
            .retries = pauses_,
            .rejected = rejected_,
            .paused = is_paused_,
            .at_once = window_,
            .per_second = per_second_};
}

}  // namespace penumbra::sync
