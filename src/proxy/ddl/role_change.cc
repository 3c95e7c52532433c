#include "proxy/ddl/role_change.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/ddl/authorization.h"
#include "proxy/plan/role_statement.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

namespace {

using RoleVerb = RoleStatement::Verb;

/// Why the other cluster does not have the change.
struct Unmirrored {
    std::string why;
    bool is_harmless = false;  ///< no user gains or loses access there because of it
};

/// The statement for the other cluster. Empty if it only sets what the login map fixes there.
Result<std::string> mirrored_text(const std::string& text, const std::string& keyspace, const LoginPolicy& logins,
                                  routing::Side other) {
    auto qualified = keyspace.empty() ? text : cql::qualify(cql::parse(text), keyspace);
    const auto statement = RoleStatement::parse(qualified);
    const auto& names = logins.names[static_cast<std::size_t>(other)];
    const auto mapped = names.find(statement.role);
    if (mapped == names.end()) return qualified;
    const auto& there = mapped->second.username;
    const bool alters_access = statement.verb == RoleVerb::alter && (statement.sets_login || statement.sets_rights);
    if ((statement.verb == RoleVerb::create || statement.verb == RoleVerb::alter) && !alters_access)
        return std::string();
    const auto has_same_role = [&](const auto& one) { return one.second.username == there; };
    if (statement.verb != RoleVerb::revoke && std::ranges::count_if(names, has_same_role) > 1)
        return fail(Errc::conflict, fmt::format("login-map gives its role {} to several users", there));
    if (alters_access && statement.sets_password)
        return fail(Errc::conflict, fmt::format("login-map has the password of its role {}", there));
    const auto name = cql::string_literal(there);
    return cql::replace(qualified, std::array{cql::Replacement{statement.role_range, name}});
}

/// The statement runs as the client there too, because each cluster decides about its own roles.
Task<std::optional<Unmirrored>> mirror_role_change(ShardServices* shard, ClientPtr client, routing::Side other,
                                                   std::string text) {
    const auto& cluster = shard->context().cluster(other);
    const auto statement = RoleStatement::parse(text);
    if (!statement.role.empty() && statement.role == cluster.options().pool.credentials.username)
        co_return Unmirrored{"Penumbra logs in to that cluster with this role, and never changes it", true};
    if (!cluster.is_connected()) co_return Unmirrored{"it is not reachable"};
    if (!client->identity().login(other, Role::primary)) co_return Unmirrored{"this client has no login there"};
    const auto by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
    const std::string no_keyspace;
    auto frame = cluster::text_request(client->version(), text);
    const auto reply = co_await ask_primary(client, other, no_keyspace, std::move(frame), by);
    if (cluster::is_result(reply)) co_return std::nullopt;
    const auto code = refusal_code(reply);
    const auto message = cluster::error_text(reply);
    const bool removes = statement.verb == RoleVerb::drop || statement.verb == RoleVerb::revoke;
    const auto says = [&](std::string_view words) { return message.find(words) != std::string::npos; };
    const bool is_absent = says("doesn't exist") || says("does not exist") || says("not a member") ||
                           says("not granted") || says("isn't granted");
    if (removes && code == cql::ErrorCode::invalid && is_absent) co_return std::nullopt;
    // A server may quote the statement, and with it the password.
    const bool may_quote = code && code != cql::ErrorCode::unauthorized &&
                           (statement.verb == RoleVerb::create || statement.verb == RoleVerb::alter);
    Unmirrored failure{message};
    if (may_quote)
        failure.why = is_absent ? "it has no such role" : fmt::format("it returned {}", cql::to_string(*code));
    co_return failure;
}

template <class Predicate>
bool any_phase(const routing::Router& router, Predicate holds) {
    return holds(router.default_phase()) || std::ranges::any_of(router.migration_phases(), holds);
}

bool is_primary(const routing::Router& router, routing::Side side) {
    return any_phase(router, [side](routing::Phase phase) { return routing::primary_of(phase) == side; });
}

/// A missing login or grant closes a gate before the next switch. A missing restriction must not wait for that.
bool matters_to_tenants(const routing::Router& router, routing::Side other, const RoleStatement& statement) {
    return is_primary(router, other) || (statement.restricts() && any_phase(router, routing::is_shadowed));
}

void respond_with_warning(ClientConnection& client, std::int16_t stream, const std::string& warning) {
    client.respond(stream, [&](Bytes& out, cql::ResponseHead head) {
        if (head.version != cql::ProtocolVersion::v3) head.warnings.emplace_back(warning);
        cql::encode_void(out, head);
    });
}

}  // namespace

Task<void> change_role(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text,
                       std::string keyspace, cluster::Traced traced) {
    const auto primary = shard->default_primary();
    const auto other = routing::other(primary);
    const auto& clock = Shard::here().clock();
    if (const auto why = anonymous_refusal(*shard, client->identity(), primary); !why.empty()) {
        client->reply_error(stream, cql::ErrorCode::unauthorized, why);
        co_return;
    }
    const auto why_not = stand_in_refusal(*shard, client->identity());
    bool is_unchecked = false;
    if (!why_not.empty()) is_unchecked = co_await checks_no_permissions(shard, client, primary);
    if (is_unchecked) {
        client->reply_error(stream, cql::ErrorCode::unauthorized, why_not);
        co_return;
    }
    // A GRANT and a REVOKE must reach both clusters in the same order.
    const auto turn =
        co_await shard->context().schema_turns->take(Deadline::in(clock, shard->options().request_timeout));
    if (!turn) {
        client->reply_error(stream, cql::ErrorCode::overloaded,
                            "another schema or role change is in progress; this one was not executed");
        co_return;
    }
    auto frame = cluster::text_request(client->version(), text, traced);
    const auto by = Deadline::in(clock, shard->options().request_timeout);
    const auto reply = co_await ask_primary(client, primary, keyspace, std::move(frame), by);
    const auto statement = RoleStatement::parse(text);
    auto* verifiers = shard->context().login_verifiers;
    // After a timeout the sender may lack the permission, so LoginWatch decides.
    if (verifiers && statement.ends_logins() && cluster::is_result(reply)) {
        using enum LoginVerifiers::Dropped;
        verifiers->forget(statement.role, statement.verb == RoleVerb::drop ? yes : no);
    }
    const bool has_roles = !shard->router()->is_retired(other) && shard->context().cluster(other).authenticator();
    Result<std::string> mirrored = std::string();
    if (has_roles && cluster::is_result(reply))
        mirrored = mirrored_text(text, keyspace, shard->options().logins, other);
    std::optional<Unmirrored> failure;
    if (!mirrored) {
        failure = Unmirrored{mirrored.error().what};
    } else if (!mirrored.value().empty()) {
        failure = co_await mirror_role_change(shard, client, other, mirrored.value());
    }
    if (statement.verb == RoleVerb::revoke && cluster::is_result(reply) && !has_roles &&
        is_primary(*shard->router(), other)) {
        respond_with_warning(
            *client, stream,
            fmt::format("the {} cluster checks no permissions, so this has no effect on the rows whose primary it is",
                        routing::to_string(other)));
        co_return;
    }
    if (!failure) {
        reply_outcome(*client, stream, reply, primary);
        co_return;
    }
    shard->log().warn(
        "a role change was not applied to the other cluster; see `penumbra roles diff`",
        {kv("cluster", routing::to_string(other)), kv("role", statement.role), kv("error", failure->why)});
    const auto message = fmt::format(
        "the {} cluster applied this change, but the {} cluster may not have: {}. Run the statement on that cluster "
        "too",
        routing::to_string(primary), routing::to_string(other), failure->why);
    if (!failure->is_harmless && matters_to_tenants(*shard->router(), other, statement)) {
        client->reply_error(stream, cql::ErrorCode::invalid, message);
        co_return;
    }
    respond_with_warning(*client, stream, message);
}

}  // namespace penumbra::proxy
