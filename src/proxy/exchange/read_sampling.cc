#include "proxy/exchange/read_sampling.h"

#include <algorithm>

#include "cql/language/parser.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/request/request_encoder.h"

namespace penumbra::proxy {

namespace {

/// Whether the cluster has refused the statement or its values. The other cluster is not worth asking then.
bool refuses_statement(const cql::FrameView& frame) {
    if (frame.header.opcode != cql::Opcode::error) return false;
    const auto code = cql::peek_error_code(frame);
    return !code || (code.value() != cql::ErrorCode::read_timeout && code.value() != cql::ErrorCode::read_failure &&
                     code.value() != cql::ErrorCode::unavailable && code.value() != cql::ErrorCode::overloaded);
}

std::optional<NotCompared> reason_to_skip(const ClientRequest& request, const cql::Statement& statement,
                                          bool one_partition, ReadReports& reports) {
    const auto& plan = *request.pieces.front().plan;
    if (plan.parts.size() != 1) return NotCompared::system_table;
    const auto& part = plan.parts.front();
    ReadAsked asked{statement};
    asked.table = plan.table_of(part);
    asked.is_system = routing::is_system_keyspace(part.keyspace);
    asked.one_partition = one_partition;
    asked.consistency = request.parameters.consistency;
    asked.traced = request.view.header.has(cql::header_flag::kTracing);
    asked.later_page = request.parameters.paging_state && request.parameters.paging_state->has_value();
    if (const auto why = why_not_compared(asked)) return why;
    if (!routing::is_shadowed(request.phase) || !reports.are_copied(request.scopes)) return NotCompared::not_shadowed;
    return std::nullopt;
}

}  // namespace

void offer_read(ShardServices& shard, ShadowReads& reads, std::uint32_t per_million, const ClientRequest& request,
                const Leg& primary, const cql::FrameView* response) {
    if (!request.is_read() || request.pieces.size() != 1 || !(request.flags.is_drawn || reads.draws(per_million)))
        return;
    // A read that was not sent has no latency to compare.
    if (response ? refuses_statement(*response) : primary.outcome() != LegOutcome::unknown) return;
    const auto& piece = request.pieces.front();
    const auto parsed = piece.prepared ? cql::Statement() : cql::parse(piece.text);
    const auto& statement = piece.prepared ? *piece.prepared->text->statement : parsed;
    Bytes partition;
    const bool one_partition =
        piece.plan->parts.size() == 1 && append_partition_key(piece.plan->parts.front(), piece.values, partition);
    if (const auto why = reason_to_skip(request, statement, one_partition, reads.reports()))
        return reads.reports().not_compared(*why);
    const bool has_rows = response && response->header.opcode == cql::Opcode::result;
    const auto read = reads.begin(primary.side(), request.frame.size() + (has_rows ? response->whole.size() : 0));
    if (!read) return;
    const auto other = routing::other(primary.side());
    for (const auto side : {primary.side(), other}) {
        const auto role = side == other ? Role::shadow : Role::primary;
        const auto* group = request.client->group(side, role, request.required_keyspace());
        read->groups[static_cast<std::size_t>(side)] = shard.pool(side).group(group->key());
    }
    read->asked = primary.sent_at();
    read->answered = Shard::here().now();
    if (has_rows) read->answer.assign(response->whole.begin(), response->whole.end());
    encode_request(shard, request, other, Role::shadow, 0, read->request);
    read->prepared = piece.prepared;
    read->plan = piece.plan;
    read->token = request.token;
    read->scopes = request.scopes;
    read->order = one_partition ? RowOrder::shared : RowOrder::none;
    read->partition = std::move(partition);
    read->shows_keys = std::ranges::all_of(statement.selectors, [](const auto& one) { return one.alias.empty(); });
    reads.compare(read);
}

}  // namespace penumbra::proxy
