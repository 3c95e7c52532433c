#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/log.h"
#include "journal/journal.h"
#include "runtime/gate.h"
#include "sync/jobs/watched_scopes.h"
#include "sync/jobs/write_samples.h"

namespace penumbra::sync {

struct WriteAuditOptions {
    std::shared_ptr<WriteSamples> samples;
    /// Nothing unless the scope's shadow is proven whole, since only then a difference points at the write.
    std::function<std::optional<ReplayScope>(routing::ScopeId)> whole_scope;
    AskJournal ask_journal;
    /// Called with the row's key and the column that differs.
    std::function<void(const WriteSample&, const std::string& example)> differs;
    /// Appends a resync of the sample's row to the journal.
    std::function<Task<Result<journal::EntryId>>(const WriteSample&)> resync;
    /// See Sampler::compare().
    std::function<Task<Result<bool>>(routing::ScopeId, OwedResync)> compare_partition;
    std::shared_ptr<ReadBudget> budget = std::make_shared<ReadBudget>();
};

/// Finds statements that both clusters accept and execute differently. It compares the rows of sampled writes, one at a
/// time, and only reads. A difference counts if it lasts, is in a column that the statement writes, and is not newer
/// than the write. It also passes on the partitions of shadow reads. Lives on the background shard.
class WriteAudit {
  public:
    WriteAudit(WatchedClusters clusters, WriteAuditOptions options)
        : clusters_(clusters), options_(std::move(options)) {}
    WriteAudit(const WriteAudit&) = delete;

    void start();
    Task<void> stop();

  private:
    Task<void> run();
    /// The example of a difference; empty if the rows are equal.
    Task<Result<std::string>> compare(WriteSample* sample);
    Task<Status> judge_read(const WriteSample* sample);
    Task<void> report(const WriteSample* sample, std::string example);

    const WatchedClusters clusters_;
    const WriteAuditOptions options_;
    Log log_{"sync"};
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra::sync
