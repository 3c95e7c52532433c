#pragma once

#include "base/clock.h"
#include "cluster/session.h"
#include "cluster/topology.h"
#include "runtime/endpoint.h"
#include "runtime/task.h"

namespace penumbra::schema {

/// Waits until `node` reports one schema version for itself and all peers. Returns false at the deadline.
/// Ask the node that made the change: another one may still report that all agree on the old version.
Task<bool> await_agreement(cluster::Session* session, Endpoint node, Deadline by);

/// Waits a few seconds at most until the local nodes that respond have one schema version, each by its own account.
/// Call it between a change and Cluster::schema_as_of(), which asks a node that may not have heard of the change.
Task<void> await_spread(cluster::Session* session, cluster::TopologyPtr topology);

}  // namespace penumbra::schema
