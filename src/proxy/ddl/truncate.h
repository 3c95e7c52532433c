#pragma once

#include <cstdint>
#include <string>

#include "proxy/client/backend_reply.h"
#include "proxy/client/client_connection.h"
#include "runtime/task.h"

namespace penumbra::proxy {

class ShardServices;

/// A client's TRUNCATE: through the fences of its scopes, on the primary, then on the shadow. Where the two end
/// differently the table's resync is owed before the client is answered. `keyspace`: what completes the table's name,
/// empty if nothing. Runs on the client's shard.
Task<void> truncate(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text, std::string keyspace,
                    cluster::Traced traced);

}  // namespace penumbra::proxy
