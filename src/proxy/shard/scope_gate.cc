#include "proxy/shard/scope_gate.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::proxy {

void ScopeGate::last_left(Turn turn) {
    if (turn != turn_) {
        for (auto& waiter : std::exchange(turned_, {})) waiter.set(true);
    }
    if (in_flight() == 0) {
        for (auto& waiter : std::exchange(drained_, {})) waiter.set(true);
    }
}

Task<Status> ScopeGate::hold(Deadline by) {
    if (held_) co_return fail(Errc::conflict, "another operation already holds the migration's requests");
    held_ = true;
    draining_began_.notify();
    waited_ = 0;
    if (in_flight() > 0) {
        const OneShot<bool> done;
        drained_.push_back(done);
        auto& shard = Shard::here();
        const auto timer = shard.call_at(by.at, [done] { done.set(false); });
        const bool drained = co_await done;
        shard.cancel(timer);
        if (!drained) {
            const auto left = in_flight();
            release();
            co_return fail(Errc::timeout,
                           fmt::format("{} requests of the migration were still in flight at the timeout", left));
        }
    }
    co_return ok();
}

void ScopeGate::release() {
    held_ = false;
    start_waiting();
}

/// One that still has to wait, at another fence, waits again and keeps its place in the order.
void ScopeGate::start_waiting() {
    if (expiry_timer_ != 0) Shard::here().cancel(std::exchange(expiry_timer_, 0));
    auto waiting = std::exchange(waiting_, {});
    for (auto* request : waiting) request->start();
    for (const auto& opening : std::exchange(openings_, {})) opening.set(true);
}

Task<bool> ScopeGate::opened(Deadline by) {
    if (!is_closed()) co_return true;
    const OneShot<bool> opening;
    openings_.push_back(opening);
    auto& shard = Shard::here();
    const auto timer = shard.call_at(by.at, [opening] { opening.set(false); });
    const bool open = co_await opening;
    shard.cancel(timer);
    co_return open;
}

bool ScopeGate::writes_to_place(const Waiter& request, bool is_expired) const {
    return std::ranges::any_of(
        places_, [&](const auto& place) { return place->is_expired() == is_expired && request.may_write_to(*place); });
}

void ScopeGate::wait(Waiter& request, SteadyTime expiry) {
    waiting_.push_back(&request);
    ++waited_;
    if (is_closed() || expiry_timer_ != 0) return;
    expiry_timer_ = Shard::here().call_at(expiry, [this] {
        expiry_timer_ = 0;
        expire_places();
    });
}

void ScopeGate::expire_places() {
    if (is_closed()) return;
    for (const auto& place : places_) {
        if (std::ranges::any_of(waiting_, [&](const auto* request) { return request->may_write_to(*place); }))
            place->expire();
    }
    start_waiting();
}

void ScopeGate::resume() {
    paused_ = false;
    for (const auto& place : places_) place->expire();
    start_waiting();
}

ScopeGate::~ScopeGate() {
    if (expiry_timer_ != 0) Shard::here().cancel(expiry_timer_);
}

void ScopeGate::release(const sync::PlacePtr& place) {
    if (std::erase(places_, place) > 0 && !held_) start_waiting();
}

Task<Status> ScopeGate::settle(Deadline by) {
    auto& shard = Shard::here();
    // The two counters can tell one "now" from what came later, not two. All who ask while one is waited for share the
    // next.
    const auto asked = ++settles_asked_;
    while (settles_done_ < asked) {
        if (!settling_) {
            auto settled = co_await settle_once(by);
            if (!settled) co_return settled;
            continue;
        }
        const OneShot<bool> ended;
        settled_.push_back(ended);
        const auto timer = shard.call_at(by.at, [ended] { ended.set(false); });
        const bool in_time = co_await ended;
        shard.cancel(timer);
        if (!in_time) co_return fail(Errc::timeout, "the migration's requests did not drain in time");
    }
    co_return ok();
}

Task<Status> ScopeGate::settle_once(Deadline by) {
    auto& shard = Shard::here();
    settling_ = true;
    draining_began_.notify();
    const auto covers = settles_asked_;
    Status status = ok();
    // Twice: a wait before that ended by its deadline may have left some behind in the counter that new ones enter
    // next, where they could not be told apart.
    for (int round = 0; round < 2 && status; ++round) {
        const auto old = static_cast<Turn>(round == 0 ? turn_ ^ 1 : turn_);
        if (round == 1) turn_ ^= 1;
        if (in_flight_[old] == 0) continue;
        const OneShot<bool> done;
        turned_.push_back(done);
        const auto timer = shard.call_at(by.at, [done] { done.set(false); });
        const bool settled = co_await done;
        shard.cancel(timer);
        if (!settled)
            status = fail(Errc::timeout,
                          fmt::format("{} requests of the migration did not finish in time", in_flight_[old]));
    }
    settling_ = false;
    if (status) settles_done_ = covers;
    for (auto& waiter : std::exchange(settled_, {})) waiter.set(true);
    co_return status;
}

}  // namespace penumbra::proxy
