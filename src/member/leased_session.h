#pragma once

#include <memory>

#include "cluster/session.h"
#include "proxy/forward/standing.h"

namespace penumbra::member {

/// A session for a leader's background work. It sends nothing without the lease of the present term, and fails with
/// Errc::unavailable instead. A leader that is cut off from its fleet but not from the clusters would otherwise go on
/// copying beside its successor.
std::unique_ptr<cluster::Session> leased_session(std::unique_ptr<cluster::Session> session,
                                                 std::shared_ptr<const proxy::Standing> standing);

}  // namespace penumbra::member
