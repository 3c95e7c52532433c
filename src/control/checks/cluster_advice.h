#pragma once

#include <set>
#include <string>
#include <vector>

#include "control/model/surroundings.h"
#include "cql/schema/schema.h"
#include "routing/phase.h"

/// What `penumbra init`, `check` and `status` say about the way to the nodes, and about what the target holds.
/// Each text names the setting that helps, and has no final full stop. Pure.
namespace penumbra::control {

/// `down` are the local nodes that have no connection.
std::vector<std::string> node_advice(routing::Side side, const cluster::Topology& topology,
                                     std::vector<ClusterStatus::Down> down);

/// `held` are tables of the target that did not come through Penumbra, or that have such rows.
std::vector<std::string> target_advice(const cql::Schema& source, const std::vector<const cql::Table*>& held);

/// A text for each of the keyspaces of which `shadow` has fewer replicas in its local data centre than `primary`.
std::vector<std::string> fewer_replicas(const ClusterView& primary, const ClusterView& shadow,
                                        const std::set<std::string>& keyspaces);

}  // namespace penumbra::control
