#pragma once

#include "member/membership.h"
#include "sync/pending/late_writes.h"

namespace penumbra::member {

/// Asks the other members whether a cluster may still apply an unshadowed write that timed out on them, and records
/// that in `late_writes`. No answer counts as yes. The leader calls it before shadowing begins.
Task<void> collect_late_writes(Membership* membership, sync::LateWrites* late_writes);

bool is_late_write_call(BytesView call);
/// Succeeds only if this member has no such write.
Status answer_late_write_call(const sync::LateWrites& late_writes);

}  // namespace penumbra::member
