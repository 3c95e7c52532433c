#pragma once

#include <map>
#include <optional>

#include "control/checks/gate_facts.h"
#include "control/commands/fenced_change.h"
#include "control/commands/job_commands.h"
#include "metrics/exposition.h"

namespace penumbra::control {

/// Decides the gates of `switch`, `reverse`, `complete` and `cancel`, and audits these commands. Lives on the control
/// shard.
class PhaseChanger {
  public:
    PhaseChanger(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book, CommandQueue& queue,
                 AuditLog& audit, SchemaAdjuster& adjuster, GateFacts& facts, JobCommands& jobs, FencedChange& fence,
                 RecordKeeper& record)
        : options_(options),
          surroundings_(surroundings),
          book_(book),
          queue_(queue),
          audit_(audit),
          adjuster_(adjuster),
          facts_(facts),
          jobs_(jobs),
          fence_(fence),
          record_(record) {}

    /// A change to target_only first compares the clusters. Unless it is forced, a way back first repairs a source
    /// that is in doubt.
    Task<ChangeReport> change(ChangeOrder order);
    /// Confirms a restored migration in the phase that the clusters have recorded, unless an operator was quicker.
    Task<Status> learn(routing::ScopeId id, routing::Phase phase);
    void collect(metrics::MetricWriter& out) const;

  private:
    enum class Lacks : std::uint8_t { nothing, verify, repair, end_of_job };
    /// The verify that a change to target_only has started.
    struct Comparison {
        JobId job;
        WallMicros started_at = 0;
    };

    /// The comparison that the order names, if it still runs or has just ended.
    std::optional<Comparison> take_comparison(const ChangeOrder& order);
    /// A forced change of a migration whose phase comes from a backup. `switch` may then name any phase.
    Task<ChangeReport> confirm(Migration migration, ChangeOrder order);
    /// With `lacks`, a change that lacks only a job sets it and is not made.
    Task<ChangeReport> try_change(ChangeOrder order, Lacks* lacks,
                                  std::optional<WallMicros> compared_since = std::nullopt);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    CommandQueue& queue_;
    AuditLog& audit_;
    SchemaAdjuster& adjuster_;
    GateFacts& facts_;
    JobCommands& jobs_;
    FencedChange& fence_;
    std::map<routing::ScopeId, Comparison> comparisons_;  ///< that have outlasted their request
    RecordKeeper& record_;
    Turnstile confirming_;
    Log log_{"control"};
    metrics::Histogram waits_;
    metrics::Counter changes_done_, changes_refused_, changes_failed_;
};

}  // namespace penumbra::control
