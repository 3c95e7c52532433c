#include "sim/store/system/system_catalog.h"

#include <array>
#include <string>

#include <fmt/format.h>

#include "base/assert.h"
#include "sim/store/ddl/schema_edit.h"

namespace penumbra::sim {

namespace {

constexpr std::string_view kOptionColumns =
    "additional_write_policy text, bloom_filter_fp_chance double, caching frozen<map<text, text>>, cdc boolean, "
    "comment text, compaction frozen<map<text, text>>, compression frozen<map<text, text>>, crc_check_chance double, "
    "dclocal_read_repair_chance double, default_time_to_live int, extensions frozen<map<text, blob>>, "
    "gc_grace_seconds int, id uuid, max_index_interval int, memtable text, memtable_flush_period_in_ms int, "
    "min_index_interval int, read_repair text, read_repair_chance double, speculative_retry text";

constexpr std::string_view kColumnColumns =
    "keyspace_name text, table_name text, column_name text, clustering_order text, column_name_bytes blob, kind text, "
    "position int, type text, PRIMARY KEY (keyspace_name, table_name, column_name)";

/// `{options}` and `{columns}` stand for the two lists above.
constexpr auto kTables = std::to_array<std::string_view>({
    "system.local (key text PRIMARY KEY, bootstrapped text, broadcast_address inet, broadcast_port int, "
    "cluster_name text, cql_version text, data_center text, gossip_generation int, host_id uuid, listen_address inet, "
    "listen_port int, native_protocol_version text, partitioner text, rack text, release_version text, "
    "rpc_address inet, rpc_port int, schema_version uuid, tokens set<text>, truncated_at map<uuid, blob>)",
    "system.peers (peer inet PRIMARY KEY, data_center text, host_id uuid, preferred_ip inet, rack text, "
    "release_version text, rpc_address inet, schema_version uuid, tokens set<text>)",
    "system.peers_v2 (peer inet, peer_port int, data_center text, host_id uuid, native_address inet, native_port int, "
    "preferred_ip inet, preferred_port int, rack text, release_version text, schema_version uuid, tokens set<text>, "
    "PRIMARY KEY (peer, peer_port))",
    "system.\"IndexInfo\" (table_name text, index_name text, value blob, PRIMARY KEY (table_name, index_name))",
    "system.built_views (keyspace_name text, view_name text, status_replicated boolean, "
    "PRIMARY KEY (keyspace_name, view_name))",
    "system.size_estimates (keyspace_name text, table_name text, range_start text, range_end text, "
    "mean_partition_size bigint, partitions_count bigint, "
    "PRIMARY KEY (keyspace_name, table_name, range_start, range_end))",
    "system_auth.roles (role text PRIMARY KEY, can_login boolean, is_superuser boolean, salted_hash text, "
    "member_of set<text>)",
    "system_auth.role_permissions (role text, resource text, permissions set<text>, PRIMARY KEY (role, resource))",
    "system_distributed.view_build_status (keyspace_name text, view_name text, host_id uuid, status text, "
    "PRIMARY KEY ((keyspace_name, view_name), host_id))",
    "system_schema.keyspaces (keyspace_name text PRIMARY KEY, durable_writes boolean, "
    "replication frozen<map<text, text>>)",
    "system_schema.tables (keyspace_name text, table_name text, flags frozen<set<text>>, {options}, "
    "PRIMARY KEY (keyspace_name, table_name))",
    "system_schema.views (keyspace_name text, view_name text, base_table_id uuid, base_table_name text, "
    "include_all_columns boolean, where_clause text, {options}, PRIMARY KEY (keyspace_name, view_name))",
    "system_schema.columns ({columns})",
    "system_schema.dropped_columns (keyspace_name text, table_name text, column_name text, dropped_time timestamp, "
    "kind text, type text, PRIMARY KEY (keyspace_name, table_name, column_name))",
    "system_schema.indexes (keyspace_name text, table_name text, index_name text, kind text, "
    "options frozen<map<text, text>>, PRIMARY KEY (keyspace_name, table_name, index_name))",
    "system_schema.triggers (keyspace_name text, table_name text, trigger_name text, options frozen<map<text, text>>, "
    "PRIMARY KEY (keyspace_name, table_name, trigger_name))",
    "system_schema.types (keyspace_name text, type_name text, field_names frozen<list<text>>, "
    "field_types frozen<list<text>>, PRIMARY KEY (keyspace_name, type_name))",
    "system_schema.functions (keyspace_name text, function_name text, argument_types frozen<list<text>>, "
    "argument_names frozen<list<text>>, body text, called_on_null_input boolean, language text, return_type text, "
    "PRIMARY KEY (keyspace_name, function_name, argument_types))",
    "system_schema.aggregates (keyspace_name text, aggregate_name text, argument_types frozen<list<text>>, "
    "final_func text, initcond text, return_type text, state_func text, state_type text, "
    "PRIMARY KEY (keyspace_name, aggregate_name, argument_types))",
    "system_views.clients (address inet, port int, connection_stage text, driver_name text, driver_version text, "
    "protocol_version int, request_count bigint, ssl_enabled boolean, username text, PRIMARY KEY (address, port))",
    "system_views.gossip_info (address inet, port int, status text, status_with_port text, "
    "PRIMARY KEY (address, port))",
    "system_views.max_partition_size (keyspace_name text, table_name text, mebibytes bigint, "
    "PRIMARY KEY ((keyspace_name, table_name)))",
    "system_views.settings (name text PRIMARY KEY, value text)",
    "system_virtual_schema.keyspaces (keyspace_name text PRIMARY KEY)",
    "system_virtual_schema.tables (keyspace_name text, table_name text, comment text, "
    "PRIMARY KEY (keyspace_name, table_name))",
    "system_virtual_schema.columns ({columns})",
});

constexpr std::string_view kColumnMasks =
    "system_schema.column_masks (keyspace_name text, table_name text, column_name text, "
    "function_argument_nulls frozen<list<boolean>>, function_argument_types frozen<list<text>>, "
    "function_argument_values frozen<list<text>>, function_keyspace text, function_name text, "
    "PRIMARY KEY (keyspace_name, table_name, column_name))";

/// The misspelt name is Cassandra's.
constexpr auto kRoleTables = std::to_array<std::string_view>({
    "system_auth.role_members (role text, member text, PRIMARY KEY (role, member))",
    "system_auth.resource_role_permissons_index (resource text, role text, PRIMARY KEY (resource, role))",
    "system_auth.network_permissions (role text PRIMARY KEY, dcs frozen<set<text>>)",
});

/// Cassandra 5.0 added these.
constexpr auto kNewRoleTables = std::to_array<std::string_view>({
    "system_auth.cidr_groups (cidr_group text PRIMARY KEY, cidrs frozen<set<frozen<tuple<inet, smallint>>>>)",
    "system_auth.cidr_permissions (role text PRIMARY KEY, cidr_groups frozen<set<text>>)",
    "system_auth.identity_to_role (identity text PRIMARY KEY, role text)",
});

void add_table(Catalog& catalog, std::string_view definition, const DdlContext& context) {
    const auto options = fmt::format(
        "{}{}", kOptionColumns,
        context.release == Release::v4_1 ? "" : ", allow_auto_snapshot boolean, incremental_backups boolean");
    const cql::OwnedStatement statement("CREATE TABLE " + fmt::format(fmt::runtime(definition),
                                                                      fmt::arg("options", options),
                                                                      fmt::arg("columns", kColumnColumns)));
    const auto& change = *statement->schema;
    const std::string keyspace(change.name.keyspace);
    const auto created = create_table(
        {*statement, change, context, catalog, catalog.keyspaces[keyspace], keyspace, std::string(change.name.name)});
    ASSERT(created.has_value());
}

Catalog make_catalog(Release release) {
    Catalog catalog;
    Ids ids(0);
    const DdlContext context{release, {}, {}, ids, 0};
    for (const auto definition : kTables) add_table(catalog, definition, context);
    if (release != Release::v4_1) add_table(catalog, kColumnMasks, context);
    for (auto& [name, keyspace] : catalog.keyspaces) {
        keyspace.replication = {{"class", "org.apache.cassandra.locator.LocalStrategy"}};
        if (name == "system_auth" || name == "system_distributed")
            keyspace.replication = {{"class", "org.apache.cassandra.locator.SimpleStrategy"},
                                    {"replication_factor", "1"}};
    }
    catalog.version = ids.random_uuid();
    return catalog;
}

}  // namespace

const Catalog& system_catalog(Release release) {
    static const std::array kCatalogs{make_catalog(Release::v4_1), make_catalog(Release::v5_0)};
    return kCatalogs[release == Release::v4_1 ? 0 : 1];
}

Catalog system_catalog_with_roles(Release release) {
    auto catalog = system_catalog(release);
    Ids ids(1);
    const DdlContext context{release, {}, {}, ids, 0};
    for (const auto definition : kRoleTables) add_table(catalog, definition, context);
    if (release == Release::v4_1) return catalog;
    for (const auto definition : kNewRoleTables) add_table(catalog, definition, context);
    return catalog;
}

}  // namespace penumbra::sim
