#pragma once

#include <optional>
#include <string>

#include "control/commands/command_queue.h"
#include "control/failover/health_monitor.h"
#include "control/model/cleanup_plan.h"
#include "control/model/expectation.h"
#include "control/route_publisher.h"
#include "control/store/cleanup_log.h"

namespace penumbra::control {

struct CleanupOrder {
    std::string migration;
    std::string confirm = {};  ///< the migration's name, as the operator typed it
    Counters counters = Counters::where_safe;
    PaceChange pace = {};
    std::string by = {};
    bool force = false;  ///< overrides CleanupPlan::obstacles
    std::string reason = {};
    Expectation expectation = std::nullopt;
};

/// The obstacles of a plan count as closed gates.
Situation situation_of(const CleanupPlan& plan);

/// `penumbra cleanup`. Lives on the control shard.
///
/// The cluster that is cleaned cannot become the authority while the job runs: the migration cannot change its phase,
/// be edited or be deleted, and no other migration can overlap it.
class CleanupCommand {
  public:
    CleanupCommand(const Surroundings& surroundings, Book& book, Jobs& jobs, CommandQueue& queue,
                   const RoutePublisher& routes, CleanupLog& log)
        : surroundings_(surroundings), book_(book), jobs_(jobs), queue_(queue), routes_(routes), log_(log) {}

    /// The plan, with the rows that can be estimated in a few seconds. Changes nothing.
    Task<Result<CleanupPlan>> dry_run(CleanupOrder order);
    Task<Result<JobView>> start(CleanupOrder order);

  private:
    Task<Result<CleanupPlan>> make_plan(const Migration* migration, Counters counters);

    const Surroundings& surroundings_;
    Book& book_;
    Jobs& jobs_;
    CommandQueue& queue_;
    const RoutePublisher& routes_;
    CleanupLog& log_;
};

}  // namespace penumbra::control
