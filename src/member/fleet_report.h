#pragma once

#include "control/model/fleet_status.h"
#include "member/membership.h"

namespace penumbra::member {

/// `own_down`: the clusters that this proxy cannot reach.
control::FleetStatus fleet_status(Membership& membership, const StoreLink& store,
                                  const std::vector<routing::Side>& own_down);

}  // namespace penumbra::member
