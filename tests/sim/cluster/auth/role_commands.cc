#include "sim/cluster/auth/role_commands.h"

#include "sim/store/errors.h"

namespace penumbra::sim::auth {

namespace {

using RoleVerb = RoleStatement::Verb;

auto forbid(std::string_view why) {
    return refuse(cql::ErrorCode::unauthorized, "{}", why);
}

/// One statement that changes the roles. As in Cassandra, a missing right is reported before a missing object.
struct RoleEdit {
    const RoleStatement& statement;
    const Actor& actor;
    Roles& roles;
    Ids& ids;

    Resource subject() const { return Resource::role(statement.role); }
    bool exists() const { return roles.by_name.contains(statement.role); }
    Status missing() const { return statement.is_guarded ? ok() : require_existing(actor, subject()); }

    Status check_password() const {
        if (statement.password && statement.hash)
            return invalid("Properties 'PASSWORD' and 'HASHED_PASSWORD' are mutually exclusive");
        if (statement.hash && !is_password_hash(*statement.hash))
            return invalid("Invalid hashed password value. Please use jBcrypt.");
        return ok();
    }

    void set_options(Role& role) const {
        role.can_login = statement.can_login.value_or(role.can_login);
        role.is_superuser = statement.is_superuser.value_or(role.is_superuser);
        if (statement.password) role.hash = hash_password(*statement.password, ids);
        if (statement.hash) role.hash = *statement.hash;
    }

    Status create() const {
        TRY(actor.require(Permission::create, {Resource::Kind::all_roles}));
        if (statement.is_superuser.value_or(false) && !actor.is_superuser())
            return forbid("Only superusers can create a role with superuser status");
        TRY(check_password());
        if (exists()) return statement.is_guarded ? ok() : invalid("{} already exists", statement.role);
        set_options(roles.by_name[statement.role]);
        grant_to_creator(roles, actor, subject());
        return ok();
    }

    Status may_alter() const {
        if (statement.is_superuser.has_value() && actor.has_role(statement.role))
            return forbid("You aren't allowed to alter your own superuser status or that of a role granted to you");
        if (actor.is_superuser()) return ok();
        if (statement.is_superuser.has_value()) return forbid("Only superusers are allowed to alter superuser status");
        if (statement.role != actor.name) return actor.require(Permission::alter, subject());
        return statement.can_login.has_value() ? forbid("You aren't allowed to alter LOGIN") : ok();
    }

    Status alter() const {
        TRY(may_alter());
        TRY(check_password());
        if (!statement.can_login.has_value() && !statement.is_superuser.has_value() && !statement.password &&
            !statement.hash)
            return invalid("ALTER [ROLE|USER] can't be empty");
        if (!exists()) return missing();
        set_options(roles.by_name[statement.role]);
        return ok();
    }

    Status drop() const {
        TRY(actor.require(Permission::drop, subject()));
        if (roles.is_superuser(statement.role) && !actor.is_superuser())
            return forbid("Only superusers can drop a role with superuser status");
        if (!exists()) return missing();
        if (statement.role == actor.name) return invalid("Cannot DROP primary role for current login");
        roles.drop(statement.role);
        return ok();
    }

    Status change_membership() const {
        const auto& member = statement.role;
        const auto& parent = statement.parent;
        TRY(actor.require(Permission::authorize, Resource::role(parent)));
        TRY(require_existing(actor, Resource::role(parent)));
        TRY(require_existing(actor, subject()));
        auto& parents = roles.by_name[member].member_of;
        if (statement.verb == RoleVerb::revoke_role)
            return parents.erase(parent) > 0 ? ok() : invalid("{} is not a member of {}", member, parent);
        if (roles.inherited(member).contains(parent)) return invalid("{} is a member of {}", member, parent);
        if (roles.inherited(parent).contains(member)) return invalid("{} is a member of {}", parent, member);
        parents.insert(parent);
        return ok();
    }

    Status change_permissions() const {
        const auto& resource = *statement.resource;
        const bool adds = statement.verb == RoleVerb::grant;
        TRY(actor.require(Permission::authorize, resource));
        for (const auto permission : statement.permissions) {
            TRY(actor.require(permission, resource));
        }
        TRY(require_existing(actor, subject()));
        TRY(require_existing(actor, resource));
        TRY(require_authorizer(actor, adds ? "GRANT" : "REVOKE"));
        auto& grants = roles.by_name[statement.role].grants;
        auto& held = grants[resource];
        std::erase_if(held, [&](Permission one) { return statement.permissions.contains(one); });
        if (adds) held.insert(statement.permissions.begin(), statement.permissions.end());
        if (held.empty()) grants.erase(resource);
        return ok();
    }
};

Result<ResultSet> without_rows(Status status) {
    TRY(std::move(status));
    return ResultSet();
}

}  // namespace

Result<ResultSet> run_role_statement(const Plan& plan, const Actor& actor, Roles& roles, Ids& ids) {
    if (!actor.options.has_passwords)
        return forbid("You have to be logged in and not anonymous to perform this request");
    TRY(const auto statement, parse_role_statement(plan.statement.text(), plan.keyspace, actor.options.release));
    const RoleEdit edit{statement, actor, roles, ids};
    switch (statement.verb) {
        case RoleVerb::create:
            return without_rows(edit.create());
        case RoleVerb::alter:
            return without_rows(edit.alter());
        case RoleVerb::drop:
            return without_rows(edit.drop());
        case RoleVerb::grant_role:
        case RoleVerb::revoke_role:
            return without_rows(edit.change_membership());
        case RoleVerb::grant:
        case RoleVerb::revoke:
            return without_rows(edit.change_permissions());
        case RoleVerb::list_roles:
        case RoleVerb::list_users:
            return list_roles(statement, actor);
        case RoleVerb::list_permissions:
            break;
    }
    return list_permissions(statement, actor);
}

Status require_existing(const Actor& actor, const Resource& resource) {
    if (actor.roles.exists(resource, actor.catalog)) return ok();
    return invalid("{} doesn't exist", resource.listed());
}

Status require_authorizer(const Actor& actor, std::string_view operation) {
    if (actor.options.has_authorizer()) return ok();
    return refuse(cql::ErrorCode::server_error,
                  "java.lang.UnsupportedOperationException: {} operation is not supported by AllowAllAuthorizer",
                  operation);
}

}  // namespace penumbra::sim::auth
