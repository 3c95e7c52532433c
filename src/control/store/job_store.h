#pragma once

#include <map>

#include "control/store/history_records.h"
#include "control/store/row_store.h"

namespace penumbra::control {

/// Copies and verifies. Running jobs are always in memory. Finished jobs are read on first use and then cached.
///
/// Notes index the running jobs.
class JobStore {
  public:
    explicit JobStore(RowStore& rows) : rows_(rows) {}

    /// Reads the running jobs. The batch removes the notes that a crash has left of ended ones.
    Status open(Batch& batch);

    Result<JobId> create(Batch& batch, JobRecord job);
    /// Does nothing if the job is gone.
    Status update(Batch& batch, JobId id, const std::function<void(JobRecord&)>& change);
    /// Removes at most `limit` jobs that ended before `cutoff`. Keeps the last copy and verify of each existing scope.
    Status prune(Batch& batch, WallMicros cutoff, std::size_t limit,
                 const std::function<bool(routing::ScopeId)>& exists);

    std::vector<JobRecord> running() const;
    Result<std::optional<JobRecord>> find(JobId id);
    Result<std::optional<JobRecord>> last(routing::ScopeId scope, JobKind kind);
    /// The last job of each scope, newest first.
    Result<std::vector<JobRecord>> latest(std::size_t limit);

  private:
    Status remember(const Rows& rows);
    Status load_all();
    void put(Batch& batch, const Rows& before, JobRecord job);

    RowStore& rows_;
    std::map<JobId, JobRecord, std::greater<>> jobs_;  // newest first
    bool has_all_ = false;
};

void fail_job(JobRecord& job, std::string_view why, WallMicros now);

}  // namespace penumbra::control
