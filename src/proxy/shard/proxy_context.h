#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "cluster/cluster.h"
#include "cql/ddl/translate.h"
#include "journal/journal.h"
#include "proxy/forward/followers.h"
#include "proxy/plan/prepared.h"
#include "proxy/shard/abandoned_writes.h"
#include "proxy/shard/latest_timestamps.h"
#include "proxy/shard/list_writes.h"
#include "proxy/shard/partition_order.h"
#include "proxy/shard/proxy_options.h"
#include "proxy/shard/restricted_roles.h"
#include "proxy/shard/whole_shadows.h"
#include "proxy/stats/answer_times.h"
#include "proxy/stats/client_clocks.h"
#include "proxy/stats/condition_use.h"
#include "proxy/stats/journal_demand.h"
#include "proxy/stats/read_reports.h"
#include "proxy/stats/refused_texts.h"
#include "proxy/stats/served.h"
#include "proxy/stats/usage.h"
#include "runtime/listener.h"
#include "runtime/stream.h"
#include "schema/accepted_losses.h"
#include "schema/context.h"
#include "schema/owed_schema.h"
#include "schema/schema_changes.h"
#include "schema/schema_turns.h"
#include "sync/evidence/cell_removals.h"
#include "sync/evidence/key_only_rows.h"
#include "sync/evidence/recent_writes.h"
#include "sync/evidence/timestamp_floors.h"
#include "sync/jobs/write_samples.h"
#include "sync/locks/live_traffic.h"
#include "sync/pending/follow_ups.h"
#include "sync/pending/senders.h"

namespace penumbra::sync {
class RangeOrders;
}

namespace penumbra::proxy {

class LoginVerifiers;

/// What all shards of the proxy share. Outlives them.
struct ProxyContext {
    ProxyOptions options;
    cluster::Cluster* clusters[2] = {};  ///< by Side
    journal::Journal* journal = nullptr;
    sync::RangeOrders* range_orders = nullptr;
    PreparedRegistry* prepared = nullptr;
    sync::RecentWrites* recent_writes = nullptr;
    TlsContextPtr tls;                          ///< of the listener; null: clients speak in clear
    std::shared_ptr<ClientFiles> client_files;  ///< null: clients may take every descriptor
    sync::FollowUps* follow_ups = nullptr;
    std::shared_ptr<sync::Senders> senders = std::make_shared<sync::Senders>();
    std::shared_ptr<PartitionOrder> partition_order = std::make_shared<PartitionOrder>();
    std::shared_ptr<LatestTimestamps> latest_timestamps = std::make_shared<LatestTimestamps>();
    std::shared_ptr<ListWrites> list_writes = std::make_shared<ListWrites>();
    std::shared_ptr<AbandonedWrites> abandoned_writes = std::make_shared<AbandonedWrites>();
    LoginVerifiers* login_verifiers = nullptr;
    std::shared_ptr<RestrictedRoles> restricted_roles = std::make_shared<RestrictedRoles>();
    std::shared_ptr<RefusedTexts> refused_texts = std::make_shared<RefusedTexts>();
    std::shared_ptr<schema::SchemaChanges> schema_changes = std::make_shared<schema::SchemaChanges>();
    std::shared_ptr<AnswerTimes> answer_times = std::make_shared<AnswerTimes>();
    std::shared_ptr<Served> served = std::make_shared<Served>();
    std::shared_ptr<JournalDemand> journal_demand = std::make_shared<JournalDemand>();
    std::shared_ptr<schema::SchemaTurns> schema_turns = std::make_shared<schema::SchemaTurns>();
    std::shared_ptr<schema::OwedSchema> owed_schema = std::make_shared<schema::OwedSchema>();
    std::shared_ptr<ConditionUse> condition_use = std::make_shared<ConditionUse>();
    std::shared_ptr<ClientClocks> client_clocks = std::make_shared<ClientClocks>();
    std::shared_ptr<Usage> usage = std::make_shared<Usage>();
    std::shared_ptr<sync::WriteSamples> write_samples = std::make_shared<sync::WriteSamples>();
    std::shared_ptr<sync::Observations> observations = std::make_shared<sync::Observations>();
    std::shared_ptr<sync::KeyOnlyRows> key_only_rows = std::make_shared<sync::KeyOnlyRows>();
    std::shared_ptr<sync::CellRemovals> cell_removals = std::make_shared<sync::CellRemovals>();
    std::shared_ptr<sync::TimestampFloors> floors = std::make_shared<sync::TimestampFloors>();
    /// True if the source answers reads that cannot be merged, even with stale rows (`unmergeable-reads: source`).
    std::atomic<bool> allows_stale_reads{false};
    std::atomic<std::shared_ptr<const schema::AcceptedLosses>> accepted_losses{
        std::make_shared<schema::AcceptedLosses>()};
    std::shared_ptr<ReadReports> reads = std::make_shared<ReadReports>();
    std::shared_ptr<WholeShadows> whole_shadows = std::make_shared<WholeShadows>();
    /// Closes and opens tables by the pending schema changes. Any shard; empty if nothing follows them.
    std::function<Task<void>()> on_pending_schema = {};
    schema::RemovalCheck check_removal = {};  ///< any shard; may be empty
    schema::RoleWatch roles = {};
    schema::TargetGuard target_guard = {};
    /// Succeeds once the other proxies have closed these tables too, and know the owners of new objects. Any shard;
    /// empty where there is no fleet.
    std::function<Task<Status>()> await_closures = {};
    /// AbandonedWrites::await_all() on the other proxies. Any shard; empty where there is no fleet.
    std::function<Task<bool>(routing::Side)> await_abandoned_writes = {};
    /// Asks for Proxy::allow_writes(), as FleetPart::announce does. Any shard; required with `recent_writes` where
    /// there is no fleet.
    std::function<void(routing::ScopeId)> announce_table = {};
    sync::LiveTraffic* live = nullptr;  ///< all shards of this proxy
    Followers* followers = nullptr;     ///< null where there is no fleet
    /// A follower asks for a Share with this scope or table. Any shard; empty where there is no fleet.
    std::function<void(routing::ScopeId)> want_share = {};
    /// What another proxy of the fleet says to this one: the body of an OPTIONS that is marked as forwarded. Called on
    /// any shard; empty where there is no fleet.
    std::function<void(std::string)> on_message = {};
    /// The same for a message with kCallMark.
    std::function<Task<Result<std::string>>(std::string)> on_call = {};
    cql::ddl::Options ddl[2];  ///< by the Side that schema changes are translated for

    cluster::Cluster& cluster(routing::Side side) const { return *clusters[static_cast<std::size_t>(side)]; }
    /// Whether clients run as Penumbra's own user on that cluster, because only it requires a password. A cluster that
    /// has not been reached yet requires one if Penumbra has a user for it.
    bool lends_login(routing::Side side) const {
        const auto& there = cluster(side);
        return !cluster(routing::other(side)).authenticator() &&
               (there.authenticator() || (!there.topology() && !there.options().pool.credentials.username.empty()));
    }
    schema::Context schema_context() const {
        return {.clusters = {clusters[0], clusters[1]},
                .ddl = {ddl[0], ddl[1]},
                .range_orders = range_orders,
                .schema_changes = schema_changes,
                .schema_turns = schema_turns,
                .owed_schema = owed_schema,
                .request_timeout = options.request_timeout,
                .schema_timeout = options.schema_timeout,
                .on_pending_schema = on_pending_schema,
                .check_removal = check_removal,
                .roles = roles,
                .target_guard = target_guard};
    }
};

}  // namespace penumbra::proxy
