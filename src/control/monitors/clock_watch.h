#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <optional>

#include "base/log.h"
#include "base/own_clock.h"
#include "control/model/surroundings.h"
#include "control/monitors/node_clocks.h"
#include "metrics/exposition.h"
#include "proxy/data_plane.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"

namespace penumbra::control {

/// A cluster's wall clock against the host's.
struct ClockReading {
    Nanos ahead{0};        ///< negative: behind
    Nanos uncertainty{0};  ///< half of the round trip, and what the server's answer leaves open
    SteadyTime at{};
    Nanos host_offset{0};  ///< of the host's clock that `ahead` refers to: see penumbra::host_offset()
};

/// Asks once. One node's word: the others are its peers, and a cluster whose nodes disagree has troubles of its own.
Task<Result<ClockReading>> read_clock(ClusterView* cluster, Deadline by);
/// Asks again after a slow answer, and returns the reading with the least uncertainty.
Task<Result<ClockReading>> read_sharply(ClusterView* cluster, Deadline by);

/// Measures the clocks of both clusters for as long as the process runs, tells the data plane how far each is from
/// ours, and warns of clocks that are too far apart. It asks one node of each. It asks all nodes while a clock differs
/// from ours, and once clients have mixed conditional writes with writes that have no timestamp.
///
/// When the host's clock is set, what was measured is set with it: the
/// clusters' are where they were. An answer that was long on its way says little, and is not believed over a sharper
/// one from shortly before. Lives on the control shard.
///
/// Only this class sets the server's OwnClock. It follows a step of the host's clock if that leaves us no further from
/// each cluster than we are, or than `allowed_skew`. It takes the clusters' time if they agree and we are more than
/// `allowed_skew` from it. Readings and metrics always refer to the host's clock.
///
/// A process may start with only one cluster, whose clock contradicts the host's. It then takes that cluster's time,
/// because a host that has just started is more often wrong, unless an earlier process or another proxy has
/// seen a later time. The time is *disputed* until the host agrees or the other cluster responds.
class ClockWatch {
  public:
    struct Options {
        Nanos every = Seconds(10);
        Nanos probe_timeout = Seconds(2);
        Nanos allowed_skew = Millis(500);
        /// How far the clocks of other proxies are ahead of ours. Empty: there are none.
        std::function<Nanos()> proxies_ahead = {};
        /// See proxy::LatestTimestamps::has_mixed_writes(). May be empty.
        std::function<bool()> has_mixed_writes = {};
        OwnClock* own_clock = nullptr;  ///< null: the process uses the host's clock
        std::int64_t written_at = 0;    ///< an earlier process may have dated a write this late
    };
    /// A clock that is further from ours than that is wrong, and not followed: cells from the future would win for as
    /// long.
    static constexpr Nanos kMostLead = Seconds(60);

    ClockWatch(ClusterView& source, ClusterView& target, proxy::DataPlane& data_plane, Options options);

    /// Both, once; a cluster that does not answer keeps its last reading.
    Task<void> measure();
    /// The part of measure() that sets our clock. It does not require a data plane with routes.
    Task<void> set_own_clock() { return read_and_steer(options_.probe_timeout); }
    /// The other part.
    Task<void> lead_on();
    /// Judges a step of the host's clock, and adapts the lead to it and to the other proxies' clocks.
    Task<void> follow_own_clock();
    void start();
    Task<void> stop();

    std::optional<ClockReading> of(routing::Side side) const { return readings_[static_cast<std::size_t>(side)]; }
    /// While this is true, the age of a pending write is not known. Any thread.
    bool is_disputed() const { return trust_ == Trust::disputed; }
    /// False until a cluster has told its time.
    bool has_measured() const { return trust_ != Trust::unchecked; }
    const Notifier& dispute_ended() const { return dispute_ended_; }
    void collect(metrics::MetricWriter& out) const;

  private:
    using Readings = std::array<std::optional<ClockReading>, 2>;
    enum class Trust : std::uint8_t { unchecked, disputed, checked };

    static Task<void> run(ClockWatch* self);
    Task<void> read_and_steer(Nanos timeout);
    Task<void> measure_nodes();
    /// Our wall clock minus the steady clock.
    Nanos own_offset() const;
    /// The lead of the fastest proxy. All proxies use it for a cluster that agrees, so that their writes are in order.
    Nanos fleet_lead() const;
    proxy::ClockLead lead_of(std::size_t side) const;
    bool has_new_mixed_writes() const;
    bool is_due(SteadyTime measured_at) const;
    /// Refers the stored readings to the host's clock as it is now.
    void shift_readings();
    /// How far the host's clock is ahead of ours.
    Nanos host_ahead() const;
    /// Returns true if our clock is the host's afterwards.
    bool follow_host(const Readings& readings);
    void take_clusters_time(const Readings& fresh);
    /// Decides the time of a process that has not seen two clocks agree yet.
    void check_first_time();
    /// Returns from a disputed cluster's time to the host's if another proxy's clock agrees with that.
    void follow_other_proxies();
    void warn_of_host();
    void judge(routing::Side side);

    std::array<ClusterView*, 2> clusters_;
    proxy::DataPlane& data_plane_;
    Options options_;
    Log log_{"control"};
    Readings readings_;
    std::array<bool, 2> warned_{};
    std::array<NodeClocks, 2> nodes_;
    bool asks_all_nodes_ = false;
    proxy::ClockLeads leads_;
    Nanos host_offset_{0};                 ///< as of the last shift_readings()
    std::optional<Nanos> refused_offset_;  ///< of the host's clock, if fresh readings have spoken against it
    std::atomic<Trust> trust_{Trust::unchecked};
    Notifier dispute_ended_;
    LogLimit host_limit_{Seconds(60)};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
