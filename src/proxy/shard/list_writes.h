#pragma once

#include <array>
#include <cstddef>
#include <mutex>
#include <vector>

#include "cql/types/token.h"

namespace penumbra::proxy {

/// The partitions that have a change of a list in flight. Two changes at once may reach the clusters in different
/// orders, so the later one is at risk until its resync. Any shard.
///
/// Only writes to lists take the striped mutex, and each of them also waits for the journal's disk.
class ListWrites {
  public:
    /// Returns true if the partition has another one in flight.
    bool begin(cql::Token partition);
    void end(cql::Token partition);

  private:
    struct alignas(64) Stripe {
        std::mutex mutex;
        std::vector<cql::Token> partitions;
    };
    Stripe& stripe_of(cql::Token partition) {
        return stripes_[static_cast<std::size_t>(partition.value()) % stripes_.size()];
    }

    std::array<Stripe, 256> stripes_;
};

}  // namespace penumbra::proxy
