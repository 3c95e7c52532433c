#pragma once

#include "member/membership.h"
#include "sync/pending/follow_ups.h"

namespace penumbra::member {

/// Asks the other members whether a cluster may still apply an unshadowed write that timed out on them, and records
/// that in `follow_ups`. No answer counts as yes. The leader calls it before shadowing begins,
/// because a member may not have handed that follow-up over yet.
Task<void> collect_late_writes(Membership* membership, sync::FollowUps* follow_ups);

/// Succeeds only if this member has no such write.
Status answer_late_write_call(sync::FollowUps& follow_ups);

}  // namespace penumbra::member
