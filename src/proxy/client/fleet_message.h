#pragma once

#include "proxy/client/client_connection.h"
#include "runtime/task.h"

namespace penumbra::proxy {

/// Passes a marked OPTIONS of another proxy on, and replies with the clusters that this proxy cannot reach.
Task<void> answer_fleet_message(ShardServices* shard, ClientPtr client, std::int16_t stream, Bytes frame);

}  // namespace penumbra::proxy
