#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/capacities.h"

namespace penumbra {

/// What has exceeded each capacity since this object was made.
class Excess {
  public:
    std::uint64_t of(Capacity capacity) const {
        const auto at = static_cast<std::size_t>(capacity);
        return exceeded_counts().at(at).second - before_.at(at).second;
    }

  private:
    std::vector<std::pair<std::string_view, std::uint64_t>> before_ = exceeded_counts();
};

}  // namespace penumbra
