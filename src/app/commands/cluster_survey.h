#pragma once

#include "app/settings/settings.h"
#include "base/result.h"
#include "cluster/cluster.h"
#include "cluster/topology.h"
#include "control/checks/grant_script.h"
#include "control/model/surroundings.h"
#include "control/roles/role_catalog.h"
#include "cql/schema/schema.h"
#include "routing/phase.h"
#include "runtime/endpoint.h"

namespace penumbra::app {

/// The nodes and the schema of a cluster at one moment. Neither is null.
struct ClusterSurvey {
    cluster::TopologyPtr topology;
    cql::SchemaPtr schema;
    Nanos round_trip{0};
    Result<control::RoleCatalog> roles = control::RoleCatalog();
    std::vector<control::ClusterStatus::Down> down = {};         ///< of the local data centre
    Result<control::GrantFacts> grants = control::GrantFacts();  ///< read only WithGrants::yes
};

enum class WithGrants : std::uint8_t { no, yes };

/// Connects as `penumbra serve` would, reads the system tables and disconnects. Blocks the calling thread.
Result<ClusterSurvey> survey_cluster(const Settings& settings, routing::Side side,
                                     WithGrants with_grants = WithGrants::no);

/// What Penumbra's user may do on the cluster. `session` has that user's login.
Task<Result<cluster::OwnRights>> own_rights_on(cluster::Cluster* asked, cluster::Session* session, Deadline by);

/// The address of this host from which the kernel would reach `peer`. Sends no packet. The port has no meaning.
Result<Endpoint> local_address_towards(const Endpoint& peer);

}  // namespace penumbra::app
