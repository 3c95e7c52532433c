#include "sync/reconcile/compare.h"

#include <optional>
#include <utility>

#include "sync/reconcile/future_cells.h"
#include "sync/reconcile/row_markers.h"

namespace penumbra::sync {

namespace {

constexpr std::size_t kSuspectsAtOnce = 64;
/// Unexamined suspects keep the checkpoint from advancing.
constexpr std::int64_t kSuspectsWaitSeconds = 2;

Task<Status> fill(SplitReader* reader) {
    AWAIT_OK(reader->fill());
    co_return ok();
}

Task<Status> fill_both(SplitReader* primary, SplitReader* shadow) {
    std::vector<Task<Status>> reads;
    for (auto* reader : {primary, shadow}) {
        if (!reader->has_row()) reads.push_back(fill(reader));
    }
    return all_succeed(std::move(reads));
}

void note_hidden_ttls(Work& work, const TableShape& shape, std::vector<RowKey> key_only, bool has_element_ttl) {
    const auto& evidence = work.options.evidence;
    if (work.options.is_preloaded) {
        RowMarkers(work).record_guesses(shape, std::move(key_only));
    } else if (!key_only.empty() && RowMarkers(work).may_have_guesses(shape)) {
        std::optional<KeyOnlyRows::Guess> guess;
        if (work.options.may_have_copied_primary) guess = {work.pair.primary};
        record_key_only(evidence, work.pair.scope_id, shape, std::move(key_only), guess);
    }
    if (!has_element_ttl) return;
    const auto& table = shape.table();
    evidence.observations->add({Observation::Kind::collection_ttl, table.keyspace, table.name}, work.wall_micros());
}

}  // namespace

Task<Status> compare_split(SplitRun* run, Fix fix, Examine examine, ExpiringRows expiring) {
    auto& work = run->work;
    const auto& shape = *run->split.shape;
    Reconciler reconciler(work, fix);
    if (!examine) examine = std::bind_front(&Reconciler::examine, &reconciler, run->split.shape);
    const auto has_ignored_cell = [&] {
        return expiring == ExpiringRows::examined && std::exchange(work.report.ignored_until, 0) > work.wall_seconds();
    };
    auto primary = run->read_primary();
    auto shadow = run->read_shadow();
    std::vector<RowKey> suspects;
    std::optional<RowKey> last;
    auto now = work.wall_seconds();
    auto examined_at = now;
    for (bool is_at_end = false; !is_at_end;) {
        // The clock, the checkpoint and the progress are touched once a page.
        AWAIT_OK(fill_both(&primary, &shadow));
        const bool primary_is_done = !primary.has_row();
        const bool shadow_is_done = !shadow.has_row();
        is_at_end = primary_is_done && shadow_is_done;
        now = work.wall_seconds();
        std::uint64_t rows = 0;
        std::vector<RowKey> key_only;
        bool has_element_ttl = false;
        while (!is_at_end && (primary_is_done || primary.has_row()) && (shadow_is_done || shadow.has_row()) &&
               suspects.size() < kSuspectsAtOnce) {
            const auto order = shadow_is_done    ? std::weak_ordering::less
                               : primary_is_done ? std::weak_ordering::greater
                                                 : shape.compare(primary.front().key, shadow.front().key);
            const RowItem* p = order <= 0 ? &primary.front() : nullptr;
            const RowItem* s = order >= 0 ? &shadow.front() : nullptr;
            const bool in_hole = (p == nullptr && primary.has_hole_at(s->key.token)) ||
                                 (s == nullptr && shadow.has_hole_at(p->key.token));
            if (!in_hole && (reconciler.is_suspect(shape, p, s, now) || has_ignored_cell()))
                suspects.push_back(p ? p->key : s->key);
            if (p != nullptr) {
                rows += p->key.is_static ? 0 : 1;
                work.report.cells += p->image.cells.size() + p->image.wholes.size();
                note_future_cells(work, shape, p->image, now);
                if (work.is_job() && is_key_only(p->key, p->image)) {
                    // The shadow may be older than the row, so its absence shows no expiry.
                    const bool lacks_original = s == nullptr && work.options.may_have_copied_primary;
                    lacks_original ? RowMarkers(work).record_guesses(shape, {p->key}) : key_only.push_back(p->key);
                }
                has_element_ttl |= work.is_job() && s && suggests_element_ttl(shape, p->image, s->image);
                last = primary.take().key;
            }
            if (s != nullptr) last = shadow.take().key;
        }
        run->count(rows);
        note_hidden_ttls(work, shape, std::move(key_only), has_element_ttl);
        const bool is_due =
            is_at_end || suspects.size() >= kSuspectsAtOnce || now - examined_at >= kSuspectsWaitSeconds;
        if (is_due && !suspects.empty()) {
            auto examining = examine(std::exchange(suspects, {}));
            AWAIT_OK(std::move(examining));
            examined_at = work.wall_seconds();
        }
        if (last && suspects.empty() && !primary.has_holes() && !shadow.has_holes()) run->advance(*last);
    }
    run->close(primary, work.pair.primary);
    run->close(shadow, routing::other(work.pair.primary));
    co_return ok();
}

}  // namespace penumbra::sync
