#pragma once

#include <map>
#include <mutex>
#include <string>
#include <tuple>

#include "base/clock.h"
#include "proxy/shard/write_patience.h"
#include "sync/locks/place.h"

namespace penumbra::proxy {

/// Finds the rows whose holds keep expiring before the writes in flight have ended. A hot row may always have a slow
/// write. Its repair would then never run, and its pending writes would fill the journal. Any thread.
class StarvedHolds {
  public:
    /// After this long, one hold times the slow writes out.
    static constexpr Nanos kPatience = Seconds(10);

    SlowWrites treatment(const sync::Place& place, SteadyTime now) const;
    /// Call it when a hold has stopped waiting for the writes in flight.
    void record(const sync::Place& place, SteadyTime now);

  private:
    /// A repair that has not asked for this long has ended.
    static constexpr Nanos kForgetAfter = Seconds(30);

    using Key = std::tuple<std::string, std::string, cql::Token>;
    struct Starvation {
        SteadyTime since;
        SteadyTime last;
    };
    static Key key_of(const sync::Place& place);

    mutable std::mutex mutex_;
    std::map<Key, Starvation> starved_;
};

}  // namespace penumbra::proxy
