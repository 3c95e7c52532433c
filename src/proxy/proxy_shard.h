#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "cluster/cluster.h"
#include "cql/ddl/translate.h"
#include "cql/protocol/frame_edit.h"
#include "journal/journal.h"
#include "proxy/client/client_connection.h"
#include "proxy/data_plane.h"
#include "proxy/exchange/exchange.h"
#include "proxy/forward/leader_link.h"
#include "proxy/plan/prepared.h"
#include "proxy/plan/text_cache.h"
#include "proxy/shadow_reads/shadow_reads.h"
#include "proxy/shard/list_writes.h"
#include "proxy/shard/partition_order.h"
#include "proxy/shard/scope_gate.h"
#include "proxy/shard/shadow_breaker.h"
#include "proxy/shard/shadow_grace.h"
#include "proxy/shard/whole_shadows.h"
#include "proxy/stats/answer_times.h"
#include "proxy/stats/condition_use.h"
#include "proxy/stats/refused_texts.h"
#include "proxy/stats/served.h"
#include "proxy/stats/usage.h"
#include "proxy/stats/write_sampler.h"
#include "proxy/topology/peer_watch.h"
#include "proxy/topology/shown_names.h"
#include "proxy/topology/virtual_tables.h"
#include "runtime/listener.h"
#include "schema/context.h"
#include "schema/owed_schema.h"
#include "schema/schema_changes.h"
#include "schema/schema_turns.h"
#include "sync/jobs/write_samples.h"
#include "sync/locks/live_traffic.h"
#include "sync/pending/late_writes.h"

namespace penumbra::sync {
class RangeOrders;
}

namespace penumbra::proxy {

class LoginVerifiers;

/// When a shadowed write is in the journal (docs/operating.md, "The journal").
enum class Durability : std::uint8_t {
    acked,   ///< before it is acknowledged, if the shadow has not got it
    intent,  ///< before anybody is asked, that its rows may come to differ
};
/// What the client of a scope in shadow_sync hears when the shadow does not take a write that the primary took.
enum class OnShadowFailure : std::uint8_t {
    journal,  ///< success, once the journal has it
    strict,   ///< a write timeout; the journal has it all the same
};

struct ProxyOptions {
    cluster::PoolOptions leader;  ///< connections to the proxy that leads the fleet
    Endpoint listen;
    ProxyRingPtr ring;         ///< the proxies that clients are told of; null: nobody but this one, at `listen`
    std::string datacenter;    ///< of all proxies; empty: the primary's local one
    std::string cluster_name;  ///< that drivers are told; empty: the primary's
    std::string rack;          ///< of proxies that have none of their own; empty: the primary's
    Nanos request_timeout = std::chrono::seconds(10);  ///< by then the client has an answer
    Nanos schema_timeout = std::chrono::seconds(60);   ///< of schema changes and TRUNCATE, on each cluster
    Nanos shadow_timeout = std::chrono::seconds(2);    ///< how long a write waits for the shadow before it is owed
    Nanos max_hold = std::chrono::milliseconds(100);   ///< how long a write waits for background work on its partition
    bool hold_follows_distance = false;  ///< `max_hold` is at least the time of a repair on the farther cluster
    std::uint32_t max_frame_bytes = 16u << 20;
    std::size_t max_in_flight_per_client = 2048;
    std::size_t max_unsent_per_client = 4u << 20;  ///< bytes; past it nothing more is read from that client
    cql::ProtocolVersion newest_version = cql::ProtocolVersion::v5;  ///< clients are offered none above
    LoginPolicy logins;
    Durability durability = Durability::acked;
    OnShadowFailure on_shadow_failure = OnShadowFailure::journal;
    std::optional<cql::Consistency> shadow_consistency;  ///< of writes to the shadow; none: as the client says
    ShadowBreaker::Options breaker;
    ShadowReadOptions reads;
    /// Past either a write that the shadow is owed becomes an order to resync what it touched of the ring.
    std::uint64_t journal_quota = ~std::uint64_t{0};         ///< bytes on disk
    std::uint64_t journal_most_entries = ~std::uint64_t{0};  ///< owed: each takes memory
    std::size_t max_prepared = 65536;
    std::size_t max_cached_texts = 4096;  ///< per shard
};

/// What all shards of the proxy share. Outlives them.
struct ProxyContext {
    ProxyOptions options;
    cluster::Cluster* clusters[2] = {};  ///< by Side
    journal::Journal* journal = nullptr;
    sync::RangeOrders* range_orders = nullptr;
    PreparedRegistry* prepared = nullptr;
    storage::OpenWrites* open_writes = nullptr;  ///< null in a fleet, which has WrittenScopes
    TlsContextPtr tls;                           ///< of the listener; null: clients speak in clear
    std::shared_ptr<ClientFiles> client_files;   ///< null: clients may take every descriptor
    std::shared_ptr<sync::LateWrites> late_writes = std::make_shared<sync::LateWrites>();
    std::shared_ptr<PartitionOrder> partition_order = std::make_shared<PartitionOrder>();
    std::shared_ptr<ListWrites> list_writes = std::make_shared<ListWrites>();
    LoginVerifiers* login_verifiers = nullptr;
    std::shared_ptr<RefusedTexts> refused_texts = std::make_shared<RefusedTexts>();
    std::shared_ptr<schema::SchemaChanges> schema_changes = std::make_shared<schema::SchemaChanges>();
    std::shared_ptr<AnswerTimes> answer_times = std::make_shared<AnswerTimes>();
    std::shared_ptr<Served> served = std::make_shared<Served>();
    std::shared_ptr<schema::SchemaTurns> schema_turns = std::make_shared<schema::SchemaTurns>();
    std::shared_ptr<schema::OwedSchema> owed_schema = std::make_shared<schema::OwedSchema>();
    std::shared_ptr<ConditionUse> condition_use = std::make_shared<ConditionUse>();
    std::shared_ptr<Usage> usage = std::make_shared<Usage>();
    std::shared_ptr<sync::WriteSamples> write_samples = std::make_shared<sync::WriteSamples>();
    std::shared_ptr<sync::Observations> observations = std::make_shared<sync::Observations>();
    /// True if the source answers reads that cannot be merged, even with stale rows (`unmergeable-reads: source`).
    std::atomic<bool> allows_stale_reads{false};
    std::shared_ptr<ReadReports> reads = std::make_shared<ReadReports>();
    std::shared_ptr<WholeShadows> whole_shadows = std::make_shared<WholeShadows>();
    /// Closes and opens tables by the pending schema changes. Any shard; empty if nothing follows them.
    std::function<Task<void>()> on_pending_schema = {};
    sync::LiveTraffic* live = nullptr;  ///< all shards of this proxy
    /// What another proxy of the fleet says to this one: the body of an OPTIONS that is marked as forwarded. Called on
    /// any shard; empty where there is no fleet.
    std::function<void(std::string)> on_message = {};
    /// The same for a message with kCallMark.
    std::function<Task<Status>(std::string)> on_call = {};
    cql::ddl::Options ddl[2];  ///< by the Side that schema changes are translated for

    cluster::Cluster& cluster(routing::Side side) const { return *clusters[static_cast<std::size_t>(side)]; }
    schema::Context schema_context() const {
        return {.clusters = {clusters[0], clusters[1]},
                .ddl = {ddl[0], ddl[1]},
                .range_orders = range_orders,
                .schema_changes = schema_changes,
                .schema_turns = schema_turns,
                .owed_schema = owed_schema,
                .request_timeout = options.request_timeout,
                .schema_timeout = options.schema_timeout,
                .on_pending_schema = on_pending_schema};
    }
};

/// One shard of the proxy: its listener, clients, exchanges, gates and counters. Built, used and destroyed on its
/// shard.
class ProxyShard final : Deferred {
  public:
    ProxyShard(ProxyContext& context, routing::RouterPtr router);
    ~ProxyShard();

    Result<Endpoint> listen();
    /// Refuses new clients, answers what the others send for a moment, lets requests in flight end (bounded by `by`),
    /// closes the clients. Hears of the fleet until stop(): the last requests of any shard may need the leader.
    Task<void> drain(Deadline by);
    Task<void> stop();

    void publish(routing::RouterPtr router);
    /// This proxy is one of a fleet, with this part in it from now on.
    void take_part(FleetPart part);
    /// For a shadowed write at the leader of a fleet.
    bool may_write(std::span<const routing::ScopeId> scopes) { return written_.may_write(scopes, fleet_->announce); }
    WrittenScopes& written_scopes() { return written_; }
    void hang_up();
    /// A SCHEMA_CHANGE event frame, as Cluster::on_schema_event() gives it.
    void push_schema_event(const Bytes& frame);
    /// Another proxy came or went: shown in the virtual tables from now on, and told to whoever registered.
    void set_peers(ProxiesUp up, const PeerChange& change);
    ScopeGate& gate(routing::ScopeId scope) {
        const auto number = static_cast<std::size_t>(scope.value());
        if (number < gates_by_number_.size() && gates_by_number_[number]) [[likely]]
            return *gates_by_number_[number];
        return new_gate(scope);
    }
    /// From success until release(): no write to the place is under way here, and new ones wait.
    Task<Status> hold(routing::ScopeId scope, sync::PlacePtr place, Deadline by);
    void release(routing::ScopeId scope, const sync::PlacePtr& place) { gate(scope).release(place); }
    Traffic traffic() const;
    /// See DataPlane.
    Task<Status> pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace);
    void add_failures(std::map<routing::ScopeId, ScopeErrors>& sum) const;

    /// A client whose TLS handshake failed: the operator hears why, since the client's log is elsewhere.
    void client_turned_away(const Error& why);

    // For clients and exchanges.
    ProxyContext& context() { return context_; }
    const ProxyOptions& options() const { return context_.options; }
    Nanos max_hold() const;
    const routing::RouterPtr& router() const { return router_; }
    /// Nothing where there is no fleet.
    const std::optional<FleetPart>& fleet() const { return fleet_; }
    /// Made when first needed.
    LeaderLink& leader();
    /// The cluster that answers what no table decides.
    routing::Side default_primary() const { return router_->metadata_side(); }
    cluster::Pool& pool(routing::Side side) { return *pools_[static_cast<std::size_t>(side)]; }
    cluster::Session& session(routing::Side side) { return *sessions_[static_cast<std::size_t>(side)]; }
    Statements& statements() { return statements_; }
    /// What clients may speak at most: what the clusters do that may be asked.
    cql::ProtocolVersion newest_version() const;
    TextCache& texts() { return texts_; }
    cql::FrameEdit& edit() { return edit_; }
    VirtualTables& virtual_tables() { return virtual_tables_; }
    /// What clients are told that this cluster is called; nothing while its own names are not known.
    std::optional<ShownNames> shown_names(routing::Side side) const;
    Gate& tasks() { return tasks_; }
    const Log& log() const { return log_; }

    /// Microseconds, strictly increasing on this shard.
    std::int64_t next_timestamp();
    /// For a request of that many bytes; null where the shard's memory does not allow another.
    Exchange* take_exchange(std::size_t frame_bytes, Stream::Refusal refusal = Stream::Refusal::allowed);
    /// Takes the lock of the shared set only for what this shard has not reported within the last hour.
    void observe(const std::vector<sync::Observation>& observations);
    /// They run so far ahead of our clock from now on: not behind what a cluster gave out.
    void lead_timestamps(Nanos lead) { timestamp_lead_ = std::chrono::duration_cast<Micros>(lead).count(); }
    ShadowBreaker& breaker(routing::Side shadow) { return breakers_[static_cast<std::size_t>(shadow)]; }
    /// What tells this shard's timeuuids from those of all others.
    std::uint64_t uuid_node() const { return uuid_node_; }
    void give_back(Exchange& exchange);
    /// One that hold() waits for.
    void awaited_ended(Exchange& exchange);
    /// It holds more than it was given: memory that is there already.
    void charge(Exchange& exchange, std::size_t bytes) {
        memory_.take(bytes);
        exchange.memory_ += bytes;
        exchanges_hold_ += bytes;
    }
    /// The exchange hears of it when its time, or its shadow's, has come.
    void watch_request(Exchange& exchange);
    void watch_shadow(Exchange& exchange);
    /// Calls Exchange::on_grace_end() after the grace, and not before the end of this turn of the loop.
    void begin_grace(Exchange& exchange);
    void end_grace_by_shadow(Exchange& exchange);
    ShadowGrace& grace() { return grace_; }
    /// For what one call needs and nobody keeps.
    Bytes& scratch() { return scratch_; }
    /// Logs a shadow's failure, rate limited: the application does not hear of it, the operator must.
    void report_shadow_failure(const cql::FrameView* frame, const Error* error, routing::Side side);
    /// Logs, rate limited, that the disk did not take in time what that cluster is owed.
    void report_late_journal(routing::Side owed_to);
    /// Counts, and logs rate limited and without its values, what the primary took and our parser does not understand:
    /// a write of which the shadow may not have all, or a read that we may take for one of something else.
    void report_not_understood(std::string_view text, Plan::Kind taken_for);
    /// Starts the exchange again once routing knows the schema as the nodes have it now: one look for all who wait.
    void start_after_refresh(Exchange& exchange);
    /// Returns when routing knows the schema as the nodes have it now, or later. It loads nothing if nothing is new.
    Task<Status> see_schema();
    /// Whether the cluster that is not the metadata side is the primary of a migration, and so may define tables.
    bool may_borrow_schema() const;

    void client_opened(ClientConnection& client) {
        clients_.insert(&client);
        ++counters_.connections_total;
    }
    void client_closed(ClientConnection& client) { clients_.erase(&client); }

    Traffic& counters() { return counters_; }
    AnswerTimes::OfShard& answer_times() { return answer_times_; }
    Served::OfShard& served() { return served_; }
    UsageFilter& usage_filter() { return usage_filter_; }
    WriteSampler& write_sampler() { return write_sampler_; }
    TenantTraffic& tenant_traffic() { return tenant_traffic_; }
    /// Of a million reads, so many are asked of both clusters.
    std::uint32_t read_share() const { return read_share_.load(std::memory_order_relaxed); }
    ShadowReads& shadow_reads() { return shadow_reads_; }
    MemoryBudget& memory() { return memory_; }
    /// Whether the journal is past its quota, or past its memory.
    bool journal_is_full() const;

  private:
    // All requests wait equally long, so those of each kind are due in the order in which they came: a list each, and
    // no timer for any one of them.
    template <Exchange::DueHook Exchange::*Hook>
    using DueList = boost::intrusive::list<Exchange, boost::intrusive::member_hook<Exchange, Exchange::DueHook, Hook>,
                                           boost::intrusive::constant_time_size<false>>;
    ScopeGate& new_gate(routing::ScopeId scope);
    void sweep();
    /// Returns once no client has asked for anything for a moment.
    Task<void> clients_pause(Deadline by);
    void give_up_shadows();
    void end_graces();
    void run_deferred() override;
    static Task<void> refresh_and_start(ProxyShard* self);

    ProxyContext& context_;
    Shard& shard_;
    MemoryBudget& memory_;
    MemoryHold idle_;                 ///< what exchanges keep for their next request
    std::size_t exchanges_hold_ = 0;  ///< for those under way
    bool memory_is_short_ = false;    ///< of this turn: shadows are given up at its end
    Log log_{"proxy"};
    routing::RouterPtr router_;
    std::optional<SteadyTime> drop_old_plans_at_;
    std::optional<FleetPart> fleet_;
    WrittenScopes written_;
    std::optional<storage::OpenWrites::ShardCounters> open_writes_;
    cluster::Pool* pools_[2];
    std::unique_ptr<cluster::Session> sessions_[2];
    std::unique_ptr<LeaderLink> leader_;
    std::unordered_map<routing::ScopeId, ScopeGate> gates_;
    std::vector<ScopeGate*> gates_by_number_;  ///< the same, for the lower numbers: no hash on the way
    Statements statements_;
    TextCache texts_;
    sync::Observations::Seen observed_;
    UsageFilter usage_filter_;
    WriteSampler write_sampler_;
    TenantTraffic tenant_traffic_;
    VirtualTables virtual_tables_;
    cql::FrameEdit edit_;
    Bytes scratch_;
    Listener listener_;
    std::set<ClientConnection*> clients_;
    std::vector<std::unique_ptr<Exchange>> exchanges_;
    std::vector<Exchange*> free_;
    DueList<&Exchange::request_hook_> due_requests_;
    DueList<&Exchange::shadow_hook_> due_shadows_;
    TimerId sweep_timer_ = 0;
    /// Of one hold(): how many of the writes that it waits for are left.
    struct Awaited {
        std::size_t left = 0;
        OneShot<bool> ended;
    };
    std::vector<std::pair<Exchange*, std::shared_ptr<Awaited>>> awaited_;
    ShadowGrace grace_;
    DueList<&Exchange::grace_hook_> in_grace_;
    TimerId grace_timer_ = 0;
    std::vector<std::pair<Exchange*, std::uint64_t>> waiting_for_schema_;
    bool refreshing_ = false;
    Gate tasks_;
    Traffic counters_;
    AnswerTimes::OfShard& answer_times_;
    Served::OfShard& served_;
    const std::atomic<std::uint32_t>& read_share_;
    ShadowReads shadow_reads_;
    std::int64_t last_timestamp_ = 0;
    std::int64_t timestamp_lead_ = 0;  ///< microseconds
    ShadowBreaker breakers_[2];
    std::uint64_t uuid_node_ = 0;
    LogLimit shadow_failure_log_{std::chrono::minutes(1)};
    LogLimit late_journal_log_;
    LogLimit turned_away_log_;
    LogLimit not_understood_log_;
};

}  // namespace penumbra::proxy
