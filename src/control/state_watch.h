#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "base/log.h"
#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/failover/health_monitor.h"
#include "control/monitors/journal_cover.h"
#include "control/monitors/pending_watch.h"
#include "control/monitors/restart_watch.h"
#include "control/store/book.h"

namespace penumbra::control {

/// Samples the disk, the pending writes and the finished copies, and stores the observed statements. Lives on the
/// control shard.
class StateWatch {
  public:
    StateWatch(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book, RestartWatch& restarts,
               HealthMonitor& health)
        : options_(options), surroundings_(surroundings), book_(book), restarts_(restarts), health_(health) {}

    Task<void> see_disk();
    /// Logs the lags, and samples the health of the migrations with writes at risk and of the unsteady ones.
    void see_pending();
    /// Puts a migration in doubt for which sync::FollowUps could not append an entry.
    void see_lost_follow_ups();
    /// Doubts a shadow once the rows that it got without their TTL have expired on the primary.
    void see_lost_ttls();
    /// Records the periods in which Cassandra 4 hid the times of a shadowed tenant's elements: see sync::DiffLimits.
    void see_element_times();
    void see_journal_demand();
    void see_copied();
    /// Ends the failover of each standby whose primary is the source, once the target is ready again. Returns whether
    /// the routes have changed.
    bool end_failovers();
    /// Tells the proxy which shadows may answer reads, and samples whether they are ready.
    void see_proofs();
    void see_proof(const Migration& migration);
    /// Tells the sync::LossGuard which rows the primary may have lost.
    void see_losses(const Migration& migration);
    /// Asks the nodes of a cluster for which the sync::LossGuard waits.
    Task<void> see_returned_nodes();
    /// After a failure it waits before it tries again, unless `is_last`.
    Task<void> store_observations(bool is_last);
    /// When store_observations() tries again.
    Deadline observations_due() const {
        const bool are_stored = surroundings_.evidence.observations->version() == stored_observations_;
        return are_stored ? Deadline::never() : Deadline{store_observations_at_};
    }
    const storage::DiskRoom::Look& disk() const { return disk_; }
    /// How long an outage of the shadows the journal can cover from now on. Nothing without shadowed writes.
    std::optional<double> covers_seconds() const;

  private:
    bool may_answer_reads(const Migration& migration, SyncState state) const;
    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    RestartWatch& restarts_;
    HealthMonitor& health_;
    Log log_{"control"};
    storage::DiskRoom::Look disk_;
    PendingWatch pending_watch_;
    JournalCover cover_;
    std::uint64_t stored_observations_ = 0;  ///< Observations::version()
    SteadyTime store_observations_at_{};
    std::set<routing::ScopeId> copied_;  ///< as last told
};

}  // namespace penumbra::control
