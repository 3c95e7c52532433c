#include "sync/evidence/timestamp_floors.h"

#include <algorithm>

namespace penumbra::sync {

namespace {

constexpr auto kHighestFloor = 2 * TimestampFloors::kMostSkew;

/// A floor that is too far ahead comes from a clock that has been set back since. It no longer counts.
std::int64_t floor_in(const std::atomic<std::int64_t>& stored, std::int64_t now) {
    const auto floor = stored.load();
    return floor > now + 2 * kHighestFloor ? 0 : floor;
}

void lift(std::atomic<std::int64_t>& stored, std::int64_t timestamp, std::int64_t now) {
    auto before = stored.load();
    while (floor_in(stored, now) < timestamp && !stored.compare_exchange_weak(before, timestamp)) {
    }
}

}  // namespace

void TimestampFloors::see(std::int64_t timestamp, std::int64_t now) {
    if (timestamp <= now || timestamp > now + kMostSkew) return;
    const auto period = now / kPeriod;
    const auto packed = (period << kLeadBits) | (timestamp - now);
    auto& stored = leads_[static_cast<std::size_t>(period % 2)];
    auto before = stored.load();
    while ((before >> kLeadBits != period || before < packed) && !stored.compare_exchange_weak(before, packed)) {
    }
}

std::int64_t TimestampFloors::lead(std::int64_t now) const {
    std::int64_t greatest = 0;
    for (const auto& stored : leads_) {
        const auto packed = stored.load();
        const auto period = packed >> kLeadBits;
        if (period + 1 >= now / kPeriod) greatest = std::max(greatest, packed - (period << kLeadBits));
    }
    return greatest;
}

void TimestampFloors::raise(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t now) {
    timestamp = std::min(timestamp, now + kHighestFloor);
    lift(token ? floors_[slot(*token)] : of_all_, timestamp, now);
}

bool TimestampFloors::is_below(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t shadow_since,
                               std::int64_t now) const {
    const auto floor = std::max(floor_in(of_all_, now), token ? floor_in(floors_[slot(*token)], now) : 0);
    if (floor > 0 && timestamp <= floor) return true;
    return shadow_since > 0 && timestamp < std::max(shadow_since, floor_in(began_at_, now)) + lead(now);
}

void TimestampFloors::add_stray(routing::Side side, cql::Token token, std::int64_t timestamp, std::int64_t now) {
    if (timestamp > now + kMostSkew) return;
    auto& strays = strays_[static_cast<std::size_t>(side)];
    lift(strays.slots[slot(token)], timestamp, now);
    lift(strays.latest, timestamp, now);
}

bool TimestampFloors::is_below_stray(routing::Side side, cql::Token token, std::int64_t timestamp,
                                     std::int64_t now) const {
    // A driver's retry of the failed write has the same timestamp, and passes.
    return timestamp >= now - kMostSkew && timestamp < floor_in(on(side).slots[slot(token)], now);
}

}  // namespace penumbra::sync
