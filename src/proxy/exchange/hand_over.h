#pragma once

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// Takes over a planned request that is not simply sent to the clusters: USE, a virtual or protected table, a schema or
/// role change, TRUNCATE. It is answered at once, or by a coroutine with its own copy. Returns false for any other
/// request.
bool hand_over(ShardServices& shard, const ClientRequest& request);

/// Takes over a request whose table is still unknown after a reload of the schema, and answers with an error. The
/// table may exist by the time the request arrives, and the default route would bypass its migration. Returns false if
/// that route is harmless: no migration can have rows of the table, or the request only reads and the reload has
/// succeeded.
bool refuse_unknown_table(ShardServices& shard, const ClientRequest& request, bool is_schema_current);

}  // namespace penumbra::proxy
