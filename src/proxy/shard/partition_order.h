#pragma once

#include <array>
#include <atomic>
#include <list>
#include <mutex>
#include <vector>

#include "base/function.h"
#include "cql/types/token.h"
#include "runtime/shard.h"

namespace penumbra::proxy {

/// Orders the writes to a partition whose timestamps the proxy does not know in advance. Any shard.
///
/// Conditional writes take turns, so the order of their effects is the order of their commits. Paxos serialises them
/// anyway, and its four round trips dwarf the striped mutex. No other request takes that mutex.
class PartitionOrder {
  public:
    struct Key {
        std::size_t table = 0;  ///< a hash of its name
        cql::Token token;

        bool operator==(const Key&) const = default;
    };

    /// True if the caller has the turn now. Otherwise `granted` runs on this shard when it has.
    bool acquire(const Key& key, Job granted);
    void release(const Key& key);

    /// No effect and no repair has used a later timestamp in this partition. Partitions may share a floor.
    std::int64_t floor(cql::Token token) const { return floors_[slot(token)].load(); }
    /// Raises the floor by at least 1 and to at least `timestamp`, and returns it. A floor from before the clock was
    /// set back by more than a minute falls to the present instead.
    std::int64_t raise(cql::Token token, std::int64_t timestamp);

  private:
    struct Turn {
        Key key;
        std::list<std::pair<Shard*, Job>> waiters;
    };
    struct alignas(64) Stripe {
        std::mutex mutex;
        std::list<Turn> turns;
    };
    static constexpr std::size_t kSlots = 32768;
    static std::size_t slot(cql::Token token) { return static_cast<std::size_t>(token.value()) % kSlots; }
    Stripe& stripe_of(const Key& key) { return stripes_[slot(key.token) % stripes_.size()]; }

    std::array<Stripe, 256> stripes_;
    std::array<std::atomic<std::int64_t>, kSlots> floors_{};
};

}  // namespace penumbra::proxy
