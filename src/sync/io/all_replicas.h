#pragma once

#include "base/clock.h"

namespace penumbra::sync {

/// Lets one run read the primary at ALL: what it looks for may be on one replica alone. Where a replica does not answer
/// the run reads as usual instead, and so do others for a while. Lives on the shard of the run.
class AllReplicas {
  public:
    /// Until when a replica is taken to be away; shared by all runs.
    explicit AllReplicas(SteadyTime& away_until) : away_until_(away_until) {}

    bool are_asked(SteadyTime now) {
        answered_ &= now >= away_until_;
        return now >= away_until_;
    }
    void did_not_answer(SteadyTime now) {
        away_until_ = now + kPause;
        answered_ = false;
    }
    /// Every read of this run was answered by all of them.
    bool answered() const { return answered_; }

  private:
    static constexpr Nanos kPause = Seconds(10);
    SteadyTime& away_until_;
    bool answered_ = true;
};

}  // namespace penumbra::sync
