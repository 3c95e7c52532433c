#include "sync/replay/client_retries.h"

#include "base/inject.h"
#include "sync/replay/send_pending.h"

namespace penumbra::sync {

Task<Result<Acceptance>> ClientRetries::send(const WriteGuard* guard, const GuardedSession* own, routing::Side side,
                                             Write write) const {
    auto acceptance = write.statement->acceptance;
    if (INJECT("sync.replay_without_acceptance")) acceptance = Acceptance::in_advance(nullptr);
    const auto sender = acceptance ? nullptr : senders->find(write.entry, side);
    if (!acceptance && !sender) co_return fail(Errc::not_found, "the sender of the write is not known any more");

    const auto session = sender ? open_session(side, sender) : nullptr;
    const auto to = session ? GuardedSession(*session) : *own;
    const AskPermit ask = [&] {
        return acceptance ? guard->permit_client_write(*acceptance) : guard->permit_retry(*sender);
    };
    auto sent =
        co_await send_pending(&to, &ask, write.statement, write.appended_at, write.timeout, write.visible_until);
    co_return sent;
}

}  // namespace penumbra::sync
