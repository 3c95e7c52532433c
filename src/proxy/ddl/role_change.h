#pragma once

#include <cstdint>
#include <string>

#include "cluster/raw_reply.h"
#include "proxy/client/client_connection.h"
#include "runtime/task.h"
#include "schema/role_change.h"

namespace penumbra::proxy {

/// Runs a statement about roles or grants on the primary as the client, and then on the other cluster. If that one is
/// not available, the change becomes pending, without its clear password. If it refuses, the client gets an error where
/// that matters to a tenant, and a warning otherwise.
Task<void> change_role(ShardServices* shard, ClientPtr client, std::int16_t stream, std::string text,
                       std::string keyspace, cluster::Traced traced);

/// Names the client's user on `to` for a process that no longer has its login. The client must have a login there.
/// `hash` is that of its password on the other cluster, and is read here if it is empty.
Task<schema::StoredRoleChange> stored_sender(ShardServices* shard, ClientPtr client, routing::Side to,
                                             std::string hash);

}  // namespace penumbra::proxy
