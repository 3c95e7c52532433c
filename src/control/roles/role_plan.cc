#include "control/roles/role_plan.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "cql/language/rewrite.h"

namespace penumbra::control {

namespace {

using RoleGrant = std::pair<std::string, std::string>;

/// The name in "<PREFIX name>".
std::optional<std::string_view> resource_name(std::string_view resource, std::string_view prefix) {
    if (!resource.starts_with(prefix) || !resource.ends_with('>')) return std::nullopt;
    return resource.substr(prefix.size(), resource.size() - prefix.size() - 1);
}

class RolePlanner {
  public:
    RolePlanner(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options)
        : from_(from), to_(to), options_(options) {}

    RolePlan plan() {
        std::map<std::string, RoleDefinition> wanted;  // by the name on the destination
        for (const auto& [name, role] : from_.roles) {
            if (!add_role(name, role)) continue;
            if (const auto denial = denial_of(name); !denial.empty()) {
                plan_.manual.push_back(fmt::format(
                    "role {} gets no grants or memberships, because DSE restricts {} for it; grant them by hand", name,
                    denial));
                continue;
            }
            auto& merged = wanted[name_there(name)];
            for (const auto& parent : role.member_of) merged.member_of.insert(name_there(parent));
            for (const auto& grant : role.grants) merged.grants.insert(grant_there(grant));
        }
        const RoleDefinition none;
        for (const auto& [name, role] : wanted) {
            const auto found = to_.roles.find(name);
            const auto& present = found == to_.roles.end() ? none : found->second;
            add_memberships(name, role, present);
            if (from_.checks_permissions && to_.checks_permissions) add_grants(name, role, present);
        }
        for (const auto& [name, role] : to_.roles) {
            if (!wanted.contains(name) && !from_.roles.contains(name) && name != options_.own_user)
                plan_.notes.push_back(fmt::format("role {} exists only on the destination cluster", name));
        }
        if (!from_.checks_permissions || !to_.checks_permissions)
            plan_.notes.emplace_back("grants are not compared, because a cluster has authorization turned off");
        for (const auto& what : from_.skipped) plan_.notes.push_back("not copied: " + what);
        return std::move(plan_);
    }

  private:
    /// A restriction of the role or of one that it is a member of. Without it the role's grants would allow more.
    std::string denial_of(const std::string& name) const {
        std::set<std::string> seen{name};
        for (std::vector<std::string> open{name}; !open.empty();) {
            const auto role = from_.roles.find(open.back());
            open.pop_back();
            if (role == from_.roles.end()) continue;
            if (!role->second.denials.empty()) return *role->second.denials.begin();
            for (const auto& parent : role->second.member_of) {
                if (seen.insert(parent).second) open.push_back(parent);
            }
        }
        return {};
    }

    std::string name_there(const std::string& name) const {
        const auto mapped = options_.names.find(name);
        return mapped == options_.names.end() ? name : mapped->second;
    }

    RoleGrant grant_there(const RoleGrant& grant) const {
        const auto& [permission, resource] = grant;
        if (const auto role = resource_name(resource, "<role "))
            return {permission, fmt::format("<role {}>", name_there(std::string(*role)))};
        // ScyllaDB has no ALL TABLES IN KEYSPACE. For these two permissions the keyspace means the same.
        const auto keyspace = resource_name(resource, "<all tables in ");
        if (keyspace && to_.is_scylla && (permission == "SELECT" || permission == "MODIFY"))
            return {permission, fmt::format("<keyspace {}>", *keyspace)};
        return grant;
    }

    void add_step(const std::string& cql) { plan_.steps.push_back({cql, cql}); }

    /// Why the role's password cannot be copied; empty if it can, or if it has none.
    std::string password_obstacle(const RoleDefinition& role) const {
        if (from_.hash_table.empty())
            return role.can_login ? "the configured user lacks SELECT on the roles table" : "";
        const bool is_portable = role.hash.empty() || to_.is_scylla || role.hash.starts_with("$2a$");
        return is_portable ? "" : "Cassandra accepts only bcrypt hashes";
    }

    /// `plain`: what a server without HASHED PASSWORD needs before its table is updated.
    void add_hash_step(const std::string& head, const std::string& name, const RoleDefinition& role,
                       std::vector<std::string> plain) {
        const auto hash = cql::string_literal(role.hash);
        RoleStep step{head + "HASHED PASSWORD = " + hash, head + "HASHED PASSWORD = '***'"};
        if (to_.hash_table == "system_auth.roles") {
            step.fallback = std::move(plain);
            step.fallback.push_back(fmt::format("UPDATE system_auth.roles SET salted_hash = {} WHERE role = {}", hash,
                                                cql::string_literal(name)));
        }
        plan_.steps.push_back(std::move(step));
    }

    /// False if the role is left alone.
    bool add_role(const std::string& name, const RoleDefinition& role) {
        const auto there = name_there(name);
        if (there == options_.own_user) return false;
        if (name == "cassandra") {
            plan_.notes.emplace_back("the default superuser cassandra is not compared");
            return false;
        }
        const auto found = to_.roles.find(there);
        if (found != to_.roles.end()) {
            if (!options_.names.contains(name)) compare_role(name, role, found->second);
            return true;
        }
        if (options_.names.contains(name)) {
            plan_.manual.push_back(fmt::format("role {} is missing; the login map uses it for {}", there, name));
            return false;
        }
        if (!role.restriction.empty()) {
            plan_.manual.push_back(fmt::format("role {} is missing; create it by hand, because it is restricted to {}",
                                               name, role.restriction));
            return false;
        }
        const auto create = fmt::format("CREATE ROLE {} WITH LOGIN = {} AND SUPERUSER = {}", cql::identifier(name),
                                        role.can_login, role.is_superuser);
        const auto obstacle = password_obstacle(role);
        if (obstacle.empty() && !role.hash.empty()) {
            add_hash_step(create + " AND ", name, role, {create});
        } else {
            add_step(create);
        }
        if (!obstacle.empty()) ask_for_password(name, obstacle);
        return true;
    }

    void ask_for_password(const std::string& name, std::string_view why) {
        plan_.manual.push_back(
            fmt::format("role {} needs ALTER ROLE {} WITH PASSWORD = '...': {}", name, cql::identifier(name), why));
    }

    void compare_role(const std::string& name, const RoleDefinition& role, const RoleDefinition& present) {
        if (role.can_login != present.can_login || role.is_superuser != present.is_superuser) {
            plan_.manual.push_back(fmt::format("role {} differs: ALTER ROLE {} WITH LOGIN = {} AND SUPERUSER = {}",
                                               name, cql::identifier(name), role.can_login, role.is_superuser));
        }
        if (!role.restriction.empty() && present.restriction.empty())
            plan_.notes.push_back(
                fmt::format("role {} is not restricted to {} on the destination cluster", name, role.restriction));
        // Different hashes may be the same password with another salt. Only a login tells.
        const bool lacks_password = present.hash.empty() && !to_.hash_table.empty();
        if (role.hash == present.hash || role.hash.empty() || !(lacks_password || options_.overwrites_passwords))
            return;
        if (const auto obstacle = password_obstacle(role); !obstacle.empty()) {
            ask_for_password(name, obstacle);
        } else {
            add_hash_step(fmt::format("ALTER ROLE {} WITH ", cql::identifier(name)), name, role, {});
        }
    }

    void add_memberships(const std::string& name, const RoleDefinition& wanted, const RoleDefinition& present) {
        for (const auto& parent : wanted.member_of) {
            if (!present.member_of.contains(parent))
                add_step(fmt::format("GRANT {} TO {}", cql::identifier(parent), cql::identifier(name)));
        }
        for (const auto& parent : present.member_of) {
            if (!wanted.member_of.contains(parent)) add_surplus(name, cql::identifier(parent));
        }
    }

    void add_grants(const std::string& name, const RoleDefinition& wanted, const RoleDefinition& present) {
        for (const auto& grant : wanted.grants) {
            if (present.grants.contains(grant)) continue;
            const auto& [permission, resource] = grant;
            const auto object = resource_cql(resource);
            if (object.empty() || (is_about_masks(permission) && !to_.has_masks) ||
                (to_.is_scylla && is_of_kind(resource, "mbean")) ||
                (!to_.has_function_permissions && is_of_kind(resource, "function"))) {
                plan_.notes.push_back(fmt::format("{} on {} for {} has no equivalent on the destination cluster",
                                                  permission, resource, name));
            } else {
                add_step(fmt::format("GRANT {} ON {} TO {}", permission, object, cql::identifier(name)));
            }
        }
        for (const auto& grant : present.grants) {
            if (!wanted.grants.contains(grant) && (from_.has_masks || !is_about_masks(grant.first)))
                add_surplus(name, fmt::format("{} ON {}", grant.first, resource_cql(grant.second)));
        }
    }

    static bool is_of_kind(std::string_view resource, std::string_view kind) {
        return resource.substr(resource.starts_with("<all ") ? 5 : 1).starts_with(kind);
    }

    static bool is_about_masks(std::string_view permission) {
        return permission == "UNMASK" || permission == "SELECT_MASKED";
    }

    void add_surplus(const std::string& name, const std::string& what) {
        plan_.manual.push_back(fmt::format("role {} has an extra grant on the destination cluster: REVOKE {} FROM {}",
                                           name, what, cql::identifier(name)));
    }

    const RoleCatalog& from_;
    const RoleCatalog& to_;
    const RolePlanOptions& options_;
    RolePlan plan_;
};

}  // namespace

std::string resource_cql(std::string_view resource) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kRoots{{{"<all keyspaces>", "ALL KEYSPACES"},
                                                                                   {"<all roles>", "ALL ROLES"},
                                                                                   {"<all functions>", "ALL FUNCTIONS"},
                                                                                   {"<all mbeans>", "ALL MBEANS"}}};
    for (const auto& [listed, cql] : kRoots) {
        if (resource == listed) return std::string(cql);
    }
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kNamed{
        {{"<keyspace ", "KEYSPACE "},
         {"<all tables in ", "ALL TABLES IN KEYSPACE "},
         {"<all functions in ", "ALL FUNCTIONS IN KEYSPACE "},
         {"<role ", "ROLE "}}};
    for (const auto& [prefix, keywords] : kNamed) {
        if (const auto name = resource_name(resource, prefix)) return std::string(keywords) + cql::identifier(*name);
    }
    if (const auto name = resource_name(resource, "<mbean ")) return "MBEAN " + cql::string_literal(*name);
    const auto table = resource_name(resource, "<table ");
    const auto name = table ? table : resource_name(resource, "<function ");
    const auto dot = name ? name->find('.') : std::string_view::npos;
    if (dot == std::string_view::npos) return {};
    const auto arguments = std::min(name->find('('), name->size());
    return fmt::format("{} {}.{}{}", table ? "TABLE" : "FUNCTION", cql::identifier(name->substr(0, dot)),
                       cql::identifier(name->substr(dot + 1, arguments - dot - 1)), name->substr(arguments));
}

RolePlan plan_roles(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options) {
    return RolePlanner(from, to, options).plan();
}

}  // namespace penumbra::control
