#pragma once

#include "control/store/state_store.h"
#include "fleet/record.h"

namespace penumbra::member {

/// The id belongs to the directory, so it is the same after a restart.
Result<fleet::MemberId> member_id(const storage::StateDirectory& directory);

enum class FleetActivity : std::uint8_t {
    absent,   ///< etcd has no fleet's record, or its state has moved away or is incomplete
    stopped,  ///< no proxy renews its lease
    running,  ///< also if proxies wait for a rebuild
};
/// Blocks.
Result<FleetActivity> look_for_fleet(const etcd::Options& etcd);
/// Fails if a move of the state from etcd into `place.directory` would leave a running proxy or a journal behind.
/// Blocks.
Status check_fleet_has_stopped(const control::StatePlace& place);

/// A fleet begins with the state and the journal of the single process that had the directory of `self`.
fleet::Record first_record(const control::RoutingState& state, fleet::MemberId self);

/// For a single process that has opened its state. It changes phases without a fleet's record, so a record that an
/// earlier fleet has left would return tenants to a cluster that they left. This removes it. Blocks.
Status dissolve_fleet(const control::StatePlace& place);
/// For a fleet's proxy that starts. If its directory has dissolved a fleet, it writes a first record that supersedes
/// the copies on the other proxies' disks. Blocks.
Status found_fleet_again(const control::StatePlace& place, fleet::MemberId self);

}  // namespace penumbra::member
