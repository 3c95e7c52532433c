#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/server.h"
#include "app/clock_mark.h"
#include "app/cluster_roles.h"
#include "app/cluster_view.h"
#include "app/fleet_node.h"
#include "app/process/machine.h"
#include "app/process/process_metrics.h"
#include "app/settings/memory.h"
#include "app/settings/settings.h"
#include "app/settings/tls_legs.h"
#include "app/write_keeper.h"
#include "base/own_clock.h"
#include "cluster/cluster.h"
#include "control/monitors/clock_watch.h"
#include "control/store/identity.h"
#include "control/store/known_clusters.h"
#include "control/store/state_store.h"
#include "journal/journal.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/client/login_watch.h"
#include "proxy/plan/prepared_store.h"
#include "proxy/proxy.h"
#include "proxy/stats/recent_answers.h"
#include "runtime/tls_reloader.h"
#include "schema/schema_ledger.h"

namespace penumbra::app {

/// Everything of `penumbra serve`, started bottom first and stopped in reverse. Lives on the control shard, which is
/// the thread that calls run_server().
class Server {
  public:
    /// `clock` is that of `control`. `open_files`: how many the process may have.
    Server(const Settings& settings, OwnClock& clock, Shard& control, Build build, std::size_t open_files);
    ~Server();

    /// An error says what could not be had and what to do; what was started before it must be stopped all the same.
    Task<Status> start(StopSignal* stop);
    /// Everything but listeners for clients and operators: pays what is owed.
    Task<Status> start_replaying(StopSignal* stop);
    Task<void> stop();
    /// Called on the control shard when another process has taken over the state, as etcd allows it: this one has to
    /// end.
    void when_state_is_lost(std::function<void()> end) { state_lost_ = std::move(end); }
    control::OwedWrites& owed();
    /// Any thread, while the replayers run.
    sync::ReplayCounts replay_counts(routing::Side owed) const { return workflow_->replay_counts(owed); }
    /// SIGHUP: certificates are read again at once.
    void reload_certificates() {
        if (certificates_) certificates_->reload_now();
    }
    /// SIGHUP: takes over what is live of settings that were read again, and logs what waits for a restart. `current`
    /// are the settings that this server was made with.
    void reload(Settings& current, const Result<std::unique_ptr<Settings>>& next);

  private:
    Status open_state();
    Status open_directory();
    void end_without_state(const Error& why);
    /// Logs if the last process on the directory has not ended in order.
    void note_start();
    Task<Status> await_fleet(StopSignal* stop);
    Task<Status> start_clusters();
    /// The setting `phase` if it is given, and otherwise the stored one.
    Status choose_default_phase();
    /// Whether stored migrations make the other cluster worth starting with. Also loads `cluster_records_`.
    Result<bool> can_start_with_either();
    void make_roles();
    void make_clock_watch();
    Task<Status> start_record_watch();

    Task<Status> start_workers();
    Task<Result<proxy::ProxyRingPtr>> look_up_ring();
    /// Publishes the first routes.
    Task<Status> start_routing();
    Task<Status> start_serving();
    Result<Endpoint> start_admin();
    /// Null on a follower.
    Workflow* workflow() const { return fleet_ ? fleet_->workflow() : workflow_.get(); }
    /// The default phase's, which must be there.
    cluster::Cluster& primary() const;
    /// Errc::conflict if it would rename a keyspace that has begun to move.
    Result<cql::KeyspaceMapPtr> keyspace_map();

    /// See cluster::ConnectionOptions::mark. Earlier processes and the other proxies of the state have the same one.
    std::string connection_mark() const;
    cluster::ClusterOptions cluster_options(routing::Side side, const std::vector<HostPort>& contacts);

    /// Hands on the live settings that decide gates and reads.
    Status apply_choices();

    Task<void> schema_loaded();
    /// See proxy::ProxyContext. Any shard.
    Task<void> on_pending_schema();
    Task<Result<std::string>> check_removal(schema::SchemaObject subject);
    Task<Result<std::vector<std::string>>> admit_role_change(std::string text);
    Task<Unit> note_role_change(schema::AppliedRoleChange applied);
    /// These three serve the schema::TargetGuard.
    Task<Result<std::vector<std::string>>> check_target_changes(schema::TargetChanges changes);
    Task<Unit> note_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before);
    Task<void> tell_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before);
    void reload_login_map();
    Task<Unit> close_tables_without_ddl();
    Status load_certificates();

    void collect_clients(metrics::MetricWriter& out) const;
    /// What applications are told that their cluster is called.
    void choose_names(proxy::ProxyOptions& options) const;

    const Settings& settings_;
    Build build_;
    Log log_{"penumbra"};
    const Machine machine_ = Machine::look();
    Memory memory_;
    std::shared_ptr<ClientFiles> client_files_;
    OwnClock& clock_;
    Shard& control_;
    std::vector<std::unique_ptr<Shard>> background_;
    std::vector<std::unique_ptr<Shard>> shards_;

    TlsLegs tls_;
    std::unique_ptr<TlsReloader> certificates_;
    control::StatePlace place_;
    std::filesystem::path directory_;  ///< of the journal, and of all that is not in the store
    std::filesystem::path running_mark_;  ///< an orderly stop removes this file
    std::function<void()> state_lost_;
    std::optional<control::StateStore> store_;  ///< of a single process, until its workflow has it
    std::unique_ptr<WriteKeeper> write_keeper_;
    std::unique_ptr<FleetNode> fleet_;
    std::unique_ptr<schema::SchemaLedger> schema_ledger_;
    std::unique_ptr<sync::UndoLog> undo_log_;
    sync::Evidence evidence_;
    std::optional<control::KnownClusters> known_clusters_;
    std::optional<control::Identity> identity_;
    std::unique_ptr<journal::Journal> journal_;
    std::unique_ptr<journal::Journal> failover_records_;
    std::unique_ptr<sync::Coverage> coverage_;
    std::unique_ptr<sync::AtRiskLog> at_risk_;
    std::unique_ptr<proxy::LoginVerifiers> login_verifiers_;
    routing::Phase default_phase_ = routing::Phase::source_only;
    control::ClusterRecords cluster_records_;  ///< as of the start
    std::unique_ptr<ClusterRoles> roles_;
    std::unique_ptr<sync::RangeOrders> range_orders_;  ///< goes when the shards have: they are told what it wrote
    std::unique_ptr<sync::FollowUps> follow_ups_;      ///< likewise
    std::unique_ptr<cluster::Cluster> source_, target_;
    std::unique_ptr<LiveClusterView> source_view_, target_view_;
    std::unique_ptr<control::OwedWrites> owed_;
    std::unique_ptr<proxy::PreparedRegistry> prepared_;
    std::unique_ptr<proxy::PreparedStore> prepared_store_;
    std::unique_ptr<proxy::ProxyContext> context_;
    std::unique_ptr<proxy::Proxy> proxy_;
    std::unique_ptr<proxy::LoginWatch> login_watch_;
    std::unique_ptr<proxy::PeerWatch> peers_;
    std::unique_ptr<control::RecordWatch> record_;
    std::unique_ptr<Workflow> workflow_;  ///< of a single process
    std::unique_ptr<control::ClockWatch> clocks_;
    std::unique_ptr<ClockMark> clock_mark_;
    std::unique_ptr<proxy::RecentAnswers> recent_answers_;

    metrics::Collectors collectors_;

    std::unique_ptr<admin::AdminServer> admin_;
    Endpoint listening_;
};

enum class Purpose : std::uint8_t {
    serve,
    replay,  ///< pay what is owed without serving anybody, and end
};

/// Until SIGTERM or SIGINT, or until all is paid. The exit status of the program; errors are on standard error.
int run_server(Settings& settings, const Build& build, Purpose purpose = Purpose::serve);

}  // namespace penumbra::app
