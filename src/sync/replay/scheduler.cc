#include "sync/replay/scheduler.h"

#include <algorithm>

namespace penumbra::sync {

namespace {

constexpr std::size_t lane_number(Scheduler::Lane lane) {
    return static_cast<std::size_t>(lane);
}

}  // namespace

void Scheduler::add(const QueuedPtr& queued, Lane lane) {
    queued->state = QueuedItem::State::runnable;
    scopes_[queued->item->scope()].items[lane_number(lane)][queued->item->id()] = queued;
    give_turns(queued->item->scope());
}

void Scheduler::give_turns(routing::ScopeId scope) {
    auto& lanes = scopes_[scope];
    for (std::size_t lane = 0; lane < lanes.items.size(); ++lane) {
        if (!lanes.items[lane].empty() && !std::exchange(lanes.has_turn[lane], true)) turns_.emplace_back(scope, lane);
    }
}

QueuedPtr Scheduler::next(SteadyTime now, std::size_t max_ranges) {
    while (next_due() <= now) give_turns(pauses_.extract(pauses_.begin()).value().second);
    while (!turns_.empty()) {
        const auto [scope, lane] = turns_.front();
        turns_.pop_front();
        auto& lanes = scopes_[scope];
        auto& items = lanes.items[lane];
        if (items.empty() || now < lanes.paused_until[lane] ||
            (lane == lane_number(Lane::range) && lanes.ranges >= max_ranges)) {
            lanes.has_turn[lane] = false;
            continue;
        }
        turns_.emplace_back(scope, lane);
        auto queued = std::move(items.extract(items.begin()).mapped());
        if (queued->state == QueuedItem::State::runnable) return queued;
    }
    return nullptr;
}

void Scheduler::range_ended(routing::ScopeId scope) {
    --scopes_[scope].ranges;
    give_turns(scope);
}

void Scheduler::succeeded(routing::ScopeId scope, SteadyTime now) {
    auto& lanes = scopes_[scope];
    lanes.succeeded_at = now;
    if (std::exchange(lanes.pause, Nanos(0)) == Nanos(0)) return;
    lanes.paused_until = {};
    give_turns(scope);
}

bool Scheduler::failed(routing::ScopeId scope, Lane lane, SteadyTime now) {
    auto& lanes = scopes_[scope];
    // While other steps succeed, only this item waits. Steps that were in flight together cause one pause.
    if (now < lanes.succeeded_at + 2 * policy_.first_pause || now < lanes.paused_until[lane_number(lane)]) return false;
    auto& retry_until = lanes.paused_until[lane_number(Lane::retry)];
    if (now >= retry_until) {
        lanes.pause = std::min(std::max(lanes.pause * 2, policy_.first_pause), policy_.longest_pause);
        retry_until = now + lanes.pause;
        pauses_.emplace(retry_until, scope);
    }
    lanes.paused_until[lane_number(lane)] = retry_until;
    return true;
}

}  // namespace penumbra::sync
