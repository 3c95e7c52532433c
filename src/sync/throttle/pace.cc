#include "sync/throttle/pace.h"

#include <algorithm>

namespace penumbra::sync {

namespace {

/// How late a job hears of a new pace, at most.
constexpr Nanos kLook = Millis(100);

}  // namespace

Task<void> until_resumed(const JobPace* pace, StopSignal* stop) {
    while (pace && pace->now().paused && !(stop && stop->requested())) co_await sleep(kLook, stop);
}

double Pace::rate() const {
    const auto of_job = live_ ? live_->now().rows_per_second.value_or(rate_) : rate_;
    return static_cast<double>(of_job) / shards_;
}

void Pace::look(double rate) {
    const auto now = Shard::here().clock().now();
    const auto seconds = std::chrono::duration<double>(now - looked_at_).count();
    looked_at_ = now;
    // At most a second's worth is made up for after a pause.
    due_ = rate == 0 ? taken_ : std::min(due_ + seconds * rate, taken_ + rate);
}

Task<void> Pace::take(std::uint64_t rows, StopSignal* stop) {
    if (at_work_) at_work_->give(1);
    co_await until_resumed(live_, stop);
    if (rows != 0) co_await wait_for(rows, stop);
    if (at_work_) co_await at_work_->take(1);
}

Task<void> Pace::wait_for(std::uint64_t rows, StopSignal* stop) {
    look(rate());
    taken_ += static_cast<double>(rows);
    const auto mine = taken_;
    for (;;) {
        const auto now = rate();
        look(now);
        constexpr double kRounding = 1e-3;
        if (now == 0 || due_ + kRounding >= mine || (stop && stop->requested())) co_return;
        const auto seconds = std::min((mine - due_) / now, 3600.0);
        const Nanos left(static_cast<std::int64_t>(1e9 * seconds) + 1);
        co_await sleep(live_ ? std::min(left, kLook) : left, stop);
    }
}

}  // namespace penumbra::sync
