#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/row_markers.h"
#include "sync/reconcile/work.h"
#include "sync/rows/row_diff.h"
#include "sync/rows/row_writes.h"

namespace penumbra::sync {

enum class Fix : std::uint8_t {
    report,
    repair,
    markers,  ///< nothing but RowMarkers, and nothing is reported
};

/// Looks again at rows that seemed to differ, and makes them equal.
///
/// The order of reads decides what may be concluded. A write in flight may be on the shadow and not yet on the primary:
/// what only the shadow has is known to be surplus only when the primary was read after a settle() that came after the
/// shadow was read. A write may also be on the primary and not yet on the shadow: what only the primary has is known to
/// be missing only when the shadow was read after a settle() that came after the primary was. Hence: shadow, settle,
/// primary, settle, shadow, and the primary once more. When the two looks at either agree, nothing moved and the
/// difference is real: a row that came and went between two looks at the shadow was another one, or gone, at one of the
/// two at the primary. Deleting on any weaker ground would delete a client's write.
///
/// For counters no order of reads is enough. An update may make the numbers of two moments equal where one cluster
/// lacks an earlier update, and two updates may take each other back between two looks. So counters are compared only
/// under a hold.
class Equalizer {
  public:
    Equalizer(Work& work, Seconds tolerance, Fix fix);
    ~Equalizer();

    /// Whether two rows that were read one after the other are worth examine().
    bool is_suspect(const TableShape& shape, const RowItem* primary, const RowItem* shadow, DiffLimits limits) const;

    /// Counts what really differs in Work::report, and repairs it if told to. A few dozen rows at a time.
    Task<Status> examine(ShapePtr shape, std::vector<RowKey> suspects);
    /// For a resync of a row that was written a moment ago, as most are: gives it to the shadow at the primary's own
    /// times, which needs nobody to stand still, and its lists under a hold. False: examine() it, since the primary
    /// lacks what the shadow has, or the shadow has something newer.
    Task<Result<bool>> follow(ShapePtr shape, RowKey key);
    /// For a copy: brings lists and counters of these rows of the primary to the shadow where it does not have them.
    /// With ExpirySource::rule it also rewrites equal lists that expire: an earlier copy may have left out their TTL.
    Task<Status> bring_wholes(ShapePtr shape, std::vector<RowItem> rows, ExpirySource expiries = ExpirySource::none);

  private:
    struct Suspect {
        RowKey key;
        std::optional<RowImage> primary, shadow, earlier;  ///< the shadow at the first look
        std::uint64_t reported = 0;
        /// Of a row that is its key alone on one cluster, and may be about to end there as well.
        enum class End : std::uint8_t { unknown, awaited, did_not_come } end = End::unknown;
        std::map<std::size_t, std::int64_t> doubts = {};  ///< by list: ListChanger::doubt() when a hold was given up
        std::set<std::string> saved = {};                 ///< the statements that the undo log has for this row
    };
    using Suspects = std::shared_ptr<std::vector<Suspect>>;

    /// What is done under a hold. It may be cut off by an outage and done again: it begins with reading.
    using Held = Task<Status> (*)(Equalizer*, ShapePtr, Suspects);
    /// While writes to the partitions of these rows wait, and nobody else does. A job waits out an outage with the hold
    /// given back: the shadow may be away for hours, and applications do not need it.
    Task<Status> hold(ShapePtr shape, Suspects suspects, Held held);
    Task<Status> hold_once(PlacePtr place, ShapePtr shape, Suspects suspects, Held held);
    /// Under a hold: runs `writing`, which sets the lists and counters of these rows, and records that for a failover.
    Task<Status> cover(ShapePtr shape, Suspects suspects, Task<Status> writing);
    /// Under a hold: records the rows that are equal already.
    void cover_equal(const TableShape& shape, const std::vector<Suspect>& suspects) const;
    static Task<Status> all_of(std::vector<Task<Status>> tasks);
    Task<Status> bring_all(ShapePtr shape, Suspects suspects);

    DiffLimits limits() const { return {work_.wall_seconds(), tolerance_}; }
    WriteTimes times(const TableShape& shape, const RowKey& key) const;
    std::vector<CellDifference> differences_of(const TableShape& shape, const Suspect& suspect) const;
    void report(const TableShape& shape, Suspect& suspect, const std::vector<CellDifference>& differences);

    /// Looks at a row that keeps moving before it is compared under a hold.
    static constexpr int kLooks = 4;
    /// What two reads and a few writes of each take stays in the milliseconds.
    static constexpr std::size_t kRowsPerHold = 16;
    /// Of rows that stand beside one another, whose reads are one request: a read of a few costs a server little less.
    static constexpr std::size_t kNeighboursPerHold = 64;

    static Status first_failure(std::vector<Status> results);
    /// What rows of this table are read at, if not as the run reads.
    std::optional<cql::Consistency> level_of(const TableShape& shape) const;
    static Task<Status> read_one(Equalizer* self, ShapePtr shape, Requester* side, ElementTimes times,
                                 const RowKey* key, std::optional<RowImage>* into);
    Task<Status> read_primary(ShapePtr shape, Suspects suspects);
    Task<Status> read_shadow(ShapePtr shape, Suspects suspects);
    /// Of one moment only under a hold.
    Task<Status> read_both(ShapePtr shape, Suspects suspects);
    /// Of rows that stand beside one another: see read_neighbours().
    static Task<Status> read_together(Equalizer* self, ShapePtr shape, Suspects suspects, Requester* side,
                                      ElementTimes times, std::optional<RowImage> Suspect::*into);
    Task<Status> read_neighbouring(ShapePtr shape, Suspects suspects);  ///< read_both() of such rows
    Task<Status> look(ShapePtr shape, Suspects suspects);
    Task<Status> examine_counters(ShapePtr shape, std::vector<RowKey> keys);
    /// Under a hold: forgets those that are equal.
    static Task<Status> keep_differing(Equalizer* self, ShapePtr shape, Suspects suspects);
    /// Ends rows whose marker should have ended, and forgets those that are equal then.
    Task<Status> end_markers(ShapePtr shape, Suspects suspects);
    /// Of a job: rows that may be about to end count as moving, once.
    void leave_to_end(const Suspects& differing, const Suspects& moving);
    /// Gives those the time to end, and forgets them when they have.
    Task<Status> await_ends(ShapePtr shape, Suspects moving);
    /// Of a verify: rows that differ because a resync is late count as moving. A slow shadow can be further behind than
    /// settle() waits.
    Task<Status> leave_late(ShapePtr shape, Suspects still, Suspects moving);
    /// What is known to differ after a look, because the primary stood still too, is counted and repaired gently.
    Task<Status> settle_still(ShapePtr shape, Suspects still, Suspects confirmed, Suspects moving);
    static std::vector<cql::Token> partitions_of(const std::vector<Suspect>& suspects);
    Transit::Passage carries(const TableShape& shape, const Suspects& suspects) const;
    /// What the primary has of each after a look.
    Task<Result<std::vector<std::optional<RowImage>>>> primary_again(ShapePtr shape, Suspects suspects);
    /// Of one cluster at two moments.
    bool same(const TableShape& shape, const std::optional<RowImage>& one, const std::optional<RowImage>& other) const;

    /// Under a hold, after both were read: forgets differing rows that a resync will compare anyway. Conditional writes
    /// and changes of lists come to the shadow that way, after their answer, and a hold shows the two in between.
    Task<Status> leave_out_awaited(ShapePtr shape, Suspects suspects);

    /// WorkOptions::is_undecided of a row of which the shadow has something that the primary lacks. To be asked before
    /// the primary is read for the last time: what it got meanwhile is seen then.
    bool is_undecided(const TableShape& shape, const Suspect& suspect) const;

    bool is_newer(const Suspect& suspect, const CellDifference& difference) const;
    /// Removes the rows that a repair must leave, since they have a newer value on the shadow.
    void keep_newer(const TableShape& shape, std::vector<Suspect>& suspects) const;
    Task<Status> save_for_undo(ShapePtr shape, Suspects suspects);
    /// Calls find_element_expiries() for the rows whose collections are about to be written.
    Task<Status> find_expiries(ShapePtr shape, Suspects suspects);
    /// Writes at the primary's times and deletes at the shadow's: safe while clients write.
    Task<Status> repair_gently(ShapePtr shape, Suspects suspects);
    /// The rest, while nobody writes to their partitions: times above what stands, lists, counters.
    static Task<Status> repair_held(Equalizer* self, ShapePtr shape, Suspects suspects);
    static Task<Status> force_one(Equalizer* self, ShapePtr shape, Suspect* suspect);
    /// `now`: the time of what has to win.
    Task<Status> force(ShapePtr shape, Suspect* suspect, std::int64_t now);
    Task<Status> remove_bare(ShapePtr shape, Suspect* suspect, std::int64_t now);
    Task<Status> force_list(ShapePtr shape, Suspect* suspect, const WholeImage* primary, const WholeImage* shadow);
    Task<Status> force_counters(ShapePtr shape, const Suspect* suspect);
    /// Whether the shadow, as it was read, has the same list or counter.
    static bool has_equal(const TableShape& shape, const Suspect& suspect, const WholeImage& whole);
    static Task<Status> bring_held(Equalizer* self, ShapePtr shape, Suspects suspects);
    Task<Status> bring_new_lists(ShapePtr shape, Suspects suspects);
    static Task<Status> bring_one(Equalizer* self, ShapePtr shape, Suspect* suspect);

    Work& work_;
    RowMarkers markers_;
    std::int64_t tolerance_;
    Fix fix_;
    struct UnderHold;
    std::vector<std::unique_ptr<UnderHold>> idle_holders_;
    std::int64_t held_at_ = 0;  ///< under a hold: see Coverage::Rows::sequence
};

}  // namespace penumbra::sync
