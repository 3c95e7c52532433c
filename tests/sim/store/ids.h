#pragma once

#include <cstdint>

#include "cql/types/uuid.h"

namespace penumbra::sim {

/// The unique values that a server makes up, determined by a seed.
class Ids {
  public:
    explicit Ids(std::uint64_t seed) : seed_(mix(seed)) {}

    /// Greater than every earlier result.
    std::int64_t sequence() { return ++count_; }
    std::uint64_t random() { return mix(seed_ + static_cast<std::uint64_t>(sequence()) * kGoldenRatio); }
    cql::Uuid random_uuid() {
        const auto high = random();
        return cql::Uuid::random(high, random());
    }
    /// Two results of the same microsecond sort in the order of the calls.
    cql::Uuid time_uuid(std::int64_t micros) {
        last_ticks_ = micros == last_micros_ ? last_ticks_ + 1 : micros * 10;
        last_micros_ = micros;
        return cql::Uuid::timed(last_ticks_, random());
    }

  private:
    static constexpr std::uint64_t kGoldenRatio = 0x9E3779B97F4A7C15;
    /// The output function of SplitMix64.
    static std::uint64_t mix(std::uint64_t x) {
        x = (x ^ (x >> 30U)) * 0xBF58476D1CE4E5B9;
        x = (x ^ (x >> 27U)) * 0x94D049BB133111EB;
        return x ^ (x >> 31U);
    }

    std::uint64_t seed_;
    std::int64_t count_ = 0;
    std::int64_t last_micros_ = 0;
    std::int64_t last_ticks_ = 0;
};

}  // namespace penumbra::sim
