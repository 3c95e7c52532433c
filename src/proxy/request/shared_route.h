#pragma once

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

/// Which requests a follower serves itself. src/member/README.md has the reasons.
namespace penumbra::proxy {

/// For a request with one phase. A write needs its timestamp. It asks for a Share that the write lacks.
bool may_serve_shared(ShardServices& shard, const ClientRequest& request, SteadyTime lease_now);

/// Whether an unshadowed write is dated so early that a stray timestamp from the time of shadowing may hide it. Only
/// the leader knows those. The result is false while no leader gives a share, so that the write does not wait for one.
bool may_be_below_stray(ShardServices& shard, const ClientRequest& request, SteadyTime lease_now);

/// The leader has executed the request, so its gates and samples know these statements.
void note_shown(ShardServices& shard, const ClientRequest& request);

}  // namespace penumbra::proxy
