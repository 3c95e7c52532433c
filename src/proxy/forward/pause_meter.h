#pragma once

#include <atomic>
#include <ctime>
#include <map>

#include "base/clock.h"

namespace penumbra::proxy {

/// Measures the fleet's times. It goes on while the machine sleeps, but not while a hypervisor pauses the machine.
inline SteadyTime lease_clock() {
    timespec now{};
    ::clock_gettime(CLOCK_BOOTTIME, &now);
    return SteadyTime(Seconds(now.tv_sec) + Nanos(now.tv_nsec));
}

/// Adds up the time that lease_clock() may have missed. After a pause of its machine the wall clock steps forward, so
/// each such step counts as a pause. A step may also be a correction, so it must only end permissions, and never a wait
/// for another proxy.
class PauseMeter {
  public:
    PauseMeter();

    /// lease_clock() plus all pauses so far. Any thread.
    SteadyTime now() const;

    /// Call it several times a second. This and the next function are for one thread.
    void sample();
    /// Converts the end of a permission from lease_clock() to now(). The permission was requested `length` before its
    /// end, so a pause since then shortens it.
    SteadyTime convert(SteadyTime until, Nanos length) const;

  private:
    std::atomic<Nanos> wall_origin_;  ///< the wall clock minus now(), unless a step is new
    mutable std::atomic<Nanos> paused_{Nanos(0)};
    std::map<SteadyTime, Nanos> history_;  ///< `paused_` from each time on
};

}  // namespace penumbra::proxy
