#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/application/application.h"
#include "sim/steps/disturbances.h"
#include "sim/world/deployment.h"
#include "sim/world/site.h"
#include "sim/world/view.h"

namespace penumbra::sim::rounds {

/// A row that another writer put on a shadow, so that a repair saves it for `penumbra undo`.
struct StrayRow {
    Partition* partition;
    Mutation mutation;
    std::string value;  ///< its id, which no other row has
    Nanos written_at;

    /// A later write of the application wins over the restored row.
    bool may_be_deleted() const { return partition->was_deleted_since(written_at); }
};

/// The target builds an index or a view in up to this time.
inline constexpr Seconds kLongestBuild{20};

/// Everything of one round. Steps change it, and checkers look into it.
class World {
  public:
    /// Starts the clusters and fills the source. Penumbra does not run yet.
    World(const Features& features, Dice& dice, History& history);

    Site& site(routing::Side side) { return side == routing::Side::source ? source_ : target_; }
    /// By Penumbra's last view.
    const MigrationView* owner_of(const Partition& partition) const;
    routing::Side authority_of(const Partition& partition) const;
    std::vector<Partition*> partitions_of(const std::string& migration);

    /// Asks Penumbra for its view. Returns false, and keeps the old one, if it does not answer.
    bool refresh();
    /// Runs a command of the operator, notes it and counts it.
    CommandResult command(const Words& words, Nanos patience = Seconds(40));
    /// Puts that round trip between all proxies and a cluster.
    void set_distance(routing::Side side, Nanos distance);
    /// Applies a function of sim/os/network.h to the links between all proxies and a cluster.
    void change_links(routing::Side side, void (*change)(Host proxy, Host node));
    /// Writes a row past Penumbra. The model follows if that cluster is the row's authority.
    void write_directly(routing::Side side, Partition& partition, const Mutation& mutation);
    /// Stops judging the partition. `why` is a fault that Penumbra does not promise to survive.
    void excuse(Partition& partition, const std::string& why);
    /// The same after a failover that lost writes. Its rows must still exist on one of the clusters.
    void excuse_gap(Partition& partition, const std::string& why);
    /// The cluster is gone for good. The other one may have the only copy of rows that it no longer serves.
    void give_up(routing::Side side);
    /// The ids of the partition's rows on one cluster.
    std::set<int> rows_on(routing::Side side, const Partition& partition);

    const Features features;
    History& history;
    Application application;
    Disturbances disturbances;

  private:
    Site source_;
    Site target_;

  public:
    Deployment deployment;
    Session session;     ///< of the steps and the checkers
    Nanos round_trip{};  ///< to the distant cluster
    View view;
    bool is_view_fresh = false;

    // What steps leave for later steps and for the checkers.
    int migrations_created = 0;
    bool has_backup = false;
    std::optional<routing::Side> retired;
    bool is_cluster_rebuilt = false;
    bool has_lost_tombstones = false;  ///< a cluster has returned without its last writes
    bool has_lost_disk = false;        ///< of a proxy, with its pending schema changes
    bool is_restoring = false;         ///< `undo restore` runs, which may change an authority
    std::optional<EtcdStore> etcd_snapshot;
    std::array<Snapshot, 2> older_files;  ///< by Side; taken since the last change of the schema
    std::vector<StrayRow> strays;
    std::map<const Partition*, std::set<int>> only_copies;  ///< see excuse_gap()
};

}  // namespace penumbra::sim::rounds
