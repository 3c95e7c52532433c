#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cql/protocol/version.h"
#include "sim/cluster/change.h"
#include "sim/cluster/cluster_options.h"
#include "sim/store/catalog.h"
#include "sim/store/result_set.h"

namespace penumbra::sim {

struct ClusterState;
struct ClusterFiles;

/// The schema, the roles and the data of every replica at one moment.
using Snapshot = std::shared_ptr<const ClusterFiles>;

enum class Right : std::uint8_t { select, modify };

/// A simulated Cassandra cluster. Nodes are numbered from 0, in the order of ClusterOptions::nodes.
///
/// The object holds what real nodes keep on disk, so it outlives the processes that call serve(). It has no locks: its
/// callers must never run at the same time. Only serve() and serve_all() block. Late writes and hints need no timer,
/// because each request and each call first applies those that are due.
class Cluster {
  public:
    using Right = sim::Right;
    using Streaming = sim::Streaming;

    explicit Cluster(ClusterOptions options);
    ~Cluster();
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;

    const ClusterOptions& options() const;
    /// The number of all nodes, also of those outside the ring.
    std::size_t size() const { return options().nodes.size(); }

    /// The main function of one node. Each call is a restart: the node is marked up, has a new gossip generation and
    /// knows no prepared statements. Returns only if the node cannot listen.
    int serve(std::size_t node);
    /// Serves all members on the calling thread.
    int serve_all();
    /// Runs a statement as if a client had sent it to the node, and returns the answer without its delay. Without a
    /// `user`, the client is a superuser.
    Result<ResultSet> request(std::size_t node, std::string_view cql, cql::Consistency consistency,
                              std::string_view user = {});

    // Logins. execute() creates the roles.

    /// True without passwords.
    bool accepts_login(std::string_view user, std::string_view password) const;
    /// Whether the user may run a SELECT or a plain write. A write to a table with views also requires SELECT on the
    /// table and MODIFY on the views. True without passwords or without the authorizer.
    bool allows(std::string_view user, Right right, std::string_view keyspace, std::string_view table) const;

    /// Every response to a password takes this long.
    void set_login_time(Nanos duration);
    /// Until end_login_cache(), clients log in as the roles are now. Cassandra does so for `credentials_validity`.
    void begin_login_cache();
    void end_login_cache();
    /// How many passwords the nodes have checked.
    std::size_t logins() const;

    // Topology. Each change is complete when the call returns. The caller starts and ends the nodes' processes.

    bool is_member(std::size_t node) const;
    /// A node outside the ring enters it, with new tokens and a new host id. It is marked up and has no faults.
    /// The default data centre is ClusterOptions::datacenter.
    void join(std::size_t node, Streaming streaming, std::string_view datacenter = {});
    /// One of the node's tokens is replaced by a new one. The replicas that lose a range stream it.
    void move(std::size_t node);
    /// The node streams its rows to their new owners and leaves the ring. The last member cannot leave.
    void decommission(std::size_t node);
    /// The node leaves the ring and its rows are lost. The other replicas may stream to the new owners.
    void remove(std::size_t node, Streaming streaming = Streaming::yes);
    /// As remove() and join(), but the spare takes the tokens of the dead node.
    void replace(std::size_t dead, std::size_t spare);
    /// Upgrades a node or rolls it back. Call it while the node does not run.
    void set_release(std::size_t node, Release release);
    /// See ClusterOptions::has_latest_defaults. It requires 5.0.
    void use_latest_defaults();
    /// Each replica drops the partitions that it no longer owns.
    void cleanup();

    // Faults. A fault with a duration replaces the node's earlier fault of the same kind. A fault of a node
    // outside the ring has no effect.

    /// The other nodes report the node as down and keep hints for it. If its process still runs, it reaches only its
    /// own replica. Until this call, a killed node still counts as a working replica.
    void mark_down(std::size_t node);
    void mark_up(std::size_t node);
    /// The replica drops the writes that it receives. They are not acknowledged, and coordinators keep hints.
    void miss_writes(std::size_t node, Nanos duration);
    /// The replica applies and acknowledges each write after `delay`.
    void delay_writes(std::size_t node, Nanos delay, Nanos duration);
    /// The replica answers no reads. A read times out if too few other replicas remain.
    void miss_reads(std::size_t node, Nanos duration);
    /// The node gets each change of the schema `delay` after its coordinator, which for execute() is node 0. It catches
    /// up at this call, at a restart, and when it coordinates a change. A delay of zero or heal() ends the fault.
    void delay_schema(std::size_t node, Nanos delay);
    /// The next `count` writes of clients are answered with WriteTimeout after ClusterOptions::write_timeout. All
    /// replicas apply each write `applied_after` its arrival, or never.
    void time_out_writes(std::size_t count, std::optional<Nanos> applied_after);
    /// The node answers Overloaded to reads and writes of user tables.
    void overload(std::size_t node, Nanos duration);
    /// The node's responses after STARTUP take `delay` longer, until a call with zero. If that is more than 12 s, it
    /// sheds each request as Cassandra 5.0.8 does: with Overloaded on stream 0.
    void queue_requests(std::size_t node, Nanos delay);
    /// Every node answers Invalid to writes, as the guardrail for disk usage does.
    void refuse_writes(Nanos duration);
    /// From now on refuse_writes() spares kRecordKeyspace, as if its replicas had room.
    void spare_record();
    /// Each node dates conditional writes, and writes without a timestamp, by whole milliseconds and its own counter.
    void date_by_milliseconds();
    /// The clocks of all nodes are this far ahead of the caller's. It dates the statements that need no connection.
    void set_clock_lead(Nanos lead);
    /// Every node acknowledges a statement that contains `words`, and does not apply it. heal() does not end this.
    void ignore_writes_with(std::string words);
    /// A SELECT that contains `words` runs at once and is answered after `delay`. Other requests do not wait for it.
    /// Calls with different words add up. Empty words end them all, and heal() does not.
    void delay_reads_with(std::string words, Nanos delay);
    /// The same for a write.
    void delay_responses_to_writes_with(std::string words, Nanos delay);
    /// How many reads delay_reads_with() has delayed.
    std::size_t delayed_reads() const;
    /// As time_out_writes(), for every write that contains `words`. It adds up and ends as delay_reads_with() does.
    void time_out_writes_with(std::string words, std::optional<Nanos> applied_after);
    /// Every node answers Invalid to a statement that contains `words`, as a guardrail does, and also to its PREPARE.
    /// It adds up and ends as delay_reads_with() does.
    void refuse_statements_with(std::string words);
    /// The node closes its present connections without a restart. A connection closes at its next request, or within
    /// ClusterOptions::event_interval.
    void drop_connections(std::size_t node);
    /// The node reads a literal without a zone as a time that is so far ahead of UTC.
    void set_time_zone(std::size_t node, Millis ahead);
    /// A hint is delivered this long after its write, or after its replica is marked up. The default is 10 s. Without
    /// a delay, no new hints are kept.
    void set_hint_delay(std::optional<Nanos> delay);
    /// An index or a view is built this long after its creation. The default is 0. Until then, reads by the index fail
    /// and the view has only the rows with a timestamp after its creation.
    void set_build_time(Nanos duration);
    /// Each view loses its present rows, and its table keeps them. A view that is created later has them.
    void lose_view_rows();
    /// The settings show this commitlog_sync_period. It has no other effect.
    void set_sync_period(std::string period);
    /// Ends the faults that have a duration or a count. Nodes that are marked down stay down.
    void heal();

    /// Every replica loses what it applied in the last `window`, at most one minute. Pending writes and hints are lost
    /// too. DDL, TRUNCATE, roles and streamed rows survive. Restart the nodes to complete the power loss.
    void lose_last_writes(Nanos window);
    Snapshot snapshot();
    /// Returns to the schema, the roles and the data of the snapshot. Host ids and the ring stay. If the ring has
    /// changed, each partition goes to its present owners.
    void restore(const Snapshot& snapshot);
    /// The same for one keyspace, which is dropped if the snapshot lacks it. The roles stay.
    void restore(const Snapshot& snapshot, std::string_view keyspace);
    /// Removes all keyspaces, resets the roles and gives each node a new host id. Restart the nodes to complete the
    /// rebuild.
    void rebuild();
    /// Gives each replica everything that any replica of its partitions has.
    void repair();
    /// Each replica forgets the tombstones and expired cells that are older than gc_grace_seconds.
    void purge();

    // Inspection. Errors are those of Database.

    /// Runs any statement as a superuser on all replicas, whatever their faults. Clients get schema events. The
    /// observer is not called, and no role gets the grants of a creator.
    Result<ResultSet> execute(std::string_view cql);
    /// Runs a SELECT on the merged replicas that own each partition, and repairs nothing.
    Result<ResultSet> read(std::string_view cql);
    /// Runs a SELECT on one replica alone.
    Result<ResultSet> read_replica(std::size_t node, std::string_view cql);
    const Catalog& catalog() const;
    /// The text with ClusterOptions::own_names, for a direct client.
    std::string with_own_names(std::string_view text) const;
    /// The number of late writes and hints that replicas have yet to apply.
    std::size_t pending_writes();
    void observe(Observer observer);
    /// The statements of clients that the cluster does not model, each with the reason. The client got a server error.
    /// A simulation must fail if this is not empty.
    const std::vector<std::string>& unsupported() const;

  private:
    std::unique_ptr<ClusterState> state_;
    mutable Catalog renamed_catalog_;
};

}  // namespace penumbra::sim
