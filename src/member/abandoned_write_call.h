#pragma once

#include "member/membership.h"
#include "proxy/shard/proxy_context.h"

namespace penumbra::member {

/// Followers serve the writes of unshadowed rows themselves, so the leader asks them before a TRUNCATE. Returns false
/// if one of them reports a copy that the cluster may still apply: see proxy::AbandonedWrites.
Task<bool> await_abandoned_writes(Membership* membership, routing::Side side);

/// The cluster that the call asks about. Nothing for another call.
std::optional<routing::Side> side_of_abandoned_write_call(BytesView call);
Task<std::string> answer_abandoned_write_call(proxy::ProxyContext* context, routing::Side side);

}  // namespace penumbra::member
