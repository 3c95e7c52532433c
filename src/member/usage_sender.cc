#include "member/usage_sender.h"

#include <utility>

#include "control/readiness/usage_codec.h"
#include "member/calls.h"

namespace penumbra::member {

Task<void> UsageSender::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> UsageSender::run() {
    constexpr Nanos kSendInterval = Millis(500), kShortestPause = Millis(2);
    constexpr int kFailuresBeforeWarning = 60;
    auto seen = usage_.news().version();
    for (int failures = 0; !stop_.requested();) {
        co_await sleep(failures > 0 ? kSendInterval : kShortestPause, &stop_);
        // A new entry goes at once, because the leader may be about to switch, and this proxy may be about to die.
        if (failures == 0)
            co_await usage_.news().wait(seen, Deadline::in(Shard::here().clock(), kSendInterval), &stop_);
        seen = usage_.news().version();
        const auto sent = co_await send();
        failures = sent ? 0 : failures + 1;
        if (failures == kFailuresBeforeWarning)
            log_.warn("cannot send this proxy's users and statements to the leader, so the gates do not check them",
                      {kv("error", sent.error())});
    }
}

Task<Status> UsageSender::send() {
    if (!membership_.leader()) co_return ok();
    const auto current = membership_.member().stored().record;
    if (std::exchange(term_, current->term) != current->term) sent_version_ = 0;
    if (!membership_.links().peers().contains(current->leader)) co_return ok();
    const auto surplus = usage_.surplus(Shard::here().now());
    const auto record = usage_.changes_after(sent_version_);
    const auto messages = control::usage_messages(record, Shard::here().clock());
    for (const auto& message : messages) {
        Bytes call;
        Writer out(call);
        out.raw(kUsageCall);
        out.raw(message);
        AWAIT_OK(membership_.links().call(current->leader, std::move(call)));
    }
    sent_version_ = record.version;
    // The leader checks and stores them now.
    for (const auto& one : surplus) usage_.settle(one, proxy::Usage::Verdict::harmless, Shard::here().now());
    co_return ok();
}

Status receive_usage(BytesView call, proxy::Usage& usage) {
    const auto record = control::decode_usage("usage", text_of(call).substr(kUsageCall.size()), Shard::here().clock());
    if (!record) return fail(Errc::malformed, "the leader cannot read the list of users and statements");
    usage.merge(record.value());
    return ok();
}

}  // namespace penumbra::member
