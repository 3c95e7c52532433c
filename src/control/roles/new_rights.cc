#include "control/roles/new_rights.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <string_view>

#include <fmt/format.h>

#include "cluster/rights.h"
#include "control/model/ownership.h"
#include "control/roles/role_plan.h"
#include "cql/language/rewrite.h"

namespace penumbra::control {

namespace {

constexpr std::array<std::string_view, 5> kOnRows{"SELECT", "MODIFY", "UNMASK", "SELECT_MASKED", "EXECUTE"};

/// What one user may do on one cluster.
struct Access {
    std::map<std::string, std::string>
        roles;  ///< the user and all its roles, each with the direct role that leads to it
    cluster::Rights rights;
    bool is_superuser = false;
};

Access access_of(const RoleCatalog& catalog, const std::string& user) {
    Access access;
    for (std::vector<std::pair<std::string, std::string>> open{{user, user}}; !open.empty();) {
        const auto [name, through] = open.back();
        open.pop_back();
        const auto role = catalog.roles.find(name);
        if (role == catalog.roles.end() || !access.roles.emplace(name, through).second) continue;
        access.is_superuser |= role->second.is_superuser;
        for (const auto& [permission, resource] : role->second.grants) access.rights.add(permission, resource);
        for (const auto& parent : role->second.member_of) open.emplace_back(parent, name == user ? parent : through);
    }
    return access;
}

Access present_access(const RoleCatalog& catalog, const std::string& user) {
    if (!catalog.can_log_in(user)) return {};
    auto access = access_of(catalog, user);
    access.is_superuser |= !catalog.checks_permissions;
    return access;
}

std::string enable_checks(routing::Side side, const RoleCatalog& catalog) {
    return fmt::format("set {}authorizer: CassandraAuthorizer on the {}, and run `penumbra roles copy`",
                       catalog.checks_passwords ? "" : "authenticator: PasswordAuthenticator and ",
                       routing::to_string(side));
}

/// Compares one user on the two clusters.
class UserComparison {
  public:
    UserComparison(const RoleCatalog& current, const RoleCatalog& next, const PrimaryChange& change, std::string user,
                   std::string name_there)
        : current_(current),
          next_(next),
          change_(change),
          user_(std::move(user)),
          name_there_(std::move(name_there)),
          here_(present_access(current, user_)) {}

    void add_new_rights(std::vector<NewRight>& out) const {
        if (next_.checks_passwords) add_lost_restriction(out);
        if (!next_.checks_permissions) {
            if (!current_.can_log_in(user_)) return add_new_login(out, "");
            // Schema and role changes still require the permission of the current primary.
            if (const auto right = new_right_on_rows(); !right.empty())
                add(out, "", right + ", because permissions are not checked there", enable_checks(change_.next, next_));
            return;
        }
        if (here_.is_superuser) return;
        std::vector<NewRight> gained;
        const auto there = access_of(next_, name_there_);
        for (const auto& [role, through] : there.roles) add_rights_of(role, through, gained);
        if (current_.can_log_in(user_) || gained.empty()) {
            out.insert(out.end(), gained.begin(), gained.end());
        } else {
            add_new_login(out, gained.size() == 1 ? gained.front().keyspace : "");
        }
    }

  private:
    void add(std::vector<NewRight>& out, std::string keyspace, std::string_view what, std::string_view remedy) const {
        out.push_back(
            {user_, std::move(keyspace),
             fmt::format("on the {}, {} would gain {} ({})", routing::to_string(change_.next), user_, what, remedy)});
    }

    void add_new_login(std::vector<NewRight>& out, std::string keyspace) const {
        add(out, std::move(keyspace), "a login with access to these tables",
            fmt::format("ALTER ROLE {} WITH LOGIN = false", cql::identifier(name_there_)));
    }

    bool has(std::string_view permission, const TableName& table) const {
        return here_.is_superuser || here_.rights.cover(permission, table.first, table.second);
    }

    /// The first right on a table of the change that the user lacks now. Empty if it has all.
    std::string new_right_on_rows() const {
        for (const std::string_view permission : {"MODIFY", "SELECT", "UNMASK"}) {
            const auto& tables = permission == "UNMASK" ? change_.masked_tables : change_.tables;
            const auto table = std::ranges::find_if(tables, [&](const auto& one) { return !has(permission, one); });
            if (table != tables.end()) return fmt::format("{} on {}.{}", permission, table->first, table->second);
        }
        return {};
    }

    bool is_new(const std::string& permission, const std::string& resource) const {
        const bool is_on_rows = std::ranges::count(kOnRows, permission) > 0;
        const bool is_about_masks = permission == "UNMASK" || permission == "SELECT_MASKED";
        if (here_.rights.has(permission, resource) || (change_.is_login_cluster && !is_on_rows)) return false;
        if (resource == "<all roles>" || resource.starts_with("<role "))
            return current_.can_log_in(user_) && !here_.rights.has(permission, "<all roles>");
        const auto keyspace = keyspace_of_resource(resource);
        const bool is_function = resource.starts_with("<function ") || resource.starts_with("<all functions");
        cluster::Rights grant;
        grant.add(permission, resource);
        // GRANT ALL includes these two from Cassandra 5.0, and an upgrade does not add them to an older grant.
        const auto& tables = is_about_masks ? change_.masked_tables : change_.tables;
        for (auto table = tables.lower_bound({keyspace, ""}); table != tables.end(); ++table) {
            if (!keyspace.empty() && table->first != keyspace) break;
            if (is_function
                    ? current_.has_function_permissions && !here_.rights.cover_functions(permission, table->first)
                    : grant.cover(permission, table->first, table->second) && !has(permission, *table))
                return true;
        }
        return false;
    }

    void add_rights_of(const std::string& name, const std::string& through, std::vector<NewRight>& out) const {
        const auto& role = next_.roles.at(name);
        // A role that the user has only there is the cause, whatever that role may do.
        const bool is_new_role = name != name_there_ && !here_.roles.contains(through);
        const auto leave = fmt::format("REVOKE {} FROM {}", cql::identifier(through), cql::identifier(name_there_));
        if (role.is_superuser) {
            if (change_.is_login_cluster && new_right_on_rows().empty()) return;
            return add(
                out, "", "the rights of a superuser",
                is_new_role ? leave : fmt::format("ALTER ROLE {} WITH SUPERUSER = false", cql::identifier(name)));
        }
        for (const auto& [permission, resource] : role.grants) {
            if (!is_new(permission, resource)) continue;
            const auto right = fmt::format("{} ON {}", permission, resource_cql(resource));
            add(out, keyspace_of_resource(resource), right,
                is_new_role ? leave : fmt::format("REVOKE {} FROM {}", right, cql::identifier(name)));
        }
    }

    void add_lost_restriction(std::vector<NewRight>& out) const {
        if (!current_.can_log_in(user_)) return;
        const auto& restriction = current_.roles.at(user_).restriction;
        if (restriction.empty() || !next_.roles.at(name_there_).restriction.empty()) return;
        add(out, "", "access from outside its " + restriction,
            fmt::format("restrict the role {} there too", cql::identifier(name_there_)));
    }

    const RoleCatalog& current_;
    const RoleCatalog& next_;
    const PrimaryChange& change_;
    const std::string user_;
    const std::string name_there_;
    const Access here_;
};

/// The users who can use the next primary, each with its name there.
std::map<std::string, std::string> users_after(const RoleCatalog& current, const RoleCatalog& next,
                                               const PrimaryChange& change) {
    std::map<std::string, std::string> users;
    std::set<std::string> taken;
    for (const auto& [user, role] : current.roles) {
        const auto mapped = change.names.find(user);
        const auto& there = mapped == change.names.end() ? user : mapped->second;
        // If the next primary checks no passwords, the current one checks the logins.
        if (next.checks_passwords ? !next.can_log_in(there) : !role.can_login) continue;
        if (mapped != change.names.end() && !role.can_login) continue;
        users[user] = there;
        taken.insert(there);
    }
    // These can log in through the proxy while the current primary is down.
    for (const auto& [user, role] : next.roles) {
        if (role.can_login && current.is_complete && !taken.contains(user)) users.emplace(user, user);
    }
    return users;
}

}  // namespace

std::vector<NewRight> new_rights(const RoleCatalog& current, const RoleCatalog& next, const PrimaryChange& change) {
    std::vector<NewRight> found;
    if (!current.checks_passwords || change.tables.empty()) return found;
    for (const auto& [user, there] : users_after(current, next, change)) {
        const bool is_own = user == change.own_user && user == there && next.checks_passwords;
        if (!is_own && !change.accepted.contains(user))
            UserComparison(current, next, change, user, there).add_new_rights(found);
    }
    if (current.checks_permissions && !next.checks_permissions && !current.is_complete &&
        !change.accepted.contains("")) {
        found.push_back(
            {"", "",
             fmt::format("the {} checks no permissions, and not every user who would gain some is known ({})",
                         routing::to_string(change.next), enable_checks(change.next, next))});
    }
    return found;
}

std::string password_remedy(const RoleCatalog& current, const RoleCatalog& next, routing::Side next_primary,
                            const std::string& user) {
    std::string remedy = "give it one password on both clusters, and log in with that through the proxy";
    // A copy of the default superuser's hash could spread the factory password.
    if (user == kDefaultSuperuser || next.is_scylla || !current.hash_of(user).starts_with("$2a$")) return remedy;
    return fmt::format("{}, or if that role is yours, run `{}`", remedy, adopt_command(next_primary, user));
}

std::vector<NewRight> new_passwords(const RoleCatalog& current, const RoleCatalog& next, const PrimaryChange& change,
                                    const std::function<bool(const std::string&)>& has_same_password) {
    std::vector<NewRight> found;
    if (!current.checks_passwords || !next.checks_passwords || change.tables.empty()) return found;
    const auto there = routing::to_string(change.next);
    for (const auto& [side, catalog] : {std::pair(change.next, &next), {routing::other(change.next), &current}}) {
        if (catalog->is_complete || change.accepted.contains("")) continue;
        found.push_back({"", "",
                         fmt::format("the {} may accept other passwords, because Penumbra's user cannot read the roles "
                                     "of the {} (`penumbra check` prints the grants for `roles diff`)",
                                     there, routing::to_string(side))});
    }
    if (!next.is_complete || !current.is_complete) return found;
    for (const auto& [user, role] : next.roles) {
        // The proxy refuses the login of Penumbra's own user.
        if (!role.can_login || role.hash.empty() || user == change.own_user) continue;
        if (change.accepted.contains(user) || std::ranges::contains(change.names | std::views::values, user)) continue;
        if (!current.can_log_in(user)) {
            // The proxy admits this login already if the next primary checks the passwords.
            if (change.is_login_cluster) continue;
            found.push_back({user, "",
                             fmt::format("{0} can log in only on the {1}, and then could through the proxy (run `ALTER "
                                         "ROLE {2} WITH LOGIN = false` there, or list {0} in accept-new-rights)",
                                         user, there, cql::identifier(user))});
        } else if (change.names.contains(user)) {
            // Our user has another name there, so this role is somebody else's.
            std::vector<NewRight> rights;
            UserComparison(current, next, change, "", user).add_new_rights(rights);
            if (rights.empty()) continue;
            found.push_back({user, "",
                             fmt::format("on the {}, {} is not the user of login-map, and can use these tables (revoke "
                                         "its access to them)",
                                         there, user)});
        } else if (!has_same_password(user)) {
            found.push_back({user, "",
                             fmt::format("{} may have another password on the {} ({})", user, there,
                                         password_remedy(current, next, change.next, user))});
        }
    }
    return found;
}

std::string weaker_checks(const RoleCatalog& current, const RoleCatalog& next, routing::Side next_primary) {
    const bool loses_passwords = current.checks_passwords && !next.checks_passwords;
    if (!loses_passwords && (next.checks_permissions || !current.checks_permissions)) return {};
    return fmt::format("the {} checks no {}, and the {} does. Without the {}, {} can do everything: {}",
                       routing::to_string(next_primary), loses_passwords ? "passwords" : "permissions",
                       routing::to_string(routing::other(next_primary)),
                       routing::to_string(routing::other(next_primary)), loses_passwords ? "anybody" : "every user",
                       enable_checks(next_primary, next));
}

}  // namespace penumbra::control
