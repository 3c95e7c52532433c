#include "control/monitors/node_clocks.h"

#include <algorithm>
#include <utility>

namespace penumbra::control {

Task<Unit> NodeClocks::measure(Deadline by) {
    std::vector<Task<Unit>> all;
    for (const auto& node : cluster_->live_nodes()) all.push_back(measure_node(node, by));
    co_await when_all(std::move(all));
    const auto now = Shard::here().clock().now();
    std::erase_if(nodes_, [now](const Measured& one) { return now - one.at > Seconds(60); });
    co_return Unit{};
}

Task<Unit> NodeClocks::measure_node(Endpoint node, Deadline by) {
    constexpr int kMostAnswers = 12;
    constexpr Nanos kNarrowEnough = Micros(100);  // beyond the quickest round trip
    const auto& clock = Shard::here().clock();
    const auto began = clock.now();
    auto quickest = Nanos::max();
    // A slow node gets few questions.
    for (int answers = 0; answers < kMostAnswers && clock.now() - began < Millis(500); ++answers) {
        const auto asked = clock.now();
        const auto told = co_await cluster_->node_clock(node, by);
        const auto answered = clock.now();
        if (!told) break;
        narrow(node,
               {Micros(*told) - answered.time_since_epoch(), Micros(*told) + Millis(1) - asked.time_since_epoch()},
               answered);
        quickest = std::min<Nanos>(quickest, answered - asked);
        const auto& range = std::ranges::find(nodes_, node, &Measured::node)->range;
        if (answers >= 2 && range.high - range.low < quickest + kNarrowEnough) break;
    }
    co_return Unit{};
}

void NodeClocks::narrow(const Endpoint& node, ClockRange range, SteadyTime now) {
    constexpr int kDriftDivisor = 10'000;  // Two clocks drift apart by up to 100 ppm.
    const auto known = std::ranges::find(nodes_, node, &Measured::node);
    if (known == nodes_.end()) return nodes_.push_back({node, range, now});
    const Nanos drift = (now - known->at) / kDriftDivisor;
    const ClockRange before{known->range.low - drift, known->range.high + drift};
    // Otherwise the node's clock was set.
    if (before.overlaps(range)) range = {std::max(before.low, range.low), std::min(before.high, range.high)};
    *known = {node, range, now};
}

NodeClocks::Extremes NodeClocks::extremes(const ClockRange& latest, Nanos ours, Nanos spread) const {
    if (std::ranges::none_of(nodes_, [&](const Measured& one) { return one.range.overlaps(latest); }))
        return {latest, latest.low};
    const auto width_of = [](const Measured& one) { return one.range.high - one.range.low; };
    const auto widest_sharp = (2 * width_of(std::ranges::min(nodes_, {}, width_of))) + Millis(2);
    std::vector<ClockRange> ranges;
    for (const auto& one : nodes_) {
        if (width_of(one) <= widest_sharp) ranges.push_back(one.range);
    }
    std::ranges::sort(ranges, {}, [ours](const ClockRange& one) { return std::chrono::abs(one.low - ours); });
    const auto typical = ranges[(ranges.size() - 1) / 2];
    // A slow node counts only as far as it surely differs from the typical one.
    for (const auto& one : nodes_) {
        if (width_of(one) <= widest_sharp || one.range.overlaps(typical)) continue;
        const auto nearest = std::clamp(typical.low, one.range.low, one.range.high);
        ranges.push_back({nearest, nearest});
    }
    Extremes found{typical, typical.low};
    for (const auto& one : ranges) {
        if (!one.overlaps({typical.low - spread, typical.high + spread})) continue;
        found.fastest = {std::max(found.fastest.low, one.low), std::max(found.fastest.high, one.high)};
        found.slowest = std::min(found.slowest, one.low);
    }
    return found;
}

bool NodeClocks::differs_from(Nanos ours) const {
    return std::ranges::any_of(nodes_, [ours](const Measured& one) { return !one.range.overlaps({ours, ours}); });
}

}  // namespace penumbra::control
