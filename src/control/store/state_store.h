#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "control/model/adjustment.h"
#include "control/model/migration.h"
#include "control/model/ownership.h"
#include "control/model/workflow.h"
#include "control/store/checkpoint_row.h"
#include "control/store/history_records.h"
#include "control/store/routing_state.h"
#include "cql/names/keyspace_map.h"
#include "etcd/options.h"
#include "storage/disk_room.h"
#include "storage/state_directory.h"
#include "sync/evidence/observations.h"
#include "sync/rows/report.h"
#include "sync/throttle/job_pace.h"

namespace penumbra::control {

/// How long finished jobs and audit entries are kept. Zero keeps them forever.
struct Retention {
    Nanos jobs{0};
    Nanos audit{0};
    const Clock* clock = &Clock::system();
};

/// Where a state is: in the file state.db of a directory, or in etcd beside a directory that has the journal.
struct StatePlace {
    std::filesystem::path directory;
    std::optional<etcd::Options> etcd = {};
    bool journal_is_lost = false;  ///< etcd's state may be taken over without the journal that belongs to it
    /// Set by a fleet's leader, which has locked `directory` already. The store then takes over from any owner. It
    /// leaves doubts, outdated verifies and the copy of the RoutingState to the caller.
    std::shared_ptr<storage::StateDirectory> fleet_directory = {};
    Retention retention = {};
};
std::string to_string(const StatePlace& place);

/// What a process that died must find again: phases, epoch, finished work, audit. One process at a time has it.
/// It combines the stores of migrations, checkpoints, jobs and audit entries over one Backend: SQLite or etcd.
///
/// Every call is one transaction that is kept when it returns, so a kill between any two lines leaves what was before
/// or after it. Blocks, on etcd for some seconds at most: the coordinator calls it on its worker, one call at a time.
class StateStore {
  public:
    /// Makes the directory where it is missing. Errc::conflict when another process has it, or the name in etcd. Where
    /// the last process did not end in good order, every verify in it is outdated: requests that were under way may be
    /// on one cluster only.
    /// On a full etcd, open() and mark_interrupted() succeed. Other writes fail (etcd::is_full) until there is room.
    /// `locked` is the place's directory, if a single process has locked it already.
    static Result<StateStore> open(const StatePlace& place,
                                   const std::shared_ptr<storage::StateDirectory>& locked = {});
    static Result<StateStore> open(const std::filesystem::path& directory) { return open(StatePlace{directory}); }
    /// Takes all of a state into etcd, or back into its directory; both have that directory. Errc::conflict when `to`
    /// has a state. One that was cut off is taken up by the next call; until then neither place opens. The number of
    /// rows.
    static Result<std::size_t> move(const StatePlace& from, const StatePlace& to);
    /// Replaces the routing state in etcd and evicts its owner. Drops checkpoints, fails running jobs, puts shadowed
    /// migrations in doubt and adds an audit entry. The epoch and the ids never decrease, and the version rises. Does
    /// not touch the keys below fleet/. After an interruption the store does not open until the call is repeated.
    static Status rebuild(const etcd::Options& etcd, const RoutingState& state, WallMicros now);
    /// Calls `tell` once, on another thread, when another process has taken the state over (Errc::conflict) or etcd
    /// has gone back in time (Errc::corrupt). The store refuses every later write.
    void when_lost(const std::function<void(const Error&)>& tell);
    /// The migrations as they are in a directory that somebody else may have; changes nothing.
    static Result<std::vector<Migration>> peek(const std::filesystem::path& directory);
    StateStore(StateStore&&) noexcept;
    ~StateStore();

    const storage::StateDirectory& directory() const;
    /// Of the disk that the directory is on.
    storage::DiskRoom& disk();

    /// What holds for everything that no migration names, as the last process left it.
    struct Rest {
        std::optional<routing::Phase> phase;  ///< none: no process has served from this directory yet
        std::string tenant_column;
        WallMicros since = 0;  ///< since when it is in that phase
        routing::Epoch epoch{0};
        std::string keyspace_map = {};
    };
    Result<Rest> rest();
    /// The same of the process that begins. Another phase or column than before is stored under the next epoch; what is
    /// the same keeps `since` and the epoch. Errc::conflict: the migrations go by another column.
    /// `tenant_column` is routing::TenantColumns::text(). The caller checks a change of its rules.
    /// Another keyspace map is stored too, if check_keyspace_map() allows it.
    Result<Rest> begin(routing::Phase phase, std::string_view tenant_column, WallMicros now,
                       const cql::KeyspaceMap* keyspace_map = nullptr);

    Result<sync::Observations::Seen> observations();
    Status set_observations(const sync::Observations::Seen& seen);

    /// The texts in which rollouts keep their plans and progress, by name. An empty text removes one.
    Result<std::map<std::string, std::string>> rollout_notes();
    Status set_rollout_notes(const std::map<std::string, std::string>& notes);

    /// The same for the CleanupLog.
    Result<std::map<std::string, std::string>> cleanup_notes();
    Status set_cleanup_notes(const std::map<std::string, std::string>& notes);

    /// The texts of a UsageKeeper, by name. An empty text removes one. A failed write may leave some stored.
    Result<std::map<std::string, std::string>> usage_notes();
    Status set_usage_notes(const std::map<std::string, std::string>& notes);
    /// The same for the RoleLedger.
    Result<std::map<std::string, std::string>> role_notes();
    Status set_role_notes(const std::map<std::string, std::string>& notes);
    /// The text of the Takeovers.
    Result<std::string> takeovers();
    Status set_takeovers(std::string_view text);

    Result<Adjustments> adjustments();
    Status put_adjustment(const Adjustment& adjustment);
    Status remove_adjustment(const Adjustment& adjustment);

    Result<ClusterRecords> clusters();
    Status set_clusters(const ClusterRecords& records);
    /// The last one.
    Result<FailoverRecord> failover();
    /// Stores it under the next epoch.
    Result<routing::Epoch> set_failover(FailoverRecord record);
    Result<TableRecords> tables();
    /// A failed write may leave some stored.
    Status put_tables(const TableRecords& changed);
    Result<ServiceRecord> service();
    Status set_service(const ServiceRecord& record);

    Result<std::vector<Migration>> migrations();
    /// Gives it its id, which is never given out again, and the next epoch.
    Result<Migration> create(Migration migration);
    /// Its tenants and tables are others, from the epoch on that comes back.
    Result<routing::Epoch> set_scope(const Migration& migration);
    /// Stores all but their scopes, and skips those that are gone. A migration whose primary or shadowing has changed
    /// loses its checkpoints. One transaction takes about 100 rows, so a failure may leave some migrations stored.
    Status put(const std::vector<Migration>& migrations);
    /// The same for one migration, under the next epoch, which comes back.
    Result<routing::Epoch> advance(Migration migration);
    Result<routing::Epoch> remove(routing::ScopeId id);

    Result<std::uint64_t> begin_audit(const AuditEntry& entry);
    Status end_audit(const AuditEntry& entry);
    /// Adds the entry, unless `value` is that of the rule's last one. A rule without an entry has the empty value.
    Status audit_rule(const std::string& rule, const std::string& value, const AuditEntry& entry);
    /// Newest first. Without a migration: of all, and what belongs to none.
    Result<std::vector<AuditEntry>> audit(std::optional<std::string_view> migration, std::size_t limit);

    /// Stores the job, its pace and its migration together.
    Result<JobId> begin_job(const JobRecord& job, const Migration& migration, const sync::PaceOrder& pace = {});
    Status end_job(const JobRecord& job, const Migration& migration);
    /// The changes of a job's checkpoint, with the counts so far.
    Status add_portions(const std::vector<CheckpointRow>& portions, const JobRecord& counts,
                        const std::vector<CheckpointRow>& obsolete = {});
    /// The checkpoints of the scope's copy and verify.
    Result<std::vector<CheckpointRow>> portions(routing::ScopeId scope);
    Status forget_portions(routing::ScopeId scope);
    Result<std::optional<JobRecord>> job(JobId id);
    /// The newest of that kind.
    Result<std::optional<JobRecord>> last_job(routing::ScopeId scope, JobKind kind);
    Result<std::vector<JobRecord>> running_jobs();
    /// What an operator asked of a job that runs; forgotten when it ends.
    Status set_job_pace(JobId id, const sync::PaceOrder& order);
    Result<sync::PaceOrder> job_pace(JobId id);
    /// The last of each migration, newest first.
    Result<std::vector<JobRecord>> latest_jobs(std::size_t limit);

    /// Commands and jobs that a dead process left open are marked so. Copies stay running: they are taken up again.
    Status mark_interrupted(WallMicros now);

  private:
    struct State;
    explicit StateStore(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::control
