#pragma once

#include <cstdint>
#include <iterator>

#include "base/assert.h"
#include "base/clock.h"

namespace penumbra::sim::rounds {

/// Seeded choices (SplitMix64). The distributions of the standard library differ between its implementations.
class Dice {
  public:
    explicit Dice(std::uint64_t seed) : state_(seed) {}

    std::uint64_t next() {
        auto mixed = state_ += 0x9E3779B97F4A7C15;
        mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
        return mixed ^ (mixed >> 31);
    }
    std::size_t below(std::size_t count) {
        ASSERT(count > 0);
        return next() % count;
    }
    /// Includes both ends.
    int between(int low, int high) { return low + static_cast<int>(below(high - low + 1)); }
    Nanos between(Nanos low, Nanos high) { return low + Nanos(below((high - low).count() + 1)); }
    bool percent(int chance) { return between(0, 99) < chance; }

    template <class Range>
    decltype(auto) pick(Range&& range) {
        return *std::next(std::begin(range), static_cast<std::ptrdiff_t>(below(std::size(range))));
    }
    template <class T>
    T pick(std::initializer_list<T> values) {
        return values.begin()[below(values.size())];
    }

  private:
    std::uint64_t state_;
};

}  // namespace penumbra::sim::rounds
