#include "member/late_write_call.h"

#include <algorithm>
#include <string_view>

namespace penumbra::member {

namespace {

constexpr std::string_view kLateWriteCall = "late-writes:";

}  // namespace

Task<void> collect_late_writes(Membership* membership, sync::FollowUps* follow_ups) {
    const auto answers = co_await membership->call_followers(kLateWriteCall);
    if (!std::ranges::all_of(answers, [](const Status& answer) { return answer.has_value(); }))
        follow_ups->expect_unshadowed();
}

bool is_late_write_call(BytesView call) {
    return text_of(call) == kLateWriteCall;
}

Status answer_late_write_call(sync::FollowUps& follow_ups) {
    if (follow_ups.unshadowed_for()) return fail(Errc::conflict, "a write has timed out here");
    return ok();
}

}  // namespace penumbra::member
