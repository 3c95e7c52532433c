#include "schema/schema_there.h"

#include <utility>

#include "cluster/raw_reply.h"
#include "cql/ddl/effect.h"
#include "cql/ddl/losses.h"
#include "cql/ddl/option_rule.h"
#include "cql/language/parser.h"
#include "cql/protocol/response_peeks.h"
#include "runtime/async.h"
#include "runtime/shard.h"
#include "schema/schema_agreement.h"

namespace penumbra::schema {

namespace {

using Outcome = SchemaChangeRecord::Outcome;

/// The server understood the statement and found that it cannot be done, as it does where there is nothing to do.
bool found_impossible(const Result<Bytes>& reply) {
    const auto code = error_code(reply);
    return code == cql::ErrorCode::invalid || code == cql::ErrorCode::config_error ||
           code == cql::ErrorCode::already_exists;
}

bool is_error_about(const Result<Bytes>& reply, std::string_view words) {
    return error_code(reply) && cluster::error_text(reply).find(words) != std::string::npos;
}

/// ScyllaDB gives up a schema change after a few conflicts in its Raft group, as with a slow node. Nothing has changed.
bool lost_raft_race(const Result<Bytes>& reply) {
    return is_error_about(reply, "due to concurrent modification");
}

/// Without `node` any node gets the statement.
Task<Result<Bytes>> send_change(cluster::Session* session, std::optional<Endpoint>* node, std::string text,
                                std::string keyspace, Deadline by) {
    for (Nanos pause = Millis(50);; pause = std::min<Nanos>(2 * pause, Seconds(2))) {
        auto frame = cluster::text_request(cql::ProtocolVersion::v4, text);
        auto sending = node ? session->send_to(node, nullptr, std::move(frame), keyspace, by)
                            : session->send(std::move(frame), keyspace, by);
        auto reply = co_await std::move(sending);
        if (!lost_raft_race(reply) || by.passed(Shard::here().clock().now() + pause)) co_return reply;
        co_await sleep(pause);
    }
}

}  // namespace

std::optional<cql::ErrorCode> error_code(const Result<Bytes>& reply) {
    if (!reply) return std::nullopt;
    const auto frame = cql::view_frame(reply.value(), cql::Direction::response);
    if (!frame) return std::nullopt;
    const auto code = cql::peek_error_code(frame.value());
    if (!code) return std::nullopt;
    return code.value();
}

bool is_not_taken(const Result<Bytes>& reply) {
    const auto code = error_code(reply);
    return !code || lost_raft_race(reply) || code == cql::ErrorCode::unavailable ||
           code == cql::ErrorCode::overloaded || code == cql::ErrorCode::is_bootstrapping ||
           code == cql::ErrorCode::write_timeout || code == cql::ErrorCode::read_timeout ||
           code == cql::ErrorCode::write_failure || code == cql::ErrorCode::read_failure ||
           code == cql::ErrorCode::truncate_error;
}

cql::ddl::Dialect dialect_of(const cluster::Session& session) {
    auto dialect = cql::ddl::Dialect::of(session.is_scylla(), session.release_version());
    if (const auto schema = session.schema()) dialect.features = schema->features();
    return dialect;
}

cql::ddl::Translation translate_for(const cluster::Session& there, cql::ddl::Options options, std::string_view text,
                                    std::string keyspace) {
    options.racks = there.racks();
    options.there = there.schema();
    if (!options.tables) options.tables = options.there;
    options.keyspace = std::move(keyspace);
    return cql::ddl::translate(text, dialect_of(there), options);
}

SchemaChangeRecord record_of(std::string statement, const cql::ddl::Translation& translation) {
    SchemaChangeRecord record;
    record.statement = std::move(statement);
    record.outcome = translation.refused()         ? Outcome::refused
                     : translation.steps.empty()   ? Outcome::nothing
                     : translation.changes.empty() ? Outcome::same
                                                   : Outcome::translated;
    record.changes = translation.changes;
    record.error = translation.refusal;
    return record;
}

SchemaChangeRecord withheld(std::string statement, std::string why) {
    SchemaChangeRecord record;
    record.statement = std::move(statement);
    record.outcome = Outcome::refused;
    record.error = std::move(why);
    return record;
}

Task<Result<bool>> enforces_tablets(cluster::Session* session, Deadline by) {
    if (!dialect_of(*session).has(cql::feature::kTablets)) co_return false;
    const std::string select = "SELECT value FROM system.config WHERE name = 'tablets_mode_for_new_keyspaces'";
    AWAIT_VALUE(const auto rows, session->read_at(cql::Consistency::one, select, by));
    // The value is JSON. The mode has a name and a number.
    const auto mode = rows.empty() ? std::string_view() : text_of(rows[0][0].bytes());
    const bool is_enforced = mode == "\"enforced\"" || mode == "\"2\"";
    co_return is_enforced;
}

bool refuses_options(const Result<Bytes>& reply, std::string_view sent, cql::ddl::Options& options) {
    const auto code = error_code(reply);
    return !is_not_taken(reply) && code != cql::ErrorCode::unauthorized && code != cql::ErrorCode::already_exists &&
           cql::ddl::learn_from_refusal(sent, cluster::error_text(reply), options);
}

Task<bool> replace_defaults(cluster::Session* there, cql::ddl::Options options, const cql::Statement* create,
                            std::string keyspace, Nanos timeout, SchemaChangeRecord* record) {
    using Object = cql::SchemaStatement::Object;
    const auto& change = create->schema;
    if (!change || change->verb != cql::SchemaStatement::Verb::create || !options.origin || !there->schema() ||
        (change->object != Object::table && change->object != Object::materialized_view))
        co_return false;
    const auto& names = change->name.qualified() ? change->name : create->table;
    const auto* table = options.origin->table(names.qualified() ? names.keyspace : keyspace, change->name.name);
    if (table == nullptr) co_return false;
    const auto text =
        cql::ddl::default_options_statement(*create, *table, *options.origin, there->schema(), dialect_of(*there));
    if (text.empty()) co_return false;
    const auto made = co_await make_there(there, std::move(options), text, keyspace, timeout);
    record->outcome = Outcome::translated;
    record->sent.insert(record->sent.end(), made.record.sent.begin(), made.record.sent.end());
    record->changes.push_back(
        {made.is_made() ? text : text + " failed: " + made.record.error, "the defaults of the two clusters differ"});
    record->changes.insert(record->changes.end(), made.record.changes.begin(), made.record.changes.end());
    co_return true;
}

Task<Status> run_statement(cluster::Session* session, cluster::TopologyPtr topology, std::string text, Nanos timeout) {
    const std::string no_keyspace;
    const auto by = Deadline::in(Shard::here().clock(), timeout);
    const auto reply = co_await send_change(session, nullptr, std::move(text), no_keyspace, by);
    if (!cluster::is_result(reply)) co_return fail(Errc::conflict, cluster::error_text(reply));
    co_await await_agreement(session, std::move(topology));
    co_return ok();
}

Task<MadeThere> make_there(cluster::Session* there, cql::ddl::Options options, std::string text, std::string keyspace,
                           Nanos timeout, std::optional<Endpoint>* node) {
    const auto translation = translate_for(*there, options, text, keyspace);
    MadeThere made{record_of(text, translation)};
    if (translation.refused()) co_return made;
    auto& record = made.record;
    for (const auto& step : translation.steps) {
        const auto by = Deadline::in(Shard::here().clock(), timeout);
        record.sent.push_back(step.text);
        auto reply = co_await send_change(there, node, step.text, keyspace, by);
        if (cluster::is_result(reply)) continue;
        if (!options.tablets_enforced && is_error_about(reply, "tablets are enforced")) {
            options.tablets_enforced = true;
            co_return co_await make_there(there, std::move(options), text, keyspace, timeout, node);
        }
        if (refuses_options(reply, step.text, options))
            co_return co_await make_there(there, std::move(options), text, keyspace, timeout, node);
        if (step.refusal_may_be_fine && found_impossible(reply)) {
            record.changes.push_back({step.text + " was refused: " + cluster::error_text(reply),
                                      "ignored, because the original statement has IF EXISTS or IF NOT EXISTS"});
            continue;
        }
        record.outcome = Outcome::failed;
        record.error = cluster::error_text(reply);
        made.not_taken = is_not_taken(reply);
        made.is_login_refused = !reply && cql::has_code(reply.error(), cql::ErrorCode::bad_credentials);
        break;
    }
    if (record.outcome == Outcome::failed && !made.not_taken) {
        // A server refuses to create what is there and to drop what is not.
        const auto now = Shard::here().clock().now();
        const auto schema = co_await there->schema_as_of(now, Deadline{now + timeout});
        if (schema && cql::ddl::effect_of(cql::parse(text), keyspace, *schema.value()) == cql::ddl::Effect::there) {
            made.was_there = true;
            record.outcome = Outcome::translated;
            record.changes.push_back(
                {"refused: " + std::exchange(record.error, {}), "the cluster already has this change"});
        }
    }
    co_return made;
}

}  // namespace penumbra::schema
