#pragma once

#include <cstdint>
#include <mutex>
#include <optional>

namespace penumbra::sync {

/// What an operator asks of one job. What is not said stays as WorkOptions has it.
struct PaceOrder {
    bool paused = false;
    std::optional<std::uint64_t> rows_per_second;  ///< 0: no bound
    std::optional<std::uint64_t> parallelism;      ///< portions at once, at most; 0: what is best
    bool operator==(const PaceOrder&) const = default;
};

/// The pace of a job that runs. Any thread.
class JobPace {
  public:
    explicit JobPace(PaceOrder order = {}) : order_(order) {}
    void set(PaceOrder order) {
        const std::lock_guard lock(mutex_);
        order_ = order;
    }
    PaceOrder now() const {
        const std::lock_guard lock(mutex_);
        return order_;
    }

  private:
    mutable std::mutex mutex_;
    PaceOrder order_;
};

}  // namespace penumbra::sync
