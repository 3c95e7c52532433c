#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/clock.h"

namespace penumbra::sync {

/// How much background work one cluster gets at once. Pure: measurements in, two numbers out.
///
/// A request is either on the link or at the cluster. Only the second kind is load, so the two are sized apart:
///
/// - load() is the work at the cluster. It halves while the cluster queues requests, and grows otherwise. Latency is
///   judged after the link's round trip is taken off, so distance does not count as overload.
/// - stretch() is the work in flight for each unit of load. By Little's law it is the whole latency divided by the part
///   that is spent at the cluster.
class Window {
  public:
    static constexpr std::size_t kMaxLoad = 64;
    static constexpr std::size_t kFirstLoad = 8;

    /// Latency that is allowed above the round trip.
    struct Limits {
        Nanos application_p99 = Millis(30);
        Nanos background_mean = Millis(100);
    };
    /// What happened on the cluster since the last measurement.
    struct Measurement {
        Nanos round_trip{0};
        std::uint64_t application_requests = 0;
        Nanos application_p99{0};
        std::uint64_t background_requests = 0;
        Nanos background_mean{0};
    };

    Window() = default;
    /// Fills a long link before the first background request has ended.
    explicit Window(Nanos round_trip);

    /// Call it at even intervals while there is background work.
    void update(const Measurement& measured, const Limits& limits);
    /// The cluster took no request. When it returns it has its own clients to serve, so the work starts slowly.
    void restart();

    /// Applications push it no lower than `least`. Slow background requests do.
    std::size_t load(std::size_t least = 1) const;
    double stretch() const { return stretch_; }
    /// Such as "p99 is 42 ms, limit 30 ms". Empty if applications do not limit the load.
    const std::string& why() const { return why_; }

  private:
    void back_off();
    void grow();

    std::size_t load_ = kFirstLoad;
    std::size_t safe_load_ = kMaxLoad;  ///< the load doubles up to this, and grows slowly beyond
    double stretch_ = 1;
    bool is_slow_ = false;  ///< for background requests
    int calm_updates_ = 0;
    bool delays_applications_ = false;
    unsigned updates_alone_ = 0;        ///< that were overloaded at a load of 1
    Limits alone_{Nanos(0), Nanos(0)};  ///< the worst of these
    unsigned updates_at_most_ = 0;
    /// Latency that the cluster has at the least load too. Background work is not its cause, so it is allowed.
    Limits inherent_{Nanos(0), Nanos(0)};
    std::string why_;
};

}  // namespace penumbra::sync
