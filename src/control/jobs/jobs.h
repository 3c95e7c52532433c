#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "control/model/others.h"
#include "control/model/surroundings.h"
#include "control/monitors/table_watch.h"
#include "control/store/book.h"
#include "runtime/gate.h"

namespace penumbra::control {

/// A job and where it stands.
struct JobView {
    JobRecord record;
    sync::Progress progress;
    sync::PaceOrder pace = {};  ///< of one that runs
};

/// What an operator changes of a job's pace; what is not said stays.
struct PaceChange {
    std::optional<bool> paused;
    std::optional<std::uint64_t> rows_per_second;  ///< see sync::PaceOrder
    std::optional<std::uint64_t> parallelism;

    sync::PaceOrder after(sync::PaceOrder order) const;
};

/// How much a verify reads.
struct VerifyExtent {
    /// Below 1, only this share of the partitions is compared. Such a verify opens no gate.
    double sample = 1;
    bool restarts = false;  ///< ignores the checkpoint of an interrupted verify
    bool skips_proven_rows = false;
};

/// "running, at most 500 rows a second": for the log and the audit.
std::string to_text(const sync::PaceOrder& order);

/// Copies, verifies and cleanups: at most one per migration, each a Mover on the background shard. Lives on the control
/// shard; their checkpoints are stored up to twice a second. A copy resumes after a restart. The next copy or verify
/// resumes one that failed or was stopped.
class Jobs {
  public:
    /// Makes durable what a job's rows depend on after a crash. The argument says whether the job repairs.
    using StoreEvidence = std::function<Task<Status>(bool)>;

    /// `on_copied` is called when a copy has ended, before the job is seen to be done. `store_evidence` is awaited
    /// before a job's progress or result is stored.
    Jobs(Book& book, const TableWatch& tables, Shard& background, MakeMover make_mover,
         routing::TenantColumns tenant_column, std::function<void()> on_copied, StoreEvidence store_evidence,
         OwedWrites& owed, const Others* others);
    ~Jobs();
    Jobs(const Jobs&) = delete;

    /// Called when a running verify has found differences, which makes its shadow unknown.
    void on_differences(std::function<void(routing::ScopeId)> listener) { on_differences_ = std::move(listener); }

    /// The caller has checked that the phase has room for it and that none is running. `audit` is the command's entry,
    /// whose reason follows the job's number. It is `started` until the job ends.
    Task<Result<JobView>> start(Migration migration, JobKind kind, bool repair, PaceChange pace, RepairMandate mandate,
                                VerifyExtent extent, AuditEntry audit);
    /// The caller has checked the same. It goes on from the checkpoint of a cleanup that was stopped.
    Task<Result<JobView>> start_cleanup(Migration migration, WallMicros timestamp, std::vector<std::string> kept_tables,
                                        PaceChange pace, AuditEntry audit);
    /// A copy or cleanup that a dead process left running.
    Task<Status> resume(JobRecord record);
    /// Takes effect within a moment, and outlives a restart. Errc::conflict: it does not run.
    Task<Result<JobView>> change_pace(JobId id, PaceChange change);
    std::optional<JobRecord> running(routing::ScopeId scope) const;
    /// Errc::conflict while any job of the migration runs.
    Status check_idle(const Migration& migration) const;
    /// Errc::conflict while a cleanup of the migration runs.
    Status check_no_cleanup(const Migration& migration) const;
    /// The only view with Progress::tables. They are kept in memory for the last jobs that ended.
    Task<Result<JobView>> view(JobId id);
    /// The last of each migration, newest first.
    Task<Result<std::vector<JobView>>> latest(std::size_t limit);
    /// The one that runs now.
    std::optional<JobView> at_work(routing::ScopeId scope) const;
    /// What the last copy of a scope did not bring, and why: for people. Empty: nothing is known of it.
    Task<std::string> left_by_copy(routing::ScopeId scope);
    /// Returns when the migration has no job any more; Errc::timeout when it did not end in time.
    Task<Status> stop(routing::ScopeId scope, Deadline by);
    /// The same, but lets the job run to its end.
    Task<Status> wait(routing::ScopeId scope, Deadline by);
    /// Notified when running() no longer returns a job.
    const Notifier& ended() const { return ended_; }
    /// Does not wait. The job stores no more progress: the direction of the migration is about to change.
    void request_stop(routing::ScopeId scope);
    /// The process ends: movers stop, copies stay marked as running.
    Task<void> stop_all();

  private:
    struct Running;
    using RunningPtr = std::shared_ptr<Running>;

    static Task<Result<sync::Report>> drive(RunningPtr job, MakeMover make, MoverOrder order);
    /// Stores the job with the event of its migration, and launches it.
    Task<Result<JobView>> begin(RunningPtr job, std::optional<Event> event);
    /// Waits until the job may write, and loads the checkpoints of one that resumes.
    Task<Status> prepare(RunningPtr job, MoverOrder* order);
    /// Writes outside the journal that could still change a job's rows.
    struct AwaitedWrites {
        std::string_view name;
        const Notifier* changed = nullptr;  ///< the wait may end when this is notified, or at `until`
        Deadline until;
    };
    std::optional<AwaitedWrites> awaited_writes(const MoverOrder& order) const;
    /// A copy or verify selects rows by the tenant column of the present schema. It would skip a disputed table, and
    /// then prove the shadow whole.
    Status check_no_dispute(const JobRecord& job) const;
    static Task<void> run(Jobs* self, RunningPtr job, MoverOrder order);
    static Task<void> flush_loop(Jobs* self, RunningPtr job);
    /// Stores the counts, and the checkpoint unless the job is complete.
    Task<void> flush(RunningPtr job, bool is_complete);
    Task<void> finish(RunningPtr job, Result<sync::Report> report);
    void launch(RunningPtr job, Migration migration);
    void request_stop(const RunningPtr& job);
    static sync::Progress progress(const Running& job);
    static JobView view_of(const Running& job);
    static JobView view_of(JobRecord ended);

    Book& book_;
    const TableWatch& tables_;
    Shard& background_;
    MakeMover make_mover_;
    routing::TenantColumns tenant_column_;
    std::function<void()> on_copied_;
    StoreEvidence store_evidence_;
    std::function<void(routing::ScopeId)> on_differences_;
    OwedWrites& owed_;
    const Others* const others_;  ///< null without a fleet
    Log log_{"jobs"};
    Gate gate_;
    std::map<routing::ScopeId, RunningPtr> running_;
    Notifier ended_;
    /// Until then, a job's counter or list write that the shadow did not confirm may still be applied.
    std::map<routing::ScopeId, SteadyTime> unsettled_until_;
    std::deque<std::pair<JobId, std::vector<sync::TableProgress>>> ended_tables_;  ///< newest first
};

}  // namespace penumbra::control
