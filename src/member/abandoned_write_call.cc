#include "member/abandoned_write_call.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

namespace penumbra::member {

namespace {

constexpr std::string_view kHasAbandonedWrite = "a node may still apply an abandoned write";

std::string abandoned_write_call(routing::Side side) {
    return fmt::format("abandoned-writes:{}", routing::to_string(side));
}

}  // namespace

Task<bool> await_abandoned_writes(Membership* membership, routing::Side side) {
    const auto call = abandoned_write_call(side);
    const auto answers = co_await membership->call_followers(call);
    co_return std::ranges::none_of(answers, [](const Status& answer) {
        return !answer && answer.error().what.find(kHasAbandonedWrite) != std::string::npos;
    });
}

std::optional<routing::Side> side_of_abandoned_write_call(BytesView call) {
    for (const auto side : routing::kSides) {
        if (text_of(call) == abandoned_write_call(side)) return side;
    }
    return std::nullopt;
}

Task<Status> answer_abandoned_write_call(proxy::ProxyContext* context, routing::Side side) {
    constexpr Nanos kPatience = Seconds(1);  // the leader must get the answer before its call times out
    const auto by = Deadline::in(Shard::here().clock(), kPatience);
    const bool has_none = co_await context->abandoned_writes->await_all(side, &context->cluster(side), by);
    if (!has_none) co_return fail(Errc::conflict, std::string(kHasAbandonedWrite));
    co_return ok();
}

}  // namespace penumbra::member
