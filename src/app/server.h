#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/server.h"
#include "app/cluster_roles.h"
#include "app/cluster_view.h"
#include "app/process/machine.h"
#include "app/process/process_metrics.h"
#include "app/settings/memory.h"
#include "app/settings/settings.h"
#include "app/settings/tls_legs.h"
#include "cluster/cluster.h"
#include "control/coordinator.h"
#include "control/monitors/clock_watch.h"
#include "control/set_aside.h"
#include "control/store/identity.h"
#include "control/store/known_clusters.h"
#include "control/store/state_store.h"
#include "journal/journal.h"
#include "member/membership.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/plan/prepared_store.h"
#include "proxy/proxy.h"
#include "proxy/stats/recent_answers.h"
#include "runtime/tls_reloader.h"
#include "schema/schema_copy.h"
#include "schema/schema_keeper.h"
#include "schema/schema_ledger.h"
#include "storage/state_directory.h"
#include "sync/jobs/marker_watch.h"
#include "sync/locks/transit.h"
#include "sync/replay/replayer.h"

namespace penumbra::app {

/// Everything of `penumbra serve`, started bottom first and stopped in reverse. Lives on the control shard, which is
/// the thread that calls run_server().
class Server {
  public:
    /// `open_files`: how many the process may have.
    Server(const Settings& settings, Shard& control, Build build, std::size_t open_files);
    ~Server();

    /// An error says what could not be had and what to do; what was started before it must be stopped all the same.
    Task<Status> start();
    /// Everything but listeners for clients and operators: pays what is owed.
    Task<Status> start_replaying();
    Task<void> stop();
    /// Called on the control shard when another process has taken over the state, as etcd allows it: this one has to
    /// end.
    void when_state_is_lost(std::function<void()> end) { state_lost_ = std::move(end); }
    control::OwedWrites& owed();
    /// Any thread, while the replayers run.
    sync::ReplayCounts replay_counts(routing::Side owed) const;
    /// SIGHUP: certificates are read again at once.
    void reload_certificates() {
        if (certificates_) certificates_->reload_now();
    }
    /// SIGHUP: takes over what is live of settings that were read again, and logs what waits for a restart. `current`
    /// are the settings that this server was made with.
    void reload(Settings& current, const Result<std::unique_ptr<Settings>>& next);

  private:
    Status open_state();
    void keep_store(control::StateStore store);
    void end_deposed(const Error& why);
    Task<Status> start_clusters();
    /// Whether stored migrations make the other cluster worth starting with. Also loads `cluster_records_`.
    Result<bool> can_start_with_either();
    void make_roles();
    /// See control::Surroundings.
    Task<Result<sync::Promotion>> promote(routing::ScopeId scope, routing::Side primary,
                                          std::function<bool()> is_wanted);
    Task<Result<std::vector<std::string>>> copy_schema(routing::Side to);
    Task<Status> start_workers();
    Task<Result<proxy::ProxyRingPtr>> look_up_ring(Endpoint listen);
    Task<Status> start_coordinator();
    /// What keeps the clusters equal besides the workflow: schema changes and writes that are owed.
    Task<Status> start_upkeep();
    Task<Status> start_serving();
    Result<Endpoint> start_admin();
    void attach_api();

    // server_fleet.cc: one proxy of several. Only the one that leads has the store, the workflow and the upkeep.
    bool is_in_fleet() const { return !settings_.fleet_address().empty(); }
    Result<std::unique_ptr<storage::StateDirectory>> open_fleet_directory() const;
    Task<Status> join_fleet();
    admin::AdminOptions::Fleet admin_fleet();
    control::FleetStatus fleet_status() const;
    /// Whether the cluster that answers applications in this phase has a node up.
    bool is_up(routing::Phase phase) const;
    Task<Status> follow(std::shared_ptr<const fleet::Record> record);
    Task<void> follow_schema();
    static Task<void> begin_to_lead(Server* self);
    Task<Status> lead();
    Task<void> leave_fleet(Deadline by);
    /// The default phase's, which must be there, and the other one.
    cluster::Cluster& primary() const;
    cluster::Cluster& other() const;
    cluster::ClusterOptions cluster_options(routing::Side side, const std::vector<HostPort>& contacts,
                                            const std::string& user, const std::string& password,
                                            const TlsContextPtr& tls);

    /// How fast copies and verifies go that begin from now on. Written on the control shard, read in the background.
    struct CopyPace {
        std::atomic<std::size_t> parallelism{0};
        std::atomic<std::uint64_t> rows_per_second{0};
        std::atomic<Nanos> allowed_p99{Nanos{0}};
        void take(const Settings& settings);
    };
    control::MakeMover movers();
    /// Hands on the live settings that decide gates and reads.
    Status apply_choices();

    /// What no comparison of the schemas shows, a sentence each.
    std::vector<std::string> schema_problems(const routing::Scope& scope) const;
    Task<void> schema_loaded();
    Status load_certificates();
    void collect_replay(metrics::MetricWriter& out) const;
    void collect_clients(metrics::MetricWriter& out) const;
    /// What applications are told that their cluster is called.
    void choose_names(proxy::ProxyOptions& options) const;

    const Settings& settings_;
    Build build_;
    Log log_{"penumbra"};
    const Machine machine_ = Machine::look();
    Memory memory_;
    std::shared_ptr<ClientFiles> client_files_;
    Shard& control_;
    Shard background_{"background"};
    /// Takes a part of each copy and verify.
    struct BackgroundHelper {
        explicit BackgroundHelper(std::size_t number) : shard("background-" + std::to_string(number)) {}
        Shard shard;
        std::unique_ptr<cluster::Session> source, target;  ///< made and destroyed there
    };
    std::vector<std::unique_ptr<BackgroundHelper>> background_helpers_;
    std::vector<std::unique_ptr<Shard>> shards_;

    TlsLegs tls_;
    std::unique_ptr<TlsReloader> certificates_;
    control::StatePlace place_;
    std::filesystem::path directory_;  ///< of the journal, and of all that is not in the store
    std::function<void()> state_lost_;
    std::optional<control::StateStore> store_;
    std::unique_ptr<schema::SqliteSchemaLedger> schema_ledger_;
    std::unique_ptr<sync::UndoLog> undo_log_;
    sync::Evidence evidence_;
    std::optional<control::KnownClusters> known_clusters_;
    std::optional<control::Identity> identity_;
    std::unique_ptr<journal::Journal> journal_;
    std::unique_ptr<journal::Journal> failover_records_;
    std::unique_ptr<sync::Coverage> coverage_;
    std::unique_ptr<sync::AtRiskLog> at_risk_;
    std::unique_ptr<proxy::LoginVerifiers> login_verifiers_;
    control::ClusterRecords cluster_records_;  ///< as of the start
    std::unique_ptr<ClusterRoles> roles_;
    std::unique_ptr<sync::RangeOrders> range_orders_;  ///< goes when the shards have: they are told what it wrote
    std::unique_ptr<cluster::Cluster> source_, target_;
    std::unique_ptr<LiveClusterView> source_view_, target_view_;
    std::unique_ptr<control::JournalOwed> owed_;
    std::unique_ptr<proxy::PreparedRegistry> prepared_;
    std::unique_ptr<proxy::PreparedStore> prepared_store_;
    std::unique_ptr<proxy::ProxyContext> context_;
    std::unique_ptr<proxy::Proxy> proxy_;
    std::unique_ptr<proxy::PeerWatch> peers_;
    std::unique_ptr<schema::SchemaKeeper> schema_keeper_;
    std::unique_ptr<schema::SchemaCopy> schema_copy_;
    std::unique_ptr<control::Coordinator> coordinator_;
    std::unique_ptr<control::ClockWatch> clocks_;
    std::unique_ptr<proxy::RecentAnswers> recent_answers_;
    std::unique_ptr<control::SetAside> set_aside_;
    std::unique_ptr<control::RepairUndo> repair_undo_;
    metrics::Collectors collectors_;
    std::unique_ptr<admin::Api> api_;
    std::unique_ptr<admin::AdminServer> admin_;
    Endpoint listening_;

    // Of a proxy in a fleet.
    std::shared_ptr<storage::StateDirectory> fleet_directory_;  ///< while the store does not have it
    std::unique_ptr<member::Membership> member_;
    std::vector<control::Migration> known_migrations_;  ///< as followed last
    std::shared_ptr<const fleet::Record> followed_;
    bool journal_is_old_ = false;  ///< of a time when this proxy led before
    Worker fleet_reader_{"fleet-reader"};
    Gate leading_;
    StopSignal stop_leading_;

    /// Built, used and destroyed on the background shard.
    struct Background {
        sync::Transit transit;
        std::unique_ptr<cluster::Session> source, target;
        std::unique_ptr<sync::Replayer> to_source, to_target;
        std::unique_ptr<sync::MarkerWatch> markers;
        std::unique_ptr<sync::Promoter> promoter;
    };
    std::unique_ptr<Background> work_;
    CopyPace copy_pace_;
    bool clusters_started_ = false;
    bool coordinator_started_ = false;
};

enum class Purpose : std::uint8_t {
    serve,
    replay,  ///< pay what is owed without serving anybody, and end
};

/// Until SIGTERM or SIGINT, or until all is paid. The exit status of the program; errors are on standard error.
int run_server(Settings& settings, const Build& build, Purpose purpose = Purpose::serve);

}  // namespace penumbra::app
