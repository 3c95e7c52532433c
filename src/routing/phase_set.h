#pragma once

#include <array>
#include <cstdint>

#include "routing/phase.h"

namespace penumbra::routing {

/// Distinct phases, in the order in which they were first added.
class PhaseSet {
  public:
    using value_type = Phase;

    constexpr void add(Phase phase) {
        const auto bit = 1U << static_cast<unsigned>(phase);
        if ((seen_ & bit) == 0) phases_[size_++] = phase;
        seen_ |= bit;
    }
    constexpr const Phase* begin() const { return phases_.data(); }
    constexpr const Phase* end() const { return phases_.data() + size_; }
    constexpr std::size_t size() const { return size_; }

  private:
    std::array<Phase, kPhases.size()> phases_{};
    std::uint8_t size_ = 0;
    std::uint8_t seen_ = 0;
};

}  // namespace penumbra::routing
