#pragma once

#include <map>
#include <set>
#include <string>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// Excuses the partitions whose timestamps no copy can carry, and ends each excuse when its partition is right again.
/// Steps grant the other excuses, and excuses.toml lists them all.
class Excuses {
  public:
    explicit Excuses(World& world) : world_(world) {}

    /// Runs before the checks.
    void grant();
    /// Runs after the checks, so that an excuse covers every answer that it was granted for.
    void review();

  private:
    /// For the partitions with a TTL whose table a closed gate or the status names.
    void grant_named_ttls(const MigrationView& migration);
    void grant_unsynced_lock(Partition& partition);
    bool is_settled(const Partition& partition);
    void review(Partition& partition);

    World& world_;
    std::set<const Partition*> moved_;               ///< the target has been their authority
    std::set<const Partition*> on_target_;           ///< it was at the last check
    std::map<const Partition*, Nanos> shadowed_at_;  ///< the first check of their present shadowing
    std::set<const Partition*> unsynced_;            ///< the source was killed soon after that
    std::set<std::string> retrying_;                 ///< migrations with writes that a failover has rejected
};

}  // namespace penumbra::sim::rounds
