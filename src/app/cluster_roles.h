#pragma once

#include <array>
#include <filesystem>
#include <functional>

#include "cluster/cluster.h"
#include "control/model/migration.h"
#include "control/store/known_clusters.h"
#include "routing/router.h"
#include "schema/owed_schema.h"

namespace penumbra::app {

/// What clients were told about a cluster when this state directory last reached it. Drivers reconnect with the
/// protocol version that they had, and the need for a password must not end with the cluster that asked for it.
cluster::Handshake remembered_handshake(const std::filesystem::path& directory, routing::Side side, bool has_login);

/// Decides which cluster answers logins, system tables and schema changes, and applies the operators' decisions about
/// clusters. Every proxy of a fleet has its own. Lives on the control shard.
class ClusterRoles {
  public:
    struct Dependencies {
        std::array<cluster::Cluster*, 2> clusters;
        control::KnownClusters& known;
        const schema::OwedSchema& pending_schema;
        std::filesystem::path directory;
        routing::Phase default_phase;
        bool has_login_map;
        std::function<control::ClusterRecords()> records;
        /// Whether the leader of the fleet has a role change pending for a cluster. False where the workflow runs.
        std::function<bool(routing::Side)> lacks_roles;
        std::function<routing::RouterPtr()> router;
        std::function<Task<void>()> publish;
    };

    explicit ClusterRoles(Dependencies with) : with_(std::move(with)) {}

    /// For the next router.
    routing::Availability choose(const routing::PhaseSet& migration_phases);
    /// Call it when `records` or `lacks_roles` has changed without a notification of the clusters.
    void wake() { changed_.notify(); }
    void start();
    Task<void> stop();

  private:
    /// A pool takes a moment to connect.
    static constexpr Nanos kMinorityGrace = Seconds(2);

    Task<void> run();
    Task<void> update();
    routing::Availability decide(const routing::PhaseSet& migration_phases);

    void remember_handshake(routing::Side side);
    void remember_nodes(routing::Side side);
    bool needs_stand_in(routing::Side side) const;
    bool lacks_changes(routing::Side side) const;
    /// Whether a failover has left this cluster as the primary of everything, and it can check every login. Its
    /// roles may then have changed without the other cluster, which would accept the old passwords.
    bool has_taken_over(routing::Side side) const;

    const Dependencies with_;
    control::ClusterRecords records_;
    routing::Availability chosen_;
    std::optional<SteadyTime> minority_since_;  ///< Most nodes of the default primary are down.
    std::array<std::optional<cluster::Handshake>, 2> remembered_;
    std::array<std::string, 2> stored_nodes_;
    Notifier changed_;
    Log log_{"penumbra"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::app
