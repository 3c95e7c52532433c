#include "proxy/request/write_order.h"

#include <algorithm>
#include <optional>

#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

namespace {

/// Visits the token of each partition, or nothing in its place if the request does not tell.
void for_each_written_token(const ClientRequest& request, Bytes& scratch, auto visit) {
    if (request.token && request.pieces.size() == 1 && request.pieces.front().plan->parts.size() == 1) [[likely]]
        return visit(request.token);
    if (request.traits.has_unparsed_piece) visit(std::nullopt);
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            for (const auto token : tokens_of(part, piece.values, scratch)) visit(token);
        }
    }
}

/// A request that spans migrations may have two.
void for_each_primary(const ShardServices& shard, const ClientRequest& request, auto visit) {
    const auto primary = routing::primary_of(request.phase);
    visit(primary);
    const auto has_other = [&](routing::ScopeId scope) {
        return routing::primary_of(shard.router()->of_scope(scope).route.phase) != primary;
    };
    if (request.scopes.size() > 1 && std::ranges::any_of(request.scopes, has_other)) [[unlikely]]
        visit(routing::other(primary));
}

bool has_ballot(const ClientRequest& request) {
    return request.traits.mirroring == Mirroring::resync && request.is_conditional();
}

/// The time until the primary's clock has passed the plain writes that a client may have seen succeed.
Nanos until_plain_writes_passed(ShardServices& shard, const ClientRequest& request) {
    const auto primary = routing::primary_of(request.phase);
    const auto& timestamps = shard.timestamps(primary);
    const auto now = timestamps.cluster_time();
    const auto& plan = *request.pieces.front().plan;
    const auto token = plan.parts.empty()
                           ? std::nullopt
                           : token_of(plan.parts.front(), request.pieces.front().values, shard.scratch());
    auto latest = shard.context().latest_timestamps->of(primary, token, now);
    // This client's last write may have gone through another proxy.
    if (!request.parameters.timestamp && (shard.fleet() || !token)) latest = std::max(latest, now);
    return timestamps.until_passed(latest, ballot_resolution(shard, primary));
}

}  // namespace

std::int64_t date_write(ShardServices& shard, const ClientRequest& request) {
    auto& latest = *shard.context().latest_timestamps;
    std::int64_t timestamp = 0;
    for_each_primary(shard, request, [&](routing::Side primary) {
        const auto now = shard.timestamps(primary).next();
        timestamp = std::max(timestamp, now);
        for_each_written_token(request, shard.scratch(), [&](std::optional<cql::Token> token) {
            timestamp = std::max(timestamp, latest.of(primary, token, now) + 1);
        });
    });
    for (const auto scope : request.scopes) {
        if (auto* change = shard.primary_changes().find(scope)) [[unlikely]]
            timestamp = std::max(timestamp, ++change->floor);
    }
    if (has_ballot(request)) return timestamp;  // The primary ignores it.
    for_each_primary(shard, request, [&](routing::Side primary) {
        for_each_written_token(request, shard.scratch(),
                               [&](std::optional<cql::Token> token) { latest.raise(primary, token, timestamp); });
    });
    return timestamp;
}

SteadyTime earliest_start(ShardServices& shard, const ClientRequest& request) {
    const bool may_be_conditional = has_ballot(request) || request.traits.has_unparsed_piece;
    SteadyTime earliest;
    if (!may_be_conditional && (request.parameters.timestamp || request.timestamp)) return earliest;
    for (const auto scope : request.scopes) {
        if (const auto* change = shard.primary_changes().find(scope)) [[unlikely]]
            earliest = std::max(earliest, may_be_conditional ? change->conditional_at : change->plain_at);
    }
    // Writes that have succeeded since the first call are concurrent with this one, and could starve it.
    if (!may_be_conditional || request.flags.is_ordered) return earliest;
    const auto wait = until_plain_writes_passed(shard, request);
    // A node whose clock is not measured yet may require a wait too.
    if (wait > Nanos(0) || !request.parameters.timestamp) shard.context().latest_timestamps->note_mixed_writes();
    if (wait <= Nanos(0)) return earliest;
    return std::max(earliest, Shard::here().clock().now() + wait);
}

bool is_dated_by_leader(ShardServices& shard, const ClientRequest& request) {
    if (shard.timestamps(routing::Side::source).lead().fastest ==
        shard.timestamps(routing::Side::target).lead().fastest) [[likely]]
        return false;
    const auto is_withheld = [&shard](routing::ScopeId scope) { return shard.share().withholds(scope); };
    return !shard.holds_share() || std::ranges::any_of(request.scopes, is_withheld);
}

Micros ballot_resolution(const ShardServices& shard, routing::Side primary) {
    return ServerKinds::of(shard).is_scylla(primary) ? Micros(1) : Micros(Millis(1));
}

}  // namespace penumbra::proxy
