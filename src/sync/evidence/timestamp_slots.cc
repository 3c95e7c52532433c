#include "sync/evidence/timestamp_slots.h"

#include <algorithm>

#include "base/capacities.h"

namespace penumbra::sync {

namespace {

/// The other 53 bits hold microseconds until the year 2255.
constexpr unsigned kFingerprintBits = 11;
constexpr std::uint64_t kFingerprintMask = (1U << kFingerprintBits) - 1;

std::size_t slot_of(cql::Token token) {
    return static_cast<std::uint64_t>(token.value()) % TimestampSlots::kSlots;
}

std::uint64_t fingerprint_of(cql::Token token) {
    return (static_cast<std::uint64_t>(token.value()) / TimestampSlots::kSlots) & kFingerprintMask;
}

std::int64_t timestamp_in(std::uint64_t packed, std::int64_t now) {
    const auto timestamp = static_cast<std::int64_t>(packed >> kFingerprintBits);
    return timestamp > now + RisingTimestamp::kMostAhead ? 0 : timestamp;
}

std::int64_t own_timestamp(std::uint64_t packed, cql::Token token, std::int64_t now) {
    return (packed & kFingerprintMask) == fingerprint_of(token) ? timestamp_in(packed, now) : 0;
}

}  // namespace

void RisingTimestamp::lift(std::int64_t timestamp, std::int64_t now) {
    auto before = value_.load();
    while ((before < timestamp || before > now + kMostAhead) && !value_.compare_exchange_weak(before, timestamp)) {
    }
}

void TimestampSlots::lift(cql::Token token, std::int64_t timestamp, std::int64_t now) {
    if (timestamp <= 0) return;
    auto& slot = slots_[slot_of(token)];
    const auto fingerprint = fingerprint_of(token);
    const auto packed = (static_cast<std::uint64_t>(timestamp) << kFingerprintBits) | fingerprint;
    auto before = slot.last.load();
    do {
        const auto known = timestamp_in(before, now);
        // This comes before the exchange, and of() reads in the opposite order. So no reader misses the value.
        if ((before & kFingerprintMask) != fingerprint) {
            slot.displaced.lift(known, now);
        } else if (known >= timestamp) {
            return;
        }
    } while (!slot.last.compare_exchange_weak(before, packed));
}

std::int64_t TimestampSlots::of(cql::Token token, std::int64_t now) const {
    const auto& slot = slots_[slot_of(token)];
    const auto own = own_timestamp(slot.last.load(), token, now);
    return std::max(own, slot.displaced.get(now));
}

bool TimestampSlots::reaches(cql::Token token, std::int64_t timestamp, std::int64_t now) const {
    timestamp = std::max<std::int64_t>(timestamp, 1);  // An empty slot has 0.
    if (of(token, now) < timestamp) return false;
    if (own_timestamp(slots_[slot_of(token)].last.load(), token, now) < timestamp)
        count_exceeded(Capacity::timestamp_slots);
    return true;
}

void TimestampSlots::lift_slot(std::size_t slot, std::int64_t timestamp, std::int64_t now) {
    slots_.at(slot).displaced.lift(timestamp, now);
}

std::int64_t TimestampSlots::of_slot(std::size_t slot, std::int64_t now) const {
    const auto last = timestamp_in(slots_.at(slot).last.load(), now);
    return std::max(last, slots_.at(slot).displaced.get(now));
}

}  // namespace penumbra::sync
