#pragma once

#include <string>

#include "proxy/client/client_identity.h"

/// What the proxy checks itself, because a cluster sees Penumbra's connections and not the client's.
namespace penumbra::proxy {

class ShardServices;

/// Why the client must not run a statement about roles or system tables on `side`. Empty if it may. A client that was
/// not asked for a password has Penumbra's own user on a cluster that requires one.
std::string anonymous_refusal(const ShardServices& shard, const ClientIdentity& client, routing::Side side);

}  // namespace penumbra::proxy
