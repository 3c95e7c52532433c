#pragma once

#include <array>
#include <string>
#include <vector>

#include "base/log.h"
#include "control/readiness/rights_check.h"
#include "control/store/book.h"
#include "runtime/gate.h"

namespace penumbra::control {

/// Compares the rights on both clusters while a migration is shadowed, because a lost primary cannot be asked. It
/// stores the findings for the next process or leader. Control shard.
class RightsWatch {
  public:
    static constexpr Nanos kInterval = Seconds(10);
    /// Of each cluster. Further findings are stored as one that applies to every migration.
    static constexpr std::size_t kMaxStored = 200;

    /// After so many failed reads of clusters that are up, a failover is not safe until the first comparison.
    static constexpr int kMaxFailures = 3;

    RightsWatch(RightsCheck& check, Book& book) : check_(check), book_(book) {}

    /// Call it before the first failover can be decided.
    Task<Status> load();
    void start();
    Task<void> stop();

    /// Reads the roles of the cluster that is about to take over. Its last findings stay if it does not respond soon.
    Task<void> refresh(routing::Side next_primary);
    /// The rights that a failover of this migration would give, for the operator. Empty if there are none.
    std::string problem_of(const Migration& migration, routing::Side next_primary) const;

  private:
    Task<void> run();
    void update(routing::Side next_primary);
    Task<void> save();

    RightsCheck& check_;
    Book& book_;
    std::array<std::vector<NewRight>, 2> gained_;  ///< by the next primary
    std::string stored_;
    int failures_ = 0;  ///< in a row
    LogLimit failure_limit_{Seconds(600)};
    Log log_{"control"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
