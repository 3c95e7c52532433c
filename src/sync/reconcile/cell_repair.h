#pragma once

#include <cstdint>
#include <optional>

#include "sync/reconcile/row_comparer.h"

namespace penumbra::sync {

/// Makes the cells and elements of the shadow's rows equal to the primary's.
class CellRepair {
  public:
    explicit CellRepair(RowComparer& rows) : rows_(rows), work_(rows.work) {}

    /// Writes at the primary's timestamps and deletes at the shadow's, which is safe while clients write. It saves what
    /// it removes for undo, and leaves lists, counters and cells from the future.
    Task<Status> repair_gently(ShapePtr shape, Suspects suspects);
    /// Call it before force(). What a gentle repair could not add is hidden by a tombstone, which this saves for undo.
    Task<Status> save_deletions(ShapePtr shape, Suspects suspects);
    /// Requires a hold. Writes above the timestamps that stand in the way, and repairs the row's lists.
    Task<Status> force(ShapePtr shape, Suspect* suspect);

  private:
    enum class Absences : std::uint8_t { all, hidden };

    WriteTimes times(const TableShape& shape, const RowKey& key) const;
    /// Call it when a missing row is written. If that is a key-only row, its TTL is not known.
    void note_guessed_marker(const TableShape& shape, const Suspect& suspect, const WriteTimes& at) const;
    /// The primary may lack a cell without having a tombstone, as after a TRUNCATE. A tombstone from the future would
    /// then hide later writes on the shadow alone, and no comparison can see a tombstone.
    bool may_delete_at(std::optional<std::int64_t> timestamp) const;
    void refuse_deletion(const TableShape& shape, const RowKey& key, const CellImage& cell);
    Task<Status> save_for_undo(ShapePtr shape, Suspects suspects);
    /// Saves that the shadow lacks these rows and cells. Returns the ids of their entries.
    Task<Result<std::vector<std::int64_t>>> save_absences(ShapePtr shape, Suspects suspects, Absences which);
    /// Calls find_expiries() for the rows whose collections or markers are about to be written.
    Task<Status> date_rows(ShapePtr shape, Suspects suspects);
    /// `now` is the timestamp of what has to win.
    Task<Status> force_at(ShapePtr shape, Suspect* suspect, std::int64_t now);
    Task<Status> remove_bare(ShapePtr shape, Suspect* suspect, std::int64_t now);

    RowComparer& rows_;
    Work& work_;
};

}  // namespace penumbra::sync
