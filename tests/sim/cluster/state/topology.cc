#include "sim/cluster/state/topology.h"

#include <algorithm>
#include <utility>

namespace penumbra::sim {

namespace {

enum class StreamSource : std::uint8_t {
    displaced,  ///< the replica that loses the range, so that each quorum keeps what it had
    all,
};

/// Streamed files and compactions do not pass the commit log, so the loss of its tail must not undo them.
void write_file(Node& node, const Table& table, const PartitionKey& key, PartitionPtr partition) {
    std::erase_if(node.recent_writes, [&](const Undo& undo) { return undo.table == table.id && undo.key == key; });
    node.replica.put(table.id, key, std::move(partition));
}

void stream_table(ClusterState& cluster, const Table& table, const Ring& before, StreamSource source) {
    for (const auto& key : cluster.all_keys(table, {})) {
        const auto move = cluster.move_of(table, key.token, before);
        PartitionPtr sent;
        for (const auto node : source == StreamSource::all || move.losers.empty() ? move.before : move.losers)
            sent = merged(table, sent, cluster.nodes[node].replica.find(table.id, key));
        for (const auto node : move.gainers) {
            auto& gainer = cluster.nodes[node];
            write_file(gainer, table, key, merged(table, sent, gainer.replica.find(table.id, key)));
        }
    }
}

void stream_tables(ClusterState& cluster, const Ring& before, StreamSource source) {
    for (const auto& table : cluster.catalog.user_tables()) stream_table(cluster, *table, before, source);
}

void clean_table(ClusterState& cluster, const Table& table) {
    for (const auto& key : cluster.all_keys(table, {})) {
        const auto owners = cluster.replicas_of(table, key.token);
        for (std::size_t node = 0; node < cluster.nodes.size(); ++node) {
            if (std::ranges::count(owners, node) == 0) write_file(cluster.nodes[node], table, key, nullptr);
        }
    }
}

void erase_files(Node& node) {
    node.replica = Replica();
    node.recent_writes.clear();
}

/// Returns the ring as it is before the change.
Ring begin_ring_change(ClusterState& cluster) {
    cluster.replication.apply_due();
    return cluster.ring;
}

/// The node has just got its tokens.
void announce_arrival(ClusterState& cluster, std::size_t node) {
    auto& arrived = cluster.nodes.at(node);
    arrived.host_id = cluster.ids.random_uuid();
    arrived.joined_at = std::max(cluster.options.clock->wall_micros(), cluster.last_timestamp + 1);
    arrived.faults = {};
    arrived.is_up = true;
    cluster.events.emplace_back(TopologyEvent{node, "NEW_NODE"});
    cluster.events.emplace_back(StatusEvent{node, true});
}

/// The node has just lost its tokens.
void announce_departure(ClusterState& cluster, std::size_t node) {
    if (std::exchange(cluster.nodes[node].is_up, false)) cluster.events.emplace_back(StatusEvent{node, false});
    cluster.events.emplace_back(TopologyEvent{node, "REMOVED_NODE"});
}

}  // namespace

void join_ring(ClusterState& cluster, std::size_t node, Streaming streaming, std::string_view datacenter) {
    const auto before = begin_ring_change(cluster);
    cluster.nodes.at(node).datacenter = datacenter.empty() ? std::string_view(cluster.options.datacenter) : datacenter;
    cluster.ring.add(node, cluster.options.tokens_per_node, cluster.ids);
    announce_arrival(cluster, node);
    if (streaming == Streaming::no) return;
    stream_tables(cluster, before, StreamSource::displaced);
    cluster.replication.follow_ring(before);
}

void move_token(ClusterState& cluster, std::size_t node) {
    const auto before = begin_ring_change(cluster);
    cluster.ring.move(node, cluster.ids);
    stream_tables(cluster, before, StreamSource::displaced);
    cluster.events.emplace_back(TopologyEvent{node, "MOVED_NODE"});
    cluster.replication.follow_ring(before);
}

void decommission_node(ClusterState& cluster, std::size_t node) {
    const auto before = begin_ring_change(cluster);
    cluster.ring.remove(node);
    stream_tables(cluster, before, StreamSource::displaced);
    erase_files(cluster.nodes[node]);
    announce_departure(cluster, node);
    cluster.replication.follow_ring(before);
}

void remove_node(ClusterState& cluster, std::size_t node, Streaming streaming) {
    const auto before = begin_ring_change(cluster);
    cluster.ring.remove(node);
    erase_files(cluster.nodes[node]);
    if (streaming == Streaming::yes) stream_tables(cluster, before, StreamSource::all);
    announce_departure(cluster, node);
    cluster.replication.follow_ring(before);
}

void replace_node(ClusterState& cluster, std::size_t dead, std::size_t spare) {
    const auto before = begin_ring_change(cluster);
    cluster.ring.hand_over(dead, spare);
    cluster.nodes.at(spare).datacenter = cluster.nodes[dead].datacenter;
    erase_files(cluster.nodes[dead]);
    announce_departure(cluster, dead);
    announce_arrival(cluster, spare);
    stream_tables(cluster, before, StreamSource::all);
    cluster.replication.follow_ring(before);
}

void drop_unowned_partitions(ClusterState& cluster) {
    cluster.replication.apply_due();
    for (const auto& table : cluster.catalog.user_tables()) clean_table(cluster, *table);
}

void reload_partitions(ClusterState& cluster, const Ring& saved, std::string_view keyspace) {
    if (saved == cluster.ring) return;
    for (const auto& table : cluster.catalog.user_tables()) {
        if (!keyspace.empty() && table->keyspace != keyspace) continue;
        stream_table(cluster, *table, saved, StreamSource::all);
        clean_table(cluster, *table);
    }
}

}  // namespace penumbra::sim
