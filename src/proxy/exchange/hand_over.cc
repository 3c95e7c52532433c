#include "proxy/exchange/hand_over.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/login_checks.h"
#include "proxy/ddl/leader_change.h"
#include "proxy/ddl/role_change.h"
#include "proxy/ddl/schema_change.h"
#include "proxy/ddl/truncate.h"
#include "proxy/request/request_reports.h"
#include "proxy/request/request_rules.h"
#include "proxy/shard/request_cost.h"
#include "proxy/system_tables/virtual_answer.h"

namespace penumbra::proxy {

namespace {

/// Counts `work` as a request in flight, with the memory of a request of this size.
Task<void> run_as_request(ShardServices* shard, ClientPtr client, std::size_t frame_bytes, Task<void> work) {
    MemoryHold memory(shard->memory());
    memory.add(request_cost(frame_bytes));
    client->exchange_began();
    const auto began = Shard::here().now();
    co_await std::move(work);
    shard->stats().served.answered(Operation::other, shard->router()->default_phase(), Shard::here().now() - began);
    client->exchange_ended();
}

Task<void> use_keyspace(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string keyspace) {
    auto schema = shard->router()->schema();
    if (!schema || !schema->has_keyspace(keyspace)) {
        // The keyspace may be on one cluster while the other one is down.
        [[maybe_unused]] const auto refreshed = co_await shard->see_schema();
        schema = shard->router()->schema();
    }
    if (!schema || !schema->has_keyspace(keyspace)) {
        client->reply_error(stream, cql::ErrorCode::invalid, fmt::format("Keyspace '{}' does not exist", keyspace));
        co_return;
    }
    client->set_keyspace(keyspace);
    client->respond(stream,
                    [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_set_keyspace(out, head, keyspace); });
}

/// Whether the default primary has the table, and no migration has rows in it. A stand-in's schema may lack that one.
bool is_outside_migrations(const ShardServices& shard, const PlanPart& part) {
    const auto& router = *shard.router();
    const auto schema = shard.context().cluster(routing::primary_of(router.default_phase())).schema();
    const auto* table = schema ? schema->table(part.keyspace, part.table) : nullptr;
    if (table != nullptr && table->is_view) table = schema->table(table->keyspace, table->base);
    if (table == nullptr || routing::is_shadowed(router.default_phase())) return false;
    const bool has_tenants = router.tenant_column().column_of(*table) != nullptr;
    for (std::size_t at = 0; at < router.migrations().size(); ++at) {
        const auto& scope = router.scopes()->outline(at);
        const bool has_begun = router.migrations()[at].route.phase != router.default_phase();
        if (has_begun && (has_tenants || scope.all_tenants()) && scope.names(*table)) return false;
    }
    return true;
}

/// A PREPARE has no effect, and gives the cluster's own error for a missing table. Applications match that text.
/// A server forgets the statements of a dropped table, so `stale` is answered UNPREPARED. It may be null.
Task<void> explain_unknown_table(ShardServices* shard, ClientPtr client, std::int16_t stream, Bytes prepare,
                                 std::string keyspace, PreparedPtr stale, Deadline by) {
    const auto side = routing::primary_of(shard->router()->default_phase());
    const auto reply = co_await ask_primary(client, side, std::move(keyspace), std::move(prepare), by);
    const auto code = refusal_code(reply);
    if (stale && code == cql::ErrorCode::invalid) {
        client->reply_unprepared(stream, stale->text->id);
        co_return;
    }
    if (code) {
        reply_outcome(*client, stream, reply, side);
        co_return;
    }
    const auto why = reply ? std::string("Penumbra has not loaded the schema of this table yet") : reply.error().what;
    client->reply_error(stream, cql::ErrorCode::overloaded, why + "; the request was not executed. Try again");
}

/// `session_keyspace` completes the names of the statement.
void run_statement(ShardServices& shard, const ClientRequest& request, const Piece& piece,
                   const cql::Statement& statement, const std::string& session_keyspace) {
    const auto& client = request.client;
    const auto stream = request.stream;
    const auto kind = piece.plan->kind;
    // A cluster refuses connections in a keyspace that only the other one has.
    const auto& borrowed = shard.router()->borrowed_schema();
    const bool leaves_keyspace =
        borrowed && borrowed->keyspaces.contains(session_keyspace) && cql::fully_qualified(statement);
    const auto keyspace = leaves_keyspace ? std::string() : session_keyspace;
    const auto text = [&piece] { return std::string(piece.cql()); };
    const auto traced =
        request.view.header.has(cql::header_flag::kTracing) ? cluster::Traced::yes : cluster::Traced::no;
    const auto spawn = [&](Task<void> work) {
        shard.tasks().spawn(run_as_request(&shard, client, request.frame.size(), std::move(work)));
    };
    const bool is_change =
        kind == Plan::Kind::schema_change || kind == Plan::Kind::truncate || kind == Plan::Kind::role_change;
    if (const auto& fleet = shard.fleet(); is_change && fleet && !(fleet->leads && fleet->standing->leads())) {
        if (!client->is_forwarding())
            return spawn(ask_leader_to_change(&shard, client, stream, kind, text(), keyspace, traced));
        return client->reply_error(stream, cql::ErrorCode::is_bootstrapping,
                                   "this proxy is not the leader of the fleet; the statement was not executed");
    }
    // A schema change and a TRUNCATE ask when they know their clusters.
    if (kind == Plan::Kind::virtual_table || kind == Plan::Kind::role_change) {
        const auto side = shard.default_primary();
        const bool is_mirrored = kind == Plan::Kind::role_change && !shard.router()->is_retired(routing::other(side));
        const auto phase = is_mirrored ? routing::Phase::shadow_sync : routing::only(side);
        if (const auto refusal = login_refusal(shard, client->identity(), *piece.plan, phase))
            return client->reply_error(stream, refusal->code, refusal->why);
    }
    switch (kind) {
        case Plan::Kind::use:
            return spawn(use_keyspace(&shard, client, stream, std::string(statement.keyspace)));
        case Plan::Kind::virtual_table:
            // The gate passes over a statement that both clusters refuse.
            if (piece.plan->system_shape != 0) report_system_read(shard, request, piece);
            return spawn(answer_virtual(&shard, client, stream, request.frame, text(), keyspace));
        case Plan::Kind::protected_table:
            // This is the message of a server that checks permissions. Other servers would take the write, and break
            // at their next start.
            return client->reply_error(
                stream, cql::ErrorCode::unauthorized,
                fmt::format("{} keyspace is not user-modifiable.", protected_keyspace(statement, keyspace)));
        case Plan::Kind::schema_change:
            return spawn(change_schema(&shard, client, stream, text(), keyspace, traced));
        case Plan::Kind::role_change:
            return spawn(change_role(&shard, client, stream, text(), keyspace, traced));
        case Plan::Kind::truncate:
            return spawn(truncate(&shard, client, stream, text(), keyspace, traced));
        case Plan::Kind::read:
        case Plan::Kind::write:
        case Plan::Kind::primary_only:
            break;
    }
    ASSERT(!"an exchange's own kind");
}

/// Null if the request goes to the clusters as it is.
const Piece* piece_to_hand_over(const ClientRequest& request) {
    if (request.is_prepare()) return nullptr;
    if (request.opcode == cql::Opcode::batch) {
        // A server judges a batch, unless one of its statements must not run at all.
        const auto refused = std::ranges::find_if(
            request.pieces, [](const Piece& piece) { return piece.plan->kind == Plan::Kind::protected_table; });
        return refused == request.pieces.end() ? nullptr : &*refused;
    }
    const auto& piece = request.pieces.front();
    const auto kind = piece.plan->kind;
    return kind == Plan::Kind::read || kind == Plan::Kind::write || kind == Plan::Kind::primary_only ? nullptr : &piece;
}

}  // namespace

bool hand_over(ShardServices& shard, const ClientRequest& request) {
    const auto* piece = piece_to_hand_over(request);
    if (!piece) [[likely]]
        return false;
    if (piece->prepared) {
        // A prepared statement keeps the keyspace of its PREPARE.
        const auto& text = *piece->prepared->text;
        run_statement(shard, request, *piece, *text.statement, text.keyspace);
    } else {
        run_statement(shard, request, *piece, cql::parse(piece->text), request.keyspace);
    }
    return true;
}

bool refuse_unknown_table(ShardServices& shard, const ClientRequest& request, bool is_schema_current) {
    const auto& router = *shard.router();
    const auto is_default = [&](routing::Phase phase) { return phase == router.default_phase(); };
    if (!routing::is_shadowed(router.default_phase()) && std::ranges::all_of(router.migration_phases(), is_default))
        return false;
    // Such a table is new and empty, or one of a server's virtual tables.
    if (is_schema_current && !request.is_write()) return false;

    const auto may_move = [&](const PlanPart& part) { return part.is_unknown && !is_outside_migrations(shard, part); };
    const auto found = std::ranges::find_if(
        request.pieces, [&](const Piece& one) { return std::ranges::any_of(one.plan->parts, may_move); });
    if (found == request.pieces.end()) return false;

    const auto& piece = *found;
    Bytes prepare;
    cql::encode_prepare(prepare, {.version = request.version}, piece.cql());
    const auto& keyspace = piece.prepared ? piece.prepared->text->keyspace : request.keyspace;
    const Deadline by{request.deadline.at()};  // The reload has used a part of the request's time.
    // A driver would never stop if the other cluster accepted its next PREPARE.
    const bool fails_again =
        routing::primary_of(preparing_phase(*piece.plan, shard)) == routing::primary_of(router.default_phase());
    auto stale = fails_again ? (piece.asked ? piece.asked : piece.prepared) : nullptr;
    auto work = explain_unknown_table(&shard, request.client, request.stream, std::move(prepare), keyspace,
                                      std::move(stale), by);
    shard.tasks().spawn(run_as_request(&shard, request.client, request.frame.size(), std::move(work)));
    return true;
}

}  // namespace penumbra::proxy
