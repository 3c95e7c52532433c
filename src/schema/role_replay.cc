#include "schema/role_replay.h"

#include <algorithm>
#include <random>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "cluster/raw_reply.h"
#include "cluster/rights.h"
#include "cluster/stored_roles.h"
#include "cql/language/rewrite.h"
#include "cql/types/type.h"
#include "schema/role_rights.h"
#include "schema/schema_there.h"

namespace penumbra::schema {

namespace {

/// A server's cache may refuse a password that the change before has set.
constexpr int kLoginTries = 4;

// The error of a change starts with these notes. It is stored, so they outlast a restart and a change of leader.
constexpr std::string_view kSenderRefusedNote = "it refused the sender's login; ";
constexpr std::string_view kHashMissingNote = "the role was created without its password; ";

/// A server's message comes after the notes, and may quote any name.
bool has_note(std::string_view error, std::string_view note) {
    if (note != kSenderRefusedNote && error.starts_with(kSenderRefusedNote))
        error.remove_prefix(kSenderRefusedNote.size());
    return error.starts_with(note);
}

/// The notes of the change and of this outcome, and then its reason.
std::string noted_error(const OwedSchemaChange& change, const RoleOutcome& outcome) {
    std::string error;
    if (has_note(change.error, kSenderRefusedNote) || (change.sent && outcome.kind == RoleOutcome::Kind::login_refused))
        error += kSenderRefusedNote;
    if (has_note(change.error, kHashMissingNote) && !has_note(outcome.why, kHashMissingNote)) error += kHashMissingNote;
    return error + outcome.why;
}

Task<Result<Bytes>> send_role_statement(cluster::Session* session, const std::string& text, Deadline by) {
    return session->send(cluster::text_request(cql::ProtocolVersion::v4, text), {}, by);
}

/// Of a read that a change depends on.
RoleOutcome outcome_of(const Error& error) {
    const bool is_refusal =
        error.code == Errc::not_found ||
        (error.code == Errc::server && error.detail >= static_cast<int>(cql::ErrorCode::syntax_error));
    return {is_refusal ? RoleOutcome::Kind::refused : RoleOutcome::Kind::not_taken, error.what};
}

std::string random_password() {
    std::random_device random;
    return fmt::format("{:08x}{:08x}{:08x}{:08x}", random(), random(), random(), random());
}

/// Whether an UPDATE of the role table can set this hash, as on the servers without HASHED PASSWORD.
bool takes_hash_by_update(const cluster::Session& session, const std::string& hash) {
    const auto schema = session.schema();
    const auto keyspaces = schema ? cluster::auth_keyspaces(*schema, "roles") : std::vector<std::string_view>();
    return !keyspaces.empty() && keyspaces.front() == "system_auth" &&
           (session.is_scylla() ? !hash.empty() : hash.starts_with("$2a$"));
}

Task<RoleOutcome> update_hash(cluster::Session* session, const RoleStatement* statement, std::string hash,
                              Deadline by) {
    const auto update = fmt::format("UPDATE system_auth.roles SET salted_hash = {} WHERE role = {}",
                                    cql::string_literal(hash), cql::string_literal(statement->role));
    const auto reply = co_await send_role_statement(session, update, by);
    co_return RoleOutcome::of(*statement, reply);
}

/// Why Penumbra's user must not run the change for its sender. A role of that name may belong to somebody else.
Task<Result<std::string>> namesake_refusal(cluster::Session* session, const StoredRoleChange* stored,
                                           const RoleStatement* statement, Deadline by) {
    const auto& sender = stored->sender;
    if (!stored->fingerprint.empty()) {
        AWAIT_VALUE(const auto roles, cluster::read_stored_roles(session, by));
        const auto role = roles.find(sender);
        const auto hash = role != roles.end() && role->second.can_login ? role->second.hash : std::string();
        // An earlier attempt may have changed the sender's own password. Another attempt then changes nothing.
        const bool is_repeat = statement->role == sender && statement->hash == hash && !statement->sets_rights;
        if (hash.empty() || (fingerprint_of(hash) != stored->fingerprint && !is_repeat))
            co_return fmt::format(
                "Penumbra no longer has the login of the sender, and nothing shows that {} has the same password there",
                sender);
    }
    co_return std::string();
}

/// A server gives the creator of a resource all permissions on it, and the sender's later changes require them.
Task<Status> grant_to_creator(cluster::Session* session, std::string resource, std::string sender, Deadline by) {
    const auto grant = fmt::format("GRANT ALL PERMISSIONS ON {} TO {}", resource, cql::string_literal(sender));
    const auto reply = co_await send_role_statement(session, grant, by);
    if (!cluster::is_result(reply)) co_return fail(Errc::conflict, cluster::error_text(reply));
    co_return ok();
}

}  // namespace

Task<bool> RoleReplay::apply(OwedSchemaChange change) {
    using Kind = RoleOutcome::Kind;
    const Parts parts(change);
    const bool is_late = change.state == OwedSchemaChange::State::asked;
    if (is_late || (change.state == OwedSchemaChange::State::refused && is_replaced(change, parts.statement))) {
        report(change, is_late ? SchemaChangeRecord::Outcome::unknown : SchemaChangeRecord::Outcome::nothing,
               is_late ? "it is from a former leader, and may be outdated" : "a later change replaced it");
        refused_logins_.erase(change.id);
        co_await context_.owed_schema->settle(change.id);
        co_return true;
    }
    RoleOutcome outcome{Kind::refused, "an earlier change of a role that it names is not applied"};
    if (!is_held(change, parts)) outcome = co_await send_admitted(&change, &parts);
    if (outcome.kind == Kind::not_taken ||
        (outcome.kind == Kind::login_refused && ++refused_logins_[change.id] < kLoginTries)) {
        log_.warn("a cluster cannot apply a role change now; retrying",
                  {kv("cluster", change.to), kv("error", outcome.why)});
        auto error = noted_error(change, outcome);
        const auto is_new = [&](auto note) { return has_note(error, note) && !has_note(change.error, note); };
        if (is_new(kSenderRefusedNote) || is_new(kHashMissingNote)) {
            change.error = std::move(error);
            co_await context_.owed_schema->update(std::move(change));
        }
        co_return false;
    }
    co_await conclude(std::move(change), &parts, std::move(outcome));
    co_return true;
}

Task<Status> RoleReplay::grant_created(const OwedSchemaChange* change, SchemaObject created) const {
    const auto creator = StoredRoleChange::decode(change->creator);
    const auto session = context_.cluster(change->to).session();
    AWAIT_VALUE(const auto rights, cluster::read_user_rights(session.get(), creator.sender, deadline()));
    if (rights && rights->unlimited) co_return ok();
    const bool is_keyspace = created.name.empty();
    if (!rights ||
        !(is_keyspace ? rights->given.cover("CREATE", "") : rights->given.cover("CREATE", created.keyspace, "")))
        co_return fail(Errc::conflict, creator.sender + " may not create it there");
    const RoleStatement no_role_change;
    AWAIT_VALUE(const auto why, namesake_refusal(session.get(), &creator, &no_role_change, deadline()));
    if (!why.empty()) co_return fail(Errc::conflict, why);

    const auto keyspace = cql::quote_identifier(created.keyspace);
    std::vector resources{is_keyspace ? "KEYSPACE " + keyspace
                                      : fmt::format("TABLE {}.{}", keyspace, cql::quote_identifier(created.name))};
    if (const auto schema = session->schema(); is_keyspace && schema && cluster::has_function_permissions(*schema))
        resources.push_back("ALL FUNCTIONS IN KEYSPACE " + keyspace);
    for (const auto& resource : resources)
        AWAIT_OK(grant_to_creator(session.get(), resource, creator.sender, deadline()));
    co_return ok();
}

bool RoleReplay::is_replaced(const OwedSchemaChange& change, const RoleStatement& statement) const {
    return std::ranges::any_of(context_.owed_schema->list(change.to), [&](const auto& later) {
        return later.id > change.id && later.is_role_change() && Parts(later).statement.replaces(statement);
    });
}

bool RoleReplay::is_held(const OwedSchemaChange& change, const Parts& parts) const {
    return std::ranges::any_of(context_.owed_schema->list(change.to), [&](const auto& earlier) {
        if (earlier.id >= change.id || !earlier.is_role_change()) return false;
        const auto role = Parts(earlier).statement.role;
        return role == parts.statement.role || role == parts.statement.parent;
    });
}

Task<std::string> RoleReplay::read_newer_hash(const OwedSchemaChange* change, const RoleStatement* statement) const {
    auto& first = context_.cluster(routing::other(change->to));
    // Without a stored hash, the sender's own text is the better guess.
    if (!statement->sets_password || !first.is_connected() || (statement->hash.empty() && change->sent))
        co_return std::string();
    const auto session = first.session();
    auto hash = co_await read_hash(session.get(), statement->role, deadline());
    const auto explains = [&](const auto& one) { return one.is_role_change() && Parts(one).statement.hash == hash; };
    if (std::ranges::any_of(context_.owed_schema->list(change->to), explains)) hash.clear();
    co_return hash;
}

Task<RoleOutcome> RoleReplay::send_admitted(const OwedSchemaChange* change, const Parts* parts) const {
    using Kind = RoleOutcome::Kind;
    const auto texts = co_await admit_role_change(context_.roles, change->to, parts->stored.text);
    if (!texts && texts.error().code == Errc::conflict) co_return RoleOutcome{Kind::foreign, texts.error().what};
    if (!texts) co_return outcome_of(texts.error());
    AppliedRoleChange applied{change->sent ? change->sent->text : parts->stored.text};
    RoleOutcome outcome;
    for (const auto& text : texts.value()) {
        auto part = *change;
        if (text != parts->stored.text) {
            part.statement = StoredRoleChange{parts->stored.sender, text, parts->stored.fingerprint}.encode();
            if (part.sent) part.sent = std::make_shared<const SentChange>(SentChange{text, change->sent->login});
        }
        const Parts its(part);
        outcome = co_await send(&part, &its, &applied.hashes);
        if (outcome.kind != Kind::applied && outcome.kind != Kind::exists) co_return outcome;
    }
    applied.had_role = outcome.kind == Kind::exists;
    if (context_.roles.note) co_await context_.roles.note(std::move(applied));
    co_return outcome;
}

Task<RoleOutcome> RoleReplay::send(const OwedSchemaChange* change, const Parts* parts,
                                   std::array<std::string, 2>* hashes) const {
    using Kind = RoleOutcome::Kind;
    const auto& statement = parts->statement;
    if (!change->sent && has_note(change->error, kSenderRefusedNote))
        co_return RoleOutcome{Kind::refused, "Penumbra's user does not run it for a sender that was refused"};
    const bool is_hash_missing = has_note(change->error, kHashMissingNote);
    const auto newer_hash = co_await read_newer_hash(change, &statement);
    const auto session = context_.cluster(change->to).session(change->sent ? change->sent->login : nullptr);
    if (change->sent && newer_hash.empty() && !is_hash_missing) {
        const auto reply = co_await send_role_statement(session.get(), change->sent->text, deadline());
        if (!statement.hash.empty() && context_.roles.note) {
            const auto own = context_.cluster(change->to).session();
            hashes->fill(statement.hash);
            auto hash = co_await read_hash(own.get(), statement.role, deadline());
            (*hashes)[static_cast<std::size_t>(change->to)] = std::move(hash);
        }
        co_return RoleOutcome::of(statement, reply);
    }
    const auto& hash = newer_hash.empty() ? statement.hash : newer_hash;
    if (statement.sets_options || (statement.sets_password && hash.empty()))
        co_return RoleOutcome{Kind::refused, "Penumbra stores no password or OPTIONS, and has no hash"};
    const auto& sender = parts->stored.sender;
    bool creates_for_sender = false;
    if (!change->sent && !INJECT("schema.lend_role_rights")) {
        const auto why = co_await namesake_refusal(session.get(), &parts->stored, &statement, deadline());
        if (!why) co_return outcome_of(why.error());
        if (!why.value().empty()) co_return RoleOutcome{Kind::refused, why.value()};
        const auto may = co_await may_run(session.get(), sender, &statement, deadline());
        if (!may) co_return outcome_of(may.error());
        if (may.value() == MayRun::no) co_return RoleOutcome{Kind::refused, sender + " may not run it there"};
        if (may.value() == MayRun::by_grant && statement.verb == RoleStatement::Verb::create) {
            // IF NOT EXISTS also succeeds for somebody else's role.
            const auto roles = co_await cluster::read_stored_roles(session.get(), deadline());
            if (!roles) co_return outcome_of(roles.error());
            creates_for_sender = !roles.value().contains(statement.role);
        }
    }
    if (is_hash_missing) {
        const auto roles = co_await cluster::read_stored_roles(session.get(), deadline());
        if (!roles) co_return outcome_of(roles.error());
        if (roles.value().contains(statement.role))
            co_return co_await update_hash(session.get(), &statement, hash, deadline());
    }
    auto text = with_hash(parts->stored.text, hash);
    auto outcome = co_await send_hashed(change, session.get(), std::move(text));
    if (!creates_for_sender || outcome.kind != Kind::applied) co_return outcome;
    auto resource = "ROLE " + cql::string_literal(statement.role);
    const auto granted = co_await grant_to_creator(session.get(), std::move(resource), sender, deadline());
    if (!granted) {
        log_.error("the creator of a role lacks its permissions on it; run `penumbra roles copy`",
                   {kv("cluster", change->to), kv("role", statement.role), kv("error", granted.error().what)});
    }
    co_return outcome;
}

Task<void> RoleReplay::store_error(OwedSchemaChange change, std::string error) const {
    change.error = std::move(error);
    co_await context_.owed_schema->update(std::move(change));
    co_await publish_pending(context_.on_pending_schema);
}

Task<RoleOutcome> RoleReplay::send_hashed(const OwedSchemaChange* change, cluster::Session* session,
                                          std::string text) const {
    const auto statement = RoleStatement::parse(text);
    auto reply = co_await send_role_statement(session, text, deadline());
    if (error_code(reply) != cql::ErrorCode::syntax_error || !takes_hash_by_update(*session, statement.hash))
        co_return RoleOutcome::of(statement, reply);
    const auto roles = co_await cluster::read_stored_roles(session, deadline());
    if (!roles) co_return outcome_of(roles.error());
    const bool had_role = roles.value().contains(statement.role);
    // The CREATE may time out, or this process may die. A retry would then keep the random password.
    const bool creates = !had_role && statement.verb == RoleStatement::Verb::create;
    const RoleOutcome unfinished{RoleOutcome::Kind::not_taken, std::string(kHashMissingNote)};
    if (creates) co_await store_error(*change, noted_error(*change, unfinished));
    const auto plain = with_password(text, random_password());
    reply = co_await send_role_statement(session, plain, deadline());
    auto outcome = RoleOutcome::of(statement, reply);
    const bool is_applied = outcome.kind == RoleOutcome::Kind::applied;
    if (!is_applied && outcome.kind != RoleOutcome::Kind::not_taken) {
        if (creates) co_await store_error(*change, change->error);
        co_return outcome;
    }
    // IF EXISTS or IF NOT EXISTS may have left the role alone.
    if (had_role == (statement.verb == RoleStatement::Verb::create)) co_return outcome;
    if (is_applied) outcome = co_await update_hash(session, &statement, statement.hash, deadline());
    if (creates && outcome.kind != RoleOutcome::Kind::applied) outcome.why.insert(0, kHashMissingNote);
    co_return outcome;
}

Task<void> RoleReplay::conclude(OwedSchemaChange change, const Parts* parts, RoleOutcome outcome) {
    using Kind = RoleOutcome::Kind;
    using Reported = SchemaChangeRecord::Outcome;
    const bool is_done = outcome.kind == Kind::applied || outcome.kind == Kind::exists;
    const bool stays = !is_done && outcome.kind != Kind::lacks_role && outcome.kind != Kind::foreign &&
                       (parts->statement.affects_logins() || is_held(change, *parts));
    auto error = noted_error(change, outcome);
    if (stays && change.state == OwedSchemaChange::State::refused && change.error == error) co_return;
    report(change, !is_done ? Reported::failed : outcome.why.empty() ? Reported::same : Reported::nothing, outcome.why);
    if (is_done) {
        log_.info("a pending role change was applied", {kv("cluster", change.to), kv("role", parts->statement.role)});
    } else {
        log_.error("a cluster rejected a pending role change; see `penumbra schema report`",
                   {kv("cluster", change.to), kv("role", parts->statement.role), kv("error", outcome.why)});
    }
    if (!stays) {
        refused_logins_.erase(change.id);
        co_await context_.owed_schema->settle(change.id);
        co_return;
    }
    change.state = OwedSchemaChange::State::refused;
    change.error = std::move(error);
    co_await context_.owed_schema->update(std::move(change));
}

void RoleReplay::report(const OwedSchemaChange& change, SchemaChangeRecord::Outcome outcome, std::string why) const {
    SchemaChangeRecord record;
    record.id = change.id;
    record.at = Shard::here().clock().wall_micros();
    record.statement = without_password(StoredRoleChange::decode(change.statement).text);
    record.cluster = routing::to_string(change.to);
    record.outcome = outcome;
    if (outcome == SchemaChangeRecord::Outcome::nothing) {
        record.changes.push_back({"not applied", std::move(why)});
    } else {
        record.error = std::move(why);
    }
    context_.schema_changes->add(std::move(record));
}

}  // namespace penumbra::schema
