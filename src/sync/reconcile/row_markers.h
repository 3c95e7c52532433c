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

/// Tells RowWatch and the gates about key-only rows. See KeyOnlyRows::add() for the result.
std::vector<RowKey> record_key_only(const Evidence& evidence, routing::ScopeId scope, const TableShape& shape,
                                    std::vector<RowKey> keys, std::optional<KeyOnlyRows::Guess> guess = std::nullopt);

/// Markers of rows that were copied: their beginning, and their end.
///
/// No SELECT shows whether a row has a marker, nor its time and TTL. What copies and repairs write is a guess, unless
/// find_expiries() has read it. The guesses are on WorkOptions::copied_side, unless KeyOnlyRows knows better. What
/// clients wrote since is the same on both clusters. So a key-only row that only the cluster with the guess has should
/// have ended: the original had a TTL, or the row never had a marker and went with its last cell.
///
/// The row is saved for undo, and then deleted at the lowest time that does it. On the primary, that time is at most
/// that of the guess. The WriteGuard has to confirm the proof, unless a verify deletes on the shadow. A client's later
/// write wins, also where clients count milliseconds for microseconds. Lives on the shard of the work.
class RowMarkers {
  public:
    explicit RowMarkers(Work& work) : work_(work) {}

    /// Records that the shadow gets guessed markers for these rows. See KeyOnlyRows::Guess for `timestamp`.
    void record_guesses(const TableShape& shape, std::vector<RowKey> keys, std::int64_t timestamp = 0) const;

    /// Whether the primary has shown when the row's original marker ends.
    bool is_read(const TableShape& shape, const RowKey& key, const RowImage& row) const;
    /// False if every copied marker of the table has the TTL of its original.
    bool may_have_guesses(const TableShape& shape) const;

    /// For a copy: writes rows that are their key alone to the shadow, each at the lowest time at which it is there.
    Task<Status> begin(ShapePtr shape, std::vector<RowItem> rows);
    /// For a copy, before it writes these rows, while WorkOptions::has_gaps. The INSERT of a row may be in a gap, and a
    /// deletion before it would hide the copy's marker. A row that was written since shadowing began, and of which the
    /// shadow has no current cell, therefore gets the marker that a resync would give it.
    Task<Status> fill_gaps(ShapePtr shape, const std::vector<RowItem>* rows);

    /// The cluster on which nothing but such a marker keeps these two from being equal.
    std::optional<routing::Side> may_have_ended(const TableShape& shape, const RowKey& key,
                                                const std::optional<RowImage>& primary,
                                                const std::optional<RowImage>& shadow) const;
    /// Whether a row that only this cluster has may be a guess, in a table whose markers expire. A repair that copied
    /// it would give both clusters a row that never ends.
    bool has_probably_expired(const TableShape& shape, const RowKey& key, routing::Side on) const;
    /// Whether a row that is its key alone is on one cluster only. It may be about to end there as well: each cluster
    /// counts its TTL from when it took the write.
    static bool may_end_soon(const std::optional<RowImage>& primary, const std::optional<RowImage>& shadow);

    /// Whether a key-only row that only this cluster has may have expired on the other one. It only reads.
    Task<Result<bool>> may_have_outlived(ShapePtr shape, const RowKey* key, routing::Side on,
                                         routing::Side copied_side);

    /// What became of the keys of end().
    struct Ends {
        std::vector<RowKey> ended;
        std::vector<RowKey> changed;  ///< the other cluster has the row after all, or a client has changed it
        std::vector<RowKey> newer;    ///< the marker is too new to be a guess
        std::vector<RowKey> waiting;  ///< because of `obstacle`
        std::string obstacle;
        bool is_truncated = false;  ///< the table was emptied only on the other cluster
    };
    /// Deletes rows that were read as key-only rows on that cluster, unless the other one has them. A row waits for its
    /// own pending writes, and for no others. `keys` are in the table's order.
    Task<Result<Ends>> end(ShapePtr shape, std::vector<RowKey> keys, routing::Side on);

  private:
    Task<Status> fill_gap(ShapePtr shape, const RowItem* row, const CellImage* earliest);
    /// `keys` without those that the shadow has.
    Task<Result<std::vector<RowKey>>> missing(ShapePtr shape, std::vector<RowKey> keys);
    // The steps of end(). Each moves the keys that must not be deleted to `ends`.
    void leave_interrupted(const TableShape& shape, std::vector<RowKey>& keys, Ends& ends) const;
    Task<Status> await_writes(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends);
    Task<Status> confirm_absence(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends);
    Task<Status> confirm_presence(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends);
    /// `read_at` is the wall clock, in microseconds, from before the other cluster was read. Nothing if all keys wait.
    Task<Result<std::optional<WritePurpose>>> authorize(ShapePtr shape, std::int64_t read_at, std::vector<RowKey>* keys,
                                                        Ends* ends);
    Task<Status> delete_at(ShapePtr shape, WritePurpose purpose, std::size_t attempt, std::vector<RowKey>* keys,
                           Ends* ends);
    /// The timestamp of that attempt to delete the row: see marker_times().
    std::int64_t deletion_time(const TableShape& shape, const RowKey& key, std::size_t attempt) const;
    Task<Status> save_for_undo(ShapePtr shape, const std::vector<RowKey>* keys);
    bool is_on_primary() const { return on_ == work_.pair.primary; }
    bool may_be_guess(const TableShape& shape, const RowKey& key, routing::Side side) const;
    /// False: the table was emptied on the other cluster alone since it was last read, so a missing row says nothing.
    Task<Result<bool>> other_remembers(ShapePtr shape);
    Task<Result<std::optional<std::int64_t>>> truncated_at(Requester* side, const ShapePtr& shape);

    Work& work_;
    routing::Side on_ = routing::Side::target;  ///< of the end() that runs
    std::map<std::pair<routing::Side, std::string>, bool> remembers_;
    Density density_ = Density::dense;
};

}  // namespace penumbra::sync
