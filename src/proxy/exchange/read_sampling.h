#pragma once

#include "proxy/request/leg.h"
#include "proxy/shadow_reads/shadow_reads.h"

namespace penumbra::proxy {

/// Passes `per_million` of the answered reads on to `reads`, which asks the other cluster and compares. `response` is
/// the primary's, or null if it gave none.
void offer_read(ShardServices& shard, ShadowReads& reads, std::uint32_t per_million, const ClientRequest& request,
                const Leg& primary, const cql::FrameView* response);

}  // namespace penumbra::proxy
