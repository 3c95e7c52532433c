#include "proxy/client/cidr_rules.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "cluster/stored_roles.h"
#include "cql/types/type.h"

namespace penumbra::proxy {

namespace {

/// False only if the node's settings show that it enforces no CIDR rules.
Task<Result<bool>> may_enforce_rules(cluster::Session* session, Deadline by) {
    const auto rows = co_await session->read_at(
        cql::Consistency::one, "SELECT value FROM system_views.settings WHERE name = 'cidr_authorizer.class_name'", by);
    if (!rows && !cluster::lacks_permission(rows.error())) co_return fail(rows.error());
    if (!rows || rows.value().empty()) co_return true;
    const auto name = text_of(rows.value()[0]["value"].bytes());
    co_return !name.empty() && !name.ends_with("AllowAllCIDRAuthorizer");
}

}  // namespace

Task<Result<RulesRead>> read_cidr_rules(const ProxyContext* context, routing::Side side, Deadline by) {
    auto& server = context->cluster(side);
    const auto session = server.session();
    auto roles = co_await cluster::read_restricted_roles(session.get(), cluster::Restriction::cidr_groups, by);
    if (roles) {
        context->restricted_roles->set(side, {std::move(roles).value()});
        co_return RulesRead::done;
    }
    const bool is_denied = cluster::lacks_permission(roles.error());
    if (!is_denied && context->restricted_roles->knows(side)) co_return fail(roles.error());
    // The rules require every range of system_auth, and the settings only one node.
    AWAIT_VALUE(const bool may_enforce, may_enforce_rules(session.get(), by));
    if (!is_denied && may_enforce) co_return fail(roles.error());
    RestrictedRoles::Rules rules;
    if (may_enforce) {
        rules.denial = fmt::format(
            "Penumbra cannot read the CIDR rules of the {}, so nobody can log in while it is a primary. Run there as "
            "an administrator: GRANT SELECT ON TABLE system_auth.cidr_permissions TO {};",
            routing::to_string(side), cql::quote_identifier(server.options().pool.credentials.username));
    }
    context->restricted_roles->set(side, std::move(rules));
    co_return is_denied && !may_enforce ? RulesRead::needlessly_denied : RulesRead::done;
}

}  // namespace penumbra::proxy
