#include "proxy/request/gate_passage.h"

#include <algorithm>

#include "base/inject.h"

namespace penumbra::proxy {

bool GatePassage::enter(ScopeGate::Waiter& waiter) {
    for (const auto scope : request_.scopes) {
        auto& gate = shard_.gate(scope);
        if (gate.stops(waiter) && !INJECT("proxy.forget_fence")) {
            leave();
            waiting_at_ = &gate;
            if (!hold_.is_active)
                hold_ = {.since = Shard::here().now(), .is_active = true, .is_for_place = !gate.is_closed()};
            gate.wait(waiter, hold_.since + shard_.max_hold());
            return false;
        }
        entered_.emplace_back(&gate, gate.enter(&waiter));
        if (gate.has_place_of(waiter)) [[unlikely]]
            request_.flags.meets_repair = true;
    }
    if (hold_.is_active) [[unlikely]]
        end_hold();
    return true;
}

void GatePassage::leave() {
    for (const auto& [gate, slot] : entered_) {
        if (gate->watched) [[unlikely]]
            request_.touch(*gate->watched, shard_.scratch());
        gate->leave(slot);
    }
    entered_.clear();
}

void GatePassage::stop_waiting(ScopeGate::Waiter& waiter) {
    if (waiting_at_) std::exchange(waiting_at_, nullptr)->forget(waiter);
}

void GatePassage::end_hold() {
    if (!hold_.is_active) return;
    auto& counters = shard_.counters();
    ++counters.held;
    // This reads the clock, because the turn of the loop began before the fence was lifted.
    const auto held = Shard::here().clock().now() - hold_.since;
    shard_.stats().served.held(held);
    const auto nanos = static_cast<std::uint64_t>(held.count());
    counters.longest_hold_nanos = std::max(counters.longest_hold_nanos, nanos);
    if (hold_.is_for_place) {
        ++counters.held_for_places;
        counters.longest_place_hold_nanos = std::max(counters.longest_place_hold_nanos, nanos);
    }
    hold_ = {};
}

bool GatePassage::is_inside(const ScopeGate& gate) const {
    return std::ranges::any_of(entered_, [&gate](const auto& entered) { return entered.first == &gate; });
}

void GatePassage::count_refusal() const {
    for (const auto& [gate, slot] : entered_) gate->count_refusal();
}

void GatePassage::count_failure() const {
    for (const auto scope : request_.scopes) shard_.gate(scope).count_failure();
}

}  // namespace penumbra::proxy
