#include "proxy/ddl/role_change.h"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/ddl/authorization.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

namespace {

using schema::RoleStatement;
using RoleVerb = RoleStatement::Verb;

/// Why the other cluster does not have the change.
struct Unmirrored {
    std::string why;
    bool is_harmless = false;  ///< no user gains or loses access there because of it
    bool has_role = false;     ///< that the statement creates, perhaps with another password
    bool is_pending = false;
    std::uint64_t id = 0;                       ///< of a pending change
    std::optional<Deadline> attempt_ends = {};  ///< if the statement was sent
    bool is_withheld = false;                   ///< by RoleWatch, and `why` has the way out
};

std::string qualified_text(const std::string& text, const std::string& keyspace) {
    return keyspace.empty() ? text : cql::qualify(cql::parse(text), keyspace);
}

/// The statement for the other cluster. Empty if it only sets what the login map fixes there.
Result<std::string> mirrored_text(const std::string& text, const std::string& keyspace, const LoginPolicy& logins,
                                  routing::Side other) {
    auto qualified = qualified_text(text, keyspace);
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

Task<std::string> read_hash_on(ShardServices* shard, routing::Side side, std::string role) {
    const auto by = Deadline::in(Shard::here().clock(), shard->options().request_timeout / 4);
    return schema::read_hash(&shard->session(side), std::move(role), by);
}

/// Whether the operator has given Penumbra the client's login on that cluster.
bool is_configured_login(ShardServices& shard, const ClientIdentity& client, routing::Side side) {
    const auto& own = shard.pool(side).service_login();
    return shard.login_policy().names[static_cast<std::size_t>(side)].contains(client.user()) ||
           (own && own->tokens == client.login(side, Role::primary)->tokens);
}

/// Returns the id when a restart or the next leader would find the change. `sender_hash` is read here if it is empty.
Task<std::uint64_t> leave_role_pending(ShardServices* shard, ClientPtr client, schema::OwedSchemaChange change,
                                       std::string sender_hash, std::string why) {
    const auto first = routing::other(change.to);
    const auto text = change.sent->text;
    const auto statement = RoleStatement::parse(text);
    auto hash = statement.hash;
    if (statement.sets_password && hash.empty()) hash = co_await read_hash_on(shard, first, statement.role);
    auto stored = co_await stored_sender(shard, client, change.to, std::move(sender_hash));
    stored.text = schema::with_hash(text, hash);
    change.statement = stored.encode();
    change.at = Shard::here().clock().wall_micros();
    change.state = schema::OwedSchemaChange::State::owed;
    schema::SchemaChangeRecord record;
    record.at = change.at;
    record.statement = schema::without_password(text);
    record.cluster = routing::to_string(change.to);
    record.outcome = schema::SchemaChangeRecord::Outcome::owed;
    record.error = std::move(why);
    auto& context = shard->context();
    auto begun = co_await context.owed_schema->begin(std::move(change));
    const auto id = record.id = begun.id;
    context.schema_changes->add(std::move(record));
    co_await context.owed_schema->update(std::move(begun));
    co_await schema::publish_pending(context.on_pending_schema);
    co_return id;
}

/// One lost connection makes a change pending, and the client's next request depends on it. So the response waits for
/// the change while the cluster is up. Returns whether the cluster has it.
Task<bool> await_role_change(ShardServices* shard, routing::Side to, std::uint64_t id, Deadline by) {
    const auto& context = shard->context();
    const auto is_over = [&] {
        return !context.cluster(to).is_connected() ||
               std::ranges::none_of(context.owed_schema->list(to), [id](const auto& change) {
                   return change.id == id && change.state == schema::OwedSchemaChange::State::owed;
               });
    };
    co_await context.owed_schema->changed().wait_until(by, is_over);
    co_return std::ranges::any_of(context.schema_changes->list(), [id](const auto& record) {
        return record.id == id && record.outcome == schema::SchemaChangeRecord::Outcome::same;
    });
}

/// Runs what RoleWatch admits for the statement on the second cluster, up to the first failure.
Task<schema::RoleOutcome> run_on_second(ShardServices* shard, ClientPtr client, routing::Side side, std::string text) {
    using Kind = schema::RoleOutcome::Kind;
    const auto texts = co_await schema::admit_role_change(shard->context().roles, side, text);
    if (!texts) {
        const auto kind = texts.error().code == Errc::conflict ? Kind::foreign : Kind::not_taken;
        co_return schema::RoleOutcome{kind, texts.error().what};
    }
    const auto statement = RoleStatement::parse(text);
    const std::string no_keyspace;
    schema::RoleOutcome outcome;
    for (const auto& one : texts.value()) {
        const auto by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
        auto frame = cluster::text_request(client->version(), one);
        const auto reply = co_await ask_primary(client, side, no_keyspace, std::move(frame), by);
        outcome = schema::RoleOutcome::of(statement, reply);
        if (outcome.kind != Kind::applied) break;
    }
    co_return outcome;
}

/// Each cluster salts a password anew, so the hashes alone would not show later that it is the same.
Task<void> note_role_change(ShardServices* shard, std::string text) {
    if (!shard->context().roles.note) co_return;
    const auto statement = RoleStatement::parse(text);
    schema::AppliedRoleChange applied{std::move(text)};
    for (const auto side : routing::kSides) {
        if (statement.password.empty()) break;
        auto hash = co_await read_hash_on(shard, side, statement.role);
        applied.hashes[static_cast<std::size_t>(side)] = std::move(hash);
    }
    co_await shard->context().roles.note(std::move(applied));
}

/// The statement runs as the client there too, because each cluster decides about its own roles.
Task<std::optional<Unmirrored>> mirror_role_change(ShardServices* shard, ClientPtr client, routing::Side other,
                                                   std::string text, std::string sender_hash) {
    using Kind = schema::RoleOutcome::Kind;
    const auto& cluster = shard->context().cluster(other);
    const auto statement = RoleStatement::parse(text);
    if (!statement.role.empty() && statement.role == cluster.options().pool.credentials.username)
        co_return Unmirrored{"Penumbra logs in to that cluster with this role, and never changes it", true};
    const auto login = client->identity().login(other, Role::primary);
    if (!login) co_return Unmirrored{"this client has no login there"};
    // A cluster that is up replaces a lost control connection within a few round trips.
    const auto is_settled = [&cluster] { return cluster.is_connected() || cluster.is_down(); };
    co_await cluster.changed().wait_until(Deadline::in(Shard::here().clock(), Seconds(1)), is_settled);
    const auto& pending = *shard->context().owed_schema;
    const auto is_due = [](const auto& change) { return change.state == schema::OwedSchemaChange::State::owed; };
    schema::RoleOutcome outcome{Kind::not_taken, "it is not reachable"};
    std::optional<Deadline> by;
    if (pending.has_role_change(other) || std::ranges::any_of(pending.list(other), is_due)) {
        outcome.why = "earlier changes are still pending";
    } else if (cluster.is_connected()) {
        by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
        outcome = co_await run_on_second(shard, client, other, text);
    }
    const bool exists = outcome.kind == Kind::exists;
    if (outcome.kind == Kind::applied || (exists && statement.verb == RoleVerb::grant)) {
        co_await note_role_change(shard, std::move(text));
        co_return std::nullopt;
    }
    Unmirrored failure{outcome.why, false, exists, outcome.kind == Kind::not_taken, 0, by};
    failure.is_withheld = outcome.kind == Kind::foreign;
    if (failure.is_pending) {
        schema::OwedSchemaChange change;
        change.to = other;
        change.sent = std::make_shared<const schema::SentChange>(schema::SentChange{std::move(text), login});
        failure.id = co_await leave_role_pending(shard, client, std::move(change), std::move(sender_hash), outcome.why);
    }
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

void respond_unmirrored(const ShardServices& shard, ClientConnection& client, std::int16_t stream,
                        const RoleStatement& statement, routing::Side other, const Unmirrored& failure) {
    shard.log().warn(failure.is_pending
                         ? "a role change is pending for a cluster; Penumbra applies it as soon as possible"
                         : "a role change was not applied to the other cluster; see `penumbra roles diff`",
                     {kv("cluster", routing::to_string(other)), kv("role", statement.role), kv("error", failure.why)});
    const auto first = routing::to_string(routing::other(other));
    if (failure.is_pending) {
        return respond_with_warning(client, stream,
                                    fmt::format("the {} cluster applied this change, and it is pending for the {}: {}",
                                                first, routing::to_string(other), failure.why));
    }
    const auto message =
        failure.is_withheld ? fmt::format("only the {} cluster applied this change: {}", first, failure.why)
                            : fmt::format("the {} cluster applied this change, but the {} cluster may not have: {}. {}",
                                          first, routing::to_string(other), failure.why,
                                          failure.has_role ? "Run ALTER ROLE with the same options on that cluster"
                                                           : "Run the statement on that cluster too");
    if (!failure.is_harmless && matters_to_tenants(*shard.router(), other, statement))
        return client.reply_error(stream, cql::ErrorCode::invalid, message);
    respond_with_warning(client, stream, message);
}

/// What the first cluster has done with a statement.
struct FirstOutcome {
    Result<Bytes> reply;  ///< for the client
    bool is_applied = false;
};

/// A timeout is no acceptance, so the other cluster could not follow. This waits as long as for a schema change, and
/// repeats a statement whose outcome stays unknown.
Task<FirstOutcome> run_on_first(ShardServices* shard, ClientPtr client, routing::Side side, std::string keyspace,
                                Bytes frame, const RoleStatement* statement) {
    using Kind = schema::RoleOutcome::Kind;
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, shard->options().schema_timeout);
    auto reply = co_await ask_primary(client, side, keyspace, frame, by);
    bool is_applied = cluster::is_result(reply);
    if (schema::RoleOutcome::of(*statement, reply).kind == Kind::not_taken && !cluster::is_surely_refused(reply)) {
        const auto soon = Deadline::in(clock, shard->options().request_timeout);
        auto again = co_await ask_primary(client, side, keyspace, frame, soon);
        const auto kind = schema::RoleOutcome::of(*statement, again).kind;
        is_applied = kind == Kind::applied || kind == Kind::exists;
        // An error such as "already exists" may be due to the first attempt.
        if (cluster::is_result(again)) reply = std::move(again);
    }
    co_return FirstOutcome{std::move(reply), is_applied};
}

/// The statements for the first cluster. The target's roles are the applications' own if they never used the source's.
Task<Result<std::vector<std::string>>> admit_on_first(ShardServices* shard, routing::Side side, std::string text,
                                                      std::string keyspace) {
    using routing::Side;
    const auto& context = shard->context();
    const std::vector<std::string> unchanged(1, text);
    if (routing::primary_of(shard->router()->default_phase()) == Side::target ||
        !context.cluster(Side::source).authenticator() || !context.cluster(Side::target).authenticator())
        co_return unchanged;
    if (side == Side::target)
        co_return co_await schema::admit_role_change(context.roles, side, qualified_text(text, keyspace));
    // The present password may be the only sign that the target's role is ours, and RoleWatch stores what it sees.
    // Its verdict counts only after the source has accepted the statement.
    if (RoleStatement::parse(text).ends_logins() && !shard->router()->is_retired(Side::target))
        std::ignore = co_await schema::admit_role_change(context.roles, Side::target, text);
    co_return unchanged;
}

}  // namespace

Task<schema::StoredRoleChange> stored_sender(ShardServices* shard, ClientPtr client, routing::Side to,
                                             std::string hash) {
    schema::StoredRoleChange stored{client->identity().login(to, Role::primary)->user, {}};
    if (is_configured_login(*shard, client->identity(), to)) co_return stored;
    if (hash.empty()) hash = co_await read_hash_on(shard, routing::other(to), stored.sender);
    stored.fingerprint = schema::fingerprint_of(hash);
    co_return stored;
}

Task<void> change_role(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text,
                       std::string keyspace, cluster::Traced traced) {
    const auto& clock = Shard::here().clock();
    // A GRANT and a REVOKE must reach both clusters in the same order.
    auto turn = co_await shard->context().schema_turns->take(Deadline::in(clock, shard->options().request_timeout));
    if (!turn) {
        client->reply_error(stream, cql::ErrorCode::overloaded,
                            "another schema or role change is in progress; this one was not executed");
        co_return;
    }
    const auto primary = shard->default_primary();
    const auto other = routing::other(primary);
    const auto why_not = stand_in_refusal(*shard, client->identity());
    bool is_unchecked = false;
    if (!why_not.empty()) is_unchecked = co_await checks_no_permissions(shard, client, primary);
    if (is_unchecked) {
        client->reply_error(stream, cql::ErrorCode::unauthorized, why_not);
        co_return;
    }
    const auto statement = RoleStatement::parse(text);
    std::string sender_hash;  // The statement may replace it.
    if (statement.sets_password && statement.role == client->identity().user())
        sender_hash = co_await read_hash_on(shard, primary, statement.role);
    const auto texts = co_await admit_on_first(shard, primary, text, keyspace);
    if (!texts) {
        const bool is_refused = texts.error().code == Errc::conflict;
        client->reply_error(stream, is_refused ? cql::ErrorCode::unauthorized : cql::ErrorCode::overloaded,
                            "the statement was not executed: " + texts.error().what);
        co_return;
    }
    FirstOutcome first{Bytes(), true};
    for (const auto& one : texts.value()) {
        if (!first.is_applied) break;
        auto frame = cluster::text_request(client->version(), one, traced);
        first = co_await run_on_first(shard, client, primary, keyspace, std::move(frame), &statement);
    }
    auto* verifiers = shard->context().login_verifiers;
    // After a timeout the sender may lack the permission, so LoginWatch decides.
    if (verifiers && statement.ends_logins() && first.is_applied) {
        using enum LoginVerifiers::Dropped;
        verifiers->forget(statement.role, statement.verb == RoleVerb::drop ? yes : no);
    }
    const bool has_roles = !shard->router()->is_retired(other) && shard->context().cluster(other).authenticator();
    Result<std::string> mirrored = std::string();
    if (has_roles && first.is_applied) mirrored = mirrored_text(text, keyspace, shard->login_policy(), other);
    std::optional<Unmirrored> failure;
    if (!mirrored) {
        failure = Unmirrored{mirrored.error().what};
    } else if (!mirrored.value().empty()) {
        failure = co_await mirror_role_change(shard, client, other, mirrored.value(), sender_hash);
        turn.reset();  // SchemaKeeper needs it
        if (failure && failure->is_pending && failure->attempt_ends) {
            const bool is_applied = co_await await_role_change(shard, other, failure->id, *failure->attempt_ends);
            if (is_applied) failure.reset();
        }
    }
    if (statement.verb == RoleVerb::revoke && first.is_applied && !has_roles && is_primary(*shard->router(), other)) {
        respond_with_warning(
            *client, stream,
            fmt::format("the {} cluster checks no permissions, so this has no effect on the rows whose primary it is",
                        routing::to_string(other)));
        co_return;
    }
    if (!failure) {
        reply_outcome(*client, stream, first.reply, primary);
        co_return;
    }
    respond_unmirrored(*shard, *client, stream, statement, other, *failure);
}

}  // namespace penumbra::proxy
