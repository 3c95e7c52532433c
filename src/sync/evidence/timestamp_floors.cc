#include "sync/evidence/timestamp_floors.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/capacities.h"

namespace penumbra::sync {

namespace {

constexpr std::int64_t kSecond = 1'000'000;
/// A driver may hold a request for this long after it has given it a timestamp.
constexpr auto kLeastLag = 2 * kSecond;
constexpr auto kHighestFloor = 2 * TimestampFloors::kMostSkew;
static_assert(kHighestFloor < RisingTimestamp::kMostAhead);
/// The shape of a stray timestamp that holds for every slot.
constexpr std::string_view kAllSlots = "all";

/// Nothing is known of a time that is far ahead, since the clock has been set back.
std::int64_t time_in(const std::atomic<std::int64_t>& stored, std::int64_t now) {
    const auto time = stored.load();
    return time > now + RisingTimestamp::kMostAhead ? 0 : time;
}

std::int64_t number_in(const Observation& observation) {
    std::int64_t number = 0;
    std::from_chars(observation.shape.data(), observation.shape.data() + observation.shape.size(), number);
    return number;
}

}  // namespace

void TimestampFloors::recall(std::int64_t now) {
    for (const auto& [observation, at] : observations_->of_table(Observation::Kind::clock_lead, {}, {})) {
        if (at / kPeriod + 1 >= now / kPeriod) lead_.raise(std::min(number_in(observation) * kSecond, kMostSkew), now);
    }
    for (const auto side : routing::kSides) {
        auto& strays = strays_[static_cast<std::size_t>(side)];
        for (const auto& [observation, timestamp] : observations_->of_table(Observation::stray_on(side), {}, {})) {
            if (timestamp > now + kMostSkew) continue;
            if (observation.shape == kAllSlots) {
                strays.of_all.lift(timestamp, now);
            } else {
                const auto slot = static_cast<std::size_t>(number_in(observation)) % TimestampSlots::kSlots;
                strays.slots.lift_slot(slot, timestamp, now);
            }
            strays.latest.lift(timestamp, now);
            highest_.lift(timestamp, now);
        }
    }
}

void TimestampFloors::record_strays(std::uint64_t epoch, std::int64_t now) {
    if (recorded_epoch_.exchange(epoch) == epoch) return;
    for (const auto side : routing::kSides) {
        const auto kind = Observation::stray_on(side);
        observations_->erase_if([kind](const Observation& one) { return one.kind == kind; });
        if (!has_strays(side, now)) continue;
        std::vector<std::pair<std::int64_t, std::size_t>> recent;
        for (std::size_t at = 0; at < TimestampSlots::kSlots; ++at) {
            const auto timestamp = on(side).slots.of_slot(at, now);
            if (timestamp > now - kMostSkew) recent.emplace_back(timestamp, at);
        }
        std::ranges::sort(recent, std::greater());
        auto of_all = on(side).of_all.get(now);
        const auto most = std::min(capacities().recorded_strays, capacities().observations_per_kind - 1);
        if (recent.size() > most) {
            of_all = std::max(of_all, recent[most].first);
            recent.resize(most);
        }
        if (of_all > now - kMostSkew) observations_->add({kind, {}, {}, std::string(kAllSlots)}, of_all);
        for (const auto& [timestamp, at] : recent) observations_->add({kind, {}, {}, std::to_string(at)}, timestamp);
    }
}

void TimestampFloors::see(std::int64_t timestamp, std::int64_t now) {
    if (timestamp < now - kLeastLag && timestamp >= now - kMostSkew) lag_.raise(now - timestamp, now);
    if (timestamp <= now || timestamp > now + kMostSkew) return;
    const auto ahead = timestamp - now;
    // Synchronized clocks must not cause a write of the state.
    if (ahead / kSecond <= lead_.raise(ahead, now) / kSecond) return;
    observations_->add({Observation::Kind::clock_lead, {}, {}, std::to_string(ahead / kSecond + 1)}, now);
}

std::int64_t TimestampFloors::RecentMaximum::raise(std::int64_t value, std::int64_t now) {
    const auto period = now / kPeriod;
    const auto packed = (period << kValueBits) | value;
    auto& stored = packed_[static_cast<std::size_t>(period % 2)];
    auto before = stored.load();
    while ((before >> kValueBits != period || before < packed) && !stored.compare_exchange_weak(before, packed)) {
    }
    return before >> kValueBits == period ? before - (period << kValueBits) : 0;
}

std::int64_t TimestampFloors::RecentMaximum::get(std::int64_t now) const {
    std::int64_t greatest = 0;
    for (const auto& stored : packed_) {
        const auto packed = stored.load();
        const auto period = packed >> kValueBits;
        if (period + 1 >= now / kPeriod) greatest = std::max(greatest, packed - (period << kValueBits));
    }
    return greatest;
}

Micros TimestampFloors::switch_delay(routing::Side side, std::int64_t shadow_since, std::int64_t now) const {
    const auto lag = lag_.get(now);
    if (lag == 0) return Micros(0);
    return Micros(std::max(std::min(on(side).latest.get(now) + lag, shadow_since + kMostSkew), now) - now);
}

void TimestampFloors::raise(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t now) {
    timestamp = std::min(timestamp, now + kHighestFloor);
    if (token) {
        floors_.lift(*token, timestamp, now);
    } else {
        of_all_.lift(timestamp, now);
    }
    highest_.lift(timestamp, now);
}

std::int64_t TimestampFloors::highest(std::int64_t shadow_since, std::int64_t now) const {
    return std::max(highest_.get(now), std::max(shadow_since, time_in(began_at_, now)) + lead(now));
}

bool TimestampFloors::is_below(std::optional<cql::Token> token, std::int64_t timestamp, std::int64_t shadow_since,
                               std::int64_t now) const {
    // Most writes are above every floor, and their slot would be a cache miss.
    if (timestamp <= highest_.stored()) {
        if (const auto floor = of_all_.get(now); floor > 0 && timestamp <= floor) return true;
        if (token && floors_.reaches(*token, timestamp, now)) return true;
    }
    return shadow_since > 0 && timestamp < std::max(shadow_since, time_in(began_at_, now)) + lead(now);
}

void TimestampFloors::add_stray(routing::Side side, cql::Token token, std::int64_t timestamp, std::int64_t now) {
    if (timestamp > now + kMostSkew) return;
    auto& strays = strays_[static_cast<std::size_t>(side)];
    strays.slots.lift(token, timestamp, now);
    strays.latest.lift(timestamp, now);
    highest_.lift(timestamp, now);
}

void TimestampFloors::pass_stray(routing::Side from, cql::Token token, std::int64_t timestamp, std::int64_t now) {
    if (!has_strays(from, now)) return;
    const auto stray = std::min(timestamp, std::max(on(from).of_all.get(now), on(from).slots.of(token, now)));
    if (stray > now - kMostSkew) add_stray(routing::other(from), token, stray, now);
}

bool TimestampFloors::is_below_stray(routing::Side side, cql::Token token, std::int64_t timestamp,
                                     std::int64_t now) const {
    if (timestamp < now - kMostSkew || timestamp > now + RisingTimestamp::kMostAhead) return false;
    // A driver's retry of the failed write has the same timestamp, and passes.
    if (on(side).slots.reaches(token, timestamp + 1, now)) return true;
    if (timestamp >= on(side).of_all.get(now)) return false;
    count_exceeded(Capacity::recorded_strays);
    return true;
}

}  // namespace penumbra::sync
