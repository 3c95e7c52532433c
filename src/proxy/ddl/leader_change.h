#pragma once

#include <cstdint>
#include <string>

#include "proxy/client/backend_reply.h"
#include "proxy/client/client_connection.h"
#include "proxy/plan/plan.h"
#include "runtime/task.h"

namespace penumbra::proxy {

class ShardServices;

/// A schema change or TRUNCATE of a client whose proxy does not lead the fleet: the leader alone makes them, so that
/// they reach both clusters in one order. Sent once: what it is to do may have been done when its answer is lost.
Task<void> ask_leader_to_change(ShardServices* shard, ClientPtr client, std::int16_t stream, Plan::Kind kind,
                                std::string text, std::string keyspace, cluster::Traced traced);

}  // namespace penumbra::proxy
