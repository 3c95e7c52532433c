#include "member/abandoned_write_call.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

namespace penumbra::member {

namespace {

/// The result of the call if a node may still apply such a write. It is empty otherwise.
constexpr std::string_view kHasAbandonedWrite = "1";

std::string abandoned_write_call(routing::Side side) {
    return fmt::format("abandoned-writes:{}", routing::to_string(side));
}

}  // namespace

Task<bool> await_abandoned_writes(Membership* membership, routing::Side side) {
    const auto call = abandoned_write_call(side);
    const auto answers = co_await membership->call_followers(call);
    co_return std::ranges::none_of(answers,
                                   [](const auto& answer) { return answer && answer.value() == kHasAbandonedWrite; });
}

std::optional<routing::Side> side_of_abandoned_write_call(BytesView call) {
    for (const auto side : routing::kSides) {
        if (text_of(call) == abandoned_write_call(side)) return side;
    }
    return std::nullopt;
}

Task<std::string> answer_abandoned_write_call(proxy::ProxyContext* context, routing::Side side) {
    constexpr Nanos kPatience = Seconds(1);  // the leader must get the answer before its call times out
    const auto by = Deadline::in(Shard::here().clock(), kPatience);
    const bool has_none = co_await context->abandoned_writes->await_all(side, &context->cluster(side), by);
    co_return std::string(has_none ? "" : kHasAbandonedWrite);
}

}  // namespace penumbra::member
