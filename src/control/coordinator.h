#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log.h"
#include "control/checks/contest_check.h"
#include "control/checks/preflight.h"
#include "control/checks/readiness_watch.h"
#include "control/checks/source_check.h"
#include "control/checks/target_ownership.h"
#include "control/cluster_lifecycle.h"
#include "control/commands/cleanup_command.h"
#include "control/commands/phase_changer.h"
#include "control/commands/scope_service.h"
#include "control/coordinator_options.h"
#include "control/history.h"
#include "control/state_watch.h"
#include "control/table_closer.h"
#include "control/tenants/tenant_discovery.h"
#include "control/tenants/tenant_finder.h"
#include "metrics/exposition.h"

namespace penumbra::control {

/// Owns the parts of the control plane, starts and stops them, and passes each command to the part that carries it out.
/// Lives on the control shard. `by` is the operator, for the audit log.
///
/// Invariants:
/// - memory, store and the published router agree, except between two steps of one change;
/// - a scope that is not shadowed has no pending writes; its records of copy and verify are empty unless it is
/// complete;
/// - no row belongs to two migrations.
class Coordinator {
  public:
    Coordinator(CoordinatorOptions options, Surroundings surroundings);
    ~Coordinator();
    Coordinator(const Coordinator&) = delete;

    /// Loads the state, publishes it and resumes the copies. Call it before the first client is served.
    Task<Status> start();
    /// Changes under way end, jobs stop.
    Task<void> stop();

    // See ScopeService.
    Task<Result<Migration>> create(NewMigration order) { return scopes_.create(std::move(order)); }
    Task<Result<Draft>> draft(NewMigration order) { return scopes_.draft(std::move(order)); }
    Draft drafted(Migration migration) const { return scopes_.drafted(std::move(migration)); }
    Task<Result<Draft>> edit(std::string name, ScopeEdit edit, bool dry_run, std::string by = {}) {
        return scopes_.edit(std::move(name), std::move(edit), dry_run, std::move(by));
    }
    Task<Result<Migration>> set_purpose(std::string name, Purpose purpose, bool dry_run, std::string by = {}) {
        return scopes_.set_purpose(std::move(name), purpose, dry_run, std::move(by));
    }
    Task<Result<std::set<TableName>>> take_tables(std::vector<std::string> patterns, bool dry_run, std::string by) {
        return scopes_.take_tables(std::move(patterns), dry_run, std::move(by));
    }
    Status check_removal(const Migration& migration) const { return scopes_.check_removal(migration); }
    Task<Result<Migration>> remove(std::string name, std::string by = {}) {
        return scopes_.remove(std::move(name), std::move(by));
    }

    // See PhaseChanger.
    Task<ChangeReport> change(ChangeOrder order) { return changer_.change(std::move(order)); }

    // See JobCommands and Jobs.
    Task<Result<JobView>> start_job(std::string migration, JobKind kind, bool repair, PaceChange pace = {},
                                    std::string by = {}, RepairMandate mandate = RepairMandate::keep_newer,
                                    VerifyExtent extent = {}) {
        return job_commands_.start(std::move(migration), kind, repair, pace, std::move(by), mandate, extent);
    }
    Status check_job(const Migration& migration, JobKind kind, bool repair) const {
        return job_commands_.check_start(migration, kind, repair);
    }
    Task<Result<JobView>> change_pace(JobId id, PaceChange change, std::string by = {}) {
        return job_commands_.change_pace(id, change, std::move(by));
    }
    Task<Result<JobView>> stop_job(JobId id, std::string by = {}) { return job_commands_.stop(id, std::move(by)); }
    Task<Result<JobView>> job(JobId id) { return jobs_.view(id); }
    Task<Result<std::vector<JobView>>> jobs(std::size_t limit) { return jobs_.latest(limit); }
    std::optional<JobView> job_of(const Migration& migration) const { return jobs_.at_work(migration.id); }
    const Notifier& job_ended() const { return jobs_.ended(); }

    std::vector<std::string> record_problems() const { return record_.problems(); }
    LossWatch& losses() { return losses_; }
    /// Whether the cluster `read_on` has had all rows of the migration since before `read_at`. Asks its nodes.
    Task<bool> confirm_proof(routing::ScopeId scope, routing::Side read_on, WallMicros read_at);

    // See SourceCheck, Preflight and GateFacts.
    Task<FinishReport> finish() { return source_check_.finish(routes_.router()); }
    Task<Result<std::vector<Finding>>> preflight();
    Task<ClientsOfClusters> other_clients(Nanos max_age, Nanos timeout) { return clients_.read(max_age, timeout); }
    const GateFacts& facts() const { return facts_; }

    // See AuditLog.
    Task<Status> note_in_audit(AuditEntry entry) { return audit_.append(std::move(entry)); }
    Task<Result<std::vector<AuditEntry>>> audit(std::string migration, std::size_t limit) {
        return audit_.of(std::move(migration), limit);
    }
    Task<Result<std::vector<AuditEntry>>> audit(std::size_t limit) { return audit_.all(limit); }
    Task<Result<std::vector<AuditEntry>>> audit_concerning(std::string name) {
        return audit_.concerning(std::move(name));
    }
    /// Brings the audit log up to date with CoordinatorOptions::rules, in the background.
    void audit_rules() { queue_.gate.spawn(audit_.record_rules(options_.rules, rules_since_)); }
    /// A change is audited.
    void set_rules(AcceptedRules rules);

    Result<Migration> find(std::string_view name_or_tenant) const { return book_.lookup(name_or_tenant); }
    std::vector<Migration> list() const;
    const Migration* catch_all() const { return book_.catch_all(); }
    routing::Epoch epoch() const { return book_.epoch; }
    /// What the migration's shadow (or, after a forced switch, its primary) is owed.
    journal::Owed owed(const Migration& migration) const;
    Book& book() { return book_; }
    const HealthMonitor& health() const { return health_; }
    const History& history() const { return history_; }
    const StateWatch& state_watch() const { return state_watch_; }
    void watch_soaks(HealthMonitor::SoakOf soak_of) { health_.watch_soaks(std::move(soak_of)); }
    SchemaAdjuster& schema_adjuster() { return adjuster_; }
    CleanupCommand& cleanup() { return cleanup_; }
    TenantDiscovery& discovery() { return discovery_; }
    TenantFinder& tenant_finder() { return tenant_finder_; }
    Failover& failover() { return failover_; }
    ClusterLifecycle& lifecycle() { return lifecycle_; }
    const ClusterRecords& cluster_records() const { return book_.clusters; }
    void set_failover_policy(FailoverPolicy policy) {
        health_.set_failover_policy(policy);
        policy_changed_.notify();
    }
    ReadinessWatch& readiness_watch() { return readiness_watch_; }
    /// Any thread.
    bool is_failing_over(routing::ScopeId scope) const { return replay_scopes_.is_failing_over(scope); }
    const CoordinatorOptions& options() const { return options_; }
    /// For changes of phase that begin from now on.
    void set_hold_timeout(Nanos longest) { options_.hold_timeout = longest; }
    void set_copy_rate(std::uint64_t rows_per_second) { options_.copy_rate = rows_per_second; }
    void set_gate_choices(UnmergeableReads reads, std::vector<std::string> expected_clients) {
        options_.unmergeable_reads = reads;
        options_.expected_clients = std::move(expected_clients);
        clients_.see_setting();
    }
    const Surroundings& surroundings() const { return surroundings_; }

    /// A cluster's schema has changed. Publishes new routes under the same epoch.
    Task<void> on_schema();
    /// A schema change has become pending. Closes its table on the cluster that lacks it.
    Task<void> on_pending_schema();
    /// See removes_others_rows().
    Task<Result<std::string>> check_removal_of_rows(TableName subject);
    /// See TargetOwnership.
    Task<Result<std::vector<std::string>>> check_target_changes(schema::TargetChanges changes);
    Task<void> note_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before);
    TargetOwnership& ownership() { return ownership_; }
    /// For replayers; any thread.
    std::optional<sync::ReplayScope> replay_scope(routing::ScopeId scope) const { return replay_scopes_.find(scope); }
    std::map<routing::ScopeId, sync::ReplayScope> replay_scopes() const { return replay_scopes_.all(); }
    /// See ReplayScopes::changed().
    const Notifier& replay_scopes_changed() const { return replay_scopes_.changed(); }
    /// Whether nothing but its doubts explains a lasting difference in the scope. For sync::Sampler; any thread.
    bool may_sample(routing::ScopeId id, const sync::ReplayScope& scope) const;
    /// The scope, if only a sampled write itself can explain a difference in its row. For sync::WriteAudit; any thread.
    std::optional<sync::ReplayScope> auditable_scope(routing::ScopeId scope) const;
    /// Told by sync::RowWatch; any thread.
    EndedRows& ended_rows() { return ended_rows_; }
    void collect(metrics::MetricWriter& out) const;

  private:
    Task<Status> load();
    /// `stored` is routing::TenantColumns::text() of the last process.
    Task<Status> check_tenant_rules(std::string stored, const Migrations* migrations);
    /// The leader before may have died between the fleet's record of a change and ours.
    Task<Status> follow_fleet();
    /// Derives the ownership of a state without table records, which requires a schema. A migration of whole tables
    /// becomes a rest if named tenants have rows in one of its tables.
    Task<Status> keep_shared_tables();
    void follow_proof(routing::ScopeId scope);
    /// See ClientWatch::StopOwnJob.
    Task<void> stop_own_job(routing::ScopeId scope);
    Task<void> close_unbuilt(routing::Side to, std::vector<routing::ScopeId> arriving);
    /// Stores what the Book has noted. The next call tries again after a failure.
    Task<void> flush();
    /// Passes on what follows from the state alone, when that has changed.
    static Task<void> follow_state(Coordinator* self);
    Task<Status> store_job_evidence(bool is_repair);
    /// What a turn of decide() depends on at present.
    std::vector<const Notifier*> inputs_of_decisions() const;
    /// Starts automatic failovers and jobs, and stores the observations.
    static Task<void> decide(Coordinator* self);
    /// Notified when the migrations, the routes, the clusters or their schemas have changed.
    std::vector<const Notifier*> inputs_of_state() const;
    /// Tells the proxy which shadows may answer reads, and marks the history.
    static Task<void> follow_health(Coordinator* self);
    /// Measures what changes without an event: the disk, rates and ages.
    static Task<void> measure(Coordinator* self);
    /// Whether watch_clusters() waits for something that only a cluster, the store or the time can tell.
    bool has_open_checks() const;
    /// Asks the clusters, which may be slow, and stores what the Book has noted.
    static Task<void> watch_clusters(Coordinator* self);

    CoordinatorOptions options_;
    Surroundings surroundings_;
    Log log_{"control"};
    CommandQueue queue_;
    Book book_;
    TableWatch tables_{book_, options_.tenant_column, *surroundings_.pending_ddl, surroundings_.lends_login};
    ContestCheck contests_{surroundings_, tables_};
    TargetOwnership ownership_{options_, surroundings_, book_};
    Jobs jobs_;
    ReplayScopes replay_scopes_;
    EndedRows ended_rows_;
    StopSignal stop_watching_;
    Notifier policy_changed_;
    AuditLog audit_{book_};
    WallMicros rules_since_ = 0;
    CleanupLog cleanups_{book_};
    LogLimit flush_log_{Seconds(60)};
    RestartWatch restarts_{book_, surroundings_.source, surroundings_.target, surroundings_.evidence.recent_writes};
    LossWatch losses_{book_,
                      surroundings_.source,
                      surroundings_.target,
                      restarts_,
                      *surroundings_.pending_ddl,
                      options_.tenant_column,
                      surroundings_.sample};
    RecordKeeper record_{{book_, surroundings_.record, surroundings_.others, options_.default_phase,
                          options_.tenant_column, options_.expected_clients, [this] { return routes_.publish(); },
                          [this](routing::ScopeId id, routing::Phase phase) { return changer_.learn(id, phase); }}};
    RoutePublisher routes_{options_, surroundings_, book_, replay_scopes_, tables_};
    Takeovers takeovers_{book_};
    HealthMonitor health_{book_, jobs_, replay_scopes_, tables_, takeovers_, surroundings_, options_.default_phase};
    History history_{book_, jobs_, health_, surroundings_};
    StateWatch state_watch_{options_, surroundings_, book_, restarts_, health_};
    Failover failover_{book_,
                       jobs_,
                       replay_scopes_,
                       health_,
                       restarts_,
                       losses_,
                       surroundings_,
                       {[this](routing::Side to, auto scopes) { return close_unbuilt(to, std::move(scopes)); },
                        [this] { return routes_.publish(); }, record_},
                       [this](routing::Side to, bool is_dry_run) { return readiness_watch_.refresh(to, is_dry_run); }};
    SchemaAdjuster adjuster_{book_, surroundings_, options_.default_phase, options_.tenant_column};
    TableCloser closer_{options_, surroundings_, book_, adjuster_};
    ClusterLifecycle lifecycle_{*this, book_, jobs_, queue_.turns};
    ClientWatch clients_{book_, surroundings_.source, surroundings_.target, options_.expected_clients,
                         [this](routing::ScopeId scope) { return stop_own_job(scope); }};
    GateFacts facts_{options_,    surroundings_, book_,
                     jobs_,       health_,       adjuster_,
                     ended_rows_, routes_,       {restarts_, losses_, tables_, lifecycle_, clients_}};
    ReadinessWatch readiness_watch_{options_, surroundings_, book_, adjuster_, facts_, takeovers_};
    Preflight preflight_{options_, surroundings_, book_, adjuster_, facts_, state_watch_};
    SourceCheck source_check_{options_, surroundings_, book_, adjuster_, audit_};
    ScopeService scopes_{options_, surroundings_, book_, queue_, audit_, routes_, jobs_, cleanups_};
    CleanupCommand cleanup_{surroundings_, book_, jobs_, queue_, routes_, cleanups_};
    TenantDiscovery discovery_{options_, surroundings_, book_, routes_};
    TenantFinder tenant_finder_{options_, surroundings_};
    JobCommands job_commands_{options_, book_, jobs_, replay_scopes_, queue_, audit_, adjuster_, lifecycle_};
    FencedChange fence_{options_,  surroundings_, book_,  jobs_,   replay_scopes_, routes_,
                        failover_, cleanups_,     facts_, record_, stop_watching_};
    PhaseChanger changer_{options_,  surroundings_, book_,         queue_, audit_,
                          adjuster_, facts_,        job_commands_, fence_, record_};
};

}  // namespace penumbra::control
