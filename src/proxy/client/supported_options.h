#pragma once

#include <string_view>

#include "cql/protocol/responses.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// The data centre whose nodes this proxy asks. Empty if it is not configured and the cluster has not answered yet.
std::string_view local_datacenter(ShardServices& shard, routing::Side side);

/// Appends the response to an OPTIONS.
void encode_supported(ShardServices& shard, Bytes& out, const cql::ResponseHead& head);

}  // namespace penumbra::proxy
