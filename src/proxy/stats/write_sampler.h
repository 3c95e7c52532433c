#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/capacities.h"
#include "base/clock.h"

namespace penumbra::proxy {

/// Chooses the writes of one shard whose rows are compared: the first few of each key, and then one in an interval.
/// All other writes cost one lookup, however many keys there are.
///
/// At its capacity it admits one new key in each kRetryInterval, in place of the oldest one.
class WriteSampler {
  public:
    static constexpr int kFirstWrites = 4;
    static constexpr Nanos kInterval = Seconds(10);
    static constexpr Nanos kRetryInterval = Millis(50);

    /// After true, the key pauses for kRetryInterval unless the caller calls taken().
    bool is_due(std::uint64_t key, SteadyTime now) {
        const auto found = keys_.find(key);
        if (found == keys_.end()) [[unlikely]]
            return admit(key, now);
        if (now < found->second.due_at || now < paused_until_) return false;
        found->second.due_at = now + kRetryInterval;
        return true;
    }
    /// Requires that the last call of is_due() was for this key, and returned true.
    void taken(std::uint64_t key, SteadyTime now) {
        auto& state = keys_.at(key);
        if (state.taken < kFirstWrites) ++state.taken;
        state.due_at = state.taken < kFirstWrites ? now : now + kInterval;
    }
    /// No key is due for kRetryInterval. Call it if a sample finds no room, because the next ones would find none
    /// either.
    void pause(SteadyTime now) { paused_until_ = now + kRetryInterval; }

  private:
    struct State {
        SteadyTime due_at;
        int taken = 0;
    };

    bool admit(std::uint64_t key, SteadyTime now) {
        if (now < paused_until_) return false;
        const State state{now + kRetryInterval};
        if (admitted_.size() < capacity_) {
            admitted_.push_back(key);
            keys_.emplace(key, state);
            return true;
        }
        if (now < replaces_at_) return false;
        replaces_at_ = now + kRetryInterval;
        count_exceeded(Capacity::sampled_write_keys);
        // The new key takes over the node, so a full sampler does not allocate.
        auto node = keys_.extract(std::exchange(admitted_[oldest_], key));
        oldest_ = (oldest_ + 1) % capacity_;
        node.key() = key;
        node.mapped() = state;
        keys_.insert(std::move(node));
        return true;
    }

    std::unordered_map<std::uint64_t, State> keys_;
    SteadyTime paused_until_ = SteadyTime::min();
    SteadyTime replaces_at_ = SteadyTime::min();
    std::size_t capacity_ = capacities().sampled_write_keys;
    std::vector<std::uint64_t> admitted_;  ///< the keys of `keys_`, as a ring that begins at `oldest_`
    std::size_t oldest_ = 0;
};

}  // namespace penumbra::proxy
