#pragma once

#include <algorithm>

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

// What the control plane learns from requests, for the gates before a switch.
namespace penumbra::proxy {

/// Records the tables that get conditional writes, once for each plan.
void report_conditions(const ClientRequest& request, ConditionUse& use);

/// Records a request that the primary has executed: its user and shapes, and statements that may not survive a switch.
void report_executed(ShardServices& shard, const ClientRequest& request);
/// Records the shapes of a request that has timed out or found no replica, because a rare statement may not come again
/// before a switch. It proves no right of its user. `error` is the primary's response, or null without one.
void report_failed(ShardServices& shard, const ClientRequest& request, const cql::FrameView* error);

/// For a write whose client's timestamp is not ClientClocks::is_near() the shard's time. Names a client with a wrong
/// clock.
void report_client_clock(ShardServices& shard, const ClientRequest& request);
/// The wall clock when the request arrived.
std::int64_t arrival_micros(const ClientRequest& request, const ShardServices& shard);

bool has_ttl(const TtlObservation& statement, const cql::ValuesView& values);

/// Visits the observations of the request's plans that its values make true.
template <class Visit>
void for_each_observation(const ClientRequest& request, Visit visit) {
    if (!request.traits.has_observations) [[likely]]
        return;
    const auto is_null = [](const cql::BoundValue& bound) { return bound.value.is_null(); };
    for (const auto& piece : request.pieces) {
        std::ranges::for_each(piece.plan->observations, visit);
        const auto& of_null = piece.plan->observations_of_null;
        if (!of_null.empty() && std::any_of(piece.values.begin(), piece.values.end(), is_null))
            std::ranges::for_each(of_null, visit);
        for (const auto& one : piece.plan->observations_of_ttl) {
            if (has_ttl(one, piece.values)) visit(one.observation);
        }
    }
}

/// Records a piece that has a Plan::system_shape.
void report_system_read(ShardServices& shard, const ClientRequest& request, const Piece& piece);

}  // namespace penumbra::proxy
