#pragma once

#include <atomic>
#include <cstdint>

#include "base/log.h"
#include "sync/replay/options.h"

namespace penumbra::sync {

/// Counts what one cluster's replay does, and derives its window from the pacer. counts() is for any thread, and the
/// rest for the replay's shard.
class ReplayMeter {
  public:
    explicit ReplayMeter(const ReplayContext& context) : context_(context) {}

    /// How many steps may use the clusters at once.
    std::size_t update_window(SteadyTime now);
    std::uint64_t successes() const { return successes_; }

    void succeeded();
    void paused(std::string_view migration, std::string_view error);
    void acknowledged(SteadyTime now);
    void rejected() { ++rejected_; }
    /// Nothing is pending.
    void idle();
    ReplayCounts counts() const;

  private:
    const ReplayContext& context_;
    std::atomic<std::uint64_t> acknowledged_{0}, rejected_{0}, pauses_{0}, window_{1};
    std::atomic<bool> is_paused_{false};
    std::atomic<double> per_second_{0};
    std::uint64_t successes_ = 0;
    std::uint64_t measured_count_ = 0;
    SteadyTime measured_at_{};
    SteadyTime age_checked_at_{};
    bool is_behind_ = false;
    Log log_{"sync"};
    LogLimit pause_limit_{Seconds(30)};
};

}  // namespace penumbra::sync
