#pragma once

#include <vector>

#include "sync/io/work.h"
#include "sync/jobs/watched_scopes.h"

namespace penumbra::sync {

/// Decides for every comparison outside a job whether rows of one scope really differ. It only reads. One call of
/// confirm() at a time.
class Confirmer {
  public:
    Confirmer(const WatchedClusters& clusters, routing::ScopeId id, const ReplayScope& scope, WorkOptions options,
              const AskJournal& ask_journal, StopSignal& stop);

    Work& work() { return work_; }
    /// Whether the journal has a write that may explain a difference of this row.
    bool is_pending(const TableShape& shape, const RowKey& key) const;
    /// The same without the rejected writes, which the shadow will not get by itself.
    bool may_change(const TableShape& shape, const RowKey& key) const;
    /// Waits for the requests and the pending writes of the row.
    Task<Status> settle(ShapePtr shape, RowKey key);
    /// Reads the rows until they stand still. The report has their differences. Errc::conflict if a pending write may
    /// explain those.
    Task<Result<Report>> confirm(ShapePtr shape, std::vector<RowKey> keys);

  private:
    Work work_;
    const routing::Side copied_side_;
};

}  // namespace penumbra::sync
