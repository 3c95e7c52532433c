#include "sync/sample/confirmer.h"

#include <algorithm>
#include <utility>

#include "sync/io/read_repair.h"
#include "sync/reconcile/reconciler.h"

namespace penumbra::sync {

Confirmer::Confirmer(const WatchedClusters& clusters, routing::ScopeId id, const ReplayScope& scope,
                     WorkOptions options, const AskJournal& ask_journal, StopSignal& stop)
    : work_(clusters.pair_of(id, scope), std::move(options), stop),
      copied_side_(work_.options.evidence.observations->copied_side(id, scope.shadow_since)) {
    ask_journal(id, routing::other(scope.primary), work_.options);
    work_.options.switched_at = scope.switched_at;
}

bool Confirmer::is_pending(const TableShape& shape, const RowKey& key) const {
    const auto& is_undecided = work_.options.is_undecided;
    return may_change(shape, key) || (is_undecided && is_undecided(resync_of(shape, key)));
}

bool Confirmer::may_change(const TableShape& shape, const RowKey& key) const {
    const auto& journal = work_.options;
    const auto row = resync_of(shape, key);
    return (journal.has_pending && journal.has_pending(row, work_.wall_micros())) ||
           (journal.owes_resync && journal.owes_resync(row)) || (journal.has_follow_up && journal.has_follow_up(row));
}

Task<Status> Confirmer::settle(ShapePtr shape, RowKey key) {
    RowComparer rows(work_, Fix::report);
    const auto suspects = suspects_of({std::move(key)});
    co_return co_await rows.settle(std::move(shape), suspects);
}

Task<Result<Report>> Confirmer::confirm(ShapePtr shape, std::vector<RowKey> keys) {
    // The shadow has the rows of every replica of the primary, and there a quorum may still lack some.
    work_.options.every_replica.reset();
    if (!repairs_on_read(shape->table())) work_.options.every_replica = EveryReplica{.side = work_.pair.primary};
    RowComparer rows(work_, Fix::report);
    const auto suspects = suspects_of(std::exchange(keys, {}));
    AWAIT_OK(rows.read_both(shape, suspects));
    RowMarkers markers(work_);
    for (auto& one : *suspects) {
        if (!one.key.is_static && RowMarkers::may_end_soon(one.primary, one.shadow)) {
            const auto on = one.primary ? work_.pair.primary : routing::other(work_.pair.primary);
            AWAIT_VALUE(const bool is_overdue, markers.may_have_outlived(shape, &one.key, on, copied_side_));
            // A verify job and the search for expired rows delete it.
            if (is_overdue) continue;
        }
        keys.push_back(std::move(one.key));
    }
    Reconciler reconciler(work_, Fix::report);
    AWAIT_OK(reconciler.examine(shape, keys));
    auto report = std::exchange(work_.report, {});
    if (report.differences > 0 && std::ranges::any_of(keys, [&](const RowKey& key) { return is_pending(*shape, key); }))
        co_return fail(Errc::conflict, "a pending write may explain the difference");
    co_return report;
}

}  // namespace penumbra::sync
