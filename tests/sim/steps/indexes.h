#pragma once

#include <thread>

#include <fmt/format.h>

#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

inline bool can_index(World& world, const AppTable& table) {
    return world.features.has(Feature::views) && table.columns == Columns::plain && !table.has_index;
}

/// The application waits for the build, as it would on one cluster.
inline void create_index(World& world, Dice& /*dice*/, AppTable& table) {
    const auto statement = fmt::format("CREATE INDEX {}_n ON {} (n)", table.name, table.full_name());
    if (!world.session.change_schema(table, statement)) return;
    std::this_thread::sleep_for(kLongestBuild);
    table.has_index = true;
}

}  // namespace penumbra::sim::rounds
