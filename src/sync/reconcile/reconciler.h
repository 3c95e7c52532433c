#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sync/reconcile/cell_repair.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/held_repair.h"
#include "sync/reconcile/mismatch_confirmer.h"

namespace penumbra::sync {

/// Takes rows that may differ through confirmation, repair and, if that is not enough, a repair under a hold. The
/// README has the states of a row. One call at a time.
class Reconciler {
  public:
    Reconciler(Work& work, Fix fix, Seconds tolerance = kExpiryTolerance) : work_(work), rows_(work, fix, tolerance) {}
    Reconciler(const Reconciler&) = delete;

    /// Whether two rows that were read one after the other are worth examine(). `now` is in seconds.
    bool is_suspect(const TableShape& shape, const RowItem* primary, const RowItem* shadow, std::int64_t now) const;
    /// Counts what really differs in Work::report, and repairs it if told to. A few dozen rows at a time.
    Task<Status> examine(ShapePtr shape, std::vector<RowKey> keys);
    /// Resyncs a row that was written a moment ago, as most are: cells at the primary's timestamps, lists under a hold.
    /// Returns false if the row needs examine(), since the shadow has something that is surplus or newer.
    Task<Result<bool>> follow(ShapePtr shape, RowKey key);
    /// Copies the lists and counters of these rows of the primary where the shadow does not have them. With
    /// ExpirySource::rule or probe it also rewrites equal lists that expire: an earlier copy may have left out their
    /// TTL.
    Task<Status> bring_wholes(ShapePtr shape, std::vector<RowItem> rows, ExpirySource expiries = ExpirySource::none);

  private:
    /// Reports the stable rows that are confirmed, repairs them gently, and adds them to `confirmed`.
    Task<Status> confirm_and_repair(ShapePtr shape, Suspects stable, Suspects confirmed, Suspects moving);
    Task<Status> examine_counters(ShapePtr shape, std::vector<RowKey> keys);
    /// Made on first use, since most resyncs need no hold.
    HeldRepair& held() { return held_ ? *held_ : held_.emplace(rows_); }

    Work& work_;
    RowComparer rows_;
    MismatchConfirmer confirmer_{rows_};
    CellRepair cells_{rows_};
    std::optional<HeldRepair> held_;
};

}  // namespace penumbra::sync
