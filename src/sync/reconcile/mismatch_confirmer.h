#pragma once

#include "sync/reconcile/row_comparer.h"
#include "sync/reconcile/row_markers.h"

namespace penumbra::sync {

/// Tells a real difference from a write in flight, without holding clients.
///
/// The order of reads decides what may be concluded. A write in flight may be on the shadow and not yet on the primary:
/// what only the shadow has is known to be surplus only when the primary was read after a settle() that came after the
/// shadow was read. A write may also be on the primary and not yet on the shadow: what only the primary has is known to
/// be missing only when the shadow was read after a settle() that came after the primary was. Hence: shadow, settle,
/// primary, settle, shadow, and the primary once more. When both reads of each cluster agree, nothing moved and the
/// difference is real: a row that came and went between the reads of the shadow was another one, or gone, at one of the
/// reads of the primary. Deleting on any weaker ground would delete a client's write.
///
/// For counters no order of reads is enough. An update may make the numbers of two moments equal where one cluster
/// lacks an earlier update, and two updates may cancel out between two reads. So counters are compared under a hold.
class MismatchConfirmer {
  public:
    explicit MismatchConfirmer(RowComparer& rows) : rows_(rows), work_(rows.work), markers_(rows.work) {}

    /// Reads the shadow, the primary and the shadow again.
    Task<Status> read_in_order(ShapePtr shape, Suspects suspects);
    /// The first step. Returns the suspects that differ and did not change on the shadow. It forgets the equal ones,
    /// and leaves the changing ones in `suspects`.
    Task<Result<Suspects>> find_stable(ShapePtr shape, Suspects suspects);
    /// The second step, under the range lock for a repair. Returns the rows that did not change on the primary either,
    /// and adds the others to `moving`. It deletes rows whose marker has expired on the source.
    Task<Result<Suspects>> confirm(ShapePtr shape, Suspects stable, Suspects moving);
    /// Gives the rows that confirm() found about to expire the time to do so, and forgets those that did.
    Task<Status> await_expiries(ShapePtr shape, Suspects moving);
    /// Ends the expired copies among the rows that never stood still. A hold would report them, or copy them back.
    Task<Status> end_expired_guesses(ShapePtr shape, Suspects moving);

  private:
    /// For a verify, rows that differ because a resync is late count as moving. A slow shadow can be further behind
    /// than settle() waits.
    Task<Status> defer_pending(ShapePtr shape, Suspects still, Suspects moving);
    /// For a job, rows that may be about to expire count as moving, once.
    void defer_expiring(const Suspects& differing, const Suspects& moving);
    Task<Status> end_markers(ShapePtr shape, Suspects differing, Suspects moving);

    RowComparer& rows_;
    Work& work_;
    RowMarkers markers_;
};

}  // namespace penumbra::sync
