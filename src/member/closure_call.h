#pragma once

#include <vector>

#include "member/membership.h"
#include "member/store_link.h"
#include "routing/closures.h"

namespace penumbra::member {

/// Succeeds once etcd lists these tables as closed, and every other member has read that and routes by it. It waits
/// for the removal of a member that is down. The leader calls it before it acknowledges a pending schema change.
Task<Status> await_closures(Membership* membership, StoreLink* store, std::vector<routing::ClosedTable> tables);

}  // namespace penumbra::member
