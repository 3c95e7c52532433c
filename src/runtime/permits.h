#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <utility>

#include "runtime/async.h"

namespace penumbra {

/// So many of something at a time: bytes under way, portions at work. The first to ask goes first; what is larger
/// than all of it goes alone. One shard.
class Permits {
  public:
    explicit Permits(std::size_t most) : most_(most) {}
    Permits(const Permits&) = delete;

    Task<void> take(std::size_t count) {
        if (waiting_.empty() && fits(count)) {
            used_ += count;
            co_return;
        }
        const OneShot<Unit> turn;
        waiting_.emplace_back(count, turn);
        co_await turn;  // counted by whoever set it
    }
    void give(std::size_t count) {
        used_ -= std::min(used_, count);
        wake();
    }
    /// What is in use beyond it comes back as it ends.
    void allow(std::size_t most) {
        most_ = most;
        wake();
    }
    std::size_t used() const { return used_; }
    std::size_t waiting() const { return waiting_.size(); }

  private:
    bool fits(std::size_t count) const { return used_ == 0 || used_ + count <= most_; }
    void wake() {
        while (!waiting_.empty() && fits(waiting_.front().first)) {
            used_ += waiting_.front().first;
            waiting_.front().second.set(Unit{});
            waiting_.pop_front();
        }
    }

    std::size_t most_;
    std::size_t used_ = 0;
    std::deque<std::pair<std::size_t, OneShot<Unit>>> waiting_;
};

}  // namespace penumbra
