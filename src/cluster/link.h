#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>

#include "base/clock.h"
#include "runtime/endpoint.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

inline constexpr const char* kShutOut =
    "this Penumbra has stopped, because a newer state routes the clusters; see `penumbra status`";

/// The round trip to one cluster: the quickest answer in the last few seconds. The control shard writes; any thread
/// reads.
///
/// A probe waits in the node's queue, so slow probes may mean load or a longer route. A *greeting*, the start of a new
/// connection, tells them apart: from 4.0 on Cassandra answers it on its network thread. The kernel's round trip would
/// not do, because it ends at the first forwarder.
class Link {
  public:
    /// From this round trip on, the cluster is in another region.
    static constexpr Nanos kFar = Millis(10);
    /// Links between regions have gateways that forget connections, so idle ones are checked this often.
    static constexpr Nanos kFarHeartbeat = Seconds(2);

    /// 0 until a node has answered.
    Nanos round_trip() const { return round_trip_.load(std::memory_order_relaxed); }
    bool is_far() const { return round_trip() >= kFar; }

    void measured(SteadyTime now, Nanos took);
    void greeted(SteadyTime now, Nanos took);
    /// True once a second while the probes are slower than the last greetings.
    bool take_greeting_turn(SteadyTime now);

    /// A node that has answered an OPTIONS late counts as slow for twice that time. Any thread calls these two.
    void note_answer(const Endpoint& node, SteadyTime now, Nanos took);
    bool is_slow(const Endpoint& node, SteadyTime now) const;

    /// The logins that this process has sent, whatever their outcome. Any thread counts.
    std::uint64_t logins() const { return logins_; }
    void count_login() { ++logins_; }

    /// How often a pool has lost its last connection to a node, or has reached such a node again. Any thread counts.
    std::uint64_t node_changes() const { return nodes_changed_.version(); }
    void count_node_change() { nodes_changed_.notify(); }
    const Notifier& nodes_changed() const { return nodes_changed_; }

    /// From now on no pool sends a request. Any thread reads it.
    void shut_out() { is_shut_out_ = true; }
    bool is_shut_out() const { return is_shut_out_.load(std::memory_order_relaxed); }

  private:
    static constexpr Nanos kInterval = Millis(500);
    struct Quickest {
        std::int64_t interval = -1;
        Nanos took{0};
    };

    std::array<Quickest, 6> recent_;
    Nanos unqueued_{0};        ///< the round trip at the last greeting, or less
    bool is_slow_ = false;     ///< the last probe
    SteadyTime checked_at_{};  ///< the last quick answer or greeting
    std::atomic<Nanos> round_trip_{Nanos(0)};
    std::atomic<bool> is_shut_out_{false};
    Notifier nodes_changed_;
    std::atomic<std::uint64_t> logins_{0};
    mutable std::mutex mutex_;  // guards the rest
    std::map<Endpoint, SteadyTime> slow_until_;
};

/// The bytes on the wire for each byte of a frame, over the last few megabytes of one direction. One shard.
class WireRatio {
  public:
    void count(std::size_t frames, std::size_t wire);
    std::uint64_t on_wire(std::size_t frames) const;

  private:
    double frames_ = 1, wire_ = 1;
};

/// Compression works on whole buffers, which mix the frames of several jobs. Each job gets its share by these ratios.
struct WireMeter {
    WireRatio sent, received;
};

}  // namespace penumbra::cluster
