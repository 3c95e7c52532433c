#include "proxy/ddl/truncate.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "cql/language/parser.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/ddl/authorization.h"
#include "proxy/plan/closed_rows.h"
#include "proxy/plan/plan.h"
#include "proxy/shard/shard_services.h"
#include "schema/table_orders.h"
#include "sync/guard/acceptance.h"

namespace penumbra::proxy {

namespace {

/// Runs the statement as Penumbra's own user.
Task<Result<Bytes>> repeat_truncate(sync::Acceptance /*by_primary*/, cluster::Session* session, Bytes frame,
                                    std::string keyspace, Deadline by) {
    return session->send(std::move(frame), std::move(keyspace), by);
}

/// The client's error if the TRUNCATE must not run. It requires every node of an authority, so it loses nothing by
/// waiting for those that have a write from before it.
Task<std::optional<Bytes>> refusal_for_late_writes(ShardServices* shard, cql::ProtocolVersion version,
                                                   const Phases* phases, Deadline by) {
    for (const auto side : routing::kSides) {
        if (std::ranges::count(*phases, side, routing::primary_of) == 0) continue;
        const bool has_none = co_await await_abandoned_writes(&shard->context(), side, by);
        if (has_none) continue;
        co_return error_frame(version, cql::ErrorCode::overloaded,
                              fmt::format("a node of the {} cluster does not respond, and may still apply an earlier "
                                          "write; the TRUNCATE was not executed",
                                          routing::to_string(side)));
    }
    co_return std::nullopt;
}

/// Cassandra drops the hints that are older than a TRUNCATE. ScyllaDB delivers them, which restores their rows.
bool delivers_old_hints(ShardServices& shard, routing::Side side) {
    const auto topology = shard.context().cluster(side).topology();
    return shard.session(side).is_scylla() && topology && topology->nodes.size() > 1;
}

/// A shadow must not delay the client for long, so a follow-up removes what it applies too late.
Task<void> follow_up_late_writes(ShardServices* shard, PlanPtr plan, const Scopes* scopes) {
    const auto by = Deadline::in(Shard::here().clock(), shard->options().shadow_timeout);
    auto& context = shard->context();
    bool has_none = true;
    for (const auto side : routing::kSides) {
        if (!has_none || plan->router->is_retired(side)) continue;
        has_none = !delivers_old_hints(*shard, side);
        if (has_none) has_none = co_await await_abandoned_writes(&shard->context(), side, by);
    }
    if (has_none) co_return;
    for (const auto scope : *scopes) {
        const auto phase = plan->router->of_scope(scope).route.phase;
        if (!routing::is_shadowed(phase)) continue;
        for (const auto& part : plan->parts) {
            // With ALL, the follow-up is repeated while a replica of the primary is silent.
            const sync::Rows table{part.keyspace, part.table, {}, cql::Consistency::all};
            const auto terms = context.follow_ups->terms();
            co_await context.follow_ups->add(routing::other(routing::primary_of(phase)), scope, terms, table);
        }
    }
}

}  // namespace

Task<void> truncate(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text, std::string keyspace,
                    cluster::Traced traced) {
    const auto statement = cql::parse(text);
    if (const auto why = record_refusal(statement, keyspace, {}); !why.empty()) {
        client->reply_error(stream, cql::ErrorCode::unauthorized, why);
        co_return;
    }
    const auto by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
    PlanPtr plan;
    Phases phases;
    Scopes scopes;
    // It goes through the fences of its scopes like any write: in flight over a change of phase, it would take away on
    // the new shadow what the new primary has acknowledged since.
    for (;;) {
        const auto seen = shard->fleet_changed().version();
        plan = make_plan(statement, keyspace, shard->router());
        phases.clear();
        scopes.clear();
        collect_routes(*plan, {}, phases, scopes);
        auto written = scopes;
        for (const auto& part : plan->parts) written.push_back(sync::AnnouncedTables::id_of_open(part.table_key));
        if (const auto& fleet = shard->fleet(); fleet && !(fleet->leads && shard->may_write(written))) {
            if (!fleet->leads || by.passed(Shard::here().now())) {
                client->reply_error(stream, cql::ErrorCode::is_bootstrapping,
                                    "this proxy is not the leader of the fleet; the statement was not executed");
                co_return;
            }
            co_await shard->fleet_changed().wait(seen, by);
            continue;
        }
        const auto held =
            std::ranges::find_if(scopes, [&](const auto scope) { return shard->gate(scope).is_closed(); });
        if (held == scopes.end()) break;
        const bool opened = co_await shard->gate(*held).opened(by);
        if (!opened) {
            client->reply_error(stream, cql::ErrorCode::overloaded,
                                "the request timed out waiting for a phase change; it was not executed");
            co_return;
        }
    }
    if (const auto limit = login_refusal(*shard, client->identity(), *plan, routing::meet(phases))) {
        client->reply_error(stream, limit->code, limit->why);
        co_return;
    }
    if (const auto why = closure_of(*plan, {}); !why.empty()) {
        for (const auto scope : scopes) shard->gate(scope).count_failure();
        client->reply_error(stream, cql::ErrorCode::overloaded, why);
        co_return;
    }
    std::vector<std::pair<ScopeGate*, ScopeGate::Slot>> entered;
    for (const auto scope : scopes) entered.emplace_back(&shard->gate(scope), shard->gate(scope).enter(nullptr));

    const auto phase = routing::meet(phases);
    const auto primary = routing::primary_of(phase);
    auto refusal = co_await refusal_for_late_writes(shard, client->version(), &phases, by);
    if (!refusal && !routing::share_primary(phases)) {
        const auto table = schema::object_of(statement, keyspace);
        refusal = co_await refusal_by(shard, client, routing::other(primary), &statement, table);
    }
    Result<std::string> shared = std::string();
    if (!refusal && phase != routing::Phase::source_only)
        shared = co_await schema::removal_refusal(shard->context().check_removal, &statement, keyspace);
    // If the target is only a shadow, the resync below deletes the migrations' own rows there.
    const bool spares_target = !shared || !shared.value().empty();
    if (spares_target && std::ranges::count(phases, routing::Side::target, routing::primary_of) > 0) {
        refusal = error_frame(client->version(), shared ? cql::ErrorCode::invalid : cql::ErrorCode::overloaded,
                              shared ? shared.value() : "the statement was not executed: " + shared.error().what);
    }
    if (refusal) {
        for (const auto& [gate, slot] : entered) gate->leave(slot);
        reply_outcome(*client, stream, std::move(*refusal), std::nullopt);
        co_return;
    }
    // Every node of a cluster has to take part, and flushes first: it takes seconds where other requests take none.
    const auto soon = [shard] { return Deadline::in(Shard::here().clock(), shard->options().schema_timeout); };
    const bool shadowed = routing::is_shadowed(phase);
    auto& owed_schema = *shard->context().owed_schema;
    const schema::OwedSchema::Announcement announcement(owed_schema, statement, keyspace,
                                                        Shard::here().clock().wall_micros());
    co_await announcement.prepare();
    // The next leader may replay the writes of a former one without this proxy's disk.
    if (shard->fleet()) co_await schema::publish_pending(shard->context().on_pending_schema);
    schema::OwedSchemaChange change;
    if (shadowed) {
        // Should we end before the orders below are on disk, the next process gives them.
        change.to = routing::other(primary);
        change.statement = text;
        change.keyspace = keyspace;
        change.at = Shard::here().clock().wall_micros();
        change = co_await owed_schema.begin(std::move(change));
    }
    auto frame = cluster::text_request(client->version(), text, traced);
    auto reply = co_await ask_primary(client, primary, keyspace, std::move(frame), soon());
    if (cluster::is_result(reply)) co_await announcement.confirm();
    Status owed = ok();
    if (shadowed && !cluster::is_surely_refused(reply)) {
        if (const auto accepted = sync::Acceptance::of(reply); accepted && !spares_target) {
            frame = cluster::text_request(client->version(), text);
            auto* other = &shard->session(routing::other(primary));
            auto there = co_await repeat_truncate(*accepted, other, std::move(frame), keyspace, soon());
            if (!cluster::is_result(there) && !routing::share_primary(phases))
                reply = error_frame(client->version(), cql::ErrorCode::truncate_error,
                                    "the target is primary for some tenants of this table and did not truncate it; "
                                    "repeat the statement: " +
                                        cluster::error_text(there));
            else if (!cluster::is_result(there))
                shard->log().error("TRUNCATE failed on the shadow; the table will be resynced",
                                   {kv("error", cluster::error_text(there))});
        }
        co_await follow_up_late_writes(shard, plan, &scopes);
        // In any case: it has no timestamp and leaves no tombstones. What a copy read before it may come to the shadow
        // after it, and a write beside it may be before it on one cluster and after it on the other. To read tables
        // that are empty, or nearly, takes little.
        std::vector<schema::TableName> tables;
        for (const auto& part : plan->parts) tables.emplace_back(part.keyspace, part.table);
        const auto disk_by = Deadline::in(Shard::here().clock(), shard->options().request_timeout);
        owed = co_await schema::order_tables(shard->context().range_orders, plan->router, std::move(tables), disk_by);
        if (!owed && owed.error().code == Errc::timeout) {
            shard->throttled_log().late_journal(routing::other(primary));
            owed = fail(Errc::timeout, late_journal_text(routing::other(primary)));
        }
    }
    if (shadowed && owed) {
        co_await owed_schema.settle(change.id);
    } else if (shadowed) {
        change.state = schema::OwedSchemaChange::State::owed;
        co_await owed_schema.update(std::move(change));
    }
    for (const auto& [gate, slot] : entered) gate->leave(slot);
    if (!owed && cluster::is_result(reply)) {
        client->reply_error(stream, cql::ErrorCode::truncate_error, owed.error().what);
    } else {
        reply_outcome(*client, stream, reply, primary);
    }
}

}  // namespace penumbra::proxy
