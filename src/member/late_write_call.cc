#include "member/late_write_call.h"

#include <algorithm>

#include "member/calls.h"

namespace penumbra::member {

Task<void> collect_late_writes(Membership* membership, sync::FollowUps* follow_ups) {
    const auto answers = co_await membership->call_followers(kLateWriteCall);
    if (!std::ranges::all_of(answers, [](const auto& answer) { return answer.has_value(); }))
        follow_ups->expect_unshadowed();
}

Status answer_late_write_call(sync::FollowUps& follow_ups) {
    if (follow_ups.unshadowed_for()) return fail(Errc::conflict, "a write has timed out here");
    return ok();
}

}  // namespace penumbra::member
