#include "control/checks/missing_grants.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <string_view>

#include <fmt/format.h>

#include "cluster/stored_roles.h"
#include "control/record/record_table.h"
#include "cql/schema/record_table.h"
#include "cql/types/type.h"

namespace penumbra::control {

namespace {

constexpr std::array<std::string_view, 4> kOnTables = {"SELECT", "MODIFY", "ALTER", "DROP"};

/// ScyllaDB lets every user read only system.local, system.peers and system_schema.
constexpr auto kScyllaSystemTables = std::to_array<std::string_view>({"clients", "truncated", "versions"});

/// They show guardrails, the size of partitions, and which peers are in the ring. A schema lacks Cassandra's virtual
/// tables, so `sign` is a table of `system` that came with the same release.
struct OptionalTable {
    std::string_view keyspace, table, sign;
};
constexpr auto kOptionalTables = std::to_array<OptionalTable>({{"system_views", "settings", "peers_v2"},
                                                               {"system_views", "max_partition_size", "peers_v2"},
                                                               {"system_views", "gossip_info", "top_partitions"},
                                                               {"system", "config", "config"},
                                                               {"system", "cluster_status", "cluster_status"}});

std::string grant_text(const cluster::OwnRights& own, std::string_view right, std::string_view resource) {
    return fmt::format("GRANT {} ON {} TO {}", right, resource, cql::quote_identifier(own.user));
}

void add_select(const cluster::OwnRights& own, std::string_view keyspace, std::string_view table,
                std::vector<std::string>& grants) {
    if (!own.given.cover("SELECT", keyspace, table))
        grants.push_back(grant_text(own, "SELECT", fmt::format("TABLE {}.{}", keyspace, cql::quote_identifier(table))));
}

}  // namespace

std::vector<std::string> missing_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                        const std::vector<const cql::Table*>& tables) {
    std::vector<std::string> grants;
    if (own.unlimited) return grants;
    const auto grant = [&](std::string_view right, const std::string& resource) {
        grants.push_back(grant_text(own, right, resource));
    };
    std::map<std::string, std::vector<const cql::Table*>> by_keyspace;
    for (const auto* table : tables) by_keyspace[table->keyspace].push_back(table);

    const bool makes_keyspaces =
        std::ranges::any_of(by_keyspace, [&](const auto& one) { return !there.has_keyspace(one.first); });
    const bool creates_everywhere = makes_keyspaces || own.given.cover("CREATE", "");
    if (makes_keyspaces && !own.given.cover("CREATE", "")) grant("CREATE", "ALL KEYSPACES");
    for (const auto& [keyspace, its] : by_keyspace) {
        // Who creates a keyspace or a table gets all rights on it.
        if (!there.has_keyspace(keyspace)) continue;
        const auto whole = "KEYSPACE " + cql::quote_identifier(keyspace);
        for (const auto right : kOnTables) {
            std::vector<const cql::Table*> lacking;
            std::size_t present = 0;
            for (const auto* table : its) {
                if (!there.table(keyspace, table->name)) continue;
                ++present;
                if (!own.given.cover(right, keyspace, table->name)) lacking.push_back(table);
            }
            // On the keyspace, unless rights are given by table there: an application may create further ones.
            if (lacking.size() == present && present > 0) {
                grant(right, whole);
            } else {
                for (const auto* table : lacking) grant(right, "TABLE " + table->cql_name());
            }
        }
        if (!creates_everywhere && !own.given.cover("CREATE", keyspace)) grant("CREATE", whole);
    }
    const auto has_view = [&](const cql::Table* view) {
        return view->is_view && std::ranges::any_of(tables, [&](const cql::Table* table) {
                   return table->keyspace == view->keyspace && table->name == view->base;
               });
    };
    // Cassandra requires MODIFY on the views of a table for each write to it.
    for (const auto* view : there.tables()) {
        if (there.is_scylla() || !has_view(view) || own.given.cover("MODIFY", view->keyspace, view->name)) continue;
        const auto whole = grant_text(own, "MODIFY", "KEYSPACE " + cql::quote_identifier(view->keyspace));
        if (std::ranges::find(grants, whole) == grants.end()) grant("MODIFY", "TABLE " + view->cql_name());
    }
    // The gate indexes_built reads these.
    const bool has_indexes = std::ranges::any_of(tables, [](const auto* table) { return !table->indexes.empty(); });
    if (has_indexes && !own.given.cover("SELECT", "system", "IndexInfo")) grant("SELECT", "TABLE system.\"IndexInfo\"");
    if (std::ranges::any_of(there.tables(), has_view) && !own.given.cover("SELECT", "system", "built_views"))
        grant("SELECT", "TABLE system.built_views");
    return grants;
}

std::vector<std::string> missing_other_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                              const std::vector<const cql::Table*>& tables,
                                              const std::vector<cql::Function>& functions, bool reads_client_routes) {
    std::vector<std::string> grants;
    if (own.unlimited) return grants;
    const auto read = [&](auto keyspace, auto table) { add_select(own, keyspace, table, grants); };
    if (reads_client_routes) read("system", "client_routes");
    if (there.is_scylla()) {
        for (const auto table : kScyllaSystemTables) read("system", table);
    } else if (there.table("system", "peers_v2") != nullptr) {
        read("system_views", "clients");  // both came with Cassandra 4.0
    }
    // The proxy refuses a role with a CIDR rule, which would see only the proxy's address.
    if (const auto rules = cluster::restriction_table(there, cluster::Restriction::cidr_groups); !rules.empty())
        read("system_auth", rules);
    // `schema copy` may yet create views. missing_grants() covers those that exist.
    const auto is_absent = [&](const cql::Table* table) { return !there.table(table->keyspace, table->name); };
    if (std::ranges::any_of(tables, is_absent) && std::ranges::none_of(there.tables(), &cql::Table::is_view))
        read("system", "built_views");
    std::set<std::string> keyspaces;
    for (const auto* table : tables) {
        const auto* twin = there.table(table->keyspace, table->name);
        if (twin != nullptr && !twin->masked.empty() && twin->rights_error.empty())
            grants.push_back(grant_text(own, "UNMASK", "TABLE " + twin->cql_name()));
        if (there.has_keyspace(table->keyspace)) keyspaces.insert(table->keyspace);
    }
    for (const auto& function : functions) {
        const bool is_there = std::ranges::find(there.functions(), function) != there.functions().end();
        if (is_there || keyspaces.erase(function.keyspace) == 0) continue;
        if (cluster::has_function_permissions(there) && !own.given.cover_functions("CREATE", function.keyspace)) {
            grants.push_back(
                grant_text(own, "CREATE", "ALL FUNCTIONS IN KEYSPACE " + cql::quote_identifier(function.keyspace)));
        }
    }
    return grants;
}

std::vector<std::string> missing_required_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                                 const std::vector<const cql::Table*>& tables,
                                                 const std::vector<cql::Function>& functions,
                                                 bool reads_client_routes) {
    auto grants = missing_grants(own, there, tables);
    const auto others = missing_other_grants(own, there, tables, functions, reads_client_routes);
    grants.insert(grants.end(), others.begin(), others.end());
    return grants;
}

std::vector<std::string> missing_record_grants(const cluster::OwnRights& own, std::string_view keyspace,
                                               bool has_table) {
    std::vector<std::string> grants;
    if (own.unlimited) return grants;
    // A GRANT on a table that does not exist is refused.
    if (!has_table && !own.given.cover("CREATE", keyspace))
        grants.push_back(grant_text(own, "CREATE", "ALL KEYSPACES"));
    const auto table = fmt::format("TABLE {}.{}", cql::quote_identifier(keyspace), cql::kRecordTable);
    for (const auto right : RecordTable::kRights) {
        if (has_table && !own.given.cover(right, keyspace, cql::kRecordTable))
            grants.push_back(grant_text(own, right, table));
    }
    return grants;
}

std::vector<std::string> missing_optional_grants(const cluster::OwnRights& own, const cql::Schema& there) {
    std::vector<std::string> grants;
    if (own.unlimited) return grants;
    if (!own.given.cover("CREATE", "")) grants.push_back(grant_text(own, "CREATE", "ALL KEYSPACES"));
    for (const auto& [keyspace, table, sign] : kOptionalTables) {
        if (there.is_scylla() == (keyspace == "system") && there.table("system", sign) != nullptr)
            add_select(own, keyspace, table, grants);
    }
    const auto has_tablets = [&there](const auto& keyspace) { return there.uses_tablets(keyspace.first); };
    // A target may get its first keyspace with tablets from `schema copy`.
    if (there.features().contains(cql::feature::kTablets) || std::ranges::any_of(there.keyspaces(), has_tablets))
        add_select(own, "system", "tablets", grants);
    return grants;
}

}  // namespace penumbra::control
