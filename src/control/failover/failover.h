#pragma once

#include <atomic>
#include <memory>

#include "control/failover/health_monitor.h"
#include "control/model/expectation.h"
#include "control/monitors/restart_watch.h"
#include "control/record/record_keeper.h"
#include "control/roles/new_rights.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

struct FailoverOrder {
    routing::Side to = routing::Side::target;
    std::vector<std::string> names = {};  ///< of migrations or tenants, or shell patterns; empty: all
    bool dry_run = false;
    std::string reason = {};
    std::string by = {};
    bool force = false;  ///< see requires_force()
    Expectation expectation = std::nullopt;
};

struct FailoverReport {
    using Verdict = FailoverVerdict;
    struct Item {
        Migration before;
        Verdict verdict = Verdict::safe;
        std::uint64_t pending = 0;
        std::uint64_t at_risk = 0;
        std::string detail = {};
        bool is_moved = false;
        bool is_served = false;
        SyncState sync = SyncState::none;
        std::vector<Obstacle> obstacles = {};
        std::set<std::string> closed_gates = {};
        /// Why the failover may lose writes. Empty if it cannot. It names no row, so it may be stored and logged.
        std::string risk = {};
        std::string refusal = {};  ///< why the command leaves a migration that could move
        bool lacks_force = false;  ///< that is the reason for `refusal`

        bool can_move() const { return verdict <= Verdict::unknown && refusal.empty(); }
        Situation situation() const { return {before.phase, verdict, closed_gates}; }
    };

    std::vector<Item> items;
    Nanos took{0};
    std::optional<Error> error = {};  ///< a refusal, or what failed after a migration had moved
};

/// Changes the primary of many migrations without the current one. Lives on the control shard.
///
///     pause the scopes and abandon their requests to the lost cluster → assess them again → store one record
///     → publish the routes → for each scope: apply its pending writes (sync::PromotionMode) → resume it
///
/// A process that restarts after the record is stored continues from there.
class Failover {
  public:
    struct Routes {
        /// Closes what the new primary cannot serve yet to these migrations.
        std::function<Task<void>(routing::Side to, std::vector<routing::ScopeId>)> prepare;
        std::function<Task<void>()> publish;
        RecordKeeper& record;
    };
    /// See ReadinessWatch::refresh().
    using Refresh = std::function<Task<std::vector<NewRight>>(routing::Side to, bool is_dry_run)>;

    Failover(Book& book, Jobs& jobs, ReplayScopes& replay, const HealthMonitor& health, RestartWatch& restarts,
             LossWatch& losses, const Surroundings& with, Routes routes, Refresh refresh)
        : book_(book),
          jobs_(jobs),
          replay_(replay),
          health_(health),
          restarts_(restarts),
          losses_(losses),
          with_(with),
          routes_(std::move(routes)),
          refresh_(std::move(refresh)) {}

    /// Applies the last record to the migrations that were loaded.
    Task<Status> load();
    /// Continues with the scopes whose primary lacks writes. Requires a published router.
    /// `arrived`: scopes for which no further entry will come from a former leader.
    Task<Status> start(routing::Phase default_phase, std::set<routing::ScopeId> arrived);
    Task<void> stop();

    /// Moves the migrations that it may, and reports why it refuses others. Fails only if no migration has moved.
    Task<Result<FailoverReport>> run(FailoverOrder order);
    /// For a forced change of the primary, which has an audit entry of its own and may go to a partial copy.
    Task<Status> force(routing::ScopeId scope, routing::Side to);
    /// Closes what `to` cannot serve yet to this migration, as a failover does.
    Task<void> close_unbuilt(routing::ScopeId scope, routing::Side to);
    /// Fails over the migrations that are armed once their primary has been down for FailoverPolicy::after. Returns
    /// when it has more to do if nothing changes.
    Task<Deadline> poll();

    void collect(metrics::MetricWriter& out) const;

  private:
    using Scopes = std::vector<routing::ScopeId>;
    /// Empty unless the reason for a migration's failover still holds. Otherwise it has FailoverReport::Item::risk.
    using MayMove = std::function<std::optional<std::string>(const Migration&)>;

    Result<Scopes> select(const std::vector<std::string>& names) const;
    /// `gained` are the new rights that the survivor gives at present.
    FailoverReport::Item assess(const Migration& migration, routing::Side to,
                                const std::vector<NewRight>& gained) const;
    /// The same, with the refusal of a verdict that `order` does not cover. `has_failed_sample`: the survivor is the
    /// likely reason why its rows could not be sampled.
    FailoverReport::Item judge(const Migration& migration, const FailoverOrder& order,
                               const std::vector<NewRight>& gained, bool has_failed_sample) const;
    /// Gives the report its error, and audits that, if a migration was refused.
    Task<void> report_refusals(const FailoverOrder* order, FailoverReport* report);
    /// Looks for lost rows on the survivor, if the primary answers. An error means that the sample is incomplete.
    Task<Status> sample(const FailoverOrder* order);
    bool is_lost(routing::Side side) const;
    bool may_move_automatically(const Migration& migration, routing::Side to) const;
    /// Logs the migrations that the automatic failover leaves with a lost primary.
    void log_unarmed(routing::Side lost);
    /// `audit` is the template of each migration's entry. `may_move` is asked after the waits: before the scopes are
    /// paused, and again just before the record is stored. Returns how many migrations have moved.
    Task<Result<std::size_t>> move(Scopes scopes, routing::Side to, std::optional<AuditEntry> audit, MayMove may_move);
    /// Returns false if a scope may no longer move. All scopes are then resumed, and the record keeps the others.
    Task<Result<bool>> decide(FailoverRecord* record, MayMove may_move);
    /// Serves those migrations whose phase from a backup has this primary already.
    Task<Status> confirm(Scopes scopes, routing::Side primary, AuditEntry audit);
    /// Changes the migrations in memory, and returns those that have changed.
    Scopes apply(const FailoverRecord& record);
    Task<Status> store(Scopes scopes, std::optional<AuditEntry> audit);
    Task<void> promote(routing::ScopeId scope, routing::Side primary);
    /// Marks a failover whose pending writes were not all applied exactly, unless its verdict has done so. Returns the
    /// entry for the audit log then.
    std::optional<AuditEntry> note_inexact_promotion(routing::ScopeId scope, const sync::Promotion& promotion);
    Task<void> wait_until_served(Scopes scopes);

    Book& book_;
    Jobs& jobs_;
    ReplayScopes& replay_;
    const HealthMonitor& health_;
    RestartWatch& restarts_;
    LossWatch& losses_;
    const Surroundings& with_;
    const Routes routes_;
    const Refresh refresh_;
    static constexpr Nanos kUnarmedLogInterval = Seconds(60);
    LogLimit unarmed_limit_{kUnarmedLogInterval};
    Log log_{"control"};
    Gate gate_;
    Turnstile turns_;  ///< not the one of ordinary commands, which may be waiting for the lost cluster
    /// False cancels a promotion. Notify ReplayScopes::changed() after that, and after removing an entry.
    std::map<routing::ScopeId, std::shared_ptr<std::atomic<bool>>> promoting_;
    std::array<std::optional<SteadyTime>, 2> down_since_;

    std::uint64_t by_operator_ = 0;
    std::uint64_t automatic_ = 0;
};

}  // namespace penumbra::control
