#pragma once

#include <atomic>

#include "base/clock.h"

namespace penumbra {

/// The host's wall clock minus the steady clock. NTP slews both alike, so only a step changes it.
Nanos host_offset(const Clock& clock);

/// The clock of one server. Its wall time is the steady clock plus an offset, so a step of the host's clock has no
/// effect until control::ClockWatch accepts it. It starts with the host's time. Any thread.
class OwnClock final : public Clock {
  public:
    explicit OwnClock(const Clock& host = Clock::system()) : host_(host), offset_(host_offset(host)) {}

    SteadyTime now() const override { return host_.now(); }
    std::int64_t wall_micros() const override { return (now().time_since_epoch() + offset()) / Micros(1); }
    std::int64_t host_micros() const override { return host_.host_micros(); }

    Nanos offset() const { return offset_.load(std::memory_order_relaxed); }
    void set_offset(Nanos offset) { offset_.store(offset, std::memory_order_relaxed); }

  private:
    const Clock& host_;
    std::atomic<Nanos> offset_;
};

}  // namespace penumbra
