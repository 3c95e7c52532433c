#pragma once

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// Requires that each acknowledged row or deletion of World::only_copies is still on a cluster, or that an undo log has
/// an entry for that row.
void check_only_copies(World& world);

}  // namespace penumbra::sim::rounds
