#include "member/closure_call.h"

#include <algorithm>

#include "member/calls.h"

namespace penumbra::member {

namespace {

/// Longer than the silence after which a member is removed.
constexpr Nanos kClosureTimeout = Seconds(7);

Task<Status> call_member(Membership* membership, fleet::MemberId id, Deadline by) {
    while (membership->member().record().has(id)) {
        auto call = copy_of(bytes_of(kClosureCall));
        auto called = co_await membership->links().call(id, std::move(call));
        if (called) break;
        if (by.passed(Shard::here().clock().now())) co_return fail(called.error());
        // A member that is down fails at once. Its return or its removal shows with a beat.
        co_await sleep(fleet::kBeat);
    }
    co_return ok();
}

}  // namespace

Task<Status> await_closures(Membership* membership, StoreLink* store, std::vector<routing::ClosedTable> tables) {
    const auto by = Deadline::in(Shard::here().clock(), kClosureTimeout);
    AWAIT_OK(store->refresh());
    const auto& view = store->view();
    for (const auto& table : tables) {
        if (std::ranges::count(view.state->service.unready, table) == 0)
            co_return fail(Errc::unavailable, "the change is not stored in etcd");
    }
    if (!membership->member().is_leader()) co_return fail(Errc::unavailable, "another proxy leads the fleet");
    std::vector<Task<Status>> calls;
    for (const auto id : membership->followers()) calls.push_back(call_member(membership, id, by));
    const auto results = co_await when_all(std::move(calls));
    for (const auto& result : results) {
        CO_TRY(result);
    }
    co_return ok();
}

}  // namespace penumbra::member
