#pragma once

#include "control/store/history_records.h"
#include "control/store/row_store.h"

namespace penumbra::control {

/// The audit log. Entries of earlier processes are read on first use and then cached.
class AuditStore {
  public:
    explicit AuditStore(RowStore& rows) : rows_(rows), has_all_(!rows.routing().contains(kLastAuditId)) {}

    Result<std::uint64_t> begin(Batch& batch, AuditEntry entry);
    /// Stores the gates and the outcome.
    Status end(Batch& batch, const AuditEntry& entry);
    /// From now on, list() shows each existing entry without an outcome as interrupted. Reads and writes no entry.
    Status mark_interrupted();
    /// Removes at most `limit` entries from before `cutoff`, except commands that still run.
    Status prune(Batch& batch, WallMicros cutoff, std::size_t limit);
    /// Newest first.
    Result<std::vector<AuditEntry>> list(std::optional<std::string_view> migration, std::size_t limit);

  private:
    Status load_all();
    void put(Batch& batch, const Rows& before, AuditEntry entry);

    RowStore& rows_;
    std::map<std::uint64_t, AuditEntry, std::greater<>> entries_;  // newest first
    bool has_all_;
    std::uint64_t interrupted_through_ = 0;
};

}  // namespace penumbra::control
