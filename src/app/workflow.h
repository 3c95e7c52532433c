#pragma once

#include <array>
#include <atomic>

#include "admin/server.h"
#include "app/cluster_roles.h"
#include "app/replay_link.h"
#include "app/settings/settings.h"
#include "app/webhook.h"
#include "control/coordinator.h"
#include "control/readiness/readiness.h"
#include "control/readiness/role_guard.h"
#include "control/readiness/statement_trimmer.h"
#include "control/readiness/usage_keeper.h"
#include "control/set_aside.h"
#include "member/lease_links.h"
#include "member/membership.h"
#include "proxy/proxy.h"
#include "schema/schema_copy.h"
#include "schema/schema_keeper.h"
#include "sync/jobs/row_watch.h"
#include "sync/locks/range_lock.h"
#include "sync/replay/replayer.h"
#include "sync/sample/sampler.h"
#include "sync/sample/write_audit.h"

namespace penumbra::app {

class WriteKeeper;

/// The parts of the process that outlive every Workflow.
struct Services {
    const Settings& settings;
    std::vector<Shard*> background;  ///< the first replays; all of them copy and verify
    proxy::ProxyContext& context;
    proxy::Proxy& proxy;
    control::OwedWrites& owed;
    std::array<control::ClusterView*, 2> views;  ///< by Side
    ClusterRoles& roles;
    const control::ClockWatch& clocks;
    sync::Evidence evidence;
    journal::Journal& records;  ///< see sync::ReplayContext
    routing::Phase phase;       ///< of everything outside migrations
    WriteKeeper* write_keeper = nullptr;
    control::RecordWatch* record = nullptr;
    std::string build = {};  ///< see control::CoordinatorOptions

    /// The server has checked the settings.
    routing::TenantColumns tenant_columns() const {
        return routing::TenantColumns::make(settings.tenant_column(), settings.tenant_rules()).value();
    }
    routing::Phase default_phase() const { return phase; }
};

/// What only a single process or the leader of a fleet runs: the state store, the coordinator with its jobs, the replay
/// and the admin API. A fleet's proxy creates one for each term that it leads. Control shard.
class Workflow {
  public:
    /// `fleet` is null for a single process.
    Workflow(Services services, control::StateStore store, member::Membership* fleet);

    /// Loads the state and publishes its routes. After an error, stop() is still required.
    Task<Status> start();
    /// Loads what applications have used, and starts the replay of pending writes and schema changes.
    Task<Status> start_upkeep();
    /// `api` has the members that describe the process.
    void attach(admin::AdminServer& admin, admin::ApiOptions api);
    /// Continues the stored rollouts. Call it before attach().
    Task<Status> start_rollouts();
    /// A rollout must not take the errors of a stopping proxy for those of its wave.
    Task<void> stop_rollouts();
    /// Ends commands and jobs, and closes the store. The replay goes on.
    Task<void> stop_commands();
    Task<void> stop();

    /// Whether the routes come from the coordinator.
    bool is_running() const { return is_running_; }
    control::Coordinator& coordinator() { return *coordinator_; }
    control::RoleGuard& role_guard() { return *role_guard_; }
    Task<void> on_schema();
    /// Takes over the live settings.
    void apply_settings();
    /// The login map was read again.
    void set_logins(const proxy::LoginPolicy& logins);
    sync::ReplayCounts replay_counts(routing::Side owed) const;
    void collect(metrics::MetricWriter& out) const;

  private:
    /// Created, used and destroyed on their shard.
    struct Sessions {
        std::unique_ptr<cluster::Session> source, target;
    };
    /// The same on the first background shard.
    struct Background {
        sync::RangeLock range_lock;
        std::shared_ptr<sync::Scanner> scanner;
        std::array<std::unique_ptr<sync::Replayer>, 2> replayers;  ///< by Side
        std::unique_ptr<sync::RowWatch> watch;
        std::unique_ptr<sync::Sampler> sampler;
        std::unique_ptr<sync::WriteAudit> audit;
        std::unique_ptr<sync::LeaseTable> leases;  ///< null for a single process
    };

    /// For the calling shard. A null `login` is Penumbra's own user.
    std::unique_ptr<cluster::Session> open_session(routing::Side side, cluster::LoginPtr login) const;
    Task<void> open_background();
    void create_replayers();
    sync::Replayer& replayer(routing::Side side) const { return *work_->replayers[static_cast<std::size_t>(side)]; }
    void start_watch();
    void create_sampler();
    void start_audit();
    /// Any thread.
    void note(sync::Finding finding);
    Task<void> stop_sampler();
    Task<Unit> stop_replay();
    /// See control::MakeMover.
    std::unique_ptr<control::Mover> make_mover(const control::MoverOrder& order);
    /// See control::Surroundings.
    Task<void> note_new_tables();
    Task<Result<std::vector<std::string>>> copy_schema(routing::Side to);
    Task<Status> alter_schema(routing::Side side, std::string statement);
    /// What no comparison of the schemas shows, a sentence each.
    std::vector<std::string> schema_problems(const routing::Scope& scope) const;

    const Services with_;
    const Settings& settings_ = with_.settings;
    proxy::ProxyContext& context_ = with_.context;
    sync::Evidence evidence_ = with_.evidence;  ///< with the WriteGuard of this workflow
    member::Membership* const fleet_;
    std::optional<member::LeaseLinks> lease_links_;
    std::optional<control::StateStore> store_;
    std::vector<Sessions> sessions_;  ///< by background shard
    std::unique_ptr<Background> work_;
    std::array<std::unique_ptr<cluster::Session>, 2> check_sessions_;  ///< by Side, on the control shard
    std::unique_ptr<control::Readiness> readiness_;
    std::unique_ptr<control::Coordinator> coordinator_;
    std::optional<ReplayLink> replay_link_;
    std::optional<control::RoleGuard> role_guard_;
    std::unique_ptr<control::UsageKeeper> usage_keeper_;
    std::unique_ptr<control::StatementTrimmer> statement_trimmer_;
    std::unique_ptr<schema::SchemaKeeper> schema_keeper_;
    std::unique_ptr<schema::SchemaCopy> schema_copy_;
    std::unique_ptr<control::SetAside> set_aside_;
    std::unique_ptr<control::RepairUndo> repair_undo_;
    std::unique_ptr<control::RoleCopy> role_copy_;
    Webhook webhook_;
    std::unique_ptr<control::Rollouts> rollouts_;
    std::unique_ptr<admin::Api> api_;
    admin::AdminServer* admin_ = nullptr;
    bool is_running_ = false;
    bool is_replaying_ = false;

    // Of jobs that begin from now on. Written on the control shard, read in the background.
    std::atomic<std::size_t> copy_parallelism_{0};
    std::atomic<std::uint64_t> copy_rate_{0};
    std::atomic<Nanos> allowed_p99_{Nanos{0}};

    // Of background reads. Any thread.
    const std::shared_ptr<sync::ReadBudget> budget_ = std::make_shared<sync::ReadBudget>();
    const std::shared_ptr<sync::ReadBudget> idle_budget_ = std::make_shared<sync::ReadBudget>();
    const std::shared_ptr<sync::ReadBudget> standby_budget_ = std::make_shared<sync::ReadBudget>();
    const std::shared_ptr<sync::ReadBudget> sample_budget_ = std::make_shared<sync::ReadBudget>();
    const std::shared_ptr<sync::SampleReach> sample_reach_ = std::make_shared<sync::SampleReach>();
    std::atomic<Nanos> sample_period_{Nanos{0}};
    std::atomic<Nanos> continuous_verify_{Nanos{0}};
    Notifier settings_changed_;
    std::atomic<std::uint64_t> continuous_differences_{0};
    Shard& control_ = Shard::here();
};

}  // namespace penumbra::app
