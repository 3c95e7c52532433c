#pragma once

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// Takes over a planned request that is not simply sent to the clusters: USE, a virtual or protected table, a schema or
/// role change, TRUNCATE. It is answered at once, or by a coroutine with its own copy. Returns false for any other
/// request.
bool hand_over(ShardServices& shard, const ClientRequest& request);

}  // namespace penumbra::proxy
