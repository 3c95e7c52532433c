#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "sim/cluster/change.h"
#include "sim/store/data/partition.h"
#include "sim/store/query/select_plan.h"

namespace penumbra::sim {

struct ClusterState;
class Ring;

/// The request behind a change, if the observer wants to see it.
struct Origin {
    Endpoint client;
    std::string statement;
    std::string user;
};

/// A mutation on its way to its replicas.
struct Write {
    Mutation mutation;
    std::optional<Origin> origin;
    SteadyTime sent_at;
    bool has_arrived = false;  ///< at any replica
    /// The last application. Replicas that agreed before it share the result, which makes comparing them cheap.
    PartitionPtr applied_to = {};
    PartitionPtr result = {};
};
using WritePtr = std::shared_ptr<Write>;

/// Changes the replicas: applies writes now or later, keeps hints, and tells the observer.
class Replication {
  public:
    /// How far back lose_last_writes() can go.
    static constexpr Nanos kUndoWindow = Seconds(60);

    explicit Replication(ClusterState& cluster) : cluster_(cluster) {}

    void observe(Observer observer) { observer_ = std::move(observer); }
    bool observes(const Endpoint& client) const;
    /// Tells the observer about a page, if it wants to know.
    void report_read(const Endpoint& client, std::string_view statement, const SelectPlan& plan,
                     std::span<const cql::CellView> values, std::size_t rows);
    void report_allowed(std::string_view user, std::string_view statement) const {
        if (observer_.on_allowed) observer_.on_allowed(user, statement);
    }
    void set_hint_delay(std::optional<Nanos> delay) { hint_delay_ = delay; }

    void deliver(const WritePtr& write, std::size_t node, Nanos delay);
    void keep_hint(const WritePtr& write, std::size_t node);
    /// The node is up again.
    void release_hints(std::size_t node);
    /// The ring has changed. A new owner gets the pending writes of the replica that it displaces. The hints for a node
    /// that has left are lost.
    void follow_ring(const Ring& before);
    void apply_due();
    std::size_t pending() const;

    /// Paxos has accepted a conditional write. The next serial operation on its partition must see it.
    void accept(const WritePtr& write);
    void finish_paxos(const Table& table, const PartitionKey& key, const std::vector<std::size_t>& quorum);
    /// Cassandra commits a write again only on a replica that missed it, so one that is committed cannot undo a purge.
    void forget_committed();

    /// Merges `newest` into the replicas that lack some of it.
    void repair(const Table& table, const PartitionKey& key, const Partition& newest,
                const std::vector<std::size_t>& nodes, const std::optional<Origin>& origin);
    void truncate(const Table& table, const std::optional<Origin>& origin);
    void lose_last_writes(Nanos window);
    /// Forgets the table's pending writes and its history, because its files are replaced.
    void forget(const cql::Uuid& table);

  private:
    struct Delivery {
        WritePtr write;
        std::size_t node;
        bool is_hint;
    };
    void apply(Write& write, std::size_t node, SteadyTime at);
    void put(std::size_t node, const Table& table, const PartitionKey& key, PartitionPtr partition, SteadyTime at);
    void forget_history(const cql::Uuid& table);
    void report(const Change& change);
    ResultSet visible_rows(const Table& table, const std::vector<PartitionKey>& keys,
                           std::int64_t seconds_ahead = 0) const;
    Change begin_change(Change::Kind kind, const Origin& origin, const Table& table,
                        const std::vector<PartitionKey>& keys) const;

    ClusterState& cluster_;
    Observer observer_;
    bool is_reporting_ = false;  ///< a read by the observer must not apply the next write
    std::optional<Nanos> hint_delay_ = Seconds(10);
    std::multimap<SteadyTime, Delivery> deliveries_;  ///< those for a node that is down wait at SteadyTime::max()
    std::map<std::pair<cql::Uuid, PartitionKey>, WritePtr> accepted_;
};

}  // namespace penumbra::sim
