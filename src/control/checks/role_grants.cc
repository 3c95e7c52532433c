#include "control/checks/role_grants.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/type.h"

namespace penumbra::control {

namespace {

std::string role_grant(const cluster::OwnRights& own, std::string_view what) {
    return fmt::format("GRANT {} TO {};", what, cql::quote_identifier(own.user));
}

}  // namespace

std::vector<std::string> grants_to_read_roles(const cluster::OwnRights& own, const cql::Schema& there) {
    std::vector<std::string> grants;
    if (!own.given.has("DESCRIBE", "<all roles>")) grants.push_back(role_grant(own, "DESCRIBE ON ALL ROLES"));
    std::vector<std::string_view> tables{"roles", there.is_scylla() ? "role_permissions" : "cidr_permissions"};
    if (!there.is_scylla()) tables.emplace_back("network_permissions");
    for (const auto table : tables) {
        for (const auto keyspace : cluster::auth_keyspaces(there, table)) {
            if (!own.given.cover("SELECT", keyspace, table))
                grants.push_back(role_grant(own, fmt::format("SELECT ON TABLE {}.{}", keyspace, table)));
        }
    }
    return grants;
}

std::vector<std::string> grants_to_copy_roles(const cluster::OwnRights& own, const cql::Schema& there) {
    std::vector<std::string> grants;
    const auto require = [&](std::string_view kind, const char* listed, std::initializer_list<const char*> rights) {
        const auto has = [&](const char* right) { return own.given.has(right, listed); };
        if (!has("AUTHORIZE") || !std::ranges::all_of(rights, has))
            grants.push_back(role_grant(own, fmt::format("ALL PERMISSIONS ON ALL {}", kind)));
    };
    require("ROLES", "<all roles>", {"CREATE", "ALTER", "DROP"});
    require("KEYSPACES", "<all keyspaces>", {"CREATE", "ALTER", "DROP", "SELECT", "MODIFY"});
    if (cluster::has_function_permissions(there))
        require("FUNCTIONS", "<all functions>", {"CREATE", "ALTER", "DROP", "EXECUTE"});
    if (!there.is_scylla()) require("MBEANS", "<all mbeans>", {"SELECT", "MODIFY", "EXECUTE", "DESCRIBE"});
    // From 2025.1 ScyllaDB takes a password hash only from a superuser.
    if (there.table("system", "roles") != nullptr && there.features().contains(cql::feature::kEnterprise))
        grants.push_back(fmt::format("ALTER ROLE {} WITH SUPERUSER = true;", cql::quote_identifier(own.user)));
    return grants;
}

std::string role_grant_advice(const cluster::OwnRights& own, const cql::Schema& there) {
    if (own.unlimited) return {};
    std::vector<std::string> said;
    if (const auto grants = grants_to_read_roles(own, there); !grants.empty())
        said.push_back(fmt::format("users_ready, `roles diff` and `roles copy` need: {}", fmt::join(grants, " ")));
    if (const auto grants = grants_to_copy_roles(own, there); !grants.empty()) {
        said.push_back(
            fmt::format("`roles copy` to this cluster needs superuser permissions; revoke them afterwards: {}",
                        fmt::join(grants, " ")));
    }
    return fmt::format("{}", fmt::join(said, " "));
}

}  // namespace penumbra::control
