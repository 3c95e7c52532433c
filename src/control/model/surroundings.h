#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "cluster/clients.h"
#include "cluster/rights.h"
#include "cluster/topology.h"
#include "control/model/migration.h"
#include "control/model/verify_plan.h"
#include "cql/names/keyspace_map.h"
#include "cql/schema/schema.h"
#include "journal/journal.h"
#include "routing/phase.h"
#include "runtime/async.h"
#include "runtime/task.h"
#include "sync/io/options.h"
#include "sync/pending/follow_ups.h"
#include "sync/pending/range_orders.h"
#include "sync/rows/report.h"
#include "sync/scan/scan_options.h"

/// What the workflow asks of the rest of the process, as narrow as it needs it, so that a test can play each of them.
namespace penumbra::control {

struct ClusterStatus {
    std::string name;
    std::string release_version;
    std::uint64_t nodes = 0;
    std::uint64_t nodes_up = 0;
    std::string scylla_version = {};  ///< empty for a Cassandra
    struct Down {
        std::string node;
        std::string why;
        bool is_control_connection = false;  ///< `node` is no address then
    };
    std::vector<Down> down = {};
    std::vector<std::string> hosts = {};        ///< host ids of its nodes, sorted
    std::vector<std::string> replacement = {};  ///< host ids of another cluster that answers at its addresses
    std::string local_datacenter = {};
    std::vector<std::string> local_nodes = {};  ///< their CQL addresses
    std::string rack = {};                      ///< of one of them
    Nanos round_trip{0};
    cluster::TopologyPtr topology = {};          ///< null until it is known
    cql::KeyspaceMapPtr keyspace_map = nullptr;  ///< null if its keyspaces have the applications' names
    std::uint64_t logins = 0;                    ///< see cluster::Link::logins()
};

/// Asks for a row of a table: of any kind, of one of these tenants, or of a tenant that is none of these.
struct RowQuestion {
    std::string keyspace;
    std::string table;
    std::string tenant_column;  ///< empty: any row
    std::vector<std::string> tenants;
    bool of_others = false;
    std::string separator = {};  ///< see routing::TenantKey
    std::size_t max_keys = 0;    ///< Errc::timeout after a scan of about so many keys; 0 is no limit
};

/// Asks for the next partition keys of a table.
struct KeyQuestion {
    std::string keyspace;
    std::string table;
    std::int32_t limit = 1000;
    Bytes paging_state = {};
};

struct ListedKeys {
    using Key = std::vector<Bytes>;  ///< the columns of the partition key
    std::vector<Key> keys = {};
    Bytes paging_state = {};  ///< empty after the last page
    double ring_share = 0;    ///< of the ring, up to the last key
};

struct PartitionSize {
    std::uint64_t rows = 0;
    std::uint64_t bytes = 0;      ///< of the values, uncompressed and of one replica
    bool is_lower_bound = false;  ///< the cluster could not count the rows
};

struct NodeStarts {
    /// By host id: a number that changes with each start of the node. Nothing for a node that did not answer.
    std::map<std::string, std::optional<std::int64_t>> nodes = {};
    cluster::TopologyPtr topology = {};  ///< has these nodes
    std::set<std::string> leaving = {};  ///< A decommission has handed their rows over.
    /// Their commitlog_sync_period is so long that they can lose more than the recent writes.
    std::set<std::string> sync_late = {};
};

/// One cluster, on the control shard.
class ClusterView {
  public:
    virtual ~ClusterView() = default;
    /// Asks a node for its wall clock, which also proves that one answers.
    virtual Task<Result<WallMicros>> clock(Deadline by) = 0;
    /// The nodes of the local data centre that are not known to be down.
    virtual std::vector<Endpoint> live_nodes() const { return {}; }
    /// The same as clock(), of one of these.
    virtual Task<Result<WallMicros>> node_clock(Endpoint /*node*/, Deadline by) { return clock(by); }
    /// Null until it was loaded once.
    virtual cql::SchemaPtr schema() const = 0;
    /// schema() is then what the nodes had when this was called, or later.
    virtual Task<Status> see_schema(Deadline by) = 0;
    /// Reads it anew: a table may have been made a moment ago.
    virtual Task<Status> refresh_schema() = 0;
    /// The tenant of such a row, as text (empty where any row was asked for); nothing: there is none.
    virtual Task<Result<std::optional<std::string>>> find_row(RowQuestion question, Deadline by) = 0;
    /// A table that does not exist has no keys.
    virtual Task<Result<ListedKeys>> list_keys(KeyQuestion question, Deadline by) = 0;
    virtual Task<Result<PartitionSize>> measure(std::string keyspace, std::string table, ListedKeys::Key key,
                                                Deadline by) = 0;
    /// Asks the nodes of the local data centre, and the others if other proxies may use them.
    virtual Task<NodeStarts> node_starts(Deadline by) = 0;
    virtual ClusterStatus status() const = 0;
    virtual bool is_up() const = 0;
    /// Notified when a connection pool has lost a node, or has reached it again.
    virtual const Notifier& nodes_changed() const = 0;
    /// Probes the nodes. Unless one answers within `patience`, is_up() is false until one does.
    virtual Task<void> check(Nanos patience) = 0;
    /// What its nodes run, each version once and the oldest first; ScyllaDB's own. Without nodes that do not answer.
    virtual Task<std::vector<std::string>> versions(Deadline by) = 0;
    /// What our own user may do there.
    virtual Task<Result<cluster::OwnRights>> rights(Deadline by) = 0;
    /// The connections that are not of this state or of a command, as of `max_age` ago or later.
    virtual Task<cluster::OtherClients> other_clients(Nanos max_age, Deadline by) = 0;
};

/// By Side. For checks that read rows of both clusters, on the control shard.
using Sessions = std::array<cluster::Session*, 2>;

/// What the journal knows of owed writes. Any thread. A test overrides the virtual methods, over an empty journal.
class OwedWrites {
  public:
    /// Whether the primary has accepted a TRUNCATE or DROP of the table of these rows since then. Any thread.
    using WasCleared = std::function<bool(const sync::OwedResync&, std::int64_t since)>;

    OwedWrites(journal::Journal& journal, sync::RangeOrders& ranges, sync::FollowUps& follow_ups,
               WasCleared was_cleared)
        : journal_(journal), ranges_(ranges), follow_ups_(follow_ups), was_cleared_(std::move(was_cleared)) {}
    virtual ~OwedWrites() = default;

    sync::FollowUps& follow_ups() const { return follow_ups_; }
    sync::KeyOnlyEnds& key_only_ends() const { return ranges_.ends(); }

    virtual journal::Owed of(routing::Side side, routing::ScopeId scope) const;
    virtual journal::Owed total() const;
    virtual std::uint64_t bytes() const { return journal_.bytes_on_disk(); }
    /// Notified when entries have ended.
    virtual const Notifier& changed() const { return journal_.changed(); }
    /// See sync::FollowUps for these three.
    virtual std::optional<Nanos> delays_switch_for(routing::ScopeId scope) const {
        return follow_ups_.delays_switch_for(scope);
    }
    virtual std::set<routing::ScopeId> take_lost_follow_ups() { return follow_ups_.take_lost(); }
    virtual const Notifier& follow_up_lost() const { return follow_ups_.lost_changed(); }
    /// See sync::WorkOptions::resync_later. Any shard.
    Task<Status> resync_later(routing::Side side, routing::ScopeId scope, sync::OwedResync row) const;
    /// Whether statements are pending whose rows only the disk knows.
    bool has_spilled_statements(routing::Side side, routing::ScopeId scope) const;
    /// See sync::PendingRows for these two. They also count the orders that the disk has not taken.
    bool has_pending(routing::Side side, routing::ScopeId scope, const sync::OwedResync& row,
                     std::int64_t appended_by) const;
    sync::Drift drift_of(routing::Side side, routing::ScopeId scope, const sync::OwedResync& row,
                         sync::ColumnSet columns, std::int64_t written_at) const;
    /// See sync::rejected_rows(). Blocks on the disk.
    sync::Extent rejected_rows(routing::Side shadow, routing::ScopeId scope) const;
    /// Drops what is pending for one cluster.
    virtual void forget(routing::Side side, routing::ScopeId scope);
    virtual void forget(routing::ScopeId scope);
    /// See journal::Journal::seal().
    void seal(routing::Side side, routing::ScopeId scope);

  private:
    journal::Journal& journal_;
    sync::RangeOrders& ranges_;
    sync::FollowUps& follow_ups_;
    WasCleared was_cleared_;
};

/// How long a cluster may still apply a write of the migration that timed out while it was not shadowed. Nothing if
/// none can.
std::optional<Nanos> awaits_unshadowed_write(const Migration& migration, const OwedWrites& owed);

/// What one job has to do.
struct MoverOrder {
    JobKind kind = JobKind::copy;
    bool repair = false;
    Migration migration;
    routing::TenantColumns tenant_column;
    std::shared_ptr<sync::Checkpoint> checkpoint;
    std::shared_ptr<sync::JobPace> pace;
    RepairMandate mandate = RepairMandate::keep_newer;
    double sample = 1;                          ///< see sync::ScanOptions
    WallMicros started_at = 0;                  ///< a cleanup deletes with this timestamp
    std::function<void()> on_differences = {};  ///< see sync::WorkOptions::on_difference
    WallMicros interrupted_at = 0;              ///< see sync::VerifyOptions
};

/// A copy, verify or cleanup. Made, run and destroyed on the background shard.
class Mover {
  public:
    virtual ~Mover() = default;
    virtual Task<Result<sync::Report>> run(StopSignal& stop) = 0;
    /// Any thread.
    virtual sync::Progress snapshot() const = 0;
};
/// Called on the background shard.
using MakeMover = std::function<std::unique_ptr<Mover>(MoverOrder)>;

/// A shard that movers may use, and its sessions.
struct MoverShard {
    Shard* shard = nullptr;
    cluster::Session* source = nullptr;
    cluster::Session* target = nullptr;
};

/// A mover of sync. The sessions and the traffic outlive it, as `owed` does. `shards`: the background shard, where
/// movers are made, and further ones that help it.
std::unique_ptr<Mover> make_sync_mover(const MoverOrder& order, const std::vector<MoverShard>& shards,
                                       sync::LiveTraffic& traffic, sync::RangeLock& range_lock, const OwedWrites& owed,
                                       sync::WorkOptions options, sync::ScanOptions scan);

/// For sync::WorkOptions::has_gaps. Any other pending write reaches the shadow with its row marker.
bool has_journal_gaps(const OwedWrites& owed, routing::ScopeId scope, routing::Side shadow);
/// Lets a comparison tell a difference from a write that is pending for `shadow`.
void ask_journal(const OwedWrites& owed, routing::ScopeId scope, routing::Side shadow, sync::WorkOptions& options);

}  // namespace penumbra::control
