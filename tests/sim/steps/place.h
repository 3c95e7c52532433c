#pragma once

#include <string>

#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

/// Where an administrator sends a statement.
enum class Place : std::uint8_t { proxy, source, target, both };

inline Place place_of(routing::Side side) {
    return side == routing::Side::source ? Place::source : Place::target;
}

inline bool is_one_cluster(Place place) {
    return place == Place::source || place == Place::target;
}

/// Runs a statement past Penumbra, and leaves no remedy. A cluster may refuse it. Returns `place`, or the
/// other cluster if one of both has refused.
Place run_directly(World& world, Place place, const std::string& statement);

/// Runs a statement that can be repeated. If Penumbra does not acknowledge it, the administrator runs it on both
/// clusters. A cluster that may still lack it gets it with the remedies. Returns where it has run.
Place administer(World& world, Place place, const std::string& statement);

/// Penumbra has a minute to name a change that only one cluster has.
void await_notice();

}  // namespace penumbra::sim::rounds
