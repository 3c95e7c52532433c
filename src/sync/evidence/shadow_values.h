#pragma once

#include <vector>

#include "sync/evidence/undo_log.h"
#include "sync/rows/row_diff.h"

/// What a repair would take from the shadow. Pure.
namespace penumbra::sync {

/// Whether the shadow's value is newer than the primary's. That points to a lost journal or a writer that bypasses the
/// proxy. A value that the primary lacks is newer if it was written at or after `since`. A hidden time counts as newer
/// on the source, where applications used to write. On the target such a value is left from a cancelled move.
bool is_newer_on_shadow(const CellDifference& difference, const RowImage& shadow, std::int64_t since,
                        routing::Side cluster);

/// The undo entries for all that a repair of these differences deletes or overwrites on the shadow. The timestamp of
/// an element is a guess if it is at most `guessed_until`. Its entry gets none, because the guess is later than the
/// original and would restore an element that has expired.
Result<std::vector<UndoEntry>> undo_entries(const TableShape& shape, const RowKey& key, const RowImage& shadow,
                                            const std::vector<CellDifference>& differences, routing::Side cluster,
                                            std::optional<std::int64_t> guessed_until = {});

/// The undo entries for all that it adds there. Each removes the primary's row or value, and no later one.
Result<std::vector<UndoEntry>> absence_entries(const TableShape& shape, const RowKey& key, const RowImage& primary,
                                               const std::vector<CellDifference>& differences, routing::Side cluster);

}  // namespace penumbra::sync
