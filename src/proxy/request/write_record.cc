#include "proxy/request/write_record.h"

#include <algorithm>
#include <utility>

namespace penumbra::proxy {

namespace {

/// Only a migration has a proof.
bool is_recorded(const ShardServices& shard, const ClientRequest& request) {
    return shard.write_ring() != nullptr &&
           std::ranges::any_of(request.scopes, [](routing::ScopeId scope) { return scope != routing::kDefaultScope; });
}

/// Calls `visit` with each table of the request, and with the part and piece that name it, if there is a part.
template <class Visit>
void for_each_table(const ClientRequest& request, Visit visit) {
    for (const auto& piece : request.pieces) {
        if (piece.plan->parts.empty() && piece.plan->not_understood) visit(sync::kAnyTable, nullptr, piece);
        for (const auto& part : piece.plan->parts) visit(part.table_key, &part, piece);
    }
}

/// Calls `visit` with the table and token of each partition. cql::kMinToken stands for an unknown one.
template <class Visit>
void for_each_partition(ShardServices& shard, const ClientRequest& request, Visit visit) {
    std::optional<std::pair<sync::TableKey, std::int64_t>> last;
    for_each_table(request, [&](sync::TableKey table, const PlanPart* part, const Piece& piece) {
        const bool is_first = &piece == &request.pieces.front() && part == piece.plan->parts.data();
        const auto token = part == nullptr ? std::nullopt
                           : is_first      ? request.token
                                           : token_of(*part, piece.values, shard.scratch());
        const std::pair partition(table, token.value_or(cql::kMinToken).value());
        if (std::exchange(last, partition) != partition) visit(table, partition.second);
    });
}

}  // namespace

bool may_write_tables(ShardServices& shard, const ClientRequest& request) {
    if (!is_recorded(shard, request)) return true;
    bool may_write = true;
    for_each_table(request, [&](sync::TableKey table, const PlanPart*, const Piece&) {
        const auto id = sync::AnnouncedTables::id_of_open(table);
        may_write &= shard.may_write({&id, 1});
    });
    return may_write;
}

void WriteRecord::begin(ShardServices& shard, const ClientRequest& request) {
    if (!is_recorded(shard, request)) return;
    storage::RecordedWrite write{.at = shard.context().recent_writes->moment_of(Shard::here().now()),
                                 .state = State::open};
    for_each_partition(shard, request, [&](sync::TableKey table, std::int64_t token) {
        write.table = table.value();
        write.token = token;
        for (const auto scope : request.scopes) {
            write.scope = scope.value();
            places_.push_back(shard.write_ring()->add(write));
        }
    });
}

void WriteRecord::end(ShardServices& shard, const ClientRequest& request, std::uint8_t sides, State state) {
    auto& recent = *shard.context().recent_writes;
    if (state == State::open) [[unlikely]] {
        for_each_table(request, [&recent](sync::TableKey table, const PlanPart*, const Piece&) {
            recent.tables().note({{table}, {}}, storage::RecordedWrite::kLastMoment);
        });
    } else {
        const auto now = recent.moment_of(Shard::here().now());
        for (const auto place : places_) shard.write_ring()->end(place, now, sides, state);
    }
    places_.clear();
}

void add_shared_writes(ShardServices& shard, const ClientRequest& request, SteadyTime began,
                       std::vector<SharedWrite>& out) {
    for_each_partition(shard, request, [&](sync::TableKey table, std::int64_t token) {
        out.push_back({request.scopes.front(), table, token, began});
    });
}

void end_shared_write(ShardServices& shard, const ClientRequest& request, SteadyTime began, ShardShare::End how) {
    // The turn of the loop may have begun before the journal stored the follow-up.
    const auto now = how == ShardShare::End::follow_up ? Shard::here().clock().now() : SteadyTime();
    for_each_partition(shard, request, [&](sync::TableKey table, std::int64_t token) {
        shard.share().end({request.scopes.front(), table, token, began}, how, now);
    });
}

}  // namespace penumbra::proxy
