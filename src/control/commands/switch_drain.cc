#include "control/commands/switch_drain.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/types/token.h"
#include "sync/pending/effect.h"

namespace penumbra::control {

namespace {

/// In the first two attempts, no client gets an error for a slow write. The last one may take the whole hold-timeout.
constexpr int kPatientAttempts = 2;
constexpr int kLastAttempt = 4;
constexpr int kRoundsPerAttempt = 3;
/// After a round of catch_up() that took no longer, little is left for the hold.
constexpr Nanos kShortRound = Millis(25);
/// After a round with no more late rows, the same holds for them.
constexpr std::size_t kFewLateRows = 16;
/// Any write but an unconfirmed counter update ends sooner.
constexpr Nanos kLongPending = Millis(500);
constexpr Nanos kFirstBudget = Millis(75);
/// The resync of a list takes about this many, with the drain before it.
constexpr int kBudgetRoundTrips = 12;

sync::WatchedRowsPtr partitions_of(const std::set<sync::Rows>& late) {
    auto partitions = std::make_shared<sync::WatchedRows>();
    for (const auto& rows : late) partitions->add(rows.keyspace, rows.table, cql::murmur3_token(rows.partition_key));
    return partitions;
}

}  // namespace

SwitchDrain::SwitchDrain(const CoordinatorOptions& options, const Surroundings& surroundings, StopSignal& stop,
                         routing::ScopeId scope, Move move, bool force)
    : options_(options),
      surroundings_(surroundings),
      stop_(stop),
      scope_(scope),
      move_(move),
      force_(force),
      rejected_before_(rejected()),
      patience_(Deadline::in(Shard::here().clock(),
                             force ? std::min(options.hold_timeout, options.drain_patience) : options.drain_patience)),
      attempt_(force ? kLastAttempt : 1) {}

std::uint64_t SwitchDrain::rejected() const {
    return move_.must_drain() ? surroundings_.owed.of(*move_.creditor(), scope_).set_aside : 0;
}

bool SwitchDrain::has_pending_from(WallMicros time) const {
    const auto pending = surroundings_.owed.of(*move_.creditor(), scope_);
    return pending.entries > 0 && pending.oldest_waiting_at != 0 && pending.oldest_waiting_at <= time;
}

bool SwitchDrain::has_pending_for(Nanos age) const {
    return has_pending_from(Shard::here().clock().wall_micros() - std::chrono::duration_cast<Micros>(age).count());
}

Task<void> SwitchDrain::await_pending() {
    const auto mark = Shard::here().clock().wall_micros();
    const auto has_caught_up = [this, mark] { return !has_pending_from(mark); };
    const auto& changed = surroundings_.owed.changed();
    if (move_.changes_primary() && !force_ && mode_.slow_writes == proxy::SlowWrites::await) {
        const auto& clock = Shard::here().clock();
        const auto by = Deadline::in(clock, options_.drain_patience / 2);
        const bool in_time = co_await changed.wait_until(patience_.or_sooner(by), has_caught_up, &stop_);
        if (in_time) co_return;
        // A repair requires a moment without a write to its row, and a hot row may always have a slow one.
        mode_.slow_writes = proxy::SlowWrites::time_out;
        patience_.at = std::max(patience_.at, clock.now() + options_.drain_patience);
        co_await surroundings_.data_plane.set_catch_up(scope_, mode_);
    }
    co_await changed.wait_until(patience_, has_caught_up, &stop_);
}

/// A client may have read a part of a logged batch that timed out. No resync may run before the replay has completed
/// it.
Task<bool> SwitchDrain::await_batches(Deadline by) {
    if (force_) co_return true;
    const auto are_complete = [&] { return !follow_ups_.batch_delay(*move_.creditor(), scope_); };
    co_return co_await surroundings_.owed.changed().wait_until(by, are_complete, &stop_);
}

/// The replay of a batch with list elements begins only after `late-writes`. If another one has timed out by then,
/// such batches are refused until the switch ends, so that no third one can follow.
Task<void> SwitchDrain::await_list_batches() {
    const auto& clock = Shard::here().clock();
    const auto delay = [this] { return follow_ups_.batch_delay(*move_.creditor(), scope_).value_or(Nanos(0)); };
    while (!force_ && !stop_.requested() && !mode_.refuses_list_batches && delay() > Nanos(0)) {
        if (std::exchange(has_awaited_list_batch_, true)) {
            mode_.refuses_list_batches = true;
            co_await surroundings_.data_plane.set_catch_up(scope_, mode_);
            const auto by = Deadline::in(clock, options_.drain_patience);
            std::ignore = co_await surroundings_.data_plane.settle(scope_, nullptr, by);  // finish() waits again.
        }
        const auto left = delay();
        patience_ = Deadline::in(clock, left + options_.drain_patience);
        std::ignore = co_await await_batches(Deadline::in(clock, left));
    }
}

/// A counter update that the shadow did not confirm stays pending for seconds, and the next one may follow before it
/// ends. None can follow while the shadow gets the updates by resyncs.
Task<void> SwitchDrain::defer_counters() {
    const auto pending = surroundings_.owed.of(*move_.creditor(), scope_);
    const bool is_needed =
        pending.tagged(sync::tag::kAtRisk) > pending.tagged(sync::tag::kReordered) && has_pending_for(kLongPending);
    if (!is_needed || force_ || mode_.defers_counters_for) co_return;
    mode_.defers_counters_for = move_.creditor();
    // The last such update may have to wait for the resync of an earlier one of its row.
    patience_.at += options_.drain_patience;
    co_await surroundings_.data_plane.set_catch_up(scope_, mode_);
}

/// The resyncs of deferred updates can time out too, and `on-shadow-failure: strict` defers none.
Task<void> SwitchDrain::refuse_counters() {
    const bool is_needed = attempt_ > kPatientAttempts && mode_.defers_counters_for && has_pending_for(kLongPending);
    if (!is_needed || mode_.refuses_counters) co_return;
    mode_.refuses_counters = true;
    patience_ = Deadline::in(Shard::here().clock(), 2 * options_.drain_patience);
    co_await surroundings_.data_plane.set_catch_up(scope_, mode_);
}

/// A client may have read a write that timed out and arrived later. Its rows get a resync, and another one after each
/// further request to their partition. A write that nobody reads until the switch is removed by its follow-up.
Task<Result<std::size_t>> SwitchDrain::resync_late_rows() {
    if (INJECT("control.switch_ignores_late_writes")) co_return 0;
    auto late = follow_ups_.late_rows(*move_.creditor(), scope_);
    const auto resynced = std::exchange(resynced_, {});
    const auto before = std::exchange(watched_, late.empty() ? nullptr : partitions_of(late));
    if (before || watched_) co_await surroundings_.data_plane.watch(scope_, watched_);
    auto wanted = late;
    std::erase_if(wanted, [&](const sync::Rows& rows) {
        return resynced.contains(rows) &&
               !before->is_touched(rows.keyspace, rows.table, cql::murmur3_token(rows.partition_key));
    });
    const auto count = wanted.size();
    AWAIT_OK(follow_ups_.resync_now(*move_.creditor(), scope_, std::move(wanted)));
    resynced_ = std::move(late);
    co_return count;
}

Task<void> SwitchDrain::end() {
    if (watched_) co_await surroundings_.data_plane.watch(scope_, nullptr);
    if (mode_ != proxy::CatchUpMode()) co_await surroundings_.data_plane.set_catch_up(scope_, {});
}

Task<void> SwitchDrain::catch_up() {
    if (!move_.must_drain()) {
        // Between shadow_async and shadow_sync both clusters keep their roles, so no write in flight matters.
        mode_.passes_writes = !move_.begins_shadowing();
        if (mode_.passes_writes) co_await surroundings_.data_plane.set_catch_up(scope_, mode_);
        co_return;
    }
    const auto& clock = Shard::here().clock();
    const auto may_go_on = [&](int round) {
        return round < kRoundsPerAttempt && !patience_.passed(clock.now()) && !stop_.requested();
    };
    if (move_.changes_primary()) {
        co_await await_list_batches();
        co_await refuse_counters();
    }
    for (int round = 0; may_go_on(round); ++round) {
        const auto round_began = clock.now();
        if (move_.changes_primary()) {
            co_await defer_counters();
            // A write that outlasts the patience is left to finish().
            std::ignore = co_await surroundings_.data_plane.settle(scope_, nullptr, patience_);
        }
        co_await await_pending();
        if (clock.now() - round_began <= kShortRound) break;
    }
    for (int round = 0; move_.changes_primary() && may_go_on(round); ++round) {
        std::ignore = co_await await_batches(patience_);  // finish() waits again.
        const auto appended = co_await resync_late_rows();
        if (!appended || appended.value() == 0) break;  // finish() reports an error.
        co_await await_pending();
        if (appended.value() <= kFewLateRows) break;
    }
    // A write that has outlasted the patience may only lack a quiet moment of its row, so it gets one short hold.
    is_stuck_ = !force_ && has_pending_for(options_.drain_patience);
    if (is_stuck_) attempt_ = kPatientAttempts + 1;
}

Nanos SwitchDrain::budget() const {
    if (attempt_ == kLastAttempt) return options_.hold_timeout;
    const auto round_trip =
        std::max(surroundings_.source.status().round_trip, surroundings_.target.status().round_trip);
    return (kFirstBudget + kBudgetRoundTrips * round_trip) * (attempt_ > kPatientAttempts ? 4 : 1);
}

bool SwitchDrain::next_attempt() {
    // A rejected write closes a gate, and the later attempts would give clients errors for nothing.
    if (rejected() > rejected_before_) return false;
    return std::exchange(has_timed_out_, false) && !is_stuck_ && !stop_.requested() && attempt_++ < kLastAttempt;
}

/// It waits for the repairs that hold rows, and a request of one of them may be about to time out.
Task<Status> SwitchDrain::hold(Deadline by) {
    const auto held = co_await surroundings_.data_plane.hold(scope_, by);
    has_timed_out_ = !held && held.error().code == Errc::timeout;
    if (!held) co_return fail(held.error().in("requests in flight did not finish in time; nothing changed"));
    co_return ok();
}

Task<Status> SwitchDrain::finish(Deadline by) {
    by = by.or_sooner(Deadline::in(Shard::here().clock(), budget()));
    Status done = ok();
    if (move_.changes_primary()) done = co_await hand_over(by);
    if (done) done = co_await await_replay(by);
    has_timed_out_ = !done && done.error().code == Errc::timeout;
    if (!done || !move_.changes_primary()) co_return done;
    // The gates were asked before the catch-up, and the replay may have added follow-ups.
    const bool awaits_batch = follow_ups_.batch_delay(*move_.creditor(), scope_).has_value();
    if (!force_ && (surroundings_.owed.delays_switch_for(scope_) || awaits_batch))
        co_return fail(Errc::conflict,
                       "journal_drained: an unacknowledged write may still be applied; nothing changed, so try again");
    co_await restart_late_reads();
    co_return ok();
}

Task<Status> SwitchDrain::hand_over(Deadline by) {
    auto& data_plane = surroundings_.data_plane;
    const auto next = *move_.creditor();
    const auto slow = attempt_ > kPatientAttempts ? proxy::SlowWrites::time_out : proxy::SlowWrites::await;
    const auto handed_over = co_await data_plane.hand_over(scope_, next, slow, by);
    if (!handed_over)
        co_return fail(handed_over.error().in("requests in flight did not finish in time; nothing changed"));
    const bool has_batches = co_await await_batches(by);
    if (!has_batches)
        co_return fail(Errc::timeout,
                       "the switch timed out while a logged batch was pending for both clusters; nothing changed. "
                       "`penumbra journal status` shows the replay");
    const auto resynced = co_await resync_late_rows();
    if (!resynced && !force_)
        co_return fail(resynced.error().in("the rows of timed-out writes cannot be resynced; nothing changed"));
    co_await restart_late_reads();
    co_return ok();
}

/// A read that is still in flight could see a late write after the resync of its rows.
Task<void> SwitchDrain::restart_late_reads() {
    const auto late = follow_ups_.late_rows(*move_.creditor(), scope_);
    if (late.empty()) co_return;
    auto partitions = partitions_of(late);
    co_await surroundings_.data_plane.restart_reads(scope_, std::move(partitions));
}

Task<Status> SwitchDrain::await_replay(Deadline by) {
    const auto& owed = surroundings_.owed;
    auto& data_plane = surroundings_.data_plane;
    // A change of phase waits for resyncs too. The replay turns a later resync round, and the former primary then
    // loses a conditional write that only it has.
    const auto is_drained = [&] { return owed.of(*move_.creditor(), scope_).entries == 0; };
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
    if (rejected() > rejected_before_)
        co_return fail(
            Errc::timeout,
            fmt::format(
                "the {} rejected writes during the switch; nothing changed. `penumbra rejected list` shows them",
                routing::to_string(*move_.creditor())));
    co_return fail(Errc::timeout,
                   fmt::format("the switch timed out with {1} writes still pending for the {0}; nothing changed. "
                               "`penumbra journal status` shows the replay",
                               routing::to_string(*move_.creditor()), owed.of(*move_.creditor(), scope_).entries));
}

}  // namespace penumbra::control
