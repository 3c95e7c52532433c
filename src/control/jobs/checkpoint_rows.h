#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "control/model/migration.h"
#include "control/store/checkpoint_row.h"
#include "sync/scan/checkpoint.h"

namespace penumbra::control {

/// Translates between a job's checkpoint and its stored rows, and tracks which rows are stored. Pure.
///
/// | keyspace column | tenant column | meaning |
/// |---|---|---|
/// | `KS` | empty | a copied token range |
/// | `verify-START:KS` | empty | a token range that was equal in the verify of that start time |
/// | `copy:KS`, `verify-START:KS` | `rows N` | the rows in the checkpoint |
/// | `copy:KS`, `verify-START:KS` | `after KEY CLUSTERING...` | in hex: a partition is done up to this row |
class CheckpointRows {
  public:
    CheckpointRows() = default;
    /// `stored` has all rows of the scope. Those of earlier verifies become obsolete.
    CheckpointRows(JobKind kind, std::optional<WallMicros> verify_started_at, const std::vector<CheckpointRow>& stored);

    /// Skips a row that it cannot read. That part of the table is then scanned again.
    sync::Checkpoint::Tables decode() const;
    /// Starts a new verify, whose checkpoint is empty.
    void restart_verify(WallMicros started_at);

    struct Changes {
        std::vector<CheckpointRow> added, obsolete;
        bool empty() const { return added.empty() && obsolete.empty(); }
    };
    Changes changes_for(const sync::Checkpoint::Tables& tables) const;
    void mark_stored(const Changes& changes);

  private:
    std::set<CheckpointRow> encode(const sync::Checkpoint::Tables& tables) const;

    std::string range_prefix_, note_prefix_;
    std::set<CheckpointRow> stored_;
};

}  // namespace penumbra::control
