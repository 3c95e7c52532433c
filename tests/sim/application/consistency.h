#pragma once

#include "sim/application/client.h"
#include "sim/world/dice.h"

namespace penumbra::sim::rounds {

/// Whether a replica may lack an acknowledged write, because a fault lasts or has just ended.
enum class StaleReplicas : std::uint8_t { none, possible };

/// Any level that Cassandra accepts for the request. While a replica may be stale it is at least a quorum, since the
/// model is that of a cluster whose reads see its writes.
cql::Consistency draw_consistency(const Request& request, int replication_factor, StaleReplicas stale, Dice& dice);

bool is_below_quorum(cql::Consistency level);

}  // namespace penumbra::sim::rounds
