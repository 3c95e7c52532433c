#pragma once

#include <array>
#include <functional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "routing/phase.h"

namespace penumbra::sim::rounds {

/// The faults that last, and the times during which errors and long waits are legal.
class Disturbances {
  public:
    /// Penumbra must serve every request again this long after a fault.
    static constexpr Seconds kRecovery{30};

    struct Fault {
        std::string subject;  ///< a cluster, "etcd" or "penumbra"; each has one lasting fault at a time
        int steps_left = 0;
        std::function<void()> end;
        bool stalls_proxy = false;   ///< a proxy cannot keep its own timeouts
        bool is_survivable = false;  ///< it costs a direct client of that cluster at most its writes in flight
    };

    /// Something happened that may cause errors.
    void mark(std::string_view subject = "penumbra");
    /// The same for an event that a direct client survives.
    void mark_survivable();
    /// Errors are legal from now on.
    void mark_for_good() { calm_from_ = spared_from_[0] = spared_from_[1] = Nanos::max(); }
    void begin(Fault fault);
    /// Ends the faults that are due.
    void finish_step();
    void end(std::string_view subject);
    void end_all();

    bool has_fault() const { return !faults_.empty(); }
    bool has_fault(std::string_view subject) const;
    bool was_calm_since(Nanos time) const { return faults_.empty() && time >= calm_from_; }
    /// Whether the faults since then were survivable, or concerned only the other cluster.
    bool was_spared_since(routing::Side side, Nanos time) const;
    /// When the last fault began or ended.
    Nanos last_event() const { return last_event_; }
    bool was_proxy_stalled_since(Nanos time) const;
    /// Sleeps until requests must succeed again.
    void await_calm() const;

  private:
    std::vector<Fault> faults_;
    Nanos calm_from_{};
    std::array<Nanos, 2> spared_from_{};  ///< by Side
    Nanos last_event_{};
    Nanos stalled_until_{-1};
};

}  // namespace penumbra::sim::rounds
