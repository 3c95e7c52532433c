#pragma once

#include <string>

#include "sim/round/checkers.h"

namespace penumbra::sim::rounds {

/// Follows Penumbra's advice until the migration is in `target_only`. If it gets no further, the clusters must show an
/// obstacle that only an operator can remove. What Penumbra says is no excuse.
void finish_move(World& world, Checkers& checkers, const std::string& name);

}  // namespace penumbra::sim::rounds
