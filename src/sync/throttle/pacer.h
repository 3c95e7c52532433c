#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "metrics/cells.h"
#include "routing/phase.h"
#include "sync/throttle/window.h"

namespace penumbra::sync {

/// Keeps the Window of each cluster. Replay, resync and scans all take their concurrency from it.
/// record() is for any shard, and the rest for the first background shard.
class Pacer {
  public:
    /// Each function may be empty.
    struct Sources {
        std::function<metrics::HistogramSnapshot(routing::Side)> application_latency;  ///< since the start
        std::function<Nanos(routing::Side)> round_trip;
        std::function<Window::Limits()> limits;
    };
    /// The load down to which work gives way to applications. Pending writes are at stake until they are replayed, and
    /// a replay that falls behind would never end.
    enum class Urgency : std::uint8_t { normal = 1, replay = 16, falling_behind = 32 };
    /// A node queues at most as many requests for a connection that is being opened.
    static constexpr std::size_t kMaxWindow = 1024;

    Pacer() = default;
    explicit Pacer(Sources sources) : sources_(std::move(sources)) {}

    /// Background requests have ended. `took` is the sum of their times.
    void record(routing::Side side, Nanos took, std::uint64_t requests = 1);
    struct Recorded {
        Nanos took{0};
        std::uint64_t requests = 0;
    };
    /// Takes what was recorded since the last call. A member passes it on to the leader's pacer.
    Recorded take(routing::Side side);
    /// See Window::restart().
    void restart(routing::Side side) { cluster(side).window.restart(); }

    /// How many units of work may be in flight. Most work uses both clusters, so the busier one limits the load and the
    /// farther one stretches it. Also updates the windows, four times a second.
    std::size_t window(Urgency urgency = Urgency::normal);
    /// Of the farther cluster.
    Nanos round_trip() const;
    /// Such as "source p99 is 42 ms, limit 30 ms". Empty if applications do not limit the window.
    std::string why() const;

  private:
    struct Cluster {
        Window window;
        metrics::HistogramSnapshot application_latency;  ///< at the last update
        std::atomic<std::uint64_t> requests{0};
        std::atomic<Nanos::rep> nanos{0};
    };

    Cluster& cluster(routing::Side side) { return clusters_[static_cast<std::size_t>(side)]; }
    Window::Measurement measure(routing::Side side);
    void update(SteadyTime now);

    const Sources sources_;
    std::array<Cluster, 2> clusters_;
    SteadyTime updated_at_{};
};

}  // namespace penumbra::sync
