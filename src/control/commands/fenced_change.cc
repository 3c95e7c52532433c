#include "control/commands/fenced_change.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/inject.h"
#include "control/checks/scope_rows.h"
#include "control/model/ownership.h"
#include "control/model/unmeasured.h"
#include "sync/evidence/recent_writes.h"

namespace penumbra::control {

using routing::Phase;
using routing::ScopeId;

namespace {

/// The gates ran before the wait for pending writes, and the proof can end during that wait.
Status check_proof(const Migration& migration) {
    const auto& sync = migration.sync;
    if (sync.proven_at || INJECT("control.trust_gates")) return ok();
    return fail(Errc::conflict,
                fmt::format("the shadow of {0} became unknown during the switch: {1}; nothing changed. Run `penumbra "
                            "verify {0} --repair`",
                            migration.name, sync.doubts.empty() ? "it is not copied" : sync.doubts.begin()->why));
}

/// Refuses the change if this gate has closed since the report was made.
Status require(const GateResult& gate, const Migration& migration, Move move, ChangeReport& report) {
    if (gate.passed) return ok();
    for (auto& one : report.gates) {
        if (one.gate == gate.gate) one = gate;
    }
    return fail(Errc::conflict, fmt::format("{} stays in {}: {}: {}", migration.name, routing::to_string(move.from),
                                            to_string(gate.gate), gate.detail));
}

/// A resync during the wait for pending writes can date a row after a slow client's clock. The gate `journal_drained`
/// then counts as closed, so that `run` waits for it.
Status check_slow_clocks(const Migration& migration, Move move, const sync::Evidence& evidence, ChangeReport& report) {
    Facts facts;
    facts.slow_clock_delay = evidence.floors->switch_delay(
        routing::primary_of(move.to), migration.shadow_since.value_or(0), Shard::here().clock().wall_micros());
    return require(check(MoveGate::journal_drained, move, facts), migration, move, report);
}

/// The partitions of unshadowed writes are not recorded, so their tables stand for them. A copy cannot record them
/// all: it finds no row where the primary may still lose a deletion.
void note_unshadowed_writes(const Migration& migration, const TableRecords& records, const Surroundings& surroundings) {
    auto* const recent = surroundings.evidence.recent_writes;
    if (recent == nullptr) return;
    const auto tables = known_tables(records, {surroundings.source.schema(), surroundings.target.schema()});
    std::vector<sync::WrittenRow> rows;
    for (const auto& [keyspace, table] : tables) {
        if (migration.scope.covers_table(keyspace, table)) rows.push_back({keyspace, table, {}});
    }
    recent->note(migration.id, rows, sync::RecentWrites::bit_of(routing::primary_of(migration.phase)));
}

}  // namespace

void FencedChange::step(std::string_view name) {
    const auto now = Shard::here().clock().now();
    const std::chrono::duration<double, std::milli> took = now - std::exchange(step_began_, now);
    step_times_ += fmt::format("{}{}:{:.1f}", step_times_.empty() ? "" : ",", name, took.count());
    options_.step(name);
}

Task<Status> FencedChange::change_alone(ScopeId scope, Move move, bool force, ChangeReport* report) {
    const std::vector<ScopeId> changing(1, scope);
    using enum RecordKeeper::Urgency;
    const auto announced = co_await record_.announce(changing, move.to, force ? forced : planned);
    if (!announced && !force && may_answer_later(announced.error()))
        report->gates.insert(report->gates.begin(),
                             {MoveGate::record, false, without_answer("the record", announced.error())});
    if (!announced) co_return fail(announced.error());
    if (move.begins_shadowing()) co_await outwait_earlier_shadowing(scope);
    SwitchDrain drain(options_, surroundings_, stop_, scope, move, force);
    const auto is_overtaken = [&] {
        return book_.find(scope)->phase != move.from || replay_scopes_.is_failing_over(scope);
    };
    auto done = co_await surroundings_.data_plane.recall(
        scope, Deadline::in(Shard::here().clock(), force ? options_.hold_timeout : options_.settle_timeout));
    if (!done) done = fail(done.error().in("nothing changed"));
    for (bool goes_on = done.has_value(); goes_on; goes_on = drain.next_attempt()) {
        // A failover does not wait for this part.
        if (!is_overtaken()) co_await drain.catch_up();
        if (is_overtaken()) {
            done = fail(Errc::conflict,
                        "a failover of the migration is in progress; repeat the command when it has finished");
            break;
        }
        book_.set_changing(scope);
        done = co_await carry_out(scope, move, force, &drain, report);
        book_.set_changing(std::nullopt);
    }
    surroundings_.data_plane.share(scope);
    if (done && move.changes_primary()) surroundings_.owed.seal(routing::primary_of(move.to), scope);
    co_await drain.end();
    if (done) done = co_await await_earlier_requests(scope, move);
    if (move.to == Phase::source_only) cancelled_at_ = Shard::here().clock().wall_micros();
    co_return done;
}

/// A copy dates its guesses a margin before the shadowing. They must win over what an earlier shadowing has left on
/// the target, because no verify sees the TTL of a row marker. That migration may have been deleted.
Task<void> FencedChange::outwait_earlier_shadowing(ScopeId scope) {
    const auto& last = book_.find(scope)->last_switch;
    const auto ended_at = std::max(cancelled_at_, last ? last->at : 0);
    const auto left = ended_at + kUnknownTimestampMargin - Shard::here().clock().wall_micros();
    if (left > 0) co_await sleep(Micros(std::min(left, kUnknownTimestampMargin)), &stop_);
}

/// Slow requests outlive the hold. A copy or a cleanup must not begin beside them, and what they leave in the journal
/// is not wanted once shadowing has ended.
Task<Status> FencedChange::await_earlier_requests(ScopeId scope, Move move) {
    if (!move.begins_shadowing() && !move.ends_shadowing()) co_return ok();
    const auto by = Deadline::in(Shard::here().clock(), options_.settle_timeout);
    const auto settled = co_await surroundings_.data_plane.settle(scope, nullptr, by);
    if (move.ends_shadowing()) surroundings_.owed.forget(scope);
    if (!settled) co_return fail(settled.error().in("the change is in effect, but earlier requests are still running"));
    co_return ok();
}

Task<Status> FencedChange::change_or_fail_over(ScopeId scope, Move move, bool force, ChangeReport* report) {
    step_times_.clear();
    const bool may_fail_over = force && move.changes_primary();
    if (!may_fail_over || surroundings_.cluster(routing::primary_of(move.from)).is_up()) {
        // --force passes the gate `indexes_built`, and an unfinished view would miss rows.
        if (may_fail_over) co_await failover_.close_unbuilt(scope, routing::primary_of(move.to));
        const bool is_failing_over = replay_scopes_.is_failing_over(scope);
        auto done = co_await change_alone(scope, move, force, report);
        if (done || !may_fail_over || move.ends_shadowing() || (done.error().code != Errc::timeout && !is_failing_over))
            co_return done;
    }
    const auto began = Shard::here().clock().now();
    auto done = co_await failover_.force(scope, routing::primary_of(move.to));
    report->wait = Shard::here().clock().now() - began;
    report->epoch = book_.epoch;
    const Move rest{Phase::shadow_sync, move.to};
    if (done && move.ends_shadowing()) done = co_await change_alone(scope, rest, force, report);
    co_return done;
}

Task<Status> FencedChange::confirm(ScopeId scope) {
    const std::vector<ScopeId> changing(1, scope);
    AWAIT_VALUE(const auto announced,
                record_.announce(changing, book_.find(scope)->phase, RecordKeeper::Urgency::forced));
    const Event confirmed = event::PhaseConfirmed{};
    auto stored = co_await book_.apply(scope, confirmed);
    CO_TRY(std::move(stored));
    // With the rest, the operator has named the phase of every row that had no migration.
    const auto& rows = book_.find(scope)->scope;
    const auto is_covered = [&rows](const std::string& keyspace) { return rows.covers_keyspace(keyspace); };
    if (!rows.is_rest || std::erase_if(book_.service.unconfirmed, is_covered) == 0) {
        co_await routes_.publish(scope);
        co_return ok();
    }
    stored = co_await book_.flush();
    co_await routes_.publish();
    co_return stored;
}

Task<Status> FencedChange::carry_out(ScopeId scope, Move move, bool force, SwitchDrain* drain, ChangeReport* report) {
    const auto& clock = Shard::here().clock();
    if (move.ends_shadowing() || (force && move.changes_primary())) {
        // A job reads one side and writes the other; neither may change under it.
        const auto by = Deadline::in(clock, options_.job_stop_timeout);
        AWAIT_OK(jobs_.stop(scope, by));
    }
    event::PhaseChanged change{move.to};
    if (move.begins_shadowing()) {
        change.cleaned_at = cleanups_.last_of(*book_.find(scope), clock.wall_micros());
        // Only a verify shows that the tombstones of a cleanup hide no copied row.
        if (change.cleaned_at == 0) change.shadow_was_empty = co_await is_target_untouched(scope);
        // What was under way when the migration was made runs under the default scope, which the fence below does not
        // wait for; without this wait such a write could come after the copy had read its row.
        const auto by = Deadline::in(clock, options_.settle_timeout);
        auto settled = co_await surroundings_.data_plane.settle(routing::kDefaultScope, nullptr, by);
        if (!settled)
            co_return fail(std::move(settled).error().in("requests in flight did not finish in time; nothing changed"));
    }
    if (auto* others = surroundings_.others) {
        AWAIT_OK(others->leave(scope, move.to, Deadline::in(clock, 2 * options_.settle_timeout)));
    }
    // A client may rename a tenant column only before shadowing begins, so the two must not overlap.
    std::optional<schema::SchemaTurns::Turn> schema_turn;
    if (move.begins_shadowing() && !force) {
        schema_turn = co_await surroundings_.schema_turns->take_next(Deadline::in(clock, options_.settle_timeout));
        if (!schema_turn && surroundings_.others) surroundings_.others->withdraw(scope);
        if (!schema_turn)
            co_return fail(Errc::timeout, "a schema change did not finish in time; nothing changed, so try again");
        // The copy covers a table that has just been created. A later look would resync it as well.
        if (surroundings_.note_new_tables) co_await surroundings_.note_new_tables();
    }
    auto held = co_await hold_and_drain(scope, move, force, drain);
    if (held && move.changes_primary() && !force) {
        const auto& migration = *book_.find(scope);
        held = check_slow_clocks(migration, move, surroundings_.evidence, *report);
        if (held) held = require(clients_gate(migration.sync), migration, move, *report);
        // A resync of the drain may have had to guess the TTL of an element.
        if (held) held = require(facts_.ttls_on(migration, routing::primary_of(move.to)), migration, move, *report);
        if (!held) co_await surroundings_.data_plane.release(scope);
    }
    if (!held && surroundings_.others) surroundings_.others->withdraw(scope);
    CO_TRY(std::move(held));
    if (move.begins_shadowing()) {
        // A write that is still in flight may yet time out.
        const auto settled = co_await surroundings_.data_plane.settle(scope, nullptr, Deadline{clock.now()});
        change.has_late_writes = !settled || awaits_unshadowed_write(*book_.find(scope), surroundings_.owed);
        note_unshadowed_writes(*book_.find(scope), book_.tables(), surroundings_);
    }
    const auto done = co_await inside_fence(scope, move, change, report);
    co_await surroundings_.data_plane.release(scope);
    CO_TRY(done);
    step("released");
    const auto hold_report = co_await surroundings_.data_plane.last_hold(scope);
    if (is_stored_later(move)) {
        AWAIT_OK(move_on(scope, move, std::nullopt));
        report->epoch = book_.epoch;
    }
    report->wait = hold_report.waited;
    report->held_requests = hold_report.requests_held;
    book_.note(scope, event::HoldMeasured{hold_report.waited, hold_report.requests_held});
    const auto stored = co_await book_.flush();
    if (!stored)
        log_.error("cannot store the hold time of a phase change",
                   {kv("migration", report->migration), kv("error", stored.error())});
    co_return ok();
}

/// No read shows the tombstones of an earlier attempt or of a forgotten cleanup, which would hide the copy.
Task<bool> FencedChange::is_target_untouched(ScopeId scope) {
    constexpr std::size_t kMaxKeys = 2000;  // other commands wait meanwhile
    const auto& migration = *book_.find(scope);
    if (migration.last_switch || book_.service.was_restored) co_return false;
    const auto by = Deadline::in(Shard::here().clock(), options_.probe_timeout);
    co_return co_await is_seen_empty(&surroundings_.target, migration.scope, options_.tenant_column, by, kMaxKeys);
}

/// On failure nothing is held.
Task<Status> FencedChange::hold_and_drain(ScopeId scope, Move move, bool force, SwitchDrain* drain) {
    step_began_ = Shard::here().clock().now();
    const auto by = Deadline::in(Shard::here().clock(), options_.hold_timeout);
    AWAIT_OK(drain->hold(by));
    step("held");
    if (!move.must_drain()) co_return ok();
    auto done = co_await drain->finish(by);
    if (done && move.changes_primary() && !force) done = check_proof(*book_.find(scope));
    if (done) {
        step("drained");
    } else {
        co_await surroundings_.data_plane.release(scope);
        step("gave_up");
    }
    co_return done;
}

Task<Status> FencedChange::inside_fence(ScopeId scope, Move move, event::PhaseChanged change, ChangeReport* report) {
    if (surroundings_.others) {
        AWAIT_OK(surroundings_.others->decide(scope));
        step("decided");
    }
    if (is_stored_later(move)) {
        book_.note(scope, change);
        co_await routes_.publish(scope);
        step("served");
        co_return ok();
    }
    AWAIT_OK(move_on(scope, move, change));
    report->epoch = book_.epoch;
    if (move.ends_shadowing()) {
        surroundings_.owed.forget(scope);
        step("forgotten");
    }
    co_return ok();
}

/// A fleet goes by its own record, and the next leader stores what this one has not (follow_fleet). So clients do not
/// wait for a second write to etcd. Where shadowing begins or ends, more than the phase depends on what is stored.
bool FencedChange::is_stored_later(Move move) const {
    return surroundings_.others && !move.begins_shadowing() && !move.ends_shadowing();
}

Task<Status> FencedChange::move_on(ScopeId scope, Move move, std::optional<event::PhaseChanged> change) {
    step("deciding");
    auto storing = change ? book_.apply(scope, *change) : book_.store(scope);
    auto stored = co_await std::move(storing);
    if (!stored && surroundings_.others) {
        // The fleet is past it. The next start of a workflow stores it.
        surroundings_.others->give_up(stored.error());
        co_return fail(
            std::move(stored).error().in("the change is in effect, and will be stored when etcd accepts writes"));
    }
    if (!stored) {
        // A commit that failed may all the same be found by a restart; the phase that goes on being served is written
        // over it.
        const auto again = co_await book_.store(scope);
        if (again) {
            co_await routes_.publish(scope);
        } else {
            log_.error("the state store does not accept writes; fix it before a restart",
                       {kv("migration", book_.find(scope)->name), kv("error", again.error())});
        }
        co_return fail(std::move(stored).error().in("the change cannot be stored; nothing changed"));
    }
    step("persisted");
    if (move.begins_shadowing() || move.ends_shadowing())
        book_.set_cleaned(scope, cleanups_.cleaned_of(*book_.find(scope)));
    co_await routes_.publish(scope);
    step("published");
    co_return ok();
}

}  // namespace penumbra::control
