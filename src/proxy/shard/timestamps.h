#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/clock.h"
#include "base/inject.h"

namespace penumbra::proxy {

/// How far a cluster's clock is ahead of ours. A negative value means that it is behind.
struct ClockLead {
    Nanos fastest{0};  ///< of its fastest node. Timestamps follow it.
    Nanos slowest{0};  ///< No node is further behind.

    bool operator==(const ClockLead&) const = default;
};
using ClockLeads = std::array<ClockLead, 2>;  ///< by Side

/// The write timestamps of one shard for one primary: that cluster's clock in microseconds. They increase strictly,
/// unless the clock is set back by more than kMostAhead.
class Timestamps {
  public:
    /// In microseconds. A timestamp that is further ahead came from a wrong clock, and later ones do not continue it.
    static constexpr std::int64_t kMostAhead = Micros(Seconds(60)).count();

    explicit Timestamps(const Clock& clock) : clock_(clock), started_at_(clock.wall_micros()) {}

    std::int64_t next() {
        if (INJECT("proxy.timestamps_go_back")) return clock_.wall_micros() - 2'000'000;
        const auto now = cluster_time();
        last_ = last_ - now > kMostAhead ? now : std::max(last_ + 1, now);
        return last_;
    }
    std::int64_t cluster_time() const { return clock_.wall_micros() + (lead_.fastest / Micros(1)); }
    /// The time until every node gives a conditional write a later timestamp. It is negative if they do already.
    /// `resolution` is that of the nodes' clocks.
    Nanos until_passed(std::int64_t timestamp, Micros resolution) const {
        const auto next_tick = ((timestamp / resolution.count()) + 1) * resolution.count();
        return Micros(next_tick - clock_.wall_micros()) - lead_.slowest;
    }
    const ClockLead& lead() const { return lead_; }
    void set_lead(const ClockLead& lead) {
        lead_ = lead;
        // The cluster's clock may have been set back while an earlier process was dating writes.
        if (lead.fastest < -Seconds(1)) last_ = std::max(last_, started_at_);
    }

  private:
    const Clock& clock_;
    std::int64_t started_at_;
    std::int64_t last_ = 0;
    ClockLead lead_;
};

}  // namespace penumbra::proxy
