#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "sim/cluster/auth/actor.h"
#include "sim/cluster/cluster_options.h"
#include "sim/cluster/state/node.h"
#include "sim/cluster/state/node_clocks.h"
#include "sim/cluster/state/replication.h"
#include "sim/cluster/state/ring.h"
#include "sim/cluster/state/word_faults.h"
#include "sim/store/ddl/ddl.h"
#include "sim/store/query/planner.h"

namespace penumbra::sim {

struct StatusEvent {
    std::size_t node = 0;
    bool is_up = true;
};
struct TopologyEvent {
    std::size_t node = 0;
    std::string_view change;  ///< NEW_NODE, REMOVED_NODE or MOVED_NODE
};
using Event = std::variant<SchemaEvent, StatusEvent, TopologyEvent>;

/// What a change of the ring did to the replicas of one token.
struct ReplicaMove {
    std::vector<std::size_t> before;
    std::vector<std::size_t> losers = {};
    std::vector<std::size_t> gainers = {};
};

/// The fault of Cluster::time_out_writes().
struct WriteTimeouts {
    std::size_t remaining = 0;
    std::optional<Nanos> applied_after;
};

/// Everything that the nodes of a cluster share.
struct ClusterState {
    explicit ClusterState(ClusterOptions cluster_options);
    ClusterState(const ClusterState&) = delete;
    ClusterState& operator=(const ClusterState&) = delete;

    SteadyTime now() const { return options.clock->now(); }
    /// The wall clock in microseconds, but greater than every earlier result.
    std::int64_t next_timestamp();
    std::vector<std::size_t> replicas_in(const Ring& members, const Table& table, cql::Token token) const;
    std::vector<std::size_t> replicas_of(const Table& table, cql::Token token) const {
        return replicas_in(ring, table, token);
    }
    ReplicaMove move_of(const Table& table, cql::Token token, const Ring& before) const;
    /// What all replicas of the partition have together.
    PartitionPtr merged_partition(const Table& table, const PartitionKey& key) const;
    /// The keys that any node has, in ring order.
    std::vector<PartitionKey> all_keys(const Table& table, TokenRange range);

    /// The fault of Cluster::delay_schema(). Null if the node has every change.
    const OlderSchema* older_schema(std::size_t node) const;
    const Catalog& catalog_of(std::size_t node) const;
    /// A node announces a change of the schema only when it has it.
    std::size_t events_known_to(std::size_t node) const;
    /// Fails if the statement is invalid in the node's schema, or in the newest one.
    Result<PlanPtr> plan_on(std::size_t node, std::string_view text, std::string_view keyspace);

    Catalog initial_catalog() const;
    auth::Roles initial_roles();
    auth::Actor actor(std::string_view user) const { return {options, roles, catalog, user}; }
    /// The fault of Cluster::refuse_statements_with().
    Status check_guardrails(std::string_view statement) const;

    /// Ignores a node outside the ring.
    void set_up(std::size_t node, bool is_up);
    /// A node's process starts.
    void restart(std::size_t node);
    /// The catalog and the planner follow the newest node.
    void set_release(std::size_t node, Release release);
    /// Installs a catalog that no statement has made, and announces the differences.
    void replace_catalog(Catalog replacement);

    ClusterOptions options;  ///< only `release` changes, which is that of the oldest node
    Ids ids;
    const std::uint64_t paging_format;
    Ring ring;
    std::vector<Node> nodes;
    Catalog catalog;  ///< the newest
    auth::Roles roles;
    std::map<cql::Uuid, std::int64_t> truncated_at;  ///< microseconds, by table id
    Replication replication{*this};
    WriteTimeouts write_timeouts;
    std::string ignored_words;  ///< see Cluster::ignore_writes_with()
    bool spares_record = false;
    WordFaults<Nanos> slow_reads;
    std::size_t delayed_reads = 0;
    WordFaults<Nanos> slow_writes;
    WordFaults<WriteTimeouts> timed_out_writes;
    WordFaults<std::monostate> guardrails;
    std::map<std::size_t, Nanos> queue_times;  ///< by node
    Nanos login_time{};
    std::size_t logins = 0;
    std::optional<auth::Roles> cached_logins;  ///< if set, it decides logins in place of `roles`
    Nanos build_time{};
    std::int64_t views_lost_at = 0;
    std::string sync_period;  ///< see Cluster::set_sync_period()
    std::int64_t last_timestamp = 0;
    Nanos clock_lead{0};
    std::optional<NodeClocks> node_clocks;  ///< see Cluster::date_by_milliseconds()

    std::vector<Event> events;  ///< only grows; each server remembers how many it has sent
    std::vector<std::string> unsupported;
    Planner planner;
    /// The rows of system_schema by table id, for the catalog of `cached_version`.
    std::map<cql::Uuid, Replica> cached_schema_rows;
    cql::Uuid cached_version;
};

}  // namespace penumbra::sim
