#pragma once

#include <memory>
#include <optional>
#include <span>

#include "base/log.h"
#include "cql/protocol/frame_edit.h"
#include "proxy/forward/leader_link.h"
#include "proxy/forward/share.h"
#include "proxy/plan/text_cache.h"
#include "proxy/shard/deadlines.h"
#include "proxy/shard/intake.h"
#include "proxy/shard/login_generations.h"
#include "proxy/shard/login_trials.h"
#include "proxy/shard/primary_changes.h"
#include "proxy/shard/proxy_context.h"
#include "proxy/shard/request_progress.h"
#include "proxy/shard/scope_gates.h"
#include "proxy/shard/speculation_budget.h"
#include "proxy/shard/throttled_log.h"
#include "proxy/shard/timestamps.h"
#include "proxy/stats/tenant_traffic.h"
#include "proxy/stats/traffic.h"
#include "proxy/stats/write_sampler.h"
#include "proxy/topology/shown_names.h"
#include "proxy/topology/virtual_tables.h"
#include "schema/default_ttl_changes.h"

namespace penumbra::proxy {

/// What one shard records about its requests.
struct ShardStats {
    Traffic counters = {};
    AnswerTimes::OfShard& answer_times;
    Served::OfShard& served;
    metrics::Counter& journal_demand;
    std::int64_t recent_wall_micros = 0;  ///< as of the last sweep, so that a write need not read the clock
    UsageFilter usage_filter = {};
    WriteSampler write_sampler = {};
    TenantTraffic tenant_traffic = {};
    sync::Observations::Seen observed = {};  ///< when this shard last reported each observation
    Bytes cell_removals = {};                ///< see note_cell_removals()
};

/// What one shard keeps for requests that go to a second node.
struct Speculation {
    AbandonedCopies abandoned;
    std::array<SpeculationBudget, 2> budgets = {};  ///< by Side
};

/// What one shard knows about the logins of its clients.
struct ShardLogins {
    LoginPolicy policy;  ///< that of the options, until the login map is read again
    LoginTrials trials;
    LoginGenerations generations = {};
};

/// What the requests of one shard share: routes, connections to the clusters, caches, gates, deadlines and statistics.
/// It knows no client and no request. Built, used and destroyed on its shard.
class ShardServices {
  public:
    ShardServices(ProxyContext& context, routing::RouterPtr router);
    ShardServices(const ShardServices&) = delete;

    ProxyContext& context() const { return context_; }
    const ProxyOptions& options() const { return context_.options; }
    /// How long a write waits for background work on its partition.
    Nanos max_hold() const;
    /// Whether the journal has reached its limit on disk or in memory.
    bool journal_is_full() const;

    // Routes and schema.
    const routing::RouterPtr& router() const { return router_; }
    void set_router(routing::RouterPtr router);
    /// The wall time at which this shard got its routes' epoch, or 0 if it has had no other.
    std::int64_t epoch_began() const { return epoch_began_; }
    /// That cluster's own schema, or null. It is as old as the router, which follows each load, and takes no lock.
    const cql::SchemaPtr& schema_of(routing::Side side) const { return schemas_[static_cast<std::size_t>(side)]; }
    /// The cluster that answers when no table decides.
    routing::Side default_primary() const { return router_->metadata_side(); }
    /// Whether the other cluster is the primary of a migration, and so may define tables.
    bool may_borrow_schema() const;
    /// Returns when the router has the schema that the nodes have now, or a later one. Loads nothing if nothing is new.
    Task<Status> see_schema() const;
    schema::DefaultTtlChanges& default_ttl_changes() { return default_ttl_changes_; }

    // The clusters.
    cluster::Pool& pool(routing::Side side) const { return *pools_[static_cast<std::size_t>(side)]; }
    cluster::Session& session(routing::Side side) { return *sessions_[static_cast<std::size_t>(side)]; }
    ShadowBreaker& breaker(routing::Side shadow) { return breakers_[static_cast<std::size_t>(shadow)]; }
    ShardLogins& logins() { return logins_; }
    const LoginPolicy& login_policy() const { return logins_.policy; }
    /// The newest protocol version that the options and all clusters in use allow.
    cql::ProtocolVersion newest_version() const;
    /// The names under which clients know this cluster. Nothing until its own names are known.
    std::optional<ShownNames> shown_names(routing::Side side) const;
    VirtualTables& virtual_tables() { return virtual_tables_; }

    // The fleet.
    /// Nothing without a fleet.
    const std::optional<FleetPart>& fleet() const { return fleet_; }
    void set_fleet(FleetPart part);
    /// Notified when the routes, the part in the fleet or the written scopes have changed.
    const Notifier& fleet_changed() const { return fleet_changed_; }
    /// Created at the first call.
    LeaderLink& leader();
    bool has_leader_link() const { return leader_ != nullptr; }
    WrittenScopes& written_scopes() { return written_; }
    ShardShare& share() { return share_; }
    bool holds_share() const { return fleet_ && share_.holds(fleet_->standing->now()); }
    /// Whether these scopes or tables are announced, so that a shadowed write may be sent to them.
    bool may_write(std::span<const routing::ScopeId> scopes);
    /// Null without ProxyContext::recent_writes.
    storage::WriteRing* write_ring() const { return write_ring_; }

    // Requests.
    Statements& statements() { return statements_; }
    TextCache& texts() { return texts_; }
    ScopeGate& gate(routing::ScopeId scope) { return gates_.of(scope); }
    ScopeGates& gates() { return gates_; }
    Intake& intake() { return intake_; }
    Deadlines& deadlines() { return deadlines_; }
    Speculation& speculation() { return speculation_; }
    WritePatience& write_patience() { return write_patience_; }
    RequestProgress& progress() { return progress_; }
    Timestamps& timestamps(routing::Side primary) { return timestamps_[static_cast<std::size_t>(primary)]; }
    PrimaryChanges& primary_changes() { return primary_changes_; }
    /// Distinguishes the timeuuids of this shard from all others.
    std::uint64_t uuid_node() const { return uuid_node_; }
    /// These two are scratch space for one call.
    cql::FrameEdit& edit() { return edit_; }
    Bytes& scratch() { return scratch_; }
    MemoryBudget& memory() { return memory_; }
    Gate& tasks() { return tasks_; }

    // Reporting.
    Traffic& counters() { return stats_.counters; }
    ShardStats& stats() { return stats_; }
    const Log& log() const { return log_; }
    ThrottledLog& throttled_log() { return throttled_log_; }

  private:
    ProxyContext& context_;
    MemoryBudget& memory_;
    RequestProgress progress_;
    Log log_{"proxy"};
    ThrottledLog throttled_log_{log_};
    routing::RouterPtr router_;
    std::int64_t epoch_began_ = 0;
    std::array<cql::SchemaPtr, 2> schemas_;
    schema::DefaultTtlChanges default_ttl_changes_{*context_.owed_schema};
    storage::WriteRing* const write_ring_;
    std::optional<FleetPart> fleet_;
    WrittenScopes written_;
    ShardShare share_;
    cluster::Pool* pools_[2];
    std::unique_ptr<cluster::Session> sessions_[2];
    std::unique_ptr<LeaderLink> leader_;
    ScopeGates gates_;
    Statements statements_;
    TextCache texts_;
    VirtualTables virtual_tables_;
    cql::FrameEdit edit_;
    Bytes scratch_;
    Intake intake_;
    Deadlines deadlines_;
    WritePatience write_patience_;
    Gate tasks_;
    ShardStats stats_;
    std::array<Timestamps, 2> timestamps_;
    PrimaryChanges primary_changes_;
    ShadowBreaker breakers_[2];
    std::uint64_t uuid_node_ = 0;
    ShardLogins logins_{context_.options.logins, LoginTrials(tasks_)};
    Notifier fleet_changed_;
    Speculation speculation_{AbandonedCopies(*context_.abandoned_writes)};
};

}  // namespace penumbra::proxy
