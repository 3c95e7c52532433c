#pragma once

#include <utility>

#include <boost/container/small_vector.hpp>

#include "proxy/request/client_request.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// One request's way through the gates of its scopes. The request is inside all of them or inside none, so no fence
/// waits for a request that another fence holds.
class GatePassage {
  public:
    GatePassage(ShardServices& shard, ClientRequest& request) : shard_(shard), request_(request) {}

    /// Returns false if a fence holds the request. The gate then calls `waiter.start()` when the fence is lifted.
    bool enter(ScopeGate::Waiter& waiter);
    void leave();
    bool is_waiting() const { return waiting_at_ != nullptr; }
    /// The gate has released the waiter.
    void resume() { waiting_at_ = nullptr; }
    /// The waiter gives up, and the gate forgets it.
    void stop_waiting(ScopeGate::Waiter& waiter);
    /// Records for how long fences have held the request, if any has.
    void end_hold();

    bool is_inside(const ScopeGate& gate) const;

    /// These two count in the gates that the request is inside.
    void count_answer(Nanos took) const {
        for (const auto& [gate, slot] : entered_) gate->count_answer(took);
    }
    void count_refusal() const;
    /// Counts in the gates of all scopes of the request.
    void count_failure() const;

    /// Leaves the gates.
    void reset() {
        leave();
        waiting_at_ = nullptr;
        hold_ = {};
    }

  private:
    /// It lasts from the first fence that stops the request until the request has passed all gates.
    struct Hold {
        SteadyTime since;
        bool is_active = false;
        bool is_for_place = false;  ///< the first fence was around partitions, not around the scope
    };

    ShardServices& shard_;
    ClientRequest& request_;
    ScopeGate* waiting_at_ = nullptr;
    boost::container::small_vector<std::pair<ScopeGate*, ScopeGate::Slot>, 2> entered_;
    Hold hold_;
};

}  // namespace penumbra::proxy
