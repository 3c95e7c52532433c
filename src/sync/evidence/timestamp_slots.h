#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "cql/types/token.h"

namespace penumbra::sync {

/// A timestamp that never falls, unless it is from a clock that has been set back since. Any thread.
class RisingTimestamp {
  public:
    /// A value that is further ahead of the clock no longer counts.
    static constexpr std::int64_t kMostAhead = 240'000'000;

    std::int64_t get(std::int64_t now) const {
        const auto value = value_.load();
        return value > now + kMostAhead ? 0 : value;
    }
    /// Also a value that no longer counts.
    std::int64_t stored() const { return value_.load(); }
    void lift(std::int64_t timestamp, std::int64_t now);

  private:
    std::atomic<std::int64_t> value_{0};
};

/// The latest timestamp of each partition, in fixed memory and without a lock. An answer may be too high, and is never
/// too low.
///
/// Partitions share slots. A slot keeps its last partition apart by a fingerprint of the token. A timestamp counts for
/// all partitions of the slot only when another partition has displaced it. Any thread.
class TimestampSlots {
  public:
    static constexpr std::size_t kSlots = 32768;

    void lift(cql::Token token, std::int64_t timestamp, std::int64_t now);
    std::int64_t of(cql::Token token, std::int64_t now) const;
    /// Whether of() is at least `timestamp`. A yes that rests only on a displaced timestamp is counted.
    bool reaches(cql::Token token, std::int64_t timestamp, std::int64_t now) const;

    /// These two are for all partitions of a slot.
    void lift_slot(std::size_t slot, std::int64_t timestamp, std::int64_t now);
    std::int64_t of_slot(std::size_t slot, std::int64_t now) const;

  private:
    struct Slot {
        std::atomic<std::uint64_t> last{0};  ///< the timestamp, above the fingerprint
        RisingTimestamp displaced;
    };

    std::array<Slot, kSlots> slots_;
};

}  // namespace penumbra::sync
