#include "sync/reconcile/reconciler.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "sync/reconcile/list_repair.h"

namespace penumbra::sync {

namespace {

/// A row that keeps moving for so many rounds is compared under a hold.
constexpr int kConfirmRounds = 4;
/// Two reads and a few writes of each take milliseconds.
constexpr std::size_t kRowsPerHold = 16;
/// Neighbouring rows are read with one request.
constexpr std::size_t kNeighboursPerHold = 64;

bool has_expiry(const WholeImage& list) {
    return std::ranges::any_of(list.expiries, std::identity());
}

}  // namespace

bool Reconciler::is_suspect(const TableShape& shape, const RowItem* primary, const RowItem* shadow,
                            std::int64_t now) const {
    // Counters have to be read at one moment: see MismatchConfirmer.
    if (shape.table().is_counter) return true;
    return !rows_.compare(shape, primary ? &primary->image : nullptr, shadow ? &shadow->image : nullptr, now).empty();
}

Task<Status> Reconciler::examine(ShapePtr shape, std::vector<RowKey> keys) {
    if (shape->table().is_counter) co_return co_await examine_counters(std::move(shape), std::move(keys));
    const auto pending = suspects_of(std::move(keys));
    auto confirmed = std::make_shared<std::vector<Suspect>>();

    for (int round = 0; round < kConfirmRounds && !pending->empty(); ++round) {
        AWAIT_VALUE(const auto stable, confirmer_.find_stable(shape, pending));
        AWAIT_OK(confirm_and_repair(shape, stable, confirmed, pending));
        AWAIT_OK(confirmer_.await_expiries(shape, pending));
    }
    AWAIT_OK(confirmer_.end_expired_guesses(shape, pending));

    if (rows_.fix == Fix::repair && !confirmed->empty()) {
        // What a gentle repair made equal is done; the rest needs a hold, together with what never stood still.
        AWAIT_OK(confirmer_.read_in_order(shape, confirmed));
        for (auto& suspect : *confirmed) {
            if (rows_.differences_of(*shape, suspect).empty()) {
                work_.report.repaired += suspect.reported;
            } else {
                pending->push_back(std::move(suspect));
            }
        }
    }
    for (std::size_t begin = 0; begin < pending->size(); begin += kRowsPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(pending->size(), begin + kRowsPerHold); ++i)
            batch->push_back(std::move((*pending)[i]));
        AWAIT_OK(held().repair(shape, batch));
    }
    co_return ok();
}

Task<Status> Reconciler::confirm_and_repair(ShapePtr shape, Suspects stable, Suspects confirmed, Suspects moving) {
    const auto guard = rows_.lock_rows(*shape, stable);
    AWAIT_VALUE(const auto differing, confirmer_.confirm(shape, stable, moving));
    for (auto& suspect : *differing) {
        // A repair does not wait for a slow replay. What the replay would bring is no finding.
        const bool is_pending =
            rows_.fix == Fix::repair && work_.options.pending_drift && rows_.is_left_to_replay(*shape, suspect);
        if (!is_pending) rows_.report(*shape, suspect, rows_.differences_of(*shape, suspect));
    }
    AWAIT_OK(rows_.keep_repairable(shape, differing));
    if (rows_.fix == Fix::repair) {
        AWAIT_OK(cells_.repair_gently(shape, differing));
    }
    std::ranges::move(*differing, std::back_inserter(*confirmed));
    co_return ok();
}

Task<Status> Reconciler::examine_counters(ShapePtr shape, std::vector<RowKey> keys) {
    const int rounds = rows_.fix == Fix::repair ? 1 : kConfirmRounds - 1;
    for (std::size_t begin = 0; begin < keys.size(); begin += kNeighboursPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(keys.size(), begin + kNeighboursPerHold); ++i)
            batch->push_back({std::move(keys[i]), {}, {}, {}, 0});
        for (int round = 0; round < rounds && !batch->empty(); ++round) {
            AWAIT_OK(held().keep_differing(shape, batch));
            if (batch->empty()) break;
            // What the shadow is owed is on its way, and no difference.
            AWAIT_OK(rows_.settle(shape, batch));
        }
        if (batch->empty()) continue;
        AWAIT_OK(held().repair(shape, batch));
    }
    co_return ok();
}

Task<Result<bool>> Reconciler::follow(ShapePtr shape, RowKey key) {
    ASSERT(!work_.is_job());
    if (rows_.fix != Fix::repair || shape->table().is_counter) co_return false;
    const auto row = suspects_of({std::move(key)});
    const auto& suspect = row->front();
    {
        const auto guard = rows_.lock_rows(*shape, row);
        const auto read_at = work_.wall_micros();
        AWAIT_OK(rows_.read_both(shape, row));
        const auto differences = rows_.differences_of(*shape, suspect);
        const bool is_behind = std::ranges::all_of(differences, [](const CellDifference& one) {
            return one.is_whole() ||
                   (one.kind != DifferenceKind::extra && one.kind != DifferenceKind::unexpected && !one.is_conflict());
        });
        if (!is_behind || RowMarkers(work_).may_have_ended(*shape, suspect.key, suspect.primary, suspect.shadow))
            co_return false;
        if (std::ranges::any_of(differences, [](const auto& one) { return !one.is_whole(); })) {
            AWAIT_OK(rows_.keep_repairable(shape, row));
            AWAIT_OK(cells_.repair_gently(shape, row));
            if (work_.outlived_tombstones(*shape, read_at)) co_return false;
            AWAIT_OK(rows_.read_shadow(shape, row));
        }
    }
    if (suspect.primary) {
        work_.report.rows += suspect.key.is_static ? 0 : 1;
        work_.report.cells += suspect.primary->cells.size() + suspect.primary->wholes.size();
    }
    const auto left = rows_.differences_of(*shape, suspect);
    if (left.empty()) co_return true;
    if (!std::ranges::all_of(left, &CellDifference::is_whole)) co_return false;
    AWAIT_OK(held().repair(shape, row));
    co_return true;
}

Task<Status> Reconciler::bring_wholes(ShapePtr shape, std::vector<RowItem> rows, ExpirySource expiries) {
    for (std::size_t begin = 0; begin < rows.size(); begin += kNeighboursPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(rows.size(), begin + kNeighboursPerHold); ++i) {
            batch->push_back({std::move(rows[i].key), std::move(rows[i].image), {}, {}, 0});
        }
        if (!shape->table().is_counter) {
            // Most lists are there already (shadowed since, or copied before): only the rest is worth a hold. The two
            // were read one after the other, and a client's write in between may have made them look equal. That write
            // owes a resync of its row, as every write to a list does. A counter update owes nothing.
            AWAIT_OK(rows_.read_shadow_neighbours(shape, batch));
            for (auto& suspect : *batch) {
                const bool may_lack_ttls = expiries == ExpirySource::rule || expiries == ExpirySource::probe;
                if (!may_lack_ttls || std::ranges::none_of(suspect.primary->wholes, has_expiry)) continue;
                for (const auto& list : image_or_nothing(suspect.shadow).wholes)
                    suspect.doubts[list.column] = work_.pair.unknown_timestamp;
            }
            std::erase_if(*batch, [&](const Suspect& suspect) {
                return suspect.doubts.empty() &&
                       std::ranges::all_of(suspect.primary->wholes,
                                           [&](const WholeImage& whole) { return has_equal(*shape, suspect, whole); });
            });
        }
        if (batch->empty()) continue;
        AWAIT_OK(held().copy(shape, batch));
    }
    co_return ok();
}

}  // namespace penumbra::sync
