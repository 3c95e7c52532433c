#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "control/checks/left_behind.h"
#include "control/checks/preflight.h"
#include "control/cluster_lifecycle.h"
#include "control/failover/failover.h"
#include "control/jobs/jobs.h"
#include "control/model/data_gates.h"
#include "control/model/lifetimes.h"
#include "control/model/others.h"
#include "control/model/router_builder.h"
#include "control/model/scope_edit.h"
#include "control/model/scope_tables.h"
#include "control/model/surroundings.h"
#include "control/model/workflow.h"
#include "control/monitors/pending_watch.h"
#include "control/schema_adjuster.h"
#include "control/store/book.h"
#include "metrics/exposition.h"
#include "proxy/data_plane.h"
#include "runtime/gate.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

struct CoordinatorOptions {
    routing::Phase default_phase = routing::Phase::source_only;
    std::string tenant_column = "system_domain_id";
    Nanos hold_timeout = Seconds(2);    ///< requests of a scope wait at most so long for a change of its phase
    std::uint64_t owed_allowed = 1000;  ///< so many owed writes may be left to be paid inside the fence
    Nanos drain_patience = Seconds(2);  ///< before the fence: what can be paid now need not be waited for inside it
    Nanos allowed_skew = Millis(500);
    Nanos probe_timeout = Seconds(2);
    Nanos settle_timeout =
        Seconds(15);  ///< for what was under way before a scope's first change; nothing is held meanwhile
    Nanos job_stop_timeout = Seconds(30);
    Nanos look_timeout = Seconds(10);  ///< for a look at what is left on the source
    Nanos failover_after{0};           ///< see Failover::poll()
    Nanos watch_interval = Millis(250);
    Nanos compare_wait = Seconds(30);  ///< `complete` waits so long for its verify, which then continues as a job
    UnmergeableReads unmergeable_reads = UnmergeableReads::gate;
    std::vector<std::string> expected_clients;
    std::uint64_t journal_quota = 0;  ///< compared with the disk at the start; 0: not told
    /// Told when the disk of the state directory is nearly full, and when it has room again: the journal then takes
    /// only what does not grow with the writes.
    std::function<void(bool)> disk_is_low;
    /// Told of all scopes that are shadowed and copied whenever they are others than before.
    std::function<void(std::set<routing::ScopeId>)> copied;
    /// Not empty: --phase may leave rows behind on the source, for this reason.
    std::string force_reason;
    /// Told of each step of a change; a test ends the process there.
    std::function<void(std::string_view)> at_step;
};

struct ChangeOrder {
    std::string migration;  ///< its name, or a tenant that it alone moves
    Command command = Command::switch_;
    std::optional<routing::Phase> to;
    bool dry_run = false;
    bool force = false;
    std::string reason;
    std::string by = {};  ///< who orders it, for the audit log; empty: not known
};

struct ChangeReport {
    std::string migration;
    routing::Phase from = routing::Phase::source_only;
    routing::Phase to = routing::Phase::source_only;
    routing::Epoch epoch{0};
    Nanos wait{0};
    std::uint64_t held_requests = 0;
    bool dry_run = false;
    std::vector<GateResult> gates;
    /// For target_only: rows of its tenants that the source keeps, in tables that the migration does not cover.
    std::vector<Remaining> left_on_source;
    /// Why nothing was changed; the gates then say more.
    std::optional<Error> refusal;
};

struct NewMigration {
    std::string name;
    routing::Scope scope;
    std::string by = {};  ///< as in ChangeOrder
};

/// A migration as it is or would be, and what its scope means today.
struct Draft {
    Migration migration;
    ScopeTables tables;
};

/// Something happened to tables after which an earlier copy or verify proves nothing.
struct Outdated {
    JobKind kind = JobKind::verify;  ///< copy: both
    std::string keyspace;
    std::string table;  ///< empty: every table of the keyspace
    std::string why;  ///< what happened, to be read after "since then": "DROP TABLE shop.carts ran on the source alone"
};

/// Whether the source can be switched off.
struct FinishReport {
    std::vector<Remaining> left;
    bool served_without_source = false;  ///< --phase target_only: it is asked nothing any more
    bool can_go() const { return left.empty(); }
};

/// Takes migrations through their phases. Lives on the control shard; one change at a time.
///
/// A change: gates → hold (requests under way end, new ones wait) → what must be exact is looked at again → the new
/// phase and epoch are on disk → every shard routes by them → release. Killed between any two steps, the process comes
/// up in the phase that the store has; until it is published no request is served, so nobody ever sees both.
///
/// What is always so:
/// - memory, store and the published router agree, but for the lines between two steps of one change;
/// - a scope that is not shadowed is owed nothing; its records of copy and verify are empty unless it is complete;
/// - no two migrations' scopes overlap.
class Coordinator {
  public:
    Coordinator(CoordinatorOptions options, Surroundings surroundings);
    ~Coordinator();
    Coordinator(const Coordinator&) = delete;

    /// Loads the state, publishes it, takes copies up again. Before the first client is served.
    Task<Status> start();
    /// Changes under way end, jobs stop.
    Task<void> stop();

    /// `by`, here and below: as in ChangeOrder.
    Task<Result<Migration>> create(NewMigration order);
    /// What create() would make of it; nothing is made.
    Task<Result<Draft>> draft(NewMigration order);
    Draft drafted(Migration migration) const;
    /// Only in source_only. `dry_run`: what it would be.
    Task<Result<Draft>> edit(std::string name, ScopeEdit edit, bool dry_run, std::string by = {});
    /// Only in source_only: it then routes as if it had never been.
    Task<Result<Migration>> remove(std::string name, std::string by = {});
    /// A change to target_only first compares the clusters, unless it is forced.
    Task<ChangeReport> change(ChangeOrder order);
    Task<Result<JobView>> start_job(std::string migration, JobKind kind, bool repair, PaceChange pace = {},
                                    std::string by = {}, NewerValues newer = NewerValues::keep,
                                    VerifyExtent extent = {});
    Task<Result<JobView>> job(JobId id) { return jobs_.view(id); }
    /// Pauses it, lets it go on, or sets how fast it may go.
    Task<Result<JobView>> change_pace(JobId id, PaceChange change, std::string by = {});
    /// The last of each migration, newest first.
    Task<Result<std::vector<JobView>>> jobs(std::size_t limit) { return jobs_.latest(limit); }
    /// The copy or verify that is under way.
    std::optional<JobView> job_of(const Migration& migration) const { return jobs_.at_work(migration.id); }
    /// Returns once it has ended; one that had ended before is left as it is.
    Task<Result<JobView>> stop_job(JobId id, std::string by = {});
    /// Voids what was found before, of every migration with such a table; on disk when this returns well. Control
    /// shard.
    Task<Status> outdate(Outdated what);
    /// Looks at what the source has and no migration has taken from it.
    Task<FinishReport> finish();
    /// Whether a migration could begin now, and what else is worth knowing before. Changes nothing.
    Task<Result<std::vector<Finding>>> preflight();
    /// Something that an operator did to a migration and that is not a change of its phase.
    Task<Status> note_in_audit(AuditEntry entry);
    Task<Result<std::vector<AuditEntry>>> audit(std::string migration, std::size_t limit);
    /// Of all migrations, and what belongs to none.
    Task<Result<std::vector<AuditEntry>>> audit(std::size_t limit);

    Result<Migration> find(std::string_view name_or_tenant) const { return book_.lookup(name_or_tenant); }
    std::vector<Migration> list() const;
    routing::Epoch epoch() const { return book_.epoch; }
    /// What the migration's shadow (or, after a forced switch, its primary) is owed.
    journal::Owed owed(const Migration& migration) const;
    Book& book() { return book_; }
    const HealthMonitor& health() const { return health_; }
    SchemaAdjuster& schema_adjuster() { return adjuster_; }
    Failover& failover() { return failover_; }
    ClusterLifecycle& lifecycle() { return lifecycle_; }
    const ClusterRecords& cluster_records() const { return book_.clusters; }
    void set_failover_after(Nanos after) { options_.failover_after = after; }
    /// Any thread.
    bool is_failing_over(routing::ScopeId scope) const { return replay_scopes_.is_failing_over(scope); }
    const CoordinatorOptions& options() const { return options_; }
    /// For changes of phase that begin from now on.
    void set_hold_timeout(Nanos longest) { options_.hold_timeout = longest; }
    void set_gate_choices(UnmergeableReads reads, std::vector<std::string> expected_clients) {
        options_.unmergeable_reads = reads;
        options_.expected_clients = std::move(expected_clients);
    }
    /// See ClusterView::other_clients().
    Task<ClientsOfClusters> other_clients(Nanos max_age, Nanos timeout);
    const Surroundings& surroundings() const { return surroundings_; }

    /// A cluster's schema is another one: route by it from now on, under the same epoch.
    Task<void> on_schema();
    /// The table's rows were not the same on both clusters for a while: see outdate().
    Task<void> void_table(std::string keyspace, std::string table, std::string why);
    /// For replayers; any thread.
    std::optional<sync::ReplayScope> replay_scope(routing::ScopeId scope) const { return replay_scopes_.find(scope); }
    std::map<routing::ScopeId, sync::ReplayScope> replay_scopes() const { return replay_scopes_.all(); }
    /// The continuous verify has found differences. The migration's last verify no longer counts.
    void note_differences(routing::ScopeId scope, const std::string& table, std::uint64_t count);
    /// Told by sync::RowWatch; any thread.
    EndedRows& ended_rows() { return ended_rows_; }
    /// Its own, the journal's and the data plane's numbers.
    void collect(metrics::MetricWriter& out) const;

  private:
    Task<Facts> gather(Migration migration, Move move);
    Task<std::vector<GateResult>> decide_data_gates(Migration migration, Move move, bool source_is_up);
    Task<std::vector<GateResult>> decide_readiness(routing::Side next_primary, Tables tables, bool both_answer);
    /// With `needs_verify`, a change that lacks only a fresh verify sets it and is not made.
    Task<ChangeReport> try_change(ChangeOrder order, bool* needs_verify);
    /// An ordinary change if that is possible. Otherwise a forced change of the primary is a failover.
    Task<Status> change_or_fail_over(routing::ScopeId scope, Move move, bool force, ChangeReport* report);
    Task<Status> change_alone(routing::ScopeId scope, Move move, bool force, ChangeReport* report);
    Task<Status> carry_out(routing::ScopeId scope, Move move, bool force, ChangeReport* report);
    Task<Status> inside_fence(routing::ScopeId scope, Move move, Deadline by, ChangeReport* report);
    Task<Status> move_on(routing::ScopeId scope, Move move);
    bool is_stored_later(Move move) const;
    Task<void> record(AuditEntry entry);
    /// What an operator did to a job.
    Task<void> record(const JobView& job, std::string_view command, std::string what, std::string by);
    Task<void> drain_beforehand(routing::ScopeId scope, Move move);
    Task<Status> wait_until_drained(routing::ScopeId scope, Move move, Deadline by);
    Task<void> publish();
    Task<Status> load();
    /// The leader before may have died between the fleet's record of a change and ours.
    Task<Status> follow_fleet();
    Status check_scope(const routing::Scope& scope, const Migrations& others) const;
    /// Checked, beside the others, and not stored.
    Task<Result<Migration>> prepare(NewMigration order, const Migrations* migrations);

    Task<std::vector<Remaining>> left_on_source(Migrations migrations);
    /// Errc::conflict when --phase jumps to the target past rows that only the source has.
    Task<Status> check_default_phase(std::optional<routing::Phase> before, Migrations migrations);
    static Task<void> watch(Coordinator* self);

    Task<void> see_disk();
    void see_pending();
    void see_copied();
    Task<void> store_observations();
    Task<Status> outdate_one(routing::ScopeId scope, JobKind kind, std::string why);
    void step(std::string_view name) const {
        if (options_.at_step) options_.at_step(name);
    }

    CoordinatorOptions options_;
    Surroundings surroundings_;
    Log log_{"control"};
    Gate gate_;
    Book book_;
    Jobs jobs_;
    ReplayScopes replay_scopes_;
    RouterBuilder routers_;
    EndedRows ended_rows_;
    std::optional<WallMicros> default_shadow_since_;
    storage::DiskRoom::Look disk_;
    PendingWatch pending_watch_;
    std::uint64_t stored_observations_ = 0;  ///< Observations::version()
    SteadyTime store_observations_at_{};
    std::set<routing::ScopeId> copied_;  ///< as last told
    StopSignal stop_watching_;
    Turnstile changes_;     // one command at a time
    Turnstile publishing_;  // snapshots go out in the order in which they were built
    HealthMonitor health_{book_, jobs_, replay_scopes_, surroundings_, options_.default_phase};
    Failover failover_{book_, jobs_, replay_scopes_, health_, surroundings_, [this] { return publish(); }};
    SchemaAdjuster adjuster_{book_, surroundings_, options_.default_phase, options_.tenant_column};
    ClusterLifecycle lifecycle_{*this, book_, jobs_, changes_};
    metrics::Histogram waits_;
    metrics::Counter changes_done_, changes_refused_, changes_failed_;
};

}  // namespace penumbra::control
