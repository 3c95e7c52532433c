#include "sync/reconcile/mismatch_confirmer.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace penumbra::sync {

Task<Status> MismatchConfirmer::read_in_order(ShapePtr shape, Suspects suspects) {
    AWAIT_OK(rows_.read_shadow(shape, suspects));
    for (auto& suspect : *suspects) suspect.earlier = std::move(suspect.shadow);
    AWAIT_OK(rows_.settle(shape, suspects));
    AWAIT_OK(rows_.read_primary(shape, suspects));
    AWAIT_OK(rows_.settle(shape, suspects));
    co_return co_await rows_.read_shadow(shape, suspects);
}

Task<Result<Suspects>> MismatchConfirmer::find_stable(ShapePtr shape, Suspects suspects) {
    AWAIT_OK(read_in_order(shape, suspects));
    auto stable = std::make_shared<std::vector<Suspect>>();
    for (auto& suspect : std::exchange(*suspects, {})) {
        if (rows_.differences_of(*shape, suspect).empty()) {
            ++work_.report.moving;
        } else {
            const bool is_stable =
                rows_.same(*shape, suspect.earlier, suspect.shadow) && !rows_.is_undecided(*shape, suspect);
            (is_stable ? stable : suspects)->push_back(std::move(suspect));
        }
    }
    AWAIT_OK(defer_pending(shape, stable, suspects));
    co_return stable;
}

Task<Status> MismatchConfirmer::defer_pending(ShapePtr shape, Suspects still, Suspects moving) {
    if (rows_.fix != Fix::report || !work_.options.owes_resync || still->empty()) co_return ok();
    const auto leave = [&](auto moves) {
        std::erase_if(*still, [&](Suspect& suspect) {
            if (!moves(suspect)) return false;
            moving->push_back(std::move(suspect));
            return true;
        });
    };
    leave([&](const Suspect& suspect) { return rows_.is_left_to_replay(*shape, suspect); });
    // An order that was carried out since the read is owed no more, and the shadow shows it.
    for (auto& suspect : *still) suspect.earlier = std::move(suspect.shadow);
    AWAIT_OK(rows_.read_shadow(shape, still));
    leave([&](const Suspect& suspect) { return !rows_.same(*shape, suspect.earlier, suspect.shadow); });
    co_return ok();
}

Task<Result<Suspects>> MismatchConfirmer::confirm(ShapePtr shape, Suspects stable, Suspects moving) {
    AWAIT_VALUE(auto primaries, rows_.primary_again(shape, stable));
    auto differing = std::make_shared<std::vector<Suspect>>();
    for (std::size_t i = 0; i < stable->size(); ++i) {
        auto& suspect = (*stable)[i];
        if (rows_.same(*shape, suspect.primary, primaries[i])) {
            suspect.primary = std::move(primaries[i]);
            differing->push_back(std::move(suspect));
        } else {
            moving->push_back(std::move(suspect));
        }
    }
    AWAIT_OK(end_markers(shape, differing, moving));
    defer_expiring(differing, moving);
    co_return differing;
}

Task<Status> MismatchConfirmer::end_markers(ShapePtr shape, Suspects differing, Suspects moving) {
    for (const auto side : routing::kSides) {
        std::vector<RowKey> keys;
        for (const auto& suspect : *differing) {
            if (markers_.may_have_ended(*shape, suspect.key, suspect.primary, suspect.shadow) == side)
                keys.push_back(suspect.key);
        }
        if (keys.empty()) continue;
        AWAIT_VALUE(const auto ends, markers_.end(shape, std::move(keys), side));
        std::erase_if(*differing, [&](Suspect& suspect) {
            const auto is_in = [&](const auto& some) { return std::ranges::count(some, suspect.key) > 0; };
            // RowWatch ends such a row when the obstacle has passed.
            if (is_in(ends.waiting)) {
                // The row of an only copy may be a client's, which RowWatch would keep after a switch.
                const bool is_discarded = work_.options.expiry == WorkOptions::Expiry::on_primary &&
                                          side != work_.pair.primary &&
                                          rows_.treatment_of(*shape, suspect) == Treatment::overwrite;
                const bool is_left =
                    !ends.is_truncated && !is_discarded && markers_.has_probably_expired(*shape, suspect.key, side);
                if (is_left && side == work_.pair.primary) ++work_.report.uncopied_guesses;
                return is_left;
            }
            if (!is_in(ends.changed)) return is_in(ends.ended);
            moving->push_back(std::move(suspect));
            return true;
        });
    }
    co_return ok();
}

Task<Status> MismatchConfirmer::end_expired_guesses(ShapePtr shape, Suspects moving) {
    auto guesses = std::make_shared<std::vector<Suspect>>();
    for (auto& suspect : std::exchange(*moving, {})) {
        const auto side = markers_.may_have_ended(*shape, suspect.key, suspect.primary, suspect.shadow);
        const bool is_guess = side && markers_.has_probably_expired(*shape, suspect.key, *side);
        (is_guess ? guesses : moving)->push_back(std::move(suspect));
    }
    std::ranges::sort(*guesses, [&](const auto& a, const auto& b) { return std::is_lt(shape->compare(a.key, b.key)); });
    AWAIT_OK(end_markers(shape, guesses, moving));
    std::ranges::move(*guesses, std::back_inserter(*moving));
    co_return ok();
}

void MismatchConfirmer::defer_expiring(const Suspects& differing, const Suspects& moving) {
    if (!work_.is_job() || work_.patience_for_ends <= Nanos(0)) return;
    std::erase_if(*differing, [&](Suspect& suspect) {
        if (suspect.end != Suspect::End::unknown || !RowMarkers::may_end_soon(suspect.primary, suspect.shadow))
            return false;
        suspect.end = Suspect::End::awaited;
        moving->push_back(std::move(suspect));
        return true;
    });
}

Task<Status> MismatchConfirmer::await_expiries(ShapePtr shape, Suspects moving) {
    auto ending = std::make_shared<std::vector<Suspect>>();
    std::erase_if(*moving, [&](Suspect& suspect) {
        if (suspect.end != Suspect::End::awaited) return false;
        suspect.end = Suspect::End::did_not_come;
        ending->push_back(std::move(suspect));
        return true;
    });
    constexpr Nanos kReadInterval = Seconds(1);
    for (Nanos waited{0}; waited < rows_.tolerance && !ending->empty(); waited += kReadInterval) {
        work_.patience_for_ends -= kReadInterval;
        co_await sleep(kReadInterval, &work_.stop);
        AWAIT_OK(rows_.read_both(shape, ending));
        work_.report.moving += std::erase_if(
            *ending, [&](const Suspect& suspect) { return rows_.differences_of(*shape, suspect).empty(); });
    }
    std::ranges::move(*ending, std::back_inserter(*moving));
    co_return ok();
}

}  // namespace penumbra::sync
