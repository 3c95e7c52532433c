#include "sim/cluster/auth/auth_tables.h"

#include <algorithm>

#include "cql/types/scalars.h"

namespace penumbra::sim::auth {

namespace {

void add_definition(SystemRows& rows, const std::string& name, const Role& role) {
    SystemRows::Values values{{"role", cql::encode_text(name)},
                              {"can_login", cql::encode_boolean(role.can_login)},
                              {"is_superuser", cql::encode_boolean(role.is_superuser)}};
    if (!role.hash.empty()) values.emplace_back("salted_hash", cql::encode_text(role.hash));
    if (!role.member_of.empty())
        values.emplace_back("member_of", cql::encode_text_list({role.member_of.begin(), role.member_of.end()}));
    rows.add(values);
}

void add_grants(SystemRows& rows, const std::string& name, const Role& role) {
    for (const auto& [resource, permissions] : role.grants) {
        std::vector<std::string> words(permissions.size());
        std::ranges::transform(permissions, words.begin(), name_of);
        std::ranges::sort(words);
        rows.add({{"role", cql::encode_text(name)},
                  {"resource", cql::encode_text(resource.stored())},
                  {"permissions", cql::encode_text_list(words)}});
    }
}

}  // namespace

void add_role_rows(SystemRows& rows, const Roles& roles) {
    const auto& table = rows.table().name;
    for (const auto& [name, role] : roles.by_name) {
        if (table == "roles") add_definition(rows, name, role);
        if (table == "role_permissions" || table == "resource_role_permissons_index") add_grants(rows, name, role);
        if (table != "role_members") continue;
        for (const auto& parent : role.member_of)
            rows.add({{"role", cql::encode_text(parent)}, {"member", cql::encode_text(name)}});
    }
}

void add_settings(SystemRows& rows, const ClusterOptions& options) {
    const auto add = [&](const std::string& name, std::string_view value) {
        rows.add({{"name", cql::encode_text(name)}, {"value", cql::encode_text(value)}});
    };
    add(options.release == Release::v4_1 ? "authenticator" : "authenticator.class_name", "PasswordAuthenticator");
    add(options.release == Release::v4_1 ? "authorizer" : "authorizer.class_name",
        options.has_authorizer() ? "CassandraAuthorizer" : "AllowAllAuthorizer");
    if (options.release != Release::v4_1) add("cidr_authorizer.class_name", "AllowAllCIDRAuthorizer");
}

}  // namespace penumbra::sim::auth
