#pragma once

#include <map>

#include "base/clock.h"
#include "fleet/record.h"

namespace penumbra::member {

/// How far the wall clocks of other proxies are ahead of ours, by what their messages say. A client's later write must
/// not lose against its earlier one because another proxy took it. Control shard.
class Clocks {
  public:
    /// `wall` is too early by what the message took on its way, so the latest of a while counts.
    void heard(fleet::MemberId from, Micros wall, SteadyTime now);
    /// Of the furthest; 0 where none is ahead of `own_wall`.
    Nanos ahead(Micros own_wall, SteadyTime now) const;

  private:
    struct Reading {
        /// From our steady clock. A difference to our wall clock would count twice once that has made the same step.
        Nanos offset;
        SteadyTime at;
    };
    std::map<fleet::MemberId, Reading> readings_;
};

}  // namespace penumbra::member
