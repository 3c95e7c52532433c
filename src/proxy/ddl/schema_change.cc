#include "proxy/ddl/schema_change.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cql/ddl/describe.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/ddl/authorization.h"
#include "proxy/ddl/key_change.h"
#include "proxy/ddl/role_change.h"
#include "proxy/plan/closed_rows.h"
#include "proxy/shard/shard_services.h"
#include "schema/schema_agreement.h"
#include "schema/schema_there.h"
#include "schema/table_orders.h"
#include "sync/guard/acceptance.h"

namespace penumbra::proxy {

namespace {

using Outcome = schema::SchemaChangeRecord::Outcome;
using State = schema::OwedSchemaChange::State;

/// For its turn, of a change that the primary has made already.
constexpr Nanos kLongest = std::chrono::hours(1);

void tell(const Log& log, const schema::SchemaChangeRecord& record) {
    switch (record.outcome) {
        case Outcome::same:
            return;
        case Outcome::translated:
        case Outcome::nothing:
            log.info("a schema change was translated for the other cluster; see `penumbra schema report`",
                     {kv("cluster", record.cluster), kv("changes", record.changes.size())});
            return;
        case Outcome::owed:
            log.warn("a schema change is pending for a cluster; Penumbra applies it as soon as possible",
                     {kv("cluster", record.cluster), kv("error", record.error)});
            return;
        case Outcome::refused:
        case Outcome::failed:
            log.error(
                "the other cluster refused a schema change; migrations of its tables fail their gates until it is "
                "applied there",
                {kv("cluster", record.cluster), kv("error", record.error)});
            return;
        case Outcome::unknown:
            log.error(
                "the outcome of a schema change on the primary is unknown; Penumbra checks it when the primary is "
                "reachable",
                {kv("error", record.error)});
            return;
    }
}

bool is_schema_change(const Result<Bytes>& reply) {
    if (!cluster::is_result(reply)) return false;
    const auto frame = cql::view_frame(reply.value(), cql::Direction::response);
    const auto kind = frame ? cql::peek_result_kind(frame.value()) : Result<cql::ResultKind>(cql::ResultKind::void_);
    return kind && kind.value() == cql::ResultKind::schema_change;
}

/// One client's schema change on its way. Lives in the coroutine that serves it.
struct Work {
    ShardServices* shard;
    ClientPtr client;
    cql::OwnedStatement statement;
    std::string keyspace;
    cluster::Traced traced;
    routing::Side primary = routing::Side::source;
    /// Both clusters need the schema before rows come, whatever the phase: a tenant's first step must not wait for it.
    /// Only a source that nobody comes back to does not.
    bool wanted_there = false;
    /// The target is the only authority of the subject for good, so the source's schema does not matter.
    bool is_complete = false;
    schema::SchemaObject subject = {};
    /// Why it is not known whether the target may get the change. SchemaKeeper asks again.
    std::string why_deferred = {};
    /// Why the target does not get the change, although it is wanted there.
    std::string why_withheld = {};
    /// What the primary has created, if anything.
    std::optional<cql::SchemaStatement::Object> created = {};

    /// By the newest router.
    void choose_primary() {
        const auto& router = *shard->router();
        subject = schema::subject_of(*statement, keyspace, router.schema().get());
        is_complete = router.is_complete(subject.keyspace, subject.name);
        primary = is_complete ? routing::Side::target : router.metadata_side();
        wanted_there = !is_complete && !router.is_retired(there());
    }
    /// A server gives the creator of a keyspace or table all permissions on it. So the client's user creates it on both
    /// clusters, if it may.
    bool has_creator() const {
        return created == cql::SchemaStatement::Object::keyspace || created == cql::SchemaStatement::Object::table;
    }
    bool is_authority_there() const { return shard->router()->has_rows_on(there(), subject.keyspace, subject.name); }

    routing::Side there() const { return routing::other(primary); }
    ProxyContext& context() const { return shard->context(); }
    cluster::Cluster& cluster(routing::Side side) const { return context().cluster(side); }

    cql::ddl::Options ddl_for(routing::Side side) const {
        auto options = context().ddl[static_cast<std::size_t>(side)];
        options.origin = cluster(routing::other(side)).schema();
        return options;
    }

    /// CREATE .. IF NOT EXISTS of what both have, and the like: as for all that is known.
    bool changes_nothing() const {
        for (const auto side : {primary, there()}) {
            if (side == there() && !wanted_there) continue;
            const auto schema = cluster(side).schema();
            if (!schema || !cql::ddl::changes_nothing(*statement, keyspace, *schema)) return false;
        }
        return true;
    }
    /// `penumbra schema copy` creates such a table with all its changes.
    bool alters_missing_table() const {
        const auto schema = cluster(there()).schema();
        return statement->schema && statement->schema->verb == cql::SchemaStatement::Verb::alter && statement->table &&
               schema && schema->table(subject.keyspace, subject.name) == nullptr;
    }
    bool is_on_primary() const {
        const auto schema = cluster(primary).schema();
        return !schema || cql::ddl::effect_of(*statement, keyspace, *schema) != cql::ddl::Effect::missing;
    }
    /// The primary looks as if it had the change already. After a timeout, its schema would then not show whether it
    /// has accepted the statement.
    bool looks_applied() const {
        const auto schema = cluster(primary).schema();
        return schema && cql::ddl::effect_of(*statement, keyspace, *schema) == cql::ddl::Effect::there;
    }
    /// The statement changes nothing on the primary, and the other cluster cannot be asked whether it may change that
    /// one. A shadow that is down also looks so while an earlier run of the statement is pending.
    bool may_change_foreign_object() const {
        const auto own = cluster(primary).schema();
        const auto& other = cluster(there());
        if (!other.authenticator() || !own || !changes_nothing_of(*statement, keyspace, subject, *own)) return false;
        return !other.schema() || (!other.is_connected() && !is_authority_there() && changes_foreign_object());
    }
    bool changes_foreign_object() const {
        const auto own = cluster(primary).schema();
        const auto other = cluster(there()).schema();
        return wanted_there && own && other &&
               proxy::changes_foreign_object(*statement, keyspace, subject, *own, *other);
    }
    static Task<Result<Bytes>> ask(const Work* work);
    std::string text_for_primary(const cql::ddl::Options& options) const;
    /// The error for a change that no cluster may get.
    std::optional<Bytes> refusal() const;
    schema::OwedSchemaChange note() const;
    void report(schema::SchemaChangeRecord record, std::uint64_t id) const;
    /// The error for a change that must not run on that cluster as Penumbra's own user.
    static Task<std::optional<Bytes>> refusal_without_login(const Work* work, routing::Side side);
    /// The error for a change that the client's user may not make on the other cluster.
    static Task<std::optional<Bytes>> refusal_there(const Work* work);
    /// The error for a change that would remove other people's rows on the target.
    static Task<std::optional<Bytes>> spare_others_rows(Work* work);
    /// The error for a change that would reach other people's objects on the target. If no migration depends on the
    /// change there, only the source gets it.
    static Task<std::optional<Bytes>> spare_others_schema(Work* work);
    /// The error, if any, for a change that Penumbra cannot judge now.
    std::optional<Bytes> defer_or_refuse(const Error& error);
    /// Whether rows of the subject are written to the target. A new table counts as its keyspace.
    bool reaches_target() const;
    /// Runs the statement on the other cluster. It runs as Penumbra's own user, unless a session is given.
    Task<schema::MadeThere> repeat(sync::Acceptance /*by_primary*/, std::string text, Nanos timeout,
                                   cluster::Session* session = nullptr) const {
        return schema::make_there(session != nullptr ? session : &shard->session(there()), ddl_for(there()),
                                  std::move(text), keyspace, timeout);
    }
    static Task<schema::MadeThere> repeat_for_client(const Work* work, sync::Acceptance accepted, std::string text);
    static Task<schema::MadeThere> make(const Work* work, sync::Acceptance accepted, schema::OwedSchemaChange change);
    static Task<std::optional<Bytes>> follow(const Work* work, sync::Acceptance accepted,
                                             schema::OwedSchemaChange change);
    static Task<void> offer_to_source(const Work* work, sync::Acceptance accepted, std::string text);
    static Task<void> leave_pending(const Work* work, schema::OwedSchemaChange change);
    static Task<std::optional<Bytes>> await_fleet(const Work* work);
    static Task<Result<cql::SchemaPtr>> see_schema(const Work* work, routing::Side side, Deadline by);
    static Task<void> see_schemas(const Work* work);
    static Task<void> see_index_class(const Work* work);
};

Task<Result<Bytes>> Work::ask(const Work* work) {
    auto options = work->ddl_for(work->primary);
    options.is_first_cluster = true;
    // The source's defaults matter only while it must keep the same schema.
    if (!work->wanted_there) options.origin = nullptr;
    const auto by = Deadline::in(Shard::here().clock(), work->shard->options().schema_timeout);
    const bool translates = work->primary != work->shard->default_primary();
    while (true) {
        const auto text = work->text_for_primary(options);
        auto frame = cluster::text_request(work->client->version(), text, work->traced);
        auto reply = co_await ask_primary(work->client, work->primary, work->keyspace, std::move(frame), by);
        if (!translates || !schema::refuses_options(reply, text, options)) co_return reply;
    }
}

std::string Work::text_for_primary(const cql::ddl::Options& options) const {
    if (primary != shard->default_primary()) {
        // The application may still use the dialect of the source.
        const auto translation = schema::translate_for(shard->session(primary), options, note().statement, keyspace);
        if (!translation.refused() && translation.steps.size() == 1) return translation.steps.front().text;
    }
    const auto names = shard->shown_names(primary);
    return names && names->differ() ? names->for_cluster(statement.text()) : std::string(statement.text());
}

std::optional<Bytes> Work::refusal() const {
    if (const auto why = key_change_refusal(*statement, keyspace, *shard->router()); !why.empty())
        return error_frame(client->version(), cql::ErrorCode::invalid, why);
    const auto is_earlier = [this](const schema::OwedSchemaChange& change) {
        return change.state == State::owed &&
               schema::object_of(cql::parse(change.statement), change.keyspace).meets(subject);
    };
    if (is_complete && std::ranges::any_of(context().owed_schema->list(primary), is_earlier)) {
        return error_frame(client->version(), cql::ErrorCode::overloaded,
                           "earlier schema changes are pending for the target; this one was not executed");
    }
    return std::nullopt;
}

Task<std::optional<Bytes>> Work::refusal_without_login(const Work* work, routing::Side side) {
    const auto& client = work->client->identity();
    if (!borrows_login(*work->shard, client, side) || work->shard->router()->is_retired(side)) co_return std::nullopt;
    // Somebody else may have created the object a moment ago. The statement of a silent shadow becomes pending.
    if (auto& cluster = work->cluster(side); cluster.is_connected()) {
        const auto& clock = Shard::here().clock();
        const auto by = Deadline::in(clock, work->shard->options().request_timeout / 2);
        const auto seen = co_await cluster.schema_as_of(clock.now(), by);
        if (!seen && side == work->primary) {
            co_return error_frame(work->client->version(), cql::ErrorCode::overloaded,
                                  "this change was not executed: " + seen.error().what);
        }
    }
    const auto plan = make_plan(*work->statement, work->keyspace, work->shard->router());
    const auto limit = login_refusal(*work->shard, client, *plan, routing::only(side));
    if (!limit) co_return std::nullopt;
    co_return error_frame(work->client->version(), limit->code, limit->why);
}

Task<std::optional<Bytes>> Work::refusal_there(const Work* work) {
    const auto side = work->there();
    const auto& router = *work->shard->router();
    if (router.is_retired(side)) co_return std::nullopt;
    const bool is_foreign = work->changes_foreign_object();
    if (is_foreign && !work->client->identity().has_login() && work->cluster(side).authenticator()) {
        co_return error_frame(work->client->version(), cql::ErrorCode::unauthorized,
                              fmt::format("only the {} cluster has this object, and it requires a login. Run the "
                                          "statement there",
                                          routing::to_string(side)));
    }
    // The authority of a new table is not decided yet, so that of its keyspace counts.
    const auto& [keyspace, name] = work->subject;
    const bool is_known = router.schema() && router.schema()->table(keyspace, name) != nullptr;
    bool must_allow = is_foreign || (work->wanted_there && router.has_rows_on(side, keyspace, is_known ? name : ""));
    // A cluster that checks nothing must not give the users of the other one the right to change the schema.
    if (!must_allow && side == routing::primary_of(router.default_phase()))
        must_allow = co_await checks_no_permissions(work->shard, work->client, work->primary);
    if (!must_allow) co_return std::nullopt;
    co_return co_await refusal_by(work->shard, work->client, side, &*work->statement, work->subject);
}

std::optional<Bytes> Work::defer_or_refuse(const Error& error) {
    // The next leader would not know this change, and could run a later one before it.
    if (error.code == Errc::shutting_down && shard->fleet()) {
        return error_frame(client->version(), cql::ErrorCode::is_bootstrapping,
                           "the leader of the fleet is changing; the statement was not executed");
    }
    if (primary == routing::Side::target)
        return error_frame(client->version(), cql::ErrorCode::overloaded,
                           "this change was not executed: " + error.what);
    why_deferred = error.what;
    return std::nullopt;
}

bool Work::reaches_target() const {
    const auto& router = *shard->router();
    const auto has_left_source = [&](const std::string& name) {
        return std::ranges::any_of(router.table(subject.keyspace, name).phases(),
                                   [](routing::Phase phase) { return phase != routing::Phase::source_only; });
    };
    const auto schema = router.schema();
    if (!schema) return true;
    if (schema->table(subject.keyspace, subject.name) != nullptr) return has_left_source(subject.name);
    return std::ranges::any_of(schema->tables(), [&](const cql::Table* table) {
        return table->keyspace == subject.keyspace && has_left_source(table->name);
    });
}

Task<std::optional<Bytes>> Work::spare_others_rows(Work* work) {
    const bool is_shadow = work->there() == routing::Side::target;
    // A complete keyspace may hold other people's tables too.
    if ((work->is_complete && !work->subject.name.empty()) || (is_shadow && !work->wanted_there))
        co_return std::nullopt;
    if (is_shadow && !work->cluster(work->there()).is_connected()) {
        if (cql::ddl::removes_data(*work->statement)) work->why_deferred = "the cluster is not reachable";
        co_return std::nullopt;
    }
    const auto why = co_await schema::removal_refusal(work->context().check_removal, &*work->statement, work->keyspace);
    if (!why) co_return work->defer_or_refuse(why.error());
    if (why.value().empty()) co_return std::nullopt;
    const auto own = work->cluster(work->primary).schema();
    if (!is_shadow || !own || !cql::ddl::changes_nothing(*work->statement, work->keyspace, *own))
        co_return error_frame(work->client->version(), cql::ErrorCode::invalid, why.value());
    work->wanted_there = false;
    co_return std::nullopt;
}

Task<std::optional<Bytes>> Work::spare_others_schema(Work* work) {
    const bool is_shadow = work->there() == routing::Side::target;
    // Where the target has replaced the source, the statement is the client's own, as on a direct connection.
    const bool is_direct = work->is_complete || work->shard->router()->is_retired(routing::Side::source) ||
                           routing::primary_of(work->shard->router()->default_phase()) == routing::Side::target;
    if (is_shadow ? !work->wanted_there : is_direct) co_return std::nullopt;
    const auto why = co_await schema::objection_to(work->context().target_guard, std::string(work->statement.text()),
                                                   work->keyspace);
    if (!why) co_return work->defer_or_refuse(why.error());
    if (why.value().empty()) co_return std::nullopt;
    const auto own = work->cluster(work->primary).schema();
    const bool is_needless = own && cql::ddl::changes_nothing(*work->statement, work->keyspace, *own);
    if (!is_shadow || (!is_needless && work->reaches_target())) {
        co_return error_frame(work->client->version(), cql::ErrorCode::invalid,
                              "this change was not executed: " + why.value());
    }
    work->wanted_there = false;
    if (!is_needless) work->why_withheld = why.value();
    co_return std::nullopt;
}

schema::OwedSchemaChange Work::note() const {
    schema::OwedSchemaChange change;
    change.to = there();
    // What clients are shown may be neither cluster's name; --map-datacenter goes by the source's own.
    const auto names = shard->shown_names(routing::Side::source);
    change.statement = names ? names->for_cluster(statement.text()) : std::string(statement.text());
    change.keyspace = keyspace;
    change.at = Shard::here().clock().wall_micros();
    const auto object = schema::object_of(*statement, keyspace);
    const auto id_on = [&](routing::Side side) {
        const auto schema = cluster(side).schema();
        const auto* table = schema ? schema->table(object.keyspace, object.name) : nullptr;
        return table ? table->id : cql::Uuid{};
    };
    change.primary_table = id_on(primary);
    // Behind a pending DROP, this change meets a successor of the other cluster's table, whose id is not known yet.
    const auto drops_it = [&](const schema::OwedSchemaChange& earlier) {
        using Object = cql::SchemaStatement::Object;
        const auto parsed = cql::parse(earlier.statement);
        const auto& ddl = parsed.schema;
        return ddl && ddl->verb == cql::SchemaStatement::Verb::drop &&
               (ddl->object == Object::table || ddl->object == Object::keyspace) &&
               schema::object_of(parsed, earlier.keyspace).meets(object);
    };
    if (std::ranges::none_of(context().owed_schema->list(there()), drops_it)) change.other_table = id_on(there());
    return change;
}

void Work::report(schema::SchemaChangeRecord record, std::uint64_t id) const {
    record.id = id;
    record.at = Shard::here().clock().wall_micros();
    record.cluster = routing::to_string(there());
    tell(shard->log(), record);
    context().schema_changes->add(std::move(record));
}

Task<schema::MadeThere> Work::repeat_for_client(const Work* work, sync::Acceptance accepted, std::string text) {
    const auto timeout = work->shard->options().schema_timeout;
    cluster::LoginPtr creator;
    if (work->has_creator())
        creator = co_await permitted_login(work->shard, work->client, work->there(), &*work->statement, work->subject);
    if (creator) {
        const auto session = work->cluster(work->there()).session(creator);
        auto made = co_await work->repeat(accepted, text, timeout, session.get());
        if (made.is_made() || made.not_taken) co_return made;
    }
    co_return co_await work->repeat(accepted, std::move(text), timeout);
}

Task<schema::MadeThere> Work::make(const Work* work, sync::Acceptance accepted, schema::OwedSchemaChange change) {
    schema::MadeThere made;
    made.record.statement = change.statement;
    made.not_taken = true;
    if (work->context().owed_schema->is_behind(change)) {
        made.record.error = "earlier schema changes are still pending";
    } else if (!work->cluster(work->there()).is_connected()) {
        made.record.error = "the cluster is not reachable";
    } else if (!work->why_deferred.empty()) {
        made.record.error = work->why_deferred;
    } else {
        co_await see_index_class(work);
        made = co_await repeat_for_client(work, accepted, change.statement);
    }
    if (made.not_taken) made.record.outcome = Outcome::owed;
    work->report(made.record, change.id);
    co_return made;
}

/// A copy or repair may write what it has read from a dropped table into its successor. The resync waits for those
/// writers, and removes their rows. It is pending before the client's response, as that of a TRUNCATE is.
Task<void> resync_successor(const Work* work) {
    const auto& [keyspace, name] = work->subject;
    if (!work->context().owed_schema->was_emptied_since(keyspace, name, 0)) co_return;
    std::vector<schema::TableName> tables;
    tables.emplace_back(keyspace, name);
    const auto by = Deadline::in(Shard::here().clock(), work->shard->options().request_timeout);
    const auto stored =
        co_await schema::order_tables(work->context().range_orders, work->shard->router(), std::move(tables), by);
    if (stored) co_return;
    work->shard->log().warn("the resync request for a table is not on disk yet",
                            {kv("table", keyspace + "." + name), kv("error", stored.error().what)});
}

/// A write that is in flight could get the former default TTL on one cluster, and the new one on the other. Later
/// writes know of the change.
Task<void> await_earlier_writes(const Work* work) {
    const auto& [keyspace, name] = work->subject;
    const auto table = std::make_shared<const sync::Place>(keyspace, name);
    const auto by = Deadline::in(Shard::here().clock(), work->shard->options().request_timeout / 4);
    std::vector<Task<Status>> waits;
    for (const auto& [scope, phase] : work->shard->router()->table(keyspace, name).all()) {
        if (routing::is_shadowed(phase)) waits.push_back(work->context().live->settle(scope, table, by));
    }
    const auto ended = co_await when_all(std::move(waits));
    bool has_none = std::ranges::all_of(ended, &Status::has_value);
    // A write that went to a second node may have ended without its first copy.
    for (const auto side : routing::kSides) {
        const bool is_quiet = co_await await_abandoned_writes(&work->context(), side, by);
        has_none = has_none && is_quiet;
    }
    if (has_none) co_return;
    work->shard->log().warn("a default TTL changes while earlier writes are in flight; verify the table",
                            {kv("table", keyspace + "." + name)});
}

/// Gives the other cluster a change that the primary has, or leaves it pending. Returns the client's error if that
/// cluster refuses it and is an authority of the subject.
Task<std::optional<Bytes>> Work::follow(const Work* work, sync::Acceptance accepted, schema::OwedSchemaChange change) {
    const bool was_authority = work->is_authority_there();
    const auto before = work->cluster(work->there()).schema();
    auto made = co_await make(work, accepted, change);
    if (work->has_creator() && made.is_made() && before &&
        cql::ddl::effect_of(*work->statement, work->keyspace, *before) == cql::ddl::Effect::there)
        co_await work->context().owed_schema->note_reuse(work->subject, change.at);
    // The change stays in flight until then, so that nothing takes the new schemas for a change by another hand.
    co_await see_schemas(work);
    if (work->created && made.is_made() && !made.was_there && before &&
        cql::ddl::effect_of(*work->statement, work->keyspace, *before) == cql::ddl::Effect::missing) {
        const bool is_altered = co_await schema::replace_defaults(
            &work->shard->session(work->there()), work->ddl_for(work->there()), &*work->statement, work->keyspace,
            work->shard->options().schema_timeout, &made.record);
        if (is_altered) {
            work->report(made.record, change.id);
            co_await see_schemas(work);
        }
    }
    if (work->created == cql::SchemaStatement::Object::table && made.is_made()) co_await resync_successor(work);
    if (made.not_taken || (!made.is_made() && cql::ddl::is_kept(*work->statement) && !work->alters_missing_table())) {
        change.state = made.not_taken ? State::owed : State::refused;
        change.error = made.record.error;
        if (auto login = work->client->identity().login(work->there(), Role::primary); login && work->has_creator()) {
            change.sent = std::make_shared<const schema::SentChange>(schema::SentChange{{}, std::move(login)});
            const auto creator = co_await stored_sender(work->shard, work->client, work->there(), std::string());
            change.creator = creator.encode();
        }
        co_await leave_pending(work, std::move(change));
    } else {
        co_await work->context().owed_schema->settle(change.id);
    }
    if (made.is_made() || !(was_authority || work->is_authority_there())) co_return std::nullopt;
    if (made.not_taken) co_return co_await await_fleet(work);
    co_return error_frame(
        work->client->version(), cql::ErrorCode::invalid,
        fmt::format("the {} applied this change, but the {} refused it and is the primary of some affected rows: {}. "
                    "See `penumbra schema report`",
                    routing::to_string(work->primary), routing::to_string(work->there()), made.record.error));
}

/// Tools that read the source's schema see a change of a complete table if the source takes it. Nothing depends on
/// that.
Task<void> Work::offer_to_source(const Work* work, sync::Acceptance accepted, std::string text) {
    const auto side = work->there();
    if (work->shard->router()->is_retired(side) || !work->cluster(side).is_connected()) co_return;
    auto made = co_await work->repeat(accepted, std::move(text), work->shard->options().request_timeout);
    if (!made.is_made()) {
        made.record.outcome = Outcome::nothing;
        made.record.changes.push_back({"not applied: " + std::exchange(made.record.error, {}),
                                       "ignored, because only the target serves these tables"});
    }
    work->report(std::move(made.record), 0);
}

/// Returns when the cluster that lacks the change has stopped serving its tables.
Task<void> Work::leave_pending(const Work* work, schema::OwedSchemaChange change) {
    co_await work->context().owed_schema->update(std::move(change));
    co_await schema::publish_pending(work->context().on_pending_schema);
}

/// Returns the client's error if another proxy may still serve the subject from the cluster that lacks the change.
Task<std::optional<Bytes>> Work::await_fleet(const Work* work) {
    if (!work->context().await_closures) co_return std::nullopt;
    const auto closed = co_await work->context().await_closures();
    if (closed) co_return std::nullopt;
    co_return error_frame(
        work->client->version(), cql::ErrorCode::invalid,
        fmt::format("the {} applied this change, and it is pending for the {}, but not every proxy knows that: {}. Do "
                    "not rely on it until `penumbra schema report` shows it as applied",
                    routing::to_string(work->primary), routing::to_string(work->there()), closed.error().what));
}

Task<Result<cql::SchemaPtr>> Work::see_schema(const Work* work, routing::Side side, Deadline by) {
    co_await schema::await_agreement(&work->shard->session(side), work->cluster(side).topology());
    co_return co_await work->cluster(side).schema_as_of(Shard::here().clock().now(), by);
}

/// The other cluster must get the class that the primary has chosen for a new index.
Task<void> Work::see_index_class(const Work* work) {
    const auto may_choose = [work](routing::Side side) {
        const auto schema = work->cluster(side).schema();
        return schema && cql::ddl::has_default_index_class(*schema);
    };
    if (work->created != cql::SchemaStatement::Object::index || !std::ranges::all_of(routing::kSides, may_choose))
        co_return;
    const auto by = Deadline::in(Shard::here().clock(), work->shard->options().schema_timeout);
    const auto seen = co_await see_schema(work, work->primary, by);
    if (!seen) work->shard->log().warn("cannot load the schema after a change", {kv("error", seen.error().what)});
}

/// Routing knows the new schema before the client does: its next write may be for the new table. And an application's
/// driver cannot wait for the nodes to agree, as it sees one.
Task<void> Work::see_schemas(const Work* work) {
    const auto by = Deadline::in(Shard::here().clock(), work->shard->options().schema_timeout);
    std::vector<Task<Result<cql::SchemaPtr>>> looks;
    looks.push_back(see_schema(work, work->primary, by));
    if (!work->shard->router()->is_retired(work->there()) && work->cluster(work->there()).is_connected())
        looks.push_back(see_schema(work, work->there(), by));
    const auto seen = co_await when_all(std::move(looks));
    for (const auto& one : seen) {
        if (!one) work->shard->log().warn("cannot load the schema after a change", {kv("error", one.error().what)});
    }
}

/// A client without a login can use a new object only once its owner is stored, and known to every proxy.
Task<void> announce_owner(ShardServices* shard) {
    const auto& context = shard->context();
    co_await schema::publish_pending(context.on_pending_schema);
    if (!context.await_closures) co_return;
    const auto known = co_await context.await_closures();
    if (!known)
        shard->log().warn("a proxy does not know the owner of a new object yet", {kv("error", known.error().what)});
}

}  // namespace

Task<void> change_schema(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text,
                         std::string keyspace, cluster::Traced traced) {
    Work work{shard, client, cql::OwnedStatement(std::move(text)), std::move(keyspace), traced};
    if (const auto why = record_refusal(*work.statement, work.keyspace, shard->options().record_keyspace);
        !why.empty()) {
        client->reply_error(stream, cql::ErrorCode::unauthorized, why);
        co_return;
    }
    if (const auto why = foreign_change_refusal(*work.statement, work.keyspace, *shard->router()); !why.empty()) {
        client->reply_error(stream, cql::ErrorCode::overloaded, why);
        co_return;
    }
    work.choose_primary();
    if (auto beyond = co_await Work::refusal_without_login(&work, work.primary)) {
        reply_outcome(*client, stream, std::move(*beyond), std::nullopt);
        co_return;
    }
    const auto turn_by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
    std::optional<schema::SchemaTurns::Turn> turn;
    std::optional<Result<Bytes>> reply;
    while (!turn) {
        if (!reply && work.changes_nothing()) {
            // Nothing to put in an order, so it waits for nobody.
            reply = co_await Work::ask(&work);
            if (!is_schema_change(*reply)) {
                reply_outcome(*client, stream, *reply, work.primary);
                co_return;
            }
            // It did change something: the schema had been changed past us.
        }
        // Two changes at once could reach the two clusters in different orders.
        turn = co_await shard->context().schema_turns->take(reply ? Deadline::in(Shard::here().clock(), kLongest)
                                                                  : turn_by);
        if (!turn) {
            client->reply_error(stream, cql::ErrorCode::overloaded,
                                "another schema change is in progress; this one was not executed");
            co_return;
        }
        if (!reply) work.choose_primary();
        // Another instance of the application may have made it meanwhile.
        if (!reply && work.changes_nothing()) turn.reset();
    }
    if (work.may_change_foreign_object()) work.wanted_there = false;
    auto refusal = reply ? std::nullopt : work.refusal();
    if (!refusal && !reply) refusal = co_await Work::refusal_without_login(&work, work.primary);
    if (!refusal) refusal = co_await Work::refusal_there(&work);
    if (!refusal) refusal = co_await Work::spare_others_rows(&work);
    if (!refusal) refusal = co_await Work::spare_others_schema(&work);
    if (!refusal && (work.wanted_there || work.is_complete))
        refusal = co_await Work::refusal_without_login(&work, work.there());
    if (refusal) {
        reply_outcome(*client, stream, std::move(*refusal), std::nullopt);
        co_return;
    }
    auto& owed = *shard->context().owed_schema;
    auto change = work.note();
    const auto target_before = work.cluster(routing::Side::target).schema();
    const schema::OwedSchema::Announcement announcement(owed, *work.statement, work.keyspace, change.at);
    co_await announcement.prepare();
    // A change does not require every node, so it only waits a moment. A node that is silent for longer runs its copy
    // of a write under the schema that it had.
    const auto soon = Deadline::in(Shard::here().clock(), shard->options().shadow_timeout);
    for (const auto side : routing::kSides) co_await shard->context().abandoned_writes->await_responses(side, soon);
    // Only the leader knows which default TTL the clusters give a write meanwhile.
    const auto object = schema::object_of(*work.statement, work.keyspace);
    const auto table_id = sync::AnnouncedTables::id_of_open(sync::table_key(object.keyspace, object.name));
    auto* const followers = shard->context().followers;
    if (followers != nullptr) co_await followers->recall({table_id}, std::nullopt);
    const bool in_passing = reply.has_value();
    // The outcome of a pending change is read from the primary's schema, which must not stand in for an acceptance.
    const bool is_stored = work.wanted_there && (!client->identity().has_login() || !work.looks_applied());
    if (is_stored) change = co_await owed.begin(std::move(change));
    // The next leader must finish it before a client creates the table or the column again, and replay no older write.
    if (shard->fleet() && announcement.removes_data())
        co_await schema::publish_pending(work.context().on_pending_schema);
    if (is_stored && schema::changes_default_ttl(change)) co_await await_earlier_writes(&work);
    if (!in_passing) reply = co_await Work::ask(&work);
    if (const auto accepted = sync::Acceptance::of(*reply)) {
        // A DROP with IF EXISTS also succeeds without a change. One that was asked in passing is older than `change`.
        if (is_schema_change(*reply) && !in_passing) co_await announcement.confirm();
        const auto& ddl = work.statement->schema;
        if (ddl && ddl->verb == cql::SchemaStatement::Verb::create && is_schema_change(*reply))
            work.created = ddl->object;
        if (work.wanted_there && !is_stored) change = co_await owed.begin(std::move(change));
        // What was asked in passing may have been undone before its turn came.
        if (in_passing) co_await Work::see_schemas(&work);
        if (in_passing && !work.is_on_primary()) {
            co_await owed.settle(change.id);
        } else if (work.wanted_there) {
            auto error = co_await Work::follow(&work, *accepted, std::move(change));
            if (error) reply.emplace(std::move(*error));
        } else {
            if (work.is_complete) co_await Work::offer_to_source(&work, *accepted, change.statement);
            if (!work.why_withheld.empty()) work.report(schema::withheld(change.statement, work.why_withheld), 0);
            co_await Work::see_schemas(&work);
        }
        if (work.wanted_there || work.primary == routing::Side::target)
            co_await schema::note_if_created(work.context().target_guard, &*work.statement, work.keyspace,
                                             target_before);
    } else if (is_stored && cluster::is_surely_refused(*reply)) {
        co_await owed.settle(change.id);
    } else if (is_stored) {
        schema::SchemaChangeRecord record;
        record.statement = work.statement.text();
        record.outcome = Outcome::unknown;
        record.error = cluster::error_text(*reply);
        work.report(std::move(record), change.id);
        co_await Work::leave_pending(&work, std::move(change));
    }
    if (followers != nullptr) followers->share(table_id);
    turn.reset();
    if (work.created && shard->context().lends_login(routing::Side::target)) co_await announce_owner(shard);
    reply_outcome(*client, stream, *reply, work.primary);
}

}  // namespace penumbra::proxy
