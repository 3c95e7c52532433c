#include <algorithm>

#include "cql/types/scalars.h"
#include "sim/cluster/auth/role_commands.h"
#include "sim/store/errors.h"

namespace penumbra::sim::auth {

namespace {

RoleNames all_names(const Roles& roles) {
    RoleNames names;
    for (const auto& entry : roles.by_name) names.insert(entry.first);
    return names;
}

Result<RoleNames> listed_roles(const RoleStatement& list, const Actor& actor) {
    const bool sees_all = actor.has(Permission::describe, {Resource::Kind::all_roles});
    if (list.role.empty() && sees_all) return all_names(actor.roles);
    if (!list.role.empty()) {
        TRY(require_existing(actor, Resource::role(list.role)));
        if (!sees_all && !actor.has_role(list.role))
            return refuse(cql::ErrorCode::unauthorized, "You are not authorized to view roles granted to {}",
                          list.role);
    }
    const std::string name(list.role.empty() ? actor.name : list.role);
    const auto* role = actor.roles.find(name);
    if (list.is_recursive || role == nullptr) return actor.roles.inherited(name);
    auto names = role->member_of;
    names.insert(name);
    return names;
}

ResultSet describe_roles(const RoleNames& names, const Roles& roles) {
    const auto& text = cql::scalar(cql::TypeKind::text);
    const auto& flag = cql::scalar(cql::TypeKind::boolean);
    ResultSet result{"system_auth", "roles", {}, {}, {}};
    result.columns = {
        {"role", text}, {"super", flag}, {"login", flag}, {"options", cql::map_of(text, text)}, {"datacenters", text}};
    for (const auto& name : names) {
        const auto& role = *roles.find(name);
        result.rows.push_back({cql::encode_text(name), cql::encode_boolean(role.is_superuser),
                               cql::encode_boolean(role.can_login), cql::encode_text_map({}), cql::encode_text("ALL")});
    }
    return result;
}

ResultSet describe_users(const RoleNames& names, const Roles& roles) {
    const auto& text = cql::scalar(cql::TypeKind::text);
    ResultSet result{"system_auth", "users", {}, {}, {}};
    result.columns = {{"name", text}, {"super", cql::scalar(cql::TypeKind::boolean)}, {"datacenters", text}};
    for (const auto& name : names) {
        if (!roles.find(name)->can_login) continue;
        result.rows.push_back(
            {cql::encode_text(name), cql::encode_boolean(roles.is_superuser(name)), cql::encode_text("ALL")});
    }
    return result;
}

Result<RoleNames> listed_grantees(const RoleStatement& list, const Actor& actor) {
    const bool is_all = list.role.empty();
    const auto subject = is_all ? Resource{Resource::Kind::all_roles} : Resource::role(list.role);
    TRY(require_existing(actor, subject));
    TRY(require_existing(actor, list.resource.value_or(Resource())));
    TRY(require_authorizer(actor, "LIST PERMISSIONS"));
    if (!actor.has_role(list.role) && !actor.has(Permission::describe, subject)) {
        return refuse(cql::ErrorCode::unauthorized, "You are not authorized to view {}'s permissions",
                      is_all ? "everyone" : list.role);
    }
    return is_all ? all_names(actor.roles) : actor.roles.inherited(list.role);
}

/// NORECURSIVE leaves out the parents of the resource, not those of the role.
bool is_listed(const RoleStatement& list, const Resource& granted) {
    if (!list.resource) return true;
    return list.is_recursive ? std::ranges::count(list.resource->chain(), granted) > 0 : granted == *list.resource;
}

}  // namespace

Result<ResultSet> list_roles(const RoleStatement& list, const Actor& actor) {
    TRY(const auto names, listed_roles(list, actor));
    if (names.empty()) return ResultSet();
    return list.verb == RoleStatement::Verb::list_users ? describe_users(names, actor.roles)
                                                        : describe_roles(names, actor.roles);
}

Result<ResultSet> list_permissions(const RoleStatement& list, const Actor& actor) {
    TRY(const auto names, listed_grantees(list, actor));
    ResultSet result{"system_auth", "permissions", {}, {}, {}};
    for (const auto& name : names) {
        for (const auto& [resource, permissions] : actor.roles.find(name)->grants) {
            for (const auto permission : permissions) {
                if (!is_listed(list, resource) || !list.permissions.contains(permission)) continue;
                result.rows.push_back({cql::encode_text(name), cql::encode_text(name),
                                       cql::encode_text(resource.listed()), cql::encode_text(name_of(permission))});
            }
        }
    }
    if (result.rows.empty()) return ResultSet();  // Cassandra answers VOID
    for (const auto* column : {"role", "username", "resource", "permission"})
        result.columns.push_back({column, cql::scalar(cql::TypeKind::text)});
    return result;
}

}  // namespace penumbra::sim::auth
