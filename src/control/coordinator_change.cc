#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "control/checks/schema_notes.h"
#include "control/coordinator.h"
#include "control/monitors/clock_watch.h"
#include "control/readiness/readiness.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

using routing::Phase;
using routing::ScopeId;
using routing::Side;

namespace {

std::string first_closed(const std::vector<GateResult>& gates) {
    for (const auto& gate : gates) {
        if (!gate.passed) return fmt::format("{}: {}", to_string(gate.gate), gate.detail);
    }
    return {};
}

struct Answer {
    Result<ClockReading> clock;
    Status schema = ok();
};

/// The schema too, since a change that was made past us a moment ago has not been told yet.
Task<Answer> ask(ClusterView* cluster, Deadline by, Nanos allowed_skew) {
    auto clock = co_await read_clock(cluster, by);
    if (!clock) co_return Answer{std::move(clock)};
    auto schema = co_await cluster->see_schema(by);
    // A slow answer can show a skew that is not there, and can hide one.
    if (clock.value().uncertainty > allowed_skew / 10) {
        auto again = co_await read_sharply(cluster, by);
        if (again && again.value().uncertainty < clock.value().uncertainty) clock = std::move(again);
    }
    co_return Answer{std::move(clock), std::move(schema)};
}

}  // namespace

Task<Facts> Coordinator::gather(Migration migration, Move move) {
    Facts facts;
    const auto by = Deadline::in(Shard::here().clock(), options_.probe_timeout);
    std::vector<Task<Answer>> asking;
    asking.push_back(ask(&surroundings_.source, by, options_.allowed_skew));
    asking.push_back(ask(&surroundings_.target, by, options_.allowed_skew));
    auto answers = co_await when_all(std::move(asking));
    const auto take = [&facts](const char* name, const Answer& answer, std::string& problem,
                               std::optional<Nanos>& ahead, Nanos& uncertainty) {
        if (answer.clock) {
            uncertainty = answer.clock.value().uncertainty;
            ahead = answer.clock.value().ahead;
        } else {
            problem = answer.clock.error().what;
        }
        if (!answer.schema)
            facts.schema_differences.push_back(
                fmt::format("the schema of the {} cannot be read: {}", name, answer.schema.error().what));
    };
    take("source", answers[0], facts.source_problem, facts.source_ahead, facts.source_uncertainty);
    take("target", answers[1], facts.target_problem, facts.target_ahead, facts.target_uncertainty);
    facts.allowed_skew = options_.allowed_skew;

    const bool forward = routing::primary_of(move.from) == Side::source;
    const auto from = forward ? surroundings_.source.schema() : surroundings_.target.schema();
    const auto to = adjuster_.whole_schema(forward ? Side::target : Side::source);
    if (!from || !to) {
        facts.schema_differences.push_back(
            fmt::format("the schema of the {} is not known yet", !from == forward ? "source" : "target"));
    } else {
        auto found = sync::check_schema(*from, *to, migration.scope, options_.tenant_column);
        std::ranges::move(found, std::back_inserter(facts.schema_differences));
        const bool picky = !migration.scope.all_tenants() || !migration.scope.allow.empty();
        if (picky && sync::tables_in_scope(*from, migration.scope, options_.tenant_column).empty()) {
            facts.schema_differences.push_back(
                migration.scope.all_tenants()
                    ? "no table is in scope"
                    : fmt::format("no table in scope has the tenant column {}", options_.tenant_column));
        }
    }
    if (const auto source = surroundings_.source.schema(); source && move.to == Phase::target_only) {
        facts.open_lifetimes =
            open_lifetimes(*source, migration, options_.tenant_column, ended_rows_.of(migration.id),
                           *surroundings_.evidence.observations, Shard::here().clock().wall_micros());
    }
    if (surroundings_.owed_schema) {
        auto owed = surroundings_.owed_schema(migration.scope);
        facts.schema_differences.insert(facts.schema_differences.begin(), std::make_move_iterator(owed.begin()),
                                        std::make_move_iterator(owed.end()));
    }
    facts.decided = co_await decide_data_gates(migration, move, facts.source_problem.empty());
    if (move.changes_primary()) {
        const bool both_answer = facts.source_problem.empty() && facts.target_problem.empty();
        Tables tables;
        if (from) tables = sync::tables_in_scope(*from, migration.scope, options_.tenant_column);
        const auto ready = co_await decide_readiness(routing::primary_of(move.to), std::move(tables), both_answer);
        facts.decided.insert(facts.decided.end(), ready.begin(), ready.end());
    }
    facts.copy = migration.copy;
    if (migration.copy.state == CopyState::failed) {
        auto left = co_await jobs_.left_by_copy(migration.id);
        facts.left_by_copy = std::move(left);
    }
    facts.verify = migration.verify;
    facts.health = health_.of(migration);
    facts.is_in_doubt =
        is_in_doubt(migration) || (surroundings_.others && surroundings_.others->awaits_journal(migration.id));
    facts.has_failed_over = migration.sync.failed_over_at.has_value();
    facts.uncertain_for = surroundings_.owed.uncertain_for(migration.id);
    if (const auto creditor = move.creditor()) facts.owed = surroundings_.owed.of(*creditor, migration.id);
    facts.owed_allowed = options_.owed_allowed;
    if (const auto job = jobs_.running(migration.id)) facts.running = job->kind;
    co_return facts;
}

Task<ClientsOfClusters> Coordinator::other_clients(Nanos max_age, Nanos timeout) {
    const auto by = Deadline::in(Shard::here().clock(), timeout);
    std::vector<Task<cluster::OtherClients>> reads;
    reads.push_back(surroundings_.source.other_clients(max_age, by));
    reads.push_back(surroundings_.target.other_clients(max_age, by));
    auto clients = co_await when_all(std::move(reads));
    co_return ClientsOfClusters{std::move(clients[0]), std::move(clients[1])};
}

Task<std::vector<GateResult>> Coordinator::decide_data_gates(Migration migration, Move move, bool source_is_up) {
    std::vector<GateResult> gates;
    gates.push_back(compared_gate(migration, source_is_up));
    if (std::ranges::count(gates_of(move), MoveGate::other_clients) > 0) {
        const auto clients = co_await other_clients(Nanos(0), options_.probe_timeout / 4);
        gates.push_back(clients_gate(unexpected_clients(clients, options_.expected_clients)));
    }
    const auto target = surroundings_.target.schema();
    const auto source = surroundings_.source.schema() ? surroundings_.source.schema() : target;
    if (!target) co_return gates;
    const auto tables = sync::tables_in_scope(*source, migration.scope, options_.tenant_column);
    const auto& evidence = surroundings_.evidence;
    gates.push_back(tombstones_gate(tables, *target));
    gates.push_back(ttls_gate(tables, migration, routing::primary_of(move.to), evidence));
    gates.push_back(reads_gate(tables, migration, evidence.observations->all(), options_.unmergeable_reads,
                               Shard::here().clock().wall_micros()));
    co_return gates;
}

Task<std::vector<GateResult>> Coordinator::decide_readiness(Side next_primary, Tables tables, bool both_answer) {
    std::vector<GateResult> gates;
    if (surroundings_.readiness && both_answer) {
        gates = co_await surroundings_.readiness->judge(next_primary, used_names(tables), options_.look_timeout);
        co_return gates;
    }
    // The gate clusters_reachable is closed then, and a forced change must not wait for more probes.
    for (const auto gate : Readiness::kGates) gates.push_back({gate, true, "not checked without both clusters"});
    co_return gates;
}

Task<ChangeReport> Coordinator::change(ChangeOrder order) {
    const auto hold = gate_.try_hold();
    bool needs_verify = false;
    auto report = co_await try_change(order, &needs_verify);
    if (!needs_verify) co_return report;
    // Other commands go on while the verify runs.
    const PaceChange pace;
    const auto job = co_await start_job(report.migration, JobKind::verify, false, pace, order.by);
    if (!job) {
        report.refusal = job.error();
        co_return report;
    }
    const auto ended =
        co_await jobs_.wait(job.value().record.scope, Deadline::in(Shard::here().clock(), options_.compare_wait));
    if (!ended) log_.info("the verify before `complete` continues as a job", {kv("migration", report.migration)});
    report = co_await try_change(std::move(order), nullptr);
    co_return report;
}

Task<ChangeReport> Coordinator::try_change(ChangeOrder order, bool* needs_verify) {
    ChangeReport report;
    report.migration = order.migration;
    report.dry_run = order.dry_run;
    const auto hold = gate_.try_hold();
    if (!hold) {
        report.refusal = Error(Errc::shutting_down, "penumbra is stopping");
        co_return report;
    }
    auto turn = co_await changes_.take();
    if (!turn) {
        report.refusal = Error(Errc::overloaded, "too many commands wait for their turn; try again");
        co_return report;
    }
    auto found = book_.lookup(order.migration);
    if (!found) {
        report.refusal = found.error();
        co_return report;
    }
    const auto migration = found.value();
    report.migration = migration.name;
    report.from = migration.phase;
    report.to = order.to.value_or(migration.phase);
    report.epoch = book_.epoch;

    AuditEntry entry;
    entry.at = Shard::here().clock().wall_micros();
    entry.migration = migration.name;
    entry.command = to_string(order.command);
    entry.by = order.by;
    entry.from = migration.phase;
    entry.to = order.to;
    entry.forced = order.force;
    entry.reason = order.reason;

    std::optional<Error> refusal;
    std::optional<SchemaAdjuster::Intent> intent;
    const auto planned = plan(migration.phase, order.command, order.to);
    if (!planned) refusal = planned.error().in(migration.name);
    for (const auto side : routing::kSides) {
        if (!refusal && planned.value().begins_shadowing() && book_.cluster(side).is_retired)
            refusal =
                Error(Errc::conflict, fmt::format("the {0} is retired; `penumbra cluster adopt {0}` takes it back",
                                                  routing::to_string(side)));
    }
    if (!refusal && order.force && order.reason.empty())
        refusal = Error(Errc::invalid_argument, "--force wants a --reason: it stays in the audit log");
    if (!refusal) {
        const auto move = planned.value();
        report.to = move.to;
        entry.to = move.to;
        if (auto& primary = surroundings_.cluster(routing::primary_of(move.from));
            order.force && move.changes_primary() && primary.is_up())
            co_await primary.check(options_.probe_timeout / 4);
        const auto facts = co_await gather(migration, move);
        report.gates = check_all(move, facts);
        amend_schema_gate(report.gates, adjuster_, migration, move, options_.tenant_column);
        // A forced change of the primary does not wait for schema statements. They follow in the background.
        const bool prepares = order.force ? !move.changes_primary() : all_passed(report.gates);
        if (prepares && !order.dry_run && move.from < move.to) {
            intent.emplace(adjuster_, migration, move);
            const auto prepared = co_await adjuster_.prepare(&*intent);
            if (!prepared && !order.force) refusal = prepared.error().in(migration.name);
            if (prepared && prepared.value() && move.changes_primary()) {
                // An index that was restored just now is not built yet.
                const auto now = co_await gather(migration, move);
                report.gates = check_all(move, now);
                amend_schema_gate(report.gates, adjuster_, migration, move, options_.tenant_column);
            }
        }
        entry.gates = report.gates;
        if (move.to == Phase::target_only) {
            const bool can_verify = needs_verify && facts.source_problem.empty() && !order.dry_run && !order.force;
            if (can_verify && all_passed(report.gates) && !is_freshly_compared(migration, entry.at)) {
                *needs_verify = true;
                co_return report;
            }
            const auto by = Deadline::in(Shard::here().clock(), options_.look_timeout);
            const auto schema = surroundings_.source.schema();
            auto survey = schema ? survey_tenants(*schema, migration, book_.all(), options_.tenant_column) : Survey{};
            auto looking = look(&surroundings_.source, std::move(survey), facts.source_problem, by);
            report.left_on_source = co_await std::move(looking);
        }
        if (order.dry_run) co_return report;
        if (!all_passed(report.gates) && !order.force) {
            refusal = Error(Errc::conflict, fmt::format("{} stays in {}: {}", migration.name,
                                                        routing::to_string(move.from), first_closed(report.gates)));
        }
    }
    if (refusal) {
        report.refusal = refusal;
        if (order.dry_run) co_return report;
        changes_refused_.add();
        entry.outcome = "refused";
        entry.error = refusal->what;
        co_await record(std::move(entry));
        co_return report;
    }

    // The intent comes before the deed: what a crash cuts off is found in the log without an outcome.
    entry.outcome = "started";
    auto begun_task = book_.on_store([entry](StateStore& store) { return store.begin_audit(entry); });
    auto begun = co_await std::move(begun_task);
    if (!begun) {
        report.refusal = begun.error();
        co_return report;
    }
    entry.id = begun.value();
    step("audited");
    const auto done = co_await change_or_fail_over(migration.id, planned.value(), order.force, &report);
    if (done) {
        changes_done_.add();
        waits_.record(report.wait);
        entry.outcome = "done";
        entry.epoch = report.epoch.value();
        entry.wait = report.wait;
        entry.held_requests = report.held_requests;
        log_.info("phase changed",
                  {kv("migration", migration.name), kv("from", report.from), kv("to", report.to),
                   kv("epoch", report.epoch), kv("wait_us", std::chrono::duration_cast<Micros>(report.wait).count()),
                   kv("held_requests", report.held_requests), kv("forced", order.force)});
    } else {
        changes_failed_.add();
        report.refusal = done.error();
        entry.outcome = "failed";
        entry.error = done.error().what;
        log_.warn("phase not changed", {kv("migration", migration.name), kv("from", report.from), kv("to", report.to),
                                        kv("error", done.error())});
    }
    auto ended_task = book_.on_store([entry](StateStore& store) { return store.end_audit(entry); });
    auto ended = co_await std::move(ended_task);
    if (!ended)
        log_.error("the outcome of a command cannot be stored",
                   {kv("migration", migration.name), kv("error", ended.error())});
    intent.reset();
    if (done && planned.value().ends_shadowing() && !order.force) co_await adjuster_.release(migration.scope);
    co_return report;
}

Task<Status> Coordinator::change_alone(ScopeId scope, Move move, bool force, ChangeReport* report) {
    if (book_.find(scope)->phase != move.from || replay_scopes_.is_failing_over(scope))
        co_return fail(Errc::conflict,
                       "a failover of the migration is in progress; repeat the command when it is served");
    book_.changing = scope;
    auto done = co_await carry_out(scope, move, force, report);
    book_.changing.reset();
    if (done && move.changes_primary()) surroundings_.owed.seal(routing::primary_of(move.to), scope);
    co_return done;
}

Task<Status> Coordinator::change_or_fail_over(ScopeId scope, Move move, bool force, ChangeReport* report) {
    const bool may_fail_over = force && move.changes_primary();
    if (!may_fail_over || surroundings_.cluster(routing::primary_of(move.from)).is_up()) {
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

Task<Status> Coordinator::carry_out(ScopeId scope, Move move, bool force, ChangeReport* report) {
    const auto& clock = Shard::here().clock();
    if (move.ends_shadowing() || (force && move.changes_primary())) {
        // A job reads one side and writes the other; neither may change under it.
        const auto by = Deadline::in(clock, options_.job_stop_timeout);
        auto stopped = co_await jobs_.stop(scope, by);
        CO_TRY(std::move(stopped));
    }
    if (move.begins_shadowing()) {
        // What was under way when the migration was made runs under the default scope, which the fence below does not
        // wait for; without this wait such a write could come after the copy had read its row.
        const auto by = Deadline::in(clock, options_.settle_timeout);
        auto settled = co_await surroundings_.data_plane.settle(routing::kDefaultScope, by);
        if (!settled)
            co_return fail(std::move(settled).error().in("requests that were under way did not end; nothing changed"));
    }
    if (auto* others = surroundings_.others) {
        auto left = co_await others->leave(scope, move.to, Deadline::in(clock, 2 * options_.settle_timeout));
        CO_TRY(std::move(left));
    }
    co_await drain_beforehand(scope, move);
    const auto by = Deadline::in(clock, options_.hold_timeout);
    auto held = co_await surroundings_.data_plane.hold(scope, by);
    if (!held && surroundings_.others) surroundings_.others->withdraw(scope);
    if (!held) co_return fail(std::move(held).error().in("requests under way did not end in time; nothing changed"));
    step("held");
    const auto done = co_await inside_fence(scope, move, by, report);
    co_await surroundings_.data_plane.release(scope);
    CO_TRY(done);
    step("released");
    const auto hold_report = co_await surroundings_.data_plane.last_hold(scope);
    if (is_stored_later(move)) {
        auto moved = co_await move_on(scope, move);
        CO_TRY(std::move(moved));
        report->epoch = book_.epoch;
    }
    report->wait = hold_report.waited;
    report->held_requests = hold_report.requests_held;
    auto* migration = book_.find(scope);
    migration->last_switch->wait = hold_report.waited;
    migration->last_switch->held_requests = hold_report.requests_held;
    auto stored_task = book_.on_store(
        [scope, last = *migration->last_switch](StateStore& store) { return store.set_last_switch(scope, last); });
    auto stored = co_await std::move(stored_task);
    if (!stored)
        log_.error("the wait of a change cannot be stored",
                   {kv("migration", migration->name), kv("error", stored.error())});
    co_return ok();
}

Task<Status> Coordinator::inside_fence(ScopeId scope, Move move, Deadline by, ChangeReport* report) {
    if (move.must_drain()) {
        auto drained = co_await wait_until_drained(scope, move, by);
        if (!drained && surroundings_.others) surroundings_.others->withdraw(scope);
        CO_TRY(std::move(drained));
        step("drained");
    }
    if (surroundings_.others) {
        auto decided = co_await surroundings_.others->decide(scope);
        CO_TRY(std::move(decided));
        step("decided");
    }
    if (is_stored_later(move)) {
        book_.find(scope)->phase = move.to;
        co_await publish();
        step("served");
        co_return ok();
    }
    auto moved = co_await move_on(scope, move);
    CO_TRY(std::move(moved));
    report->epoch = book_.epoch;
    if (move.ends_shadowing()) {
        surroundings_.owed.forget(scope);
        step("forgotten");
    }
    co_return ok();
}

/// A fleet goes by its own record, and the next leader stores what this one has not (follow_fleet). So clients do not
/// wait for a second write to etcd. Where shadowing begins or ends, more than the phase depends on what is stored.
bool Coordinator::is_stored_later(Move move) const {
    return surroundings_.others && !move.begins_shadowing() && !move.ends_shadowing();
}

Task<void> Coordinator::drain_beforehand(ScopeId scope, Move move) {
    if (!move.must_drain()) co_return;
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, options_.drain_patience);
    while (surroundings_.owed.of(*move.creditor(), scope).entries > 0 && !by.passed(clock.now()))
        co_await sleep(Millis(2));
}

Task<Status> Coordinator::wait_until_drained(ScopeId scope, Move move, Deadline by) {
    const auto creditor = *move.creditor();
    const auto& clock = Shard::here().clock();
    auto& data_plane = surroundings_.data_plane;
    // Lists and counters that are owed have to be made equal while no client writes, and that is now.
    data_plane.share_hold(scope);
    for (;;) {
        const auto owed = surroundings_.owed.of(creditor, scope);
        if (owed.entries == 0 && data_plane.unshare_hold(scope)) co_return ok();
        if (by.passed(clock.now())) {
            if (!data_plane.unshare_hold(scope))
                co_return fail(Errc::timeout,
                               "rows of the scope were still being made equal when the time for the switch was over; "
                               "nothing changed, try again");

            co_return fail(Errc::timeout,
                           fmt::format("{1} writes for the {0} were still pending when the time for the switch was "
                                       "over; nothing changed. Try "
                                       "again when less is written; `penumbra journal status` shows the replay",
                                       routing::to_string(creditor), owed.entries));
        }
        co_await sleep(Millis(1));
    }
}

Task<Status> Coordinator::move_on(ScopeId scope, Move move) {
    auto* present = book_.find(scope);
    ASSERT(present != nullptr);
    const auto before = *present;
    auto after = before;
    const auto now = Shard::here().clock().wall_micros();
    after.phase = move.to;
    after.last_switch = LastSwitch{move.from, move.to, Nanos(0), 0, now};
    after.sync.failed_over_at.reset();
    after.sync.is_promoting = false;
    if (move.from == Phase::shadow_async && after.copy.state != CopyState::done) after.sync.is_partial = true;
    if (move.changes_primary()) after.sync.is_partial = false;
    if (move.ends_shadowing()) after.sync = {};
    auto work = StateStore::Work::keep;
    if (move.begins_shadowing()) {
        after.shadow_since = now;
        work = StateStore::Work::forget_all;
    } else if (move.to == Phase::source_only) {
        after.shadow_since.reset();
        work = StateStore::Work::forget_all;
    } else if (move.changes_primary() || move.ends_shadowing()) {
        work = StateStore::Work::forget_portions;
    }
    step("deciding");
    auto stored_task = book_.on_store([after, work](StateStore& store) { return store.advance(after, work); });
    auto stored = co_await std::move(stored_task);
    if (!stored && surroundings_.others) {
        // The fleet is past it. The next start of a workflow stores it.
        surroundings_.others->give_up(stored.error());
        co_return fail(std::move(stored).error().in("the change is made, and is stored when etcd takes it"));
    }
    if (!stored) {
        // A commit that failed may all the same be found by a restart; the phase that goes on being served is written
        // over it.
        auto again_task =
            book_.on_store([before](StateStore& store) { return store.advance(before, StateStore::Work::keep); });
        auto again = co_await std::move(again_task);
        if (again) {
            book_.epoch = again.value();
            if (auto* kept = book_.find(scope)) kept->epoch = again.value();
            co_await publish();
        } else {
            log_.error("the state store does not take writes; mend it before a restart",
                       {kv("migration", before.name), kv("error", again.error())});
        }
        co_return fail(std::move(stored).error().in("the change cannot be stored; nothing changed"));
    }
    step("persisted");
    after.epoch = stored.value();
    book_.epoch = stored.value();
    if (work == StateStore::Work::forget_all) {
        after.copy = {};
        after.verify = {};
    }
    // Field by field: a job of the migration may have ended while the store was writing.
    auto* kept = book_.find(scope);
    kept->phase = after.phase;
    kept->epoch = after.epoch;
    kept->shadow_since = after.shadow_since;
    kept->last_switch = after.last_switch;
    kept->sync = after.sync;
    if (work == StateStore::Work::forget_all) {
        kept->copy = {};
        kept->verify = {};
    }
    co_await publish();
    step("published");
    co_return ok();
}

}  // namespace penumbra::control
