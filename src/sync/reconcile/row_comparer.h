#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sync/io/work.h"
#include "sync/rows/row_diff.h"
#include "sync/rows/row_writes.h"

namespace penumbra::sync {

enum class Fix : std::uint8_t { report, repair };

/// Expiry instants that are nearer to each other count as equal, and what expires within it is not looked at: both
/// clusters count whole seconds of their own clocks, and are read at slightly different moments.
inline constexpr Seconds kExpiryTolerance{5};

/// A row that may differ, as it was last read from each cluster.
struct Suspect {
    RowKey key;
    std::optional<RowImage> primary, shadow;
    std::optional<RowImage> earlier;  ///< the shadow at the first read
    std::uint64_t reported = 0;
    /// Of a row that is its key alone on one cluster, and may be about to expire there as well.
    enum class End : std::uint8_t { unknown, awaited, did_not_come } end = End::unknown;
    std::map<std::size_t, std::int64_t> doubts = {};  ///< by list: ListChanger::doubt() when a hold was given up
    std::map<std::string, std::int64_t> saved = {};   ///< the statements that the undo log has, with their ids
    bool is_refused = false;                          ///< the shadow refused a write of the last gentle repair
    /// The primary's cells at that repair. They are kept only while the primary may have lost writes.
    std::vector<CellImage> written_cells = {};
};
using Suspects = std::shared_ptr<std::vector<Suspect>>;

/// Nothing of them is read yet.
Suspects suspects_of(std::vector<RowKey> keys);
/// An absent row has no columns.
const RowImage& image_or_nothing(const std::optional<RowImage>& image);
/// The row as the journal names it.
OwedResync resync_of(const TableShape& shape, const RowKey& key);
std::vector<OwedResync> resyncs_of(const TableShape& shape, const std::vector<Suspect>& suspects);
/// The narrowest range that has them all. There is at least one.
TokenRange token_span(const std::vector<Suspect>& suspects);

/// Reads suspects from both clusters, compares them and reports their differences. It writes nothing.
class RowComparer {
  public:
    RowComparer(Work& of, Fix mode, Seconds expiry_tolerance = kExpiryTolerance)
        : work(of), tolerance(expiry_tolerance), fix(mode) {}

    Work& work;
    const Seconds tolerance;
    const Fix fix;

    Task<Status> read_primary(const ShapePtr& shape, const Suspects& rows) { return read(shape, *rows, {&work.from}); }
    Task<Status> read_shadow(const ShapePtr& shape, const Suspects& rows) { return read(shape, *rows, {&work.to}); }
    Task<Status> read_shadow_row(const ShapePtr& shape, const RowKey* key, std::optional<RowImage>* into) {
        return read_row(shape, &work.to, key, into, level_of(*shape));
    }
    /// The two reads are consistent only while writes to these partitions are held.
    Task<Status> read_both(const ShapePtr& shape, const Suspects& rows) {
        return read(shape, *rows, {&work.from, &work.to});
    }
    /// These two take rows that stand beside one another: see read_neighbours().
    Task<Status> read_neighbouring(ShapePtr shape, Suspects suspects);
    Task<Status> read_shadow_neighbours(const ShapePtr& shape, const Suspects& rows) {
        return read_together(shape, rows, &work.to);
    }
    /// Reads the primary and leaves the suspects as they are.
    Task<Result<std::vector<std::optional<RowImage>>>> primary_again(ShapePtr shape, Suspects suspects);
    /// Work::settle() for these rows.
    Task<Status> settle(ShapePtr shape, Suspects suspects);
    /// Call it before the primary is read for a repair. The holder must not call Work::settle(): a verify waits there
    /// for resyncs, and those wait for the lock.
    [[nodiscard]] RangeLock::Guard lock_rows(const TableShape& shape, const Suspects& suspects) const;

    /// `now` is in seconds.
    std::vector<CellDifference> compare(const TableShape& shape, const RowImage* primary, const RowImage* shadow,
                                        std::int64_t now) const;
    std::vector<CellDifference> differences_of(const TableShape& shape, const Suspect& suspect) const;
    /// Compares two reads of one cluster.
    bool same(const TableShape& shape, const std::optional<RowImage>& one, const std::optional<RowImage>& other) const;
    void report(const TableShape& shape, Suspect& suspect, const std::vector<CellDifference>& differences);

    /// Whether the replay will resync the row, so that a job leaves it alone.
    bool is_left_to_replay(const TableShape& shape, const Suspect& suspect) const;
    /// WorkOptions::is_undecided of a row of which the shadow has something that the primary lacks. Call it before the
    /// last read of the primary, which then sees a write that arrived meanwhile.
    bool is_undecided(const TableShape& shape, const Suspect& suspect) const;
    /// WorkOptions::treatment within the limit of the LossGuard.
    Treatment treatment_of(const TableShape& shape, const Suspect& suspect) const;
    /// Every repair passes it after its read of the primary. A job loses the rows whose treatment forbids the repair.
    /// A resync fails with held_back() if the primary may have lost writes of one.
    Task<Status> keep_repairable(ShapePtr shape, Suspects suspects);

  private:
    bool is_newer(const TableShape& shape, const Suspect& suspect, const CellDifference& difference) const;
    /// The consistency for rows of this table, if it is not the work's.
    std::optional<cql::Consistency> level_of(const TableShape& shape) const;
    std::optional<RowImage>& image_on(const Requester* side, Suspect& suspect) const {
        return side == &work.from ? suspect.primary : suspect.shadow;
    }
    /// Reads each row by itself. The suspects must outlive the task.
    Task<Status> read(const ShapePtr& shape, std::vector<Suspect>& suspects, std::initializer_list<Requester*> sides);
    Task<Status> read_together(ShapePtr shape, Suspects suspects, Requester* side);
};

}  // namespace penumbra::sync
