#pragma once

#include <string>
#include <string_view>

#include "control/audit_log.h"
#include "control/cluster_lifecycle.h"
#include "control/commands/command_queue.h"
#include "control/coordinator_options.h"
#include "control/jobs/jobs.h"
#include "control/schema_adjuster.h"

namespace penumbra::control {

/// Checks and audits the commands that start, pace and stop jobs. Lives on the control shard.
class JobCommands {
  public:
    JobCommands(const CoordinatorOptions& options, Book& book, Jobs& jobs, const ReplayScopes& replay_scopes,
                CommandQueue& queue, AuditLog& audit, SchemaAdjuster& adjuster, const ClusterLifecycle& lifecycle)
        : options_(options),
          book_(book),
          jobs_(jobs),
          replay_scopes_(replay_scopes),
          queue_(queue),
          audit_(audit),
          adjuster_(adjuster),
          lifecycle_(lifecycle) {}

    Task<Result<JobView>> start(std::string name, JobKind kind, bool repair, PaceChange pace, std::string by,
                                RepairMandate mandate = RepairMandate::keep_newer, VerifyExtent extent = {});
    /// Why start() would refuse.
    Status check_start(const Migration& migration, JobKind kind, bool repair) const;
    Task<Result<JobView>> change_pace(JobId id, PaceChange change, std::string by);
    /// Returns once the job has ended. A job that had ended before is left as it is.
    Task<Result<JobView>> stop(JobId id, std::string by);
    /// See Jobs::wait().
    Task<Status> wait(routing::ScopeId scope, Deadline by) { return jobs_.wait(scope, by); }
    bool is_running(routing::ScopeId scope, JobId id) const {
        const auto job = jobs_.running(scope);
        return job && job->id == id;
    }
    Status check_no_cleanup(const Migration& migration) const { return jobs_.check_no_cleanup(migration); }

  private:
    /// `phase` is that of the migration when the command came.
    Status check_no_failover(const Migration& migration, routing::Phase phase) const;
    Task<void> record(const JobView& job, std::string_view command, std::string what, std::string by);

    const CoordinatorOptions& options_;
    Book& book_;
    Jobs& jobs_;
    const ReplayScopes& replay_scopes_;
    CommandQueue& queue_;
    AuditLog& audit_;
    SchemaAdjuster& adjuster_;
    const ClusterLifecycle& lifecycle_;
};

}  // namespace penumbra::control
