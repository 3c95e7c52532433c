#include "sync/reconcile/held_repair.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sync/pending/coverage.h"
#include "sync/pending/item.h"
#include "sync/reconcile/cell_repair.h"
#include "sync/reconcile/counter_repair.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/list_repair.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

WorkOptions options_under_hold(WorkOptions options) {
    constexpr Nanos kHeldRequest = Seconds(5);  // as long as servers themselves try
    options.under_hold = true;
    options.request_timeout = std::min(options.request_timeout, kHeldRequest);
    return options;
}

/// Returns false if `earlier` lacks the expiries of one of the lists.
bool take_expiries(const RowImage& earlier, RowImage& row) {
    for (auto& list : row.wholes) {
        const auto* known = whole_of(earlier, list.column);
        if (!known || known->value != list.value || lacks_expiries(*known)) return false;
    }
    for (auto& list : row.wholes) {
        const auto* known = whole_of(earlier, list.column);
        list.expiries = known->expiries;
        if (list.times.empty()) list.times = known->times;
    }
    return true;
}

/// The search for an expiry takes many reads, so it comes before the hold.
Task<Status> probe_before_hold(Work* work, ShapePtr shape, Suspects suspects) {
    if (!work->options.evidence.probes_ttls || !reads_ahead(work->pair.from)) co_return ok();
    std::vector<RowRef> rows;
    for (auto& suspect : *suspects) {
        if (suspect.primary) rows.push_back({&suspect.key, &*suspect.primary});
    }
    AWAIT_OK(probe_expiries(work, std::move(shape), std::move(rows), Between::anything));
    co_return ok();
}

Task<Status> copy_counters(Work* work, const ShapePtr& shape, const std::vector<Suspect>& suspects) {
    std::vector<Task<Status>> tasks;
    for (const auto& suspect : suspects) {
        if (suspect.primary) tasks.push_back(repair_counters(work, shape, &suspect));
    }
    return all_succeed(std::move(tasks));
}

}  // namespace

HeldRepair::HeldRepair(RowComparer& outside)
    : outside_(outside),
      work_(outside.work.pair, options_under_hold(outside.work.options), outside.work.stop),
      rows_(work_, outside.fix, outside.tolerance) {}

Task<Status> HeldRepair::repair(ShapePtr shape, Suspects suspects) {
    return hold(std::move(shape), std::move(suspects), &HeldRepair::repair_step);
}

Task<Status> HeldRepair::keep_differing(ShapePtr shape, Suspects suspects) {
    return hold(std::move(shape), std::move(suspects), &HeldRepair::compare_step);
}

Task<Status> HeldRepair::copy(ShapePtr shape, Suspects suspects) {
    return hold(std::move(shape), std::move(suspects), &HeldRepair::copy_step);
}

// ---- holding

Task<Status> HeldRepair::hold_once(PlacePtr place, ShapePtr shape, Suspects suspects, Step step) {
    work_.options.hold = place;
    const std::function<Task<Status>()> body = [this, shape, suspects, step] {
        held_at_ = next_effect_sequence();
        return (this->*step)(shape, suspects);
    };
    auto done = co_await outside_.work.under_hold(std::move(place), body);
    if (work_.report.unknown_fate > 0 && shape->table().is_counter)
        co_await leave_to_replay(shape, suspects, done.has_value());
    outside_.work.report.add(std::exchange(work_.report, {}));
    co_return done;
}

/// The update of a counter has timed out, and may still arrive. A resync waits for that, so the job need not be
/// repeated.
Task<void> HeldRepair::leave_to_replay(ShapePtr shape, Suspects suspects, bool is_last_attempt) {
    const auto& resync_later = work_.options.resync_later;
    if (!resync_later) co_return;
    std::vector<Task<Status>> appends;
    for (auto& row : resyncs_of(*shape, *suspects)) appends.push_back(resync_later(std::move(row)));
    const auto appended = co_await all_succeed(std::move(appends));
    if (!appended) co_return;  // The report keeps the unknown outcome.
    work_.report.unknown_fate = 0;
    std::erase_if(work_.report.samples,
                  [](const Difference& one) { return one.kind == DifferenceKind::value && one.column.empty(); });
    for (const auto& suspect : *suspects) {
        if (is_last_attempt && !rows_.differences_of(*shape, suspect).empty())
            work_.report.repaired += suspect.reported;
    }
}

Task<Status> HeldRepair::hold(ShapePtr shape, Suspects suspects, Step step) {
    constexpr std::size_t kExpiries = 10;
    const bool is_job = outside_.work.is_job();
    WaitNote::Wait wait(outside_.work.options.note);
    for (std::size_t failures = 0, expiries = 0;;) {
        if (suspects->empty()) co_return ok();
        if (rows_.fix == Fix::repair) {
            if (step == &HeldRepair::repair_step) AWAIT_OK(probe_before_hold(&outside_.work, shape, suspects));
            // Clients must not wait under a hold for a write that the guard withholds.
            AWAIT_OK(outside_.work.to.await_guard(shape, &suspects->front().key));
            AWAIT_OK(outside_.work.await_check(shape, token_span(*suspects)));
        }
        const auto place = place_of(resyncs_of(*shape, *suspects), &shape->table());
        auto done = co_await hold_once(place, shape, suspects, step);
        if (done || classify(done.error()) != Failure::passing) co_return done;
        if (is_job && is_held_back(done.error())) continue;
        if (!place->is_expired()) {
            if (!is_job || ++failures >= outside_.work.options.attempts) co_return done;
        } else if (++expiries >= kExpiries) {
            if (!is_job) co_return done;
            wait.say("repairing rows that clients keep writing takes longer than background.max-hold; raise it");
        }
        AWAIT_OK(outside_.read_both(shape, suspects));
        if (expiries > 0 && suspects->size() > 1) break;
    }
    // Fewer rows take less time.
    const auto middle = suspects->begin() + std::ssize(*suspects) / 2;
    const auto rest = std::make_shared<std::vector<Suspect>>(middle, suspects->end());
    suspects->erase(middle, suspects->end());
    auto done = co_await hold(shape, suspects, step);
    if (done) done = co_await hold(shape, rest, step);
    std::ranges::move(*rest, std::back_inserter(*suspects));
    co_return done;
}

Task<Status> HeldRepair::cover(ShapePtr shape, Suspects suspects, Task<Status> writing) {
    auto* coverage = work_.options.evidence.coverage;
    Coverage::Rows rows{routing::other(work_.pair.primary), work_.pair.scope_id, held_at_};
    if (coverage && coverage->is_needed(rows.shadow, rows.scope)) {
        for (const auto& suspect : *suspects) rows.rows.push_back(resync_of(*shape, suspect.key));
        co_await coverage->begin(rows);
    }
    auto written = co_await std::move(writing);
    if (coverage && written && work_.report.unknown_fate + work_.report.refused == 0) coverage->done(rows);
    co_return written;
}

void HeldRepair::cover_equal(const TableShape& shape, const std::vector<Suspect>& suspects) const {
    auto* coverage = work_.options.evidence.coverage;
    Coverage::Rows rows{routing::other(work_.pair.primary), work_.pair.scope_id, held_at_};
    if (!coverage || !coverage->is_needed(rows.shadow, rows.scope)) return;
    for (const auto& suspect : suspects) {
        if (rows_.differences_of(shape, suspect).empty()) rows.rows.push_back(resync_of(shape, suspect.key));
    }
    coverage->done(rows);
}

// ---- steps

Task<Status> HeldRepair::leave_out_awaited(ShapePtr shape, Suspects suspects) {
    if (!work_.options.owes_resync) co_return ok();
    const auto differs = [&](const Suspect& suspect) {
        return suspect.reported == 0 && !rows_.differences_of(*shape, suspect).empty();
    };
    if (std::ranges::none_of(*suspects, differs)) co_return ok();
    work_.report.moving += std::erase_if(*suspects, [&](const Suspect& suspect) {
        return differs(suspect) && rows_.is_left_to_replay(*shape, suspect);
    });
    // An order that was carried out since the reads is owed no more, and what they showed is over.
    co_return co_await rows_.read_both(shape, suspects);
}

void HeldRepair::leave_out_unforced(const TableShape& shape, std::vector<Suspect>& suspects) {
    std::erase_if(suspects, [&](const Suspect& suspect) {
        const auto differences = rows_.differences_of(shape, suspect);
        if (differences.empty()) return false;
        // The refusal explains the difference. Nothing on the shadow has to be overwritten, or saved as a deletion.
        if (suspect.is_refused) return true;
        // What hides a value on the shadow may be a deletion that the primary has yet to get. A job has left such rows
        // out before.
        if (!work_.is_job()) {
            const auto& is_undecided = work_.options.is_undecided;
            return is_undecided && is_undecided({shape.table().keyspace, shape.table().name, suspect.key.partition});
        }
        if (rows_.treatment_of(shape, suspect) != Treatment::add || shape.table().is_counter) return false;
        // It may also be a write that the primary has lost.
        const auto hidden = std::ranges::count_if(differences, [](const auto& one) { return !one.is_whole(); });
        work_.report.newer_on_shadow += static_cast<std::uint64_t>(hidden);
        return hidden > 0;
    });
}

Task<Status> HeldRepair::repair_step(ShapePtr shape, Suspects suspects) {
    std::vector<RowItem> probed;
    for (const auto& suspect : *suspects) {
        if (suspect.primary && suspect.primary->is_probed) probed.push_back({suspect.key, *suspect.primary});
    }
    const auto guard = rows_.lock_rows(*shape, suspects);
    AWAIT_OK(rows_.read_both(shape, suspects));
    AWAIT_OK(leave_out_awaited(shape, suspects));
    cover_equal(*shape, *suspects);
    // Those that are left keep what was reported of them, should all this be done again.
    std::erase_if(*suspects, [&](Suspect& suspect) {
        const auto differences = rows_.differences_of(*shape, suspect);
        if (differences.empty()) {
            if (suspect.reported == 0) ++work_.report.moving;
            work_.report.repaired += suspect.reported;
            return true;
        }
        if (suspect.reported == 0) rows_.report(*shape, suspect, differences);
        return false;
    });
    if (rows_.fix == Fix::report || suspects->empty()) co_return ok();
    // Each round trip counts while clients wait. Lists and counters need none of the steps for cells.
    const bool has_cells = !shape->table().is_counter && std::ranges::any_of(*suspects, [&](const Suspect& suspect) {
        return !std::ranges::all_of(rows_.differences_of(*shape, suspect), &CellDifference::is_whole);
    });
    if (work_.options.is_undecided) {
        // These stay different, and what ordered the repair comes back to them.
        std::erase_if(*suspects, [&](const Suspect& suspect) { return rows_.is_undecided(*shape, suspect); });
    }
    if (work_.options.is_undecided && has_cells) {
        AWAIT_OK(rows_.read_both(shape, suspects));
    }

    AWAIT_OK(rows_.keep_repairable(shape, suspects));
    for (auto& suspect : *suspects) {
        const auto earlier = std::ranges::find(probed, suspect.key, &RowItem::key);
        if (earlier != probed.end() && suspect.primary && rows_.same(*shape, earlier->image, suspect.primary))
            suspect.primary = std::move(earlier->image);
    }
    CellRepair cells(rows_);
    AWAIT_OK(cells.repair_gently(shape, suspects));
    if (has_cells) {
        AWAIT_OK(rows_.read_shadow(shape, suspects));
    }
    leave_out_unforced(*shape, *suspects);
    AWAIT_OK(cells.save_deletions(shape, suspects));
    std::vector<Task<Status>> forcing;
    for (auto& suspect : *suspects) {
        if (rows_.differences_of(*shape, suspect).empty()) continue;
        forcing.push_back(shape->table().is_counter ? repair_counters(&work_, shape, &suspect)
                                                    : cells.force(shape, &suspect));
    }
    AWAIT_OK(cover(shape, suspects, all_succeed(std::move(forcing))));
    auto read_last = co_await rows_.read_both(shape, suspects);
    // An added difference is right whatever clients add meanwhile.
    if (!read_last && work_.options.hold->is_expired() && shape->table().is_counter && work_.report.unknown_fate == 0) {
        for (const auto& suspect : *suspects) work_.report.repaired += suspect.reported;
        co_return ok();
    }
    CO_TRY(std::move(read_last));
    for (auto& suspect : *suspects) {
        if (rows_.differences_of(*shape, suspect).empty()) work_.report.repaired += suspect.reported;
    }
    co_return ok();
}

Task<Status> HeldRepair::compare_step(ShapePtr shape, Suspects suspects) {
    AWAIT_OK(rows_.read_neighbouring(shape, suspects));
    cover_equal(*shape, *suspects);
    std::erase_if(*suspects, [&](const Suspect& suspect) { return rows_.differences_of(*shape, suspect).empty(); });
    co_return ok();
}

Task<Status> HeldRepair::copy_step(ShapePtr shape, Suspects suspects) {
    std::vector<std::optional<RowImage>> scanned;
    for (const auto& suspect : *suspects) scanned.push_back(suspect.primary);
    const auto guard = rows_.lock_rows(*shape, suspects);
    AWAIT_OK(rows_.read_neighbouring(shape, suspects));
    if (!shape->table().is_counter) {
        // The scan found the expiries outside the hold. Only lists that have changed since need another search.
        std::vector<RowRef> changed;
        for (std::size_t i = 0; i < scanned.size(); ++i) {
            auto& suspect = (*suspects)[i];
            if (suspect.primary && !take_expiries(image_or_nothing(scanned[i]), *suspect.primary))
                changed.push_back({&suspect.key, &*suspect.primary});
        }
        AWAIT_OK(find_expiries(&work_, shape, std::move(changed)));
    }
    AWAIT_OK(rows_.keep_repairable(shape, suspects));
    auto writing =
        shape->table().is_counter ? copy_counters(&work_, shape, *suspects) : copy_lists(&rows_, shape, suspects);
    co_return co_await cover(shape, suspects, std::move(writing));
}

}  // namespace penumbra::sync
