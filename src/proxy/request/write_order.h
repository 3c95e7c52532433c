#pragma once

#include <cstdint>

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

/// Makes writes take effect in the order in which they have succeeded. The proxy dates a plain write that has no
/// timestamp, but the primary dates each conditional write.
namespace penumbra::proxy {

/// The timestamp of a routed write that has none. It is later than that of every write to its partitions that has
/// succeeded.
std::int64_t date_write(ShardServices& shard, const ClientRequest& request);

/// When a routed write may go on. A conditional write waits until the primary's clock has passed the timestamps that
/// its partition has now. A write may also wait after a change of its primary.
SteadyTime earliest_start(ShardServices& shard, const ClientRequest& request);

/// Whether a follower has to leave the timestamp of a shadowed write to its leader. The leader may have changed the
/// primary, and the other cluster has another time.
bool is_dated_by_leader(ShardServices& shard, const ClientRequest& request);

/// Cassandra dates a conditional write by whole milliseconds, and ScyllaDB by microseconds.
Micros ballot_resolution(const ShardServices& shard, routing::Side primary);

}  // namespace penumbra::proxy
