#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include "runtime/notifier.h"
#include "sync/throttle/read_budget.h"

namespace penumbra::sync {

/// What an operator asks of one job. What is not said stays as the settings have it.
struct PaceOrder {
    bool paused = false;
    std::optional<std::uint64_t> rows_per_second;  ///< read from each cluster; 0: no bound
    std::optional<std::uint64_t> parallelism;      ///< splits at once, at most; 0: what is best
    bool operator==(const PaceOrder&) const = default;
};

/// The pace of a job that runs, and the budget that enforces it. Any thread.
class JobPace {
  public:
    void set(PaceOrder order) {
        const std::lock_guard lock(mutex_);
        order_ = order;
        apply();
        changed_.notify();
    }
    const Notifier& changed() const { return changed_; }
    /// Applies while the order names no rate.
    void set_default_rate(std::uint64_t rows_per_second) {
        const std::lock_guard lock(mutex_);
        default_rate_ = rows_per_second;
        apply();
    }
    const std::shared_ptr<ReadBudget>& budget() const { return budget_; }
    PaceOrder now() const {
        const std::lock_guard lock(mutex_);
        return order_;
    }

  private:
    void apply() {
        budget_->set_limits(order_.rows_per_second.value_or(default_rate_), 0);
        budget_->set_paused(order_.paused);
    }

    const std::shared_ptr<ReadBudget> budget_ = std::make_shared<ReadBudget>();
    mutable std::mutex mutex_;
    PaceOrder order_;
    std::uint64_t default_rate_ = 0;
    Notifier changed_;
};

}  // namespace penumbra::sync
