#include "sim/cluster/state/node_tables.h"

#include <tuple>

#include <boost/container_hash/hash.hpp>

#include "cql/types/scalars.h"
#include "sim/cluster/auth/auth_tables.h"
#include "sim/store/data/elements.h"
#include "sim/store/system/system_rows.h"

namespace penumbra::sim {

namespace {

using cql::encode_int;
using cql::encode_text;

constexpr std::int32_t kStoragePort = 7000;

/// The columns of system.local, system.peers and system.peers_v2 together, as `viewer` has them.
SystemRows::Values describe_node(const ClusterState& cluster, std::size_t node, std::size_t viewer) {
    const auto& options = cluster.options;
    // A node that had heard of a peer's newer schema would have fetched it.
    const auto& schema =
        cluster.catalog_of(cluster.events_known_to(viewer) < cluster.events_known_to(node) ? viewer : node);
    std::vector<std::string> tokens;
    for (const auto token : cluster.ring.tokens_of(node)) tokens.push_back(cql::to_string(token));
    const auto release = cluster.nodes[node].release;
    auto schema_version = cql::encode_uuid(schema.version);
    // Nodes of two releases have different system tables.
    if (release != options.release) schema_version.back() ^= 1U;
    SystemRows::Values values{
        {"key", encode_text("local")},
        {"bootstrapped", encode_text("COMPLETED")},
        {"cluster_name", encode_text(options.name)},
        {"cql_version", encode_text(cql_version(release))},
        {"data_center", encode_text(cluster.nodes[node].datacenter)},
        {"gossip_generation", encode_int(cluster.nodes[node].gossip_generation)},
        {"host_id", cql::encode_uuid(cluster.nodes[node].host_id)},
        {"native_protocol_version", encode_text("5")},
        {"partitioner", encode_text("org.apache.cassandra.dht.Murmur3Partitioner")},
        {"rack", encode_text("rack1")},
        {"release_version", encode_text(to_string(release))},
        {"schema_version", schema_version},
        {"tokens", cql::encode_text_list(tokens)},
    };
    for (const auto* name : {"peer", "broadcast_address", "listen_address"})
        values.emplace_back(name, options.nodes[node].address());
    for (const auto* name : {"native_address", "rpc_address"})
        values.emplace_back(name, options.advertised_by(node).address());
    for (const auto* name : {"peer_port", "broadcast_port", "listen_port"})
        values.emplace_back(name, encode_int(kStoragePort));
    for (const auto* name : {"native_port", "rpc_port"})
        values.emplace_back(name, encode_int(options.nodes[node].port()));
    return values;
}

/// Each value is a position in the commit log, which has 12 bytes, and then the time in milliseconds.
Bytes truncations(const cql::DataType& type, const ClusterState& cluster, std::size_t node) {
    std::vector<cql::Cell> entries;
    for (const auto& [table, micros] : cluster.truncated_at) {
        if (micros < cluster.nodes[node].joined_at) continue;
        Bytes record(12);
        Writer(record).i64(micros / 1000);
        entries.emplace_back(cql::encode_uuid(table));
        entries.emplace_back(std::move(record));
    }
    return join(type, entries);
}

void add_builds(SystemRows& rows, const ClusterState& cluster) {
    const auto now = std::max(cluster.options.clock->wall_micros(), cluster.last_timestamp);
    const auto is_built = [&](std::int64_t created_at) { return Micros(now - created_at) >= cluster.build_time; };
    const auto& wanted = rows.table().name;
    for (const auto& table : cluster.catalog.user_tables()) {
        for (const auto& [index, created_at] : table->index_created_at) {
            // The column table_name holds the keyspace.
            if (wanted == "IndexInfo" && is_built(created_at))
                rows.add({{"table_name", encode_text(table->keyspace)}, {"index_name", encode_text(index)}});
        }
        if (!table->is_view || wanted == "IndexInfo") continue;
        if (wanted == "built_views" && !is_built(table->created_at)) continue;
        for (std::size_t node = 0; node < cluster.nodes.size(); ++node) {
            if (!cluster.ring.has(node)) continue;
            rows.add({{"keyspace_name", encode_text(table->keyspace)},
                      {"view_name", encode_text(table->name)},
                      {"status_replicated", cql::encode_boolean(true)},
                      {"host_id", cql::encode_uuid(cluster.nodes[node].host_id)},
                      {"status", encode_text(is_built(table->created_at) ? "SUCCESS" : "STARTED")}});
        }
    }
}

void add_client(SystemRows& rows, const Endpoint& address, const ClientInfo& client, bool has_passwords) {
    SystemRows::Values values{{"address", address.address()},
                              {"port", encode_int(address.port())},
                              {"connection_stage", encode_text(client.stage)},
                              {"protocol_version", encode_int(client.protocol_version)},
                              {"request_count", cql::encode_bigint(client.requests)},
                              {"ssl_enabled", cql::encode_boolean(false)}};
    if (!has_passwords || !client.user.empty())
        values.emplace_back("username", encode_text(has_passwords ? client.user : "anonymous"));
    if (!client.driver_name.empty()) values.emplace_back("driver_name", encode_text(client.driver_name));
    if (!client.driver_version.empty()) values.emplace_back("driver_version", encode_text(client.driver_version));
    rows.add(values);
}

}  // namespace

Replica node_rows(const Table& table, const ClusterState& cluster, std::size_t node) {
    SystemRows rows(table);
    if (table.name == "local") {
        auto values = describe_node(cluster, node, node);
        values.emplace_back("truncated_at", truncations(*table.column("truncated_at")->type, cluster, node));
        rows.add(values);
    } else if (table.name == "peers" || table.name == "peers_v2") {
        for (std::size_t peer = 0; peer < cluster.nodes.size(); ++peer) {
            if (peer != node && cluster.ring.has(peer)) rows.add(describe_node(cluster, peer, node));
        }
    } else if (table.name == "gossip_info") {
        for (std::size_t peer = 0; peer < cluster.nodes.size(); ++peer) {
            if (!cluster.ring.has(peer)) continue;
            rows.add({{"address", cluster.options.nodes[peer].address()},
                      {"port", encode_int(kStoragePort)},
                      {"status_with_port", encode_text("NORMAL")}});
        }
    } else if (table.name == "IndexInfo" || table.name == "built_views" || table.name == "view_build_status") {
        add_builds(rows, cluster);
    } else if (table.name == "max_partition_size") {
        for (const auto& one : cluster.catalog.user_tables()) {
            // Half of the tables claim a large partition, so that rounds reach both ways of reading.
            const bool is_large = boost::hash_value(std::tie(one->name, one->id.bytes)) % 2 == 1;
            rows.add({{"keyspace_name", encode_text(one->keyspace)},
                      {"table_name", encode_text(one->name)},
                      {"mebibytes", cql::encode_bigint(is_large ? 64 : 1)}});
        }
    } else if (table.name == "clients") {
        for (const auto& [address, client] : cluster.nodes[node].clients) {
            if (client.driver_name != kHiddenDriver) add_client(rows, address, client, cluster.options.has_passwords);
        }
    } else if (table.keyspace == "system_auth") {
        auth::add_role_rows(rows, cluster.roles);
    } else if (table.name == "settings") {
        if (cluster.options.has_passwords) auth::add_settings(rows, cluster.options);
        if (!cluster.sync_period.empty())
            rows.add({{"name", cql::encode_text("commitlog_sync_period")},
                      {"value", cql::encode_text(cluster.sync_period)}});
        rows.add({{"name", cql::encode_text("statements_enabled")},
                  {"value", cql::encode_text(cluster.guardrails.empty() ? "true" : "false")}});
    }
    return std::move(rows).finish();
}

}  // namespace penumbra::sim
