#include "control/commands/switch_drain.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "sync/pending/effect.h"

namespace penumbra::control {

namespace {

/// In the first two attempts, no client gets an error for a slow write. The last one may take the whole hold-timeout.
constexpr int kPatientAttempts = 2;
constexpr int kLastAttempt = 4;
constexpr int kRoundsPerAttempt = 3;
/// After a round of catch_up() that took no longer, little is left for the hold.
constexpr Nanos kShortRound = Millis(25);
constexpr Nanos kFirstBudget = Millis(75);
/// The resync of a list takes about this many, with the drain before it.
constexpr int kBudgetRoundTrips = 12;

/// The pending writes that a change of phase waits for: all of them. The replay turns a later resync round, and the
/// former primary then loses a conditional write that only it has.
std::uint64_t awaited_entries(const journal::Owed& pending) {
    if (!INJECT("control.switch_ignores_conditional_writes")) return pending.entries;
    const auto resyncs = pending.tagged(sync::tag::kResync);
    const auto unconditional = pending.tagged(sync::tag::kRange) + pending.tagged(sync::tag::kDelta);
    return pending.entries - (resyncs - std::min(resyncs, unconditional));
}

}  // namespace

SwitchDrain::SwitchDrain(const CoordinatorOptions& options, const Surroundings& surroundings, routing::ScopeId scope,
                         Move move, bool force)
    : options_(options),
      surroundings_(surroundings),
      scope_(scope),
      move_(move),
      force_(force),
      began_(Shard::here().clock().wall_micros()),
      patience_(Deadline::in(Shard::here().clock(),
                             force ? std::min(options.hold_timeout, options.drain_patience) : options.drain_patience)),
      attempt_(force ? kLastAttempt : 1) {}

bool SwitchDrain::has_pending_from(WallMicros time) const {
    const auto pending = surroundings_.owed.of(*move_.creditor(), scope_);
    return awaited_entries(pending) > 0 && pending.oldest_waiting_at != 0 && pending.oldest_waiting_at <= time;
}

Task<void> SwitchDrain::catch_up() {
    if (!move_.must_drain()) co_return;
    const auto& clock = Shard::here().clock();
    for (int round = 0; round < kRoundsPerAttempt && !patience_.passed(clock.now()); ++round) {
        const auto round_began = clock.now();
        // A write that outlasts the patience is left to finish().
        if (move_.changes_primary()) std::ignore = co_await surroundings_.data_plane.settle(scope_, nullptr, patience_);
        const auto has_caught_up = [this, mark = clock.wall_micros()] { return !has_pending_from(mark); };
        co_await surroundings_.owed.changed().wait_until(patience_, has_caught_up);
        if (clock.now() - round_began <= kShortRound) break;
    }
    // Its resync may only lack a moment without writes to its row, so it gets one short hold.
    is_stuck_ = !force_ && has_pending_from(began_);
    if (is_stuck_) attempt_ = kPatientAttempts + 1;
}

Nanos SwitchDrain::budget() const {
    if (attempt_ == kLastAttempt) return options_.hold_timeout;
    const auto round_trip =
        std::max(surroundings_.source.status().round_trip, surroundings_.target.status().round_trip);
    return (kFirstBudget + kBudgetRoundTrips * round_trip) * (attempt_ > kPatientAttempts ? 4 : 1);
}

bool SwitchDrain::next_attempt() {
    return std::exchange(has_timed_out_, false) && !is_stuck_ && attempt_++ < kLastAttempt;
}

Task<Status> SwitchDrain::finish(Deadline by) {
    by = by.or_sooner(Deadline::in(Shard::here().clock(), budget()));
    Status done = ok();
    if (move_.changes_primary()) done = co_await hand_over(by);
    if (done) done = co_await await_replay(by);
    has_timed_out_ = !done && done.error().code == Errc::timeout;
    if (!done || !move_.changes_primary()) co_return done;
    // The gates were asked before the catch-up, and the replay may have added follow-ups.
    if (!force_ && surroundings_.owed.delays_switch_for(scope_))
        co_return fail(Errc::conflict,
                       "journal_drained: an unacknowledged write may still be applied; nothing changed, so try again");
    co_await restart_late_reads();
    co_return ok();
}

Task<Status> SwitchDrain::hand_over(Deadline by) {
    auto& data_plane = surroundings_.data_plane;
    const auto next = *move_.creditor();
    const auto slow = attempt_ > kPatientAttempts ? proxy::SlowWrites::time_out : proxy::SlowWrites::await;
    if (!INJECT("control.switch_ignores_slow_writes")) {
        const auto handed_over = co_await data_plane.hand_over(scope_, next, slow, by);
        if (!handed_over)
            co_return fail(handed_over.error().in("requests in flight did not finish in time; nothing changed"));
    }
    if (INJECT("control.switch_ignores_late_writes")) co_return ok();
    // A client may have read a write that timed out and arrived later. One that arrives from now on is never read, and
    // its follow-up removes it.
    const auto resynced = co_await surroundings_.owed.resync_follow_ups(next, scope_);
    if (!resynced && !force_)
        co_return fail(resynced.error().in("the rows of timed-out writes cannot be resynced; nothing changed"));
    co_await restart_late_reads();
    co_return ok();
}

/// A read that is still in flight could see a late write after the resync of its rows.
Task<void> SwitchDrain::restart_late_reads() {
    std::vector<sync::PlacePtr> places;
    for (const auto& rows : surroundings_.owed.late_rows(scope_)) places.push_back(sync::place_of({&rows, 1}, nullptr));
    if (!places.empty() && !INJECT("control.read_late_write_after_switch"))
        co_await surroundings_.data_plane.restart_reads(scope_, std::move(places));
}

Task<Status> SwitchDrain::await_replay(Deadline by) {
    const auto& owed = surroundings_.owed;
    auto& data_plane = surroundings_.data_plane;
    const auto is_drained = [&] { return awaited_entries(owed.of(*move_.creditor(), scope_)) == 0; };
    for (bool in_time = true; in_time;) {
        // Pending lists and counters have to be made equal while no client writes, and that is now.
        data_plane.share_hold(scope_);
        in_time = co_await owed.changed().wait_until(by, is_drained);
        if (!data_plane.unshare_hold(scope_)) {
            const bool has_ended = co_await data_plane.await_places(scope_, by);
            if (!has_ended)
                co_return fail(
                    Errc::timeout,
                    "the switch timed out while rows of the migration were being repaired; nothing changed, try again");
        }
        if (is_drained()) co_return ok();
    }
    co_return fail(Errc::timeout,
                   fmt::format("the switch timed out with {1} writes still pending for the {0}; nothing changed. "
                               "`penumbra journal status` shows the replay",
                               routing::to_string(*move_.creditor()), owed.of(*move_.creditor(), scope_).entries));
}

}  // namespace penumbra::control
