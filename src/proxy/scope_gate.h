#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "routing/scope.h"
#include "runtime/async.h"
#include "sync/locks/place.h"

namespace penumbra::proxy {

class Exchange;

/// The requests of one scope on one shard: counts those under way, and holds new ones while a fence is up. A fence is
/// around all of the scope (a change of phase), or around one place, where only writes to its partitions wait.
class ScopeGate {
  public:
    /// Which of two counters a request was entered in, so that "those under way now" can be waited for while new ones
    /// come.
    using Turn = std::uint8_t;

    bool is_held() const { return held_; }
    /// Whether this request has to wait here.
    bool stops(const Exchange& exchange) const { return held_ || (!places_.empty() && is_held_place_of(exchange)); }
    Turn enter() {
        ++in_flight_[turn_];
        return turn_;
    }
    void leave(Turn turn) {
        // With others under way in the same turn there is nobody to tell.
        if (--in_flight_[turn] == 0) [[unlikely]]
            last_left(turn);
    }
    std::uint64_t in_flight() const { return in_flight_[0] + in_flight_[1]; }

    /// Holds new requests and waits until none is under way. Fails by the deadline, and then holds nothing.
    Task<Status> hold(Deadline by);
    /// Lets the waiting ones start, in the order they came.
    void release();
    /// Holds new writes to the place. ProxyShard::hold() waits for those that are under way.
    void hold(sync::PlacePtr place) { places_.push_back(std::move(place)); }
    void release(const sync::PlacePtr& place);
    void wait(Exchange& exchange) {
        waiting_.push_back(&exchange);
        ++waited_;
    }
    void forget(Exchange& exchange) { std::erase(waiting_, &exchange); }
    /// For what is no exchange: returns when a fence that is up now has been taken down; false: not by the deadline.
    Task<bool> opened(Deadline by);
    /// Requests that waited during the last hold.
    std::uint64_t waited() const { return waited_; }

    /// Waits for every request that was under way at the call; new ones go on.
    Task<Status> settle(Deadline by);

  private:
    void last_left(Turn turn);
    bool is_held_place_of(const Exchange& exchange) const;
    void start_waiting();
    /// settle() for all who asked before this call.
    Task<Status> settle_once(Deadline by);

    bool held_ = false;
    Turn turn_ = 0;
    std::array<std::uint64_t, 2> in_flight_{};
    std::deque<Exchange*> waiting_;
    std::vector<OneShot<bool>> openings_;  ///< told by release()
    std::uint64_t waited_ = 0;
    std::vector<sync::PlacePtr> places_;
    bool settling_ = false;
    std::uint64_t settles_asked_ = 0;
    std::uint64_t settles_done_ = 0;      ///< of those asked: all up to this one
    std::vector<OneShot<bool>> settled_;  ///< told when a settle_once() ends
    std::vector<OneShot<bool>> drained_;  ///< told when nothing is under way
    std::vector<OneShot<bool>> turned_;   ///< told when the other turn's count reached zero
};

}  // namespace penumbra::proxy
