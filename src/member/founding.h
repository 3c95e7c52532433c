#pragma once

#include "control/store/state_store.h"
#include "fleet/record.h"

namespace penumbra::member {

/// A fleet begins with the state and the journal of the single process that had the directory of `self`.
fleet::Record first_record(const control::RoutingState& state, fleet::MemberId self);

/// For a single process that has opened its state. It changes phases without a fleet's record, so a record that an
/// earlier fleet has left would return tenants to a cluster that they left. This removes it. Blocks.
Status dissolve_fleet(const control::StatePlace& place);
/// For a fleet's proxy that starts. If its directory has dissolved a fleet, it writes a first record that supersedes
/// the copies on the other proxies' disks. Blocks.
Status found_fleet_again(const control::StatePlace& place, fleet::MemberId self);

}  // namespace penumbra::member
