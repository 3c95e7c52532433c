#pragma once

#include <memory>
#include <utility>

#include "runtime/gate.h"
#include "runtime/notifier.h"
#include "sync/locks/live_traffic.h"

namespace penumbra::sync {

/// One wait for a scope's requests in flight, shared by the resyncs that were pending before it began. With a distant
/// cluster each such wait takes up to two round trips. Lives on one shard.
class SharedDrain : public std::enable_shared_from_this<SharedDrain> {
  public:
    /// Only the first call has an effect.
    void begin(Gate& gate, LiveTraffic& traffic, routing::ScopeId scope, Deadline by) {
        if (!std::exchange(has_begun_, true)) gate.spawn(run(shared_from_this(), &traffic, scope, by));
    }
    /// Whether the requests that were in flight at begin() have ended. False after the deadline or `stop`.
    Task<bool> wait(StopSignal* stop) {
        co_await ended_.wait(0, Deadline::never(), stop);
        co_return is_drained_;
    }

  private:
    static Task<void> run(std::shared_ptr<SharedDrain> self, LiveTraffic* traffic, routing::ScopeId scope,
                          Deadline by) {
        const auto drained = co_await traffic->settle(scope, by);
        self->is_drained_ = drained.has_value();
        self->ended_.notify();
    }

    bool has_begun_ = false;
    bool is_drained_ = false;
    Notifier ended_;
};

}  // namespace penumbra::sync
