#include "sync/throttle/pacer.h"

#include <algorithm>

#include <fmt/format.h>

#include "runtime/shard.h"

namespace penumbra::sync {

void Pacer::record(routing::Side side, Nanos took, std::uint64_t requests) {
    cluster(side).nanos.fetch_add(took.count(), std::memory_order_relaxed);
    cluster(side).requests.fetch_add(requests, std::memory_order_relaxed);
}

Pacer::Recorded Pacer::take(routing::Side side) {
    return {Nanos(cluster(side).nanos.exchange(0)), cluster(side).requests.exchange(0)};
}

Window::Measurement Pacer::measure(routing::Side side) {
    auto& of = cluster(side);
    Window::Measurement measured;
    if (sources_.round_trip) measured.round_trip = sources_.round_trip(side);
    if (sources_.application_latency) {
        const auto all = sources_.application_latency(side);
        const auto recent = all.since(std::exchange(of.application_latency, all));
        measured.application_requests = recent.count;
        measured.application_p99 = recent.quantile(0.99);
    }
    const auto recorded = take(side);
    measured.background_requests = recorded.requests;
    measured.background_mean = recorded.took / static_cast<Nanos::rep>(std::max<std::uint64_t>(recorded.requests, 1));
    return measured;
}

void Pacer::update(SteadyTime now) {
    constexpr Nanos kInterval = Millis(250);
    constexpr Nanos kIdle = Seconds(30);
    if (now - updated_at_ < kInterval) return;
    const bool was_idle = updated_at_ == SteadyTime{} || now - updated_at_ > kIdle;
    // No answer is no news: the requests in flight may be the slow ones.
    if (!was_idle && clusters_[0].requests + clusters_[1].requests == 0) return;
    updated_at_ = now;
    const auto limits = sources_.limits ? sources_.limits() : Window::Limits{};
    for (const auto side : routing::kSides) {
        const auto measured = measure(side);
        auto& window = cluster(side).window;
        if (was_idle) {
            window = Window(measured.round_trip);
        } else {
            window.update(measured, limits);
        }
    }
}

std::size_t Pacer::window(Urgency urgency) {
    update(Shard::here().clock().now());
    const auto load = [urgency](const Cluster& of) { return of.window.load(static_cast<std::size_t>(urgency)); };
    const auto least_load = static_cast<double>(std::min(load(clusters_[0]), load(clusters_[1])));
    const auto stretch = std::max(clusters_[0].window.stretch(), clusters_[1].window.stretch());
    // Requests cross a long link in bursts and queue behind each other, while the cluster idles in between. So the
    // share on the link is up to twice as large, the less the clusters object to the load.
    const auto gain = 1 + least_load / Window::kMaxLoad;
    return std::min(static_cast<std::size_t>(least_load * (1 + gain * (stretch - 1))), kMaxWindow);
}

Nanos Pacer::round_trip() const {
    if (!sources_.round_trip) return Nanos(0);
    return std::max(sources_.round_trip(routing::Side::source), sources_.round_trip(routing::Side::target));
}

std::string Pacer::why() const {
    for (const auto side : routing::kSides) {
        const auto& why = clusters_[static_cast<std::size_t>(side)].window.why();
        if (!why.empty()) return fmt::format("{} {}", routing::to_string(side), why);
    }
    return {};
}

}  // namespace penumbra::sync
