#include "proxy/request/shared_route.h"

#include <algorithm>

#include <boost/container_hash/hash.hpp>

#include "proxy/request/request_reports.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

namespace {

/// Visits a key for each thing that the leader would learn from the request.
template <class Visit>
void for_each_sighting(const ClientRequest& request, Visit visit) {
    for (const auto& piece : request.pieces) {
        if (!request.is_write()) break;
        for (const auto& part : piece.plan->parts) visit(part.shape);
    }
    for_each_observation(request, [&visit](const sync::Observation& one) {
        auto key = static_cast<std::size_t>(one.kind);
        for (const auto* text : {&one.keyspace, &one.table, &one.shape}) boost::hash_combine(key, *text);
        visit(key);
    });
}

bool is_reachable(const ShardServices& shard, routing::Side side) {
    const auto& cluster = shard.context().cluster(side);
    return cluster.is_connected() && !cluster.is_down();
}

/// Whether the leader would only send the frame to both clusters at once.
bool is_plain(const ShardServices& shard, const ClientRequest& request) {
    const auto& traits = request.traits;
    if (traits.mirroring != Mirroring::exact || traits.has_unparsed_piece || traits.binds_json ||
        traits.inserts_key_only || shard.options().durability == Durability::intent || !request.touches_rows())
        return false;
    if (traits.deletes_atomically && request.phase == routing::Phase::target_primary) return false;
    const auto primary = routing::primary_of(request.phase);
    const auto& identity = request.client->identity();
    if (identity.login(primary, Role::primary) && !identity.login(routing::other(primary), Role::shadow)) return false;
    return !request.is_counter() && !request.any_plan(&Plan::unknown_table) &&
           !is_known_to_differ(request, *shard.context().write_samples);
}

/// The leader compares the rows of a write that a tombstone may hide, and its gates name a client with a wrong clock.
bool is_recent(ShardServices& shard, const ClientRequest& request) {
    constexpr std::int64_t kBehind = Micros(Seconds(2)).count();
    const auto now = shard.stats().recent_wall_micros;
    const auto floor = std::max(shard.share().floor(), now - kBehind);
    const auto latest = now + ClientClocks::kTolerance;
    const auto is_in_range = [&](const Piece& piece) {
        const auto own = oldest_timestamp(*piece.plan, piece.values, std::nullopt);
        return !own || (*own > floor && *own <= latest);
    };
    return request.write_timestamp() > floor && request.parameters.timestamp.value_or(latest) <= latest &&
           std::ranges::all_of(request.pieces, is_in_range);
}

bool has_write_share(ShardServices& shard, const ClientRequest& request) {
    bool has_all = true;
    const auto require = [&](routing::ScopeId id) {
        if (shard.share().may_write(id)) [[likely]]
            return;
        has_all = false;
        if (shard.share().want(id)) shard.context().want_share(id);
    };
    require(request.scopes.front());
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) require(sync::AnnouncedTables::id_of_open(part.table_key));
    }
    return has_all;
}

bool may_write_shared(ShardServices& shard, const ClientRequest& request) {
    const auto shadow = routing::other(routing::primary_of(request.phase));
    return is_plain(shard, request) && is_reachable(shard, shadow) && is_recent(shard, request) &&
           shard.breaker(shadow).would_allow(Shard::here().now()) && has_write_share(shard, request);
}

}  // namespace

bool may_serve_shared(ShardServices& shard, const ClientRequest& request, SteadyTime lease_now) {
    const auto& share = shard.share();
    if (!share.holds(lease_now) || request.flags.needs_leader || request.scopes.size() != 1 ||
        !routing::is_shadowed(request.phase))
        return false;
    // The record has no phase for the default scope.
    const auto scope = request.scopes.front();
    if (scope == routing::kDefaultScope || share.withholds(scope) ||
        !is_reachable(shard, routing::primary_of(request.phase)))
        return false;
    if (request.is_write() ? !may_write_shared(shard, request) : request.may_write()) return false;
    bool was_shown = true;
    for_each_sighting(request, [&](std::uint64_t key) { was_shown &= share.was_shown(key, Shard::here().now()); });
    return was_shown;
}

bool may_be_below_stray(ShardServices& shard, const ClientRequest& request, SteadyTime lease_now) {
    const auto now = shard.stats().recent_wall_micros;
    const auto earliest = now - sync::TimestampFloors::kMostSkew;
    const auto latest = std::min({shard.epoch_began(), shard.share().floor(), now - ClientClocks::kTolerance});
    if (latest <= earliest || !request.is_write() || !shard.share().holds(lease_now)) [[likely]]
        return false;
    return std::ranges::any_of(request.pieces, [&](const Piece& piece) {
        const auto oldest = oldest_timestamp(*piece.plan, piece.values, request.parameters.timestamp);
        return oldest > earliest && oldest <= latest;
    });
}

void note_shown(ShardServices& shard, const ClientRequest& request) {
    for_each_sighting(request, [&shard](std::uint64_t key) { shard.share().note_shown(key, Shard::here().now()); });
}

}  // namespace penumbra::proxy
