#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sync/io/neighbours.h"
#include "sync/io/work.h"

namespace penumbra::sync {

inline bool is_key_only(const RowKey& key, const RowImage& row) {
    return !key.is_static && row.cells.empty() && row.wholes.empty();
}

/// Tells RowWatch about key-only rows. See KeyOnlyRows::add() for the result.
std::vector<RowKey> record_key_only(const Evidence& evidence, routing::ScopeId scope, const TableShape& shape,
                                    std::vector<RowKey> keys);

/// Markers of rows that were copied: their beginning, and their end.
///
/// No SELECT shows whether a row has a marker, nor its time and TTL, so what copies and resyncs write is a guess
/// (plan_writes). The source has no guesses from before WorkOptions::source_known_until: it was the primary. What
/// clients wrote since is the same on both clusters. So a row that is its key alone on the target, and is not on the
/// source, has a guessed marker that should have ended: the source's had a TTL, or the row never had one and went with
/// its last cell.
///
/// The row is saved for undo, and then deleted at the lowest time that does it. If the target is the primary, that time
/// is at most Pair::unknown_timestamp, and the WriteGuard has to confirm the proof. A client's later write wins, also
/// where clients count milliseconds for microseconds. Lives on the shard of the work.
class RowMarkers {
  public:
    explicit RowMarkers(Work& work) : work_(work) {}

    /// For a copy: writes rows that are their key alone to the shadow, each at the lowest time at which it is there.
    Task<Status> begin(ShapePtr shape, std::vector<RowKey> keys);
    /// For a copy, before it writes these rows, while WorkOptions::has_gaps. The INSERT of a row may be in a gap, and a
    /// deletion before it would hide the copy's marker. A row that was written since shadowing began, and of which the
    /// shadow has no current cell, therefore gets the marker that a resync would give it.
    Task<Status> fill_gaps(ShapePtr shape, const std::vector<RowItem>* rows);

    /// Whether nothing but such a marker can be what keeps these two from being equal.
    bool may_have_ended(const TableShape& shape, const RowKey& key, const std::optional<RowImage>& primary,
                        const std::optional<RowImage>& shadow) const;
    /// Whether a row that is its key alone is on one cluster only. It may be about to end there as well: each cluster
    /// counts its TTL from when it took the write.
    static bool may_end_soon(const std::optional<RowImage>& primary, const std::optional<RowImage>& shadow);

    /// What became of the keys of end().
    struct Ends {
        std::vector<RowKey> ended;
        std::vector<RowKey> changed;  ///< the source has the row after all, or the target's has cells
        std::vector<RowKey> newer;    ///< the target's marker is too new to be a guess
        std::vector<RowKey> waiting;  ///< because of `obstacle`
        std::string obstacle;
    };
    /// Deletes rows on the target that were read there as key-only rows, unless the source has them. A row waits for
    /// its own pending writes, and for no others. `keys` are in the table's order.
    Task<Result<Ends>> end(ShapePtr shape, std::vector<RowKey> keys);

  private:
    Task<Status> fill_gap(ShapePtr shape, const RowKey* key, const CellImage* earliest);
    /// `keys` without those that the shadow has.
    Task<Result<std::vector<RowKey>>> missing(ShapePtr shape, std::vector<RowKey> keys);
    // The steps of end(). Each moves the keys that must not be deleted to `ends`.
    Task<Status> await_writes(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends);
    Task<Status> confirm_absence(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends);
    /// `read_at` is the wall clock, in microseconds, from before the source was read. Nothing if all keys must wait.
    Task<Result<std::optional<WritePurpose>>> authorize(ShapePtr shape, std::int64_t read_at, std::vector<RowKey>* keys,
                                                        Ends* ends);
    Task<Status> delete_at(ShapePtr shape, WritePurpose purpose, std::int64_t timestamp, std::vector<RowKey>* keys,
                           Ends* ends);
    Task<Status> save_for_undo(ShapePtr shape, const std::vector<RowKey>* keys);
    bool is_source_primary() const { return work_.pair.primary == routing::Side::source; }
    /// False: the table was emptied on the source alone, so that a missing row says nothing.
    Task<Result<bool>> source_remembers(ShapePtr shape);
    Task<Result<std::optional<std::int64_t>>> truncated_at(Requester* side, const ShapePtr& shape);

    Work& work_;
    std::map<std::string, bool> remembers_;
    Density density_ = Density::dense;
};

}  // namespace penumbra::sync
