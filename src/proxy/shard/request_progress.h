#pragma once

#include <cstdint>

#include "runtime/notifier.h"

namespace penumbra::proxy {

/// Wakes the few coroutines that wait for a shard's requests to move on or to end. One shard.
/// While none waits, a request pays one predicted branch for each step.
class RequestProgress {
  public:
    /// A request has sent something, has taken a step, has left its gates or has ended.
    void note() const {
        if (watchers_ > 0) [[unlikely]]
            changed_.notify();
    }

    /// Calls `holds` now and after progress, also after progress that it causes itself. False at the deadline.
    template <class Predicate>
    Task<bool> wait_until(Deadline by, Predicate holds) {
        ++watchers_;
        const bool held = co_await changed_.wait_until(by, holds);
        --watchers_;
        co_return held;
    }

  private:
    std::uint32_t watchers_ = 0;
    Notifier changed_;
};

}  // namespace penumbra::proxy
