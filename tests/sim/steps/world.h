#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/application/application.h"
#include "sim/steps/disturbances.h"
#include "sim/steps/habits.h"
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

/// What only one cluster has of an excused partition. Penumbra may replace it only after it has saved it.
struct OnlyCopy {
    std::set<int> rows = {};
    std::set<int> deleted_rows = {};  ///< one cluster still has them
    /// The primary has lost writes and this cluster has all, so it must not change before an operator says so.
    std::optional<routing::Side> whole_on = {};

    bool empty() const { return rows.empty() && deleted_rows.empty() && !whole_on; }
};

/// Null if no migration of that view has the partition.
const MigrationView* owner_in(const View& view, const Partition& partition);

/// With Feature::cold_table. It is larger than a page of a scan, is never written, and has no model.
inline const std::string kColdTable = "archive";
/// The table of the clients that are never quiet. It has no model.
inline const std::string kBusyTable = "feeds";
/// Another team's keyspace on the target.
inline const std::string kForeignKeyspace = "payroll";

/// The target builds an index or a view in up to this time.
inline constexpr Seconds kLongestBuild{20};
/// A replica gets a hint after this time.
inline constexpr Seconds kHintDelay{2};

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

    /// Starts the proxies that have exited by themselves. An exit without a fault is a violation.
    void supervise();
    /// Asks Penumbra for its view. Returns false, and keeps the old one, if it does not answer.
    bool refresh();
    /// Runs a command of the operator, notes it and counts it. `proxy` is as in Deployment::run().
    CommandResult command(const Words& words, Nanos patience = Seconds(40), const Deployment::Proxy* proxy = nullptr);
    /// Puts that round trip between all proxies and a cluster.
    void set_distance(routing::Side side, Nanos distance);
    /// Applies a function of sim/os/network.h to the links between all proxies and a cluster.
    void change_links(routing::Side side, void (*change)(Host proxy, Host node));
    /// Writes a row past Penumbra. The model follows if that cluster is the row's authority.
    void write_directly(routing::Side side, Partition& partition, const Mutation& mutation);
    /// Stops judging the partition until it is right again. `name` is an entry of excuses.toml.
    void excuse(Partition& partition, std::string_view name);
    /// The same after a loss of writes. What one cluster still has must stay there, or in the undo log.
    void excuse_gap(Partition& partition, std::string_view name);
    /// Whether the cluster holds the partition as the model does.
    bool is_right_on(routing::Side side, const Partition& partition);
    /// Whether equal values may still differ in a TTL, a timestamp or a tombstone that a later read depends on.
    bool may_hide_times(const Partition& partition) const;
    /// A fault can have made the clusters differ in any partition, so a verify may find that.
    void explain_differences();
    /// An operator's command, or the loss of a whole disk, lets Penumbra read every table.
    void allow_scans();
    /// The operator makes on both clusters the changes that only one has.
    void apply_remedies();
    /// The cluster is gone for good. The other one may have the only copy of rows that it no longer serves.
    void give_up(routing::Side side);
    /// Whether the target serves the partition, and lacks the DROP of a column that the source has applied.
    bool keeps_dropped_column(const Partition& partition);
    /// The ids of the partition's rows on one cluster.
    std::set<int> rows_on(routing::Side side, const Partition& partition);

    /// The content of kDecoyKeyspace. Any change of a table replaces its TablePtr.
    struct Decoy {
        ByName<TablePtr> tables;
        std::string rows;
    };
    Decoy decoy();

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
    Nanos supervised_at{};  ///< an exit may have happened at any time since

    // What steps leave for later steps and for the checkers.
    int migrations_created = 0;
    bool has_backup = false;
    std::optional<routing::Side> retired;
    bool is_superseded = false;      ///< another site has taken the deployment's tables, so the round ends
    std::optional<Nanos> thawed_at;  ///< the end of a proxy's last long freeze
    std::set<routing::Side> rebuilt;
    bool has_lost_tombstones = false;  ///< a cluster has returned without its last writes
    bool has_lost_disk = false;        ///< of a proxy, with its pending schema changes
    bool is_restoring = false;         ///< `undo restore` runs, which may change an authority
    bool has_default_ttls = false;     ///< a table has or had one
    bool has_drifted_node = false;
    bool has_rebooted_proxy = false;
    std::optional<Nanos> proxy_restarted_at;
    std::optional<EtcdStore> etcd_snapshot;
    std::array<Snapshot, 2> older_files;  ///< by Side; taken since the last change of the schema
    std::vector<StrayRow> strays;
    std::map<Partition*, int> strays_on_suspects;      ///< another writer's row while the primary may have lost writes
    std::map<const Partition*, OnlyCopy> only_copies;  ///< see excuse_gap()
    /// Excused partitions in a gap that a failover has listed, if the journal can exceed its quota.
    std::set<const Partition*> in_listed_gap;
    std::set<const Partition*> may_differ;     ///< since a fault, until both clusters are right again
    std::set<const Partition*> ever_differed;  ///< so a repair or a new copy may have other timestamps
    std::set<const Partition*> ever_excused;
    std::set<const Partition*> truncated_with_late_writes;  ///< until its excuse ends
    std::set<const Partition*> copied_without_record;       ///< by a migration that a restored state had not begun
    Nanos scans_allowed_at{};
    std::optional<Nanos> etcd_restarted_at;
    std::optional<Nanos> worker_lost_at;  ///< during a copy
    std::optional<Nanos> connections_dropped_at;
    std::int64_t cleaned_until = 0;  ///< the wall clock after the last `cleanup`, in microseconds
    Habits habits;
    std::array<Words, 2> role_statements;  ///< by Side; a rebuilt cluster needs them again
    std::vector<std::function<void()>> remedies;
    std::set<std::string> users_with_remedies;  ///< the remedies may change their rights
    int client_restarts = 0;                    ///< how often the operator has restarted the busy clients
    Decoy first_decoy;

    /// Gives the user the source's hash on the target, unless only one cluster accepts this password. Two salts would
    /// close users_ready until the user logs in.
    void share_hash(const Login& login);

  private:
    void create_users();
    void skew_clusters(Dice dice);
    void create_side_tables();
    void create_decoy();
    bool succeeds_directly(const Partition& partition, const Request& request, const Login* login, Nanos began);
    bool excuse_writes_at_risk();

    std::set<std::string> seen_at_risk_;
};

}  // namespace penumbra::sim::rounds
