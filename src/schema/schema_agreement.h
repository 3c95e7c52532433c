#pragma once

#include "base/clock.h"
#include "cluster/session.h"
#include "cluster/topology.h"
#include "runtime/task.h"

namespace penumbra::schema {

/// Waits until the nodes that coordinate requests have one schema version, each by its own account. It does not wait
/// for a node that is down, and warns if the others still differ after `patience`. Returns whether all nodes agree.
/// Call it between a change and Cluster::schema_as_of(), which asks a node that may not have heard of the change.
Task<bool> await_agreement(cluster::Session* session, cluster::TopologyPtr topology, Nanos patience = Seconds(5));

}  // namespace penumbra::schema
