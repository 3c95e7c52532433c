#pragma once

#include "app/process/process_metrics.h"
#include "app/settings/tls_legs.h"
#include "app/workflow.h"
#include "control/model/router_builder.h"
#include "member/journal_receiver.h"
#include "member/journal_sender.h"
#include "member/share_giver.h"
#include "member/share_holder.h"
#include "member/usage_sender.h"
#include "sync/lease/lease_runner.h"

namespace penumbra::app {

/// This process as one proxy of a fleet. It routes by the fleet's record, runs a Workflow while it leads, and hands its
/// journal over while it follows. It also runs the splits that a leader leases to it. Control shard.
class FleetNode {
  public:
    /// Locks the data directory. Requires check_combinations().
    static Result<std::unique_ptr<FleetNode>> open(const Settings& settings, const TlsLegs& tls,
                                                   control::StatePlace place);
    FleetNode(const TlsLegs& tls, control::StatePlace place, fleet::MemberId self, bool is_worker);

    /// Required before the directory is used. Fails if proxies of another protocol still run at `by`.
    Task<Status> enter(std::string version, bool is_worker, Deadline by, StopSignal* stop);
    /// Required before state() and join(). Fails if etcd is older than this proxy's disk.
    Task<Status> read_state() { return store_.refresh(); }
    const control::RoutingState& state() const { return *store_.view().state; }
    /// Returns when clients may come. `records` is the journal of sync::Coverage and sync::AtRiskLog.
    Task<Status> join(Services services, journal::Journal* records, Build build);
    /// Runs the workflow from now on whenever this proxy leads. `fatal`: it cannot start with these settings.
    void serve(admin::AdminServer& admin, admin::ApiOptions api, std::function<void(const Error&)> fatal);
    /// Hands the lead and the journal over. The proxy still serves meanwhile.
    Task<void> leave(Deadline by);
    /// After the proxy has stopped.
    Task<void> stop();

    /// Null on a follower.
    Workflow* workflow() const { return workflow_.get(); }
    /// Routes by the present schema.
    Task<void> publish();
    Nanos clocks_ahead() const { return membership_->clocks_ahead(); }
    Task<Status> announce_pending() { return membership_->announce_pending(); }
    admin::AdminOptions::Fleet admin_view();
    void collect(metrics::MetricWriter& out) const;

  private:
    Result<member::MembershipOptions> options(const Build& build) const;
    void connect_shares();
    Task<void> return_share(Deadline by);
    Task<Status> follow(std::shared_ptr<const fleet::Record> record);
    Task<Result<std::string>> answer(fleet::MemberId from, Bytes call);
    Task<Status> read_migrations();
    /// The two ends of member::await_closures().
    Task<Status> await_closures();
    Task<bool> await_abandoned_writes(routing::Side side);
    Task<Status> read_closures();
    /// Members may differ in the map of keyspaces that have not begun to move, as they do in a rolling restart.
    Status check_keyspace_map() const;
    control::Schemas schemas() const;
    std::vector<routing::ClosedTable> undecided_tables() const;
    routing::Closures closures() const;
    routing::OwnershipPtr ownership() const;
    bool has_new_ownership() const;
    fleet::Scopes pending() const;
    /// The ids that a leader announces. The first call of a term takes over those of the former leaders.
    fleet::Scopes written_tables();
    std::vector<routing::Side> clusters_down() const;

    Task<void> run();
    Task<void> watch_leader();
    Task<bool> must_stop_workflow();
    Task<void> begin_to_lead();
    Task<Status> start_workflow();
    Task<void> stop_commands();
    Task<void> stop_workflow();
    Task<void> resume_paused();
    /// The member that reaches the most clusters.
    std::optional<std::pair<fleet::MemberId, member::Links::Peer>> successor(SteadyTime replied_since = {}) const;
    Task<void> yield_if_cut_off();
    Task<void> hand_over(Deadline by);
    Task<void> send_journal();

    const TlsLegs& tls_;
    const control::StatePlace place_;
    const fleet::MemberId self_;
    member::StoreLink store_;
    std::optional<Services> with_;
    std::optional<member::Backlog> backlog_;
    std::unique_ptr<member::Membership> membership_;
    std::optional<member::JournalSender> sender_;
    std::optional<member::ShareGiver> giver_;
    std::optional<member::ShareHolder> holder_;
    std::optional<member::UsageSender> usage_sender_;
    std::optional<sync::LeaseRunner> leases_;
    admin::AdminServer* admin_ = nullptr;
    admin::ApiOptions api_;
    std::function<void(const Error&)> fatal_;

    std::shared_ptr<const fleet::Record> followed_;
    control::RouterBuilder routers_;
    std::uint64_t closures_version_ = 0;  ///< of the state from which the router has its closures
    /// Those of the leader, whatever this proxy's settings say. Empty until a leader has stored its own.
    std::optional<routing::TenantColumns> tenant_columns_;
    std::vector<control::Migration> migrations_;        ///< with the phases of `followed_`
    std::optional<journal::EntryId> unreviewed_until_;  ///< the entries before it are of earlier terms
    fleet::Term routed_term_{0};
    fleet::Term inherited_term_{0};
    std::set<control::TableName> earlier_tables_;  ///< they existed before `migrations_` was read
    bool has_undecided_tables_ = false;
    std::vector<routing::TablePattern> foreign_;  ///< left out of `migrations_`

    std::unique_ptr<Workflow> workflow_;
    std::unique_ptr<member::JournalReceiver> receiver_;
    fleet::Term workflow_term_{0};
    bool workflow_routes_ = false;  ///< from before its start until its commands have ended
    std::shared_ptr<std::atomic<bool>> store_is_lost_;
    bool takes_journals_ = false;
    int refused_starts_ = 0;
    std::vector<routing::ScopeId> paused_;  ///< by a failover that a workflow did not finish
    SteadyTime paused_until_;
    SteadyTime well_placed_at_;
    SteadyTime sent_at_;

    Log log_{"fleet"};
    Gate gate_;
    Gate watching_;
    StopSignal stop_;
    Worker opener_{"state-open"};
};

}  // namespace penumbra::app
