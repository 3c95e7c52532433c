#pragma once

#include "control/failover/dependencies.h"
#include "control/monitors/table_watch.h"

namespace penumbra::control {

/// Decides about tables that the target had before the source. Such a table becomes Penumbra's once it has the source's
/// columns and default TTL, and no rows of its own. Lives on the control shard.
class ContestCheck {
  public:
    ContestCheck(const Surroundings& surroundings, TableWatch& tables) : surroundings_(surroundings), tables_(tables) {}

    /// Looks at a new contest at once, and at an older one every few seconds. Returns whether one has ended.
    Task<bool> poll();

  private:
    const Surroundings& surroundings_;
    TableWatch& tables_;
    std::map<TableName, SteadyTime> next_looks_;
    std::set<TableName> reported_;
    Log log_{"control"};
};

}  // namespace penumbra::control
