#include "control/checks/distance.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/link.h"

namespace penumbra::control {

namespace {

std::string round_trip_text(Nanos time) {
    const auto millis = std::chrono::duration<double, std::milli>(time).count();
    return millis < 10 ? fmt::format("{:.1f} ms", millis) : fmt::format("{:.0f} ms", millis);
}

}  // namespace

bool Distance::is_far() const {
    return std::max(source, target) >= cluster::Link::kFar;
}

std::string Distance::describe() const {
    const auto measured =
        fmt::format("round trip: source {}, target {}", round_trip_text(source), round_trip_text(target));
    if (!is_far()) return measured + "; no phase adds more than a few milliseconds to a request";
    // A list or counter change goes to the shadow after the primary. A conditional write may be read back in between.
    const auto both = [this](Nanos primary) {
        return fmt::format("a read {}, a write {}, a list or counter change {}, a conditional write up to {}",
                           round_trip_text(primary), round_trip_text(std::max(source, target)),
                           round_trip_text(source + target), round_trip_text(source + target + primary));
    };
    return fmt::format(
        "{0}. Time on the links in source_only and shadow_async: a request {1}. In shadow_sync: {2}. In "
        "target_primary: {3}. In target_only: a request {4}",
        measured, round_trip_text(source), both(source), both(target), round_trip_text(target));
}

}  // namespace penumbra::control
