#include "proxy/shard/scope_gate.h"

#include <algorithm>

namespace penumbra::proxy {

std::vector<ScopeGate::Waiter*> ScopeGate::in_flight() const {
    std::vector<Waiter*> requests;
    for (const auto& slot : slots_) {
        if (slot.request != nullptr) requests.push_back(slot.request);
    }
    return requests;
}

bool ScopeGate::hold() {
    if (std::exchange(held_, true)) return false;
    draining_began_.notify();
    waited_ = 0;
    return true;
}

void ScopeGate::release() {
    held_ = false;
    handing_over.reset();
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

Task<std::size_t> ScopeGate::drain(std::function<bool(const Waiter&)> is_awaited, Deadline by) {
    std::vector<std::pair<Slot, std::uint32_t>> awaited;
    for (Slot slot = 0; slot < slots_.size(); ++slot) {
        const auto& one = slots_[slot];
        if (one.generation % 2 == 1 && (one.request == nullptr || is_awaited(*one.request)))
            awaited.emplace_back(slot, one.generation);
    }
    if (awaited.empty()) co_return 0;
    const auto has_left = [this](const auto& one) { return slots_[one.first].generation != one.second; };
    const auto have_left = [&] {
        std::erase_if(awaited, has_left);
        return awaited.empty();
    };
    ++drains_;
    draining_began_.notify();
    co_await left_.wait_until(by, have_left);
    --drains_;
    co_return awaited.size();
}

}  // namespace penumbra::proxy
