#include "proxy/client/cidr_rules.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "cluster/stored_roles.h"
#include "cql/types/type.h"

namespace penumbra::proxy {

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
    AWAIT_VALUE(const bool may_enforce, cluster::may_enforce_cidr_rules(session.get(), by));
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
