#include "member/clocks.h"

#include <algorithm>

namespace penumbra::member {

namespace {
/// A clock may be set at any time, and is believed to be where it was for at most so long.
constexpr Nanos kTrusted = Seconds(10);
}  // namespace

void Clocks::heard(fleet::MemberId from, Micros wall, SteadyTime now) {
    const Nanos offset = wall - now.time_since_epoch();
    auto& reading = readings_.try_emplace(from, Reading{offset, now}).first->second;
    if (offset >= reading.offset || now - reading.at >= kTrusted) reading = {offset, now};
}

Nanos Clocks::ahead(Micros own_wall, SteadyTime now) const {
    const Nanos own_offset = own_wall - now.time_since_epoch();
    Nanos furthest{0};
    for (const auto& [from, reading] : readings_) {
        // One that is gone gives out no timestamps any more.
        if (now - reading.at < 2 * kTrusted) furthest = std::max(furthest, reading.offset - own_offset);
    }
    return furthest;
}

}  // namespace penumbra::member
