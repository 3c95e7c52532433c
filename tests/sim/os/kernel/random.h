#pragma once

#include <cstdint>

namespace penumbra::sim::kernel {

/// SplitMix64. The distributions of the standard library differ between implementations, so they are not used.
class Random {
  public:
    explicit Random(std::uint64_t seed) : state_(seed) {}

    std::uint64_t next() {
        auto mixed = state_ += 0x9e3779b97f4a7c15;
        mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
        mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
        return mixed ^ (mixed >> 31);
    }
    std::uint64_t below(std::uint64_t bound) { return next() % bound; }
    bool one_in(std::uint64_t cases) { return below(cases) == 0; }

  private:
    std::uint64_t state_;
};

}  // namespace penumbra::sim::kernel
