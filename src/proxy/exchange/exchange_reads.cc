#include <algorithm>

#include "cql/language/parser.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/exchange/exchange.h"
#include "proxy/proxy_shard.h"

// Reads that the other cluster is asked as well, once the client has its answer.
namespace penumbra::proxy {

namespace {

/// The cluster judged the statement or its values: another one is not worth asking.
bool is_refusal(const cql::FrameView& frame) {
    if (frame.header.opcode != cql::Opcode::error) return false;
    const auto code = cql::peek_error_code(frame);
    return !code || (code.value() != cql::ErrorCode::read_timeout && code.value() != cql::ErrorCode::read_failure &&
                     code.value() != cql::ErrorCode::unavailable && code.value() != cql::ErrorCode::overloaded);
}

}  // namespace

std::optional<NotCompared> Exchange::why_not_compared(const Piece& piece, const cql::Statement& statement,
                                                      bool one_partition) const {
    if (piece.plan->parts.size() != 1) return NotCompared::system_table;
    const auto& part = piece.plan->parts.front();
    const auto& schema = piece.plan->router->schema();
    ReadAsked asked{statement};
    asked.table = schema ? schema->table(part.keyspace, part.table) : nullptr;
    asked.is_system = routing::is_system_keyspace(part.keyspace);
    asked.one_partition = one_partition;
    asked.consistency = parameters_.consistency;
    asked.traced = view_.header.has(cql::header_flag::kTracing);
    asked.later_page = parameters_.paging_state && parameters_.paging_state->has_value();
    if (const auto why = proxy::why_not_compared(asked)) return why;
    if (!routing::is_shadowed(phase_) || !shard_.shadow_reads().reports().are_copied(scopes_))
        return NotCompared::not_shadowed;
    return std::nullopt;
}

void Exchange::offer_read(const cql::FrameView* answer) {
    auto& reads = shard_.shadow_reads();
    if (kind_ != Plan::Kind::read || pieces_.size() != 1 || !reads.draws(shard_.read_share())) return;
    // What was sent nowhere took no time.
    if (answer ? is_refusal(*answer) : primary_.outcome != Outcome::unknown) return;
    const auto& piece = pieces_.front();
    const auto parsed = piece.prepared ? cql::Statement() : cql::parse(piece.text);
    const auto& statement = piece.prepared ? *piece.prepared->text->statement : parsed;
    Bytes partition;
    const bool one_partition =
        piece.plan->parts.size() == 1 && append_partition_key(piece.plan->parts.front(), piece.values, partition);
    if (const auto why = why_not_compared(piece, statement, one_partition)) {
        reads.reports().not_compared(*why);
        return;
    }
    const bool has_rows = answer && answer->header.opcode == cql::Opcode::result;
    const auto read = reads.begin(primary_.side, frame_.size() + (has_rows ? answer->whole.size() : 0));
    if (!read) return;
    const auto other = routing::other(primary_.side);
    const auto keyspace = needs_keyspace_ ? std::string_view(session_keyspace_) : std::string_view();
    for (const auto side : {primary_.side, other}) {
        const auto* group = client_->group(side, side == other ? Role::shadow : Role::primary, keyspace);
        read->groups[static_cast<std::size_t>(side)] = shard_.pool(side).group(group->key());
    }
    read->asked = primary_.sent_at();
    read->answered = Shard::here().now();
    if (has_rows) read->answer.assign(answer->whole.begin(), answer->whole.end());
    write_request(read->request, 0, other, Role::shadow);
    read->prepared = piece.prepared;
    read->plan = piece.plan;
    read->token = token_;
    read->scopes = scopes_;
    read->order = one_partition ? RowOrder::shared : RowOrder::none;
    read->partition = std::move(partition);
    read->shows_keys = std::ranges::all_of(statement.selectors, [](const auto& one) { return one.alias.empty(); });
    reads.compare(read);
}

}  // namespace penumbra::proxy
