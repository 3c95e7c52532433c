#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>

#include "base/capacities.h"
#include "base/clock.h"

namespace penumbra::proxy {

/// Chooses the writes of one shard whose rows are compared: the first few of each key, and then one in an interval.
/// All other writes cost one lookup.
class WriteSampler {
  public:
    static constexpr int kFirstWrites = 4;
    static constexpr Nanos kInterval = Seconds(10);
    static constexpr Nanos kRetryInterval = Millis(50);

    /// After true, the key pauses for kRetryInterval unless the caller calls taken().
    bool is_due(std::uint64_t key, SteadyTime now) {
        if (keys_.size() >= capacity_) [[unlikely]]
            keys_.clear();
        auto& state = keys_[key];
        if (now < state.due_at) return false;
        state.due_at = now + kRetryInterval;
        return true;
    }
    void taken(std::uint64_t key, SteadyTime now) {
        auto& state = keys_[key];
        if (state.taken < kFirstWrites) ++state.taken;
        state.due_at = state.taken < kFirstWrites ? now : now + kInterval;
    }

  private:
    struct State {
        SteadyTime due_at = SteadyTime::min();
        int taken = 0;
    };
    std::size_t capacity_ = capacities().sampled_write_keys;  ///< past it all keys begin again
    std::unordered_map<std::uint64_t, State> keys_;
};

}  // namespace penumbra::proxy
