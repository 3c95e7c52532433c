#include "control/roles/role_plan.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "cql/language/rewrite.h"

namespace penumbra::control {

namespace {

using RoleGrant = std::pair<std::string, std::string>;

/// Stands for the role itself among the keys of its grants.
constexpr const char* kRoleExists = "role";

bool has_wider_grant(const std::set<RoleGrant>& grants, const RoleGrant& grant) {
    const auto& [permission, resource] = grant;
    const auto in = keyspace_of_resource(resource);
    const std::vector<std::string> candidates{resource,
                                              "<all keyspaces>",
                                              "<all roles>",
                                              "<all functions>",
                                              "<keyspace " + in + ">",
                                              "<all tables in " + in + ">",
                                              "<all functions in " + in + ">"};
    return std::ranges::any_of(candidates, [&](const std::string& wider) {
        return is_part_of(resource, wider) && grants.contains({permission, wider});
    });
}

class RolePlanner {
  public:
    RolePlanner(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options)
        : from_(from), to_(to), options_(options), ours_(options.ours) {}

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
            merged.is_superuser |= role.is_superuser;
            for (const auto& parent : role.member_of) merged.member_of.insert(name_there(parent));
            for (const auto& grant : role.grants) merged.grants.insert(grant_there(grant));
        }
        const RoleDefinition none;
        for (const auto& [name, role] : wanted) {
            const auto found = to_.roles.find(name);
            const auto& present = found == to_.roles.end() ? none : found->second;
            if (found != to_.roles.end()) plan_.had[name].insert(kRoleExists);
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

    bool is_to_target() const { return options_.side == routing::Side::target; }
    bool is_narrowed() const { return is_to_target() && ours_.is_shared(); }

    const RoleRecord* record_of(const std::string& name) const {
        if (!options_.records) return nullptr;
        const auto found = options_.records->find(name);
        return found == options_.records->end() ? nullptr : &found->second;
    }

    bool has_had(const std::string& name, const std::string& key) const {
        const auto* record = record_of(name);
        return record && record->had[static_cast<std::size_t>(options_.side)].contains(key);
    }

    /// Remembers a grant of the origin, and returns whether the destination has had it and lacks it now.
    bool track(const std::string& name, const RoleGrant& grant, bool is_present) {
        const auto role = resource_name(grant.second, "<role ");
        if (!to_.roles.contains(name) || (role && !to_.roles.contains(std::string(*role)))) return false;
        const auto key = grant_key(grant.first, grant.second, options_.schema.get());
        if (key.empty() || !(is_present || has_had(name, key))) return false;
        plan_.had[name].insert(key);
        return !is_present;
    }

    void add_grant_step(const std::string& name, const std::string& what, bool is_revoked) {
        if (!is_revoked || options_.adopted.contains(name))
            return add_step(fmt::format("GRANT {} TO {}", what, cql::identifier(name)));
        plan_.manual.push_back(fmt::format("the {} has revoked {} from {}. Revoke it on both clusters, or {}",
                                           routing::to_string(options_.side), what, name, adoption_of(name)));
    }

    std::string adoption_of(const std::string& name) const {
        return fmt::format("run `{}`", adopt_command(options_.side, name));
    }

    /// Whether the role stays on the target, because it may be somebody else's.
    bool is_withheld(const std::string& name) const {
        return !is_to_target() && ours_.foreign_roles.contains(name) &&
               (ours_.has_foreign_data || to_.roles.contains(name_there(name)));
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

    /// The same for a role that exists on the destination.
    std::string overwrite_obstacle(const RoleDefinition& role) const {
        return to_.hash_table == "system.roles" ? "this ScyllaDB accepts a hash only for a new role"
                                                : password_obstacle(role);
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
        const auto found = to_.roles.find(there);
        const bool is_foreign = is_to_target() ? ours_.foreign_roles.contains(there) : is_withheld(name);
        if (name == kDefaultSuperuser) {
            // The origin's password may be the factory's, so only that one is replaced unasked.
            const bool gets_password = options_.adopted.contains(name) || (is_to_target() && ours_.is_unclaimed);
            const auto steps = plan_.steps.size();
            if (gets_password && found != to_.roles.end() && there == name) compare_password(name, role, found->second);
            plan_.notes.emplace_back(plan_.steps.size() > steps
                                         ? "the default superuser cassandra gets the other cluster's password"
                                         : "the default superuser cassandra is not compared");
            return false;
        }
        if (is_foreign) {
            if (is_to_target()) {
                plan_.namesakes.push_back(there);
            } else {
                plan_.notes.push_back(
                    fmt::format("role {} may be somebody else's. If it is yours, {}", name, adoption_of(name)));
            }
            return false;
        }
        if (found != to_.roles.end()) {
            if (!options_.names.contains(name)) compare_role(name, role, found->second);
            return true;
        }
        if (has_had(there, kRoleExists)) {
            plan_.had[there].insert(kRoleExists);
            if (options_.keeps_dropped && !options_.adopted.contains(there)) {
                plan_.manual.push_back(fmt::format("the {} has dropped the role {}. Drop it on both clusters, or {}",
                                                   routing::to_string(options_.side), there, adoption_of(there)));
                return false;
            }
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
                                        role.can_login, role.is_superuser && !is_narrowed());
        const auto obstacle = password_obstacle(role);
        if (obstacle.empty() && !role.hash.empty()) {
            add_hash_step(create + " AND ", name, role, {create});
        } else {
            add_step(create);
        }
        plan_.steps.back().creates = name;
        if (!obstacle.empty()) {
            plan_.manual.push_back(password_request(name, obstacle));
            plan_.after_creation.insert(plan_.manual.back());
        }
        if (role.is_superuser && is_narrowed()) note_narrowing(name, "the rights of a superuser");
        return true;
    }

    static std::string password_request(const std::string& name, std::string_view why) {
        return fmt::format("role {} needs ALTER ROLE {} WITH PASSWORD = '...': {}", name, cql::identifier(name), why);
    }

    void note_narrowing(const std::string& name, std::string_view what) {
        plan_.notes.push_back(fmt::format("role {} does not get {}, because {}", name, what, ours_.why_shared()));
    }

    void compare_role(const std::string& name, const RoleDefinition& role, const RoleDefinition& present) {
        // A shared target gets no superuser from the source.
        const auto& on_source = is_to_target() ? role : present;
        const bool is_demoted = ours_.is_shared() && on_source.is_superuser;
        if (is_demoted && !present.is_superuser) note_narrowing(name, "the rights of a superuser");
        const bool is_superuser = is_demoted ? present.is_superuser : role.is_superuser;
        if (role.can_login != present.can_login || is_superuser != present.is_superuser) {
            plan_.manual.push_back(fmt::format("role {} differs: ALTER ROLE {} WITH LOGIN = {} AND SUPERUSER = {}",
                                               name, cql::identifier(name), role.can_login, is_superuser));
        }
        if (!role.restriction.empty() && present.restriction.empty())
            plan_.notes.push_back(
                fmt::format("role {} is not restricted to {} on the destination cluster", name, role.restriction));
        compare_password(name, role, present);
    }

    void compare_password(const std::string& name, const RoleDefinition& role, const RoleDefinition& present) {
        if (role.hash == present.hash || role.hash.empty() ||
            std::ranges::contains(options_.names | std::views::values, name))
            return;
        const auto* record = record_of(name);
        const auto proven = record ? record->same_password : HashPair();
        const auto now = is_to_target() ? hash_pair(role.hash, present.hash) : hash_pair(present.hash, role.hash);
        const bool is_comparable = now != HashPair();
        if (!options_.overwrites_passwords && is_comparable && now == proven) return;
        const bool is_due = options_.overwrites_passwords || options_.adopted.contains(name) ||
                            (present.hash.empty() && !to_.hash_table.empty());
        if (!is_due && (!is_comparable || !options_.records)) return;
        // A password that a primary has replaced must not come back.
        const auto at = static_cast<std::size_t>(options_.side);
        if (!is_due && options_.is_primary && now[at] != proven[at]) {
            plan_.manual.push_back(fmt::format(
                "role {} may have a newer password on the {}. Set it through the proxy, or {} to replace it", name,
                routing::to_string(options_.side), adoption_of(name)));
        } else if (const auto obstacle = is_due ? password_obstacle(role) : overwrite_obstacle(role);
                   obstacle.empty()) {
            add_hash_step(fmt::format("ALTER ROLE {} WITH ", cql::identifier(name)), name, role, {});
        } else if (is_due) {
            plan_.manual.push_back(password_request(name, obstacle));
        } else {
            plan_.notes.push_back(fmt::format(
                "the password of {} is not copied: {}. A login through the proxy shows whether it is the same", name,
                obstacle));
        }
    }

    void add_memberships(const std::string& name, const RoleDefinition& wanted, const RoleDefinition& present) {
        for (const auto& parent : wanted.member_of) {
            const bool is_member = present.member_of.contains(parent);
            const bool is_revoked = track(name, {std::string(kMembership), role_resource(parent)}, is_member);
            if (is_member || is_withheld(parent)) continue;
            if (is_narrowed() && ours_.closed_roles.contains(parent)) {
                note_narrowing(name, "the role " + parent);
            } else {
                add_grant_step(name, cql::identifier(parent), is_revoked);
            }
        }
        for (const auto& parent : present.member_of) {
            if (!wanted.member_of.contains(parent) && !wanted.is_superuser) add_surplus(name, cql::identifier(parent));
        }
    }

    /// What the destination gets for the origin's grants.
    std::set<RoleGrant> confine(const std::string& name, const RoleDefinition& wanted, const RoleDefinition& present) {
        if (!ours_.is_shared()) return wanted.grants;
        std::set<RoleGrant> grants;
        for (const auto& grant : wanted.grants) {
            const auto& [permission, resource] = grant;
            const auto parts = ours_.narrow(permission, resource);
            if (!is_to_target()) {
                // The source keeps the wide form of what the target has got.
                if (!parts.empty() && !present.is_superuser && !has_wider_grant(present.grants, grant))
                    grants.insert(grant);
                continue;
            }
            for (const auto& part : parts) grants.insert(grant_there({permission, part}));
            if (std::ranges::contains(parts, resource)) continue;
            const auto what = fmt::format("{} on {}", permission, resource);
            if (!present.grants.contains(grant)) {
                note_narrowing(name, parts.empty() ? what : what + " but on our part of it");
            } else {
                plan_.notes.push_back(fmt::format("role {} has {}, although {}", name, what, ours_.why_shared()));
            }
        }
        return grants;
    }

    void add_grants(const std::string& name, const RoleDefinition& wanted, const RoleDefinition& present) {
        for (const auto& grant : wanted.grants) track(name, grant, present.grants.contains(grant));
        for (const auto& grant : confine(name, wanted, present)) {
            const bool is_revoked = track(name, grant, present.grants.contains(grant));
            if (present.grants.contains(grant)) continue;
            const auto& [permission, resource] = grant;
            const auto object = resource_cql(resource);
            if (object.empty() || (is_about_masks(permission) && !to_.has_masks) ||
                (to_.is_scylla && is_of_kind(resource, "mbean")) ||
                (!to_.has_function_permissions && is_of_kind(resource, "function"))) {
                plan_.notes.push_back(fmt::format("{} on {} for {} has no equivalent on the destination cluster",
                                                  permission, resource, name));
            } else {
                add_grant_step(name, fmt::format("{} ON {}", permission, object), is_revoked);
            }
        }
        for (const auto& grant : present.grants) {
            if (wanted.is_superuser || wanted.grants.contains(grant) || has_wider_grant(wanted.grants, grant)) continue;
            const bool was_narrowed =
                !is_to_target() && !std::ranges::contains(ours_.narrow(grant.first, grant.second), grant.second);
            if (!was_narrowed && (from_.has_masks || !is_about_masks(grant.first)))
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
    const OwnPart& ours_;
    RolePlan plan_;
};

}  // namespace

std::string adopt_command(routing::Side to, std::string_view role) {
    return fmt::format("penumbra roles copy --to {} --adopt {}", routing::to_string(to), role);
}

RolePlan plan_roles(const RoleCatalog& from, const RoleCatalog& to, const RolePlanOptions& options) {
    return RolePlanner(from, to, options).plan();
}

}  // namespace penumbra::control
