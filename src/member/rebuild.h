#pragma once

#include <filesystem>
#include <optional>

#include "base/result.h"
#include "control/store/routing_state.h"
#include "etcd/options.h"

namespace penumbra::member {

/// Rebuilds a fleet's keys and its state from the newest copy that its proxies have uploaded, or that `data` has.
/// Without `force` it requires a copy of every member, and copies with one history. Can be repeated after an error.
/// Returns nothing if there is no copy of a fleet.
Result<std::optional<control::RoutingState>> rebuild_fleet(const etcd::Options& etcd, const std::filesystem::path& data,
                                                           bool force);

}  // namespace penumbra::member
