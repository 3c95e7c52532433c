#pragma once

#include "base/clock.h"
#include "cluster/session.h"
#include "runtime/endpoint.h"
#include "runtime/task.h"

namespace penumbra::schema {

/// Waits until `node` reports one schema version for itself and all peers. Returns false at the deadline.
/// Ask the node that made the change: another one may still report that all agree on the old version.
Task<bool> await_agreement(cluster::Session* session, Endpoint node, Deadline by);

}  // namespace penumbra::schema
