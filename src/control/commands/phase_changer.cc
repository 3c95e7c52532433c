#include "control/commands/phase_changer.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "control/checks/schema_notes.h"
#include "control/commands/completion_facts.h"
#include "control/model/data_gates.h"
#include "control/model/refusals.h"
#include "control/model/unmeasured.h"

namespace penumbra::control {

using routing::Phase;

namespace {

std::string first_closed(const std::vector<GateResult>& gates) {
    const auto* gate = deciding_gate(gates);
    return gate != nullptr ? fmt::format("{}: {}", to_string(gate->gate), gate->detail) : std::string();
}

/// Whether a way back to the source waits only for the repair that Penumbra runs by itself.
bool awaits_repair(const Move& move, const Migration& migration, const Facts& facts,
                   const std::vector<GateResult>& gates) {
    const auto ends_with_repair = [](const GateResult& gate) {
        return gate.passed || gate.gate == MoveGate::in_step || gate.gate == MoveGate::no_job_running;
    };
    const bool is_due = facts.health.starts_next_job || facts.running == JobKind::verify;
    return move.changes_primary() && routing::primary_of(move.to) == routing::Side::source &&
           migration.sync.is_in_doubt() && !migration.sync.is_partial && !migration.sync.is_unconfirmed && is_due &&
           std::ranges::all_of(gates, ends_with_repair);
}

/// Whether a change to target_only starts its verify. A forced one does too, unless a closed gate rules that out.
bool may_compare(const std::vector<GateResult>& gates, bool is_forced) {
    constexpr std::array kRequired{MoveGate::target_reachable, MoveGate::verified, MoveGate::no_job_running,
                                   MoveGate::source_compared};
    return std::ranges::all_of(gates, [&](const GateResult& gate) {
        return gate.passed || (is_forced && !std::ranges::contains(kRequired, gate.gate));
    });
}

/// A dry run cannot know the result of that repair, so its gate stays closed.
void announce_repair(std::vector<GateResult>& gates, const Migration& migration) {
    for (auto& gate : gates) {
        if (gate.gate != MoveGate::in_step || gate.passed) continue;
        gate.detail = fmt::format(
            "the source may lack writes: {}. Penumbra repairs the migration automatically. Without --dry-run, the "
            "command waits for that, and continues if the clusters are then equal",
            migration.sync.doubts.open()->why);
    }
}

}  // namespace

Task<ChangeReport> PhaseChanger::change(ChangeOrder order) {
    const auto hold = queue_.gate.try_hold();
    // A cancel confirms nothing, because the rows may have moved under another scope since the backup.
    const bool confirms = order.force && order.command != Command::cancel;
    if (const auto before = book_.lookup(order.migration); before && confirms) {
        std::optional<Turnstile::Turn> turn;
        if (before.value().sync.is_unconfirmed) turn.emplace(*co_await confirming_.take(SIZE_MAX));
        const auto* now = book_.find(before.value().id);
        // The record may have confirmed the phase that the operator names.
        if (now != nullptr && (now->sync.is_unconfirmed || (book_.service.was_restored && order.to == now->phase)))
            co_return co_await confirm(*now, std::move(order));
    }
    auto comparison = take_comparison(order);
    const bool is_continued = comparison.has_value();
    auto lacks = Lacks::end_of_job;
    ChangeReport report;
    if (!comparison) {
        lacks = Lacks::nothing;
        report = co_await try_change(order, &lacks);
    }
    const auto found = book_.lookup(order.migration);
    if (lacks == Lacks::nothing || !found) co_return report;
    const auto id = found.value().id;
    // Other commands go on while the verify runs.
    if (lacks != Lacks::end_of_job) {
        const PaceChange pace;
        const bool repairs = lacks == Lacks::repair;
        const VerifyExtent extent{.restarts = !repairs, .skips_proven_rows = repairs};
        const auto job = co_await jobs_.start(report.migration, JobKind::verify, repairs, pace, order.by,
                                              RepairMandate::automatic, extent);
        if (!job && !order.force) {
            report.refusal = job.error();
            co_return report;
        }
        if (!job) log_.warn("a forced change goes on without its verify", {kv("error", job.error())});
        if (job && !repairs) comparison = Comparison{job.value().record.id, job.value().record.started_at};
    }
    const auto ended = co_await jobs_.wait(id, Deadline::in(Shard::here().clock(), options_.compare_wait));
    if (!ended)
        log_.info("the verify before a change of phase continues in the background",
                  {kv("migration", found.value().name)});
    const auto compared_since = comparison.transform([](const Comparison& one) { return one.started_at; });
    report = co_await try_change(std::move(order), nullptr, compared_since);
    // An obstacle may pass within seconds, and a long verify should not have been in vain.
    const auto* const after = book_.find(id);
    if (report.refusal && comparison && (!ended || (is_continued && after && is_verified(*after)))) {
        comparisons_.insert_or_assign(id, *comparison);
        report.comparison = comparison->job;
    }
    co_return report;
}

std::optional<PhaseChanger::Comparison> PhaseChanger::take_comparison(const ChangeOrder& order) {
    constexpr WallMicros kRepeatWithin = Micros(Seconds(60)).count();
    const auto found = book_.lookup(order.migration);
    if (!found || !order.comparison || order.dry_run) return std::nullopt;
    const auto& migration = found.value();
    const auto kept = comparisons_.find(migration.id);
    if (kept == comparisons_.end() || kept->second.job != *order.comparison) return std::nullopt;
    const auto comparison = comparisons_.extract(kept).mapped();
    const auto& verify = migration.sync.full_verify;
    const bool has_just_ended = verify && verify->started_at >= comparison.started_at &&
                                Shard::here().clock().wall_micros() - verify->finished_at <= kRepeatWithin;
    if (!has_just_ended && !jobs_.is_running(migration.id, comparison.job)) return std::nullopt;
    return comparison;
}

Task<Status> PhaseChanger::learn(routing::ScopeId id, Phase phase) {
    const auto turn = co_await confirming_.take(SIZE_MAX);
    const auto* migration = book_.find(id);
    if (migration == nullptr || !migration->sync.is_unconfirmed) co_return ok();
    ChangeOrder order{.migration = migration->name,
                      .to = phase,
                      .force = true,
                      .reason = "the clusters have recorded this phase",
                      .by = "penumbra"};
    const auto report = co_await confirm(*migration, std::move(order));
    co_return report.refusal ? Status(fail(*report.refusal)) : ok();
}

Task<ChangeReport> PhaseChanger::confirm(Migration migration, ChangeOrder order) {
    const auto goal = order.command == Command::switch_ && !order.reason.empty() ? order.to : std::nullopt;
    ChangeReport report;
    const auto keys = check_restored_keys(migration, book_.tables(), surroundings_.schemas(), options_.tenant_column,
                                          book_.pointers());
    if (!keys) report.refusal = keys.error();
    if (const auto holds = check_expectation(order.expectation, migration.name, {migration.phase}); !holds)
        report.refusal = holds.error();
    if (!report.refusal && !goal) report = co_await try_change(order, nullptr);
    // Its requests are refused meanwhile, so none sees the phases in between.
    for (auto phase = migration.phase; goal && phase != *goal && !order.dry_run && !report.refusal; phase = report.to) {
        auto step = order;
        step.expectation.reset();
        step.to = routing::kPhases[static_cast<std::size_t>(phase) + (phase < *goal ? 1 : -1)];
        report = co_await try_change(std::move(step), nullptr);
    }
    report.migration = migration.name;
    report.from = migration.phase;
    report.to = goal.value_or(report.to);
    report.dry_run = order.dry_run;
    if (report.refusal || order.dry_run) co_return report;

    AuditEntry entry{.at = Shard::here().clock().wall_micros(),
                     .migration = migration.name,
                     .command = "confirm",
                     .from = report.from,
                     .to = report.to,
                     .forced = true,
                     .reason = order.reason,
                     .outcome = "done",
                     .by = order.by};
    auto done = co_await audit_.append(std::move(entry));
    if (done) done = co_await fence_.confirm(migration.id);
    if (!done) report.refusal = done.error();
    report.epoch = book_.epoch;
    co_return report;
}

Task<ChangeReport> PhaseChanger::try_change(ChangeOrder order, Lacks* lacks, std::optional<WallMicros> compared_since) {
    ChangeReport report;
    report.migration = order.migration;
    report.dry_run = order.dry_run;
    const auto turn = co_await queue_.enter();
    if (!turn) {
        report.refusal = turn.error();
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
    if (const auto known = check_confirmed(migration); !known && !order.force) refusal = known.error();
    if (const auto holds = check_expectation(order.expectation, migration.name, {migration.phase}); !holds)
        refusal = holds.error();
    if (!refusal && !order.force && planned.value().to == Phase::target_only && migration.purpose == Purpose::standby)
        refusal =
            Error(Errc::conflict, fmt::format("{0} is a standby. To leave the source for good, first run `penumbra "
                                              "migration edit {0} --purpose move`",
                                              migration.name));
    // No gate, so --force cannot pass it.
    if (const auto idle = jobs_.check_no_cleanup(migration); !idle && !refusal) refusal = idle.error();
    for (const auto side : routing::kSides) {
        if (!refusal && planned.value().begins_shadowing() && book_.cluster(side).is_retired)
            refusal = Error(Errc::conflict,
                            fmt::format("the {0} is retired; run `penumbra cluster adopt {0}` to use it again",
                                        routing::to_string(side)));
    }
    if (const auto given = check_reason(order.force, order.reason); !given && !refusal) refusal = given.error();
    if (!refusal) {
        const auto move = planned.value();
        report.to = move.to;
        entry.to = move.to;
        if (auto& primary = surroundings_.cluster(routing::primary_of(move.from));
            order.force && move.changes_primary() && primary.is_up())
            co_await primary.check(options_.probe_timeout / 4);
        std::optional<GateResult> record_gate;
        if (!order.force) record_gate = co_await record_.closed_gate(migration.scope, move);
        const auto size = order.dry_run ? sync::SampleSize::thin : order.sample;
        auto gathering = order.force ? facts_.gather(migration, move) : facts_.gather_and_sample(migration, move, size);
        const auto facts = co_await std::move(gathering);
        report.gates = check_all(move, facts);
        amend_schema_gate(report.gates, adjuster_, migration, move, options_.tenant_column);
        if (record_gate) report.gates.insert(report.gates.begin(), *record_gate);
        // A forced change of the primary does not wait for schema statements. They follow in the background.
        const bool prepares = order.force ? !move.changes_primary() : all_passed(report.gates);
        if (prepares && !order.dry_run && move.from < move.to) {
            intent.emplace(adjuster_, migration, move);
            const auto prepared = co_await adjuster_.prepare(&*intent);
            if (!prepared && !order.force) refusal = prepared.error().in(migration.name);
            if (prepared && prepared.value() && move.changes_primary()) {
                // An index that was restored just now is not built yet.
                const auto now = co_await facts_.gather(migration, move);
                report.gates = check_all(move, now);
                amend_schema_gate(report.gates, adjuster_, migration, move, options_.tenant_column);
            }
        }
        entry.gates = report.gates;
        const bool can_verify = lacks && facts.source.problem.empty() && !order.dry_run && !order.force;
        // A doubt may have come while the facts were gathered.
        const auto* const latest = book_.find(migration.id);
        const bool needs_repair = latest && awaits_repair(move, *latest, facts, report.gates);
        if (can_verify && needs_repair) {
            *lacks = facts.running ? Lacks::end_of_job : Lacks::repair;
            co_return report;
        }
        if (order.dry_run && needs_repair) announce_repair(report.gates, *latest);
        if (move.to == Phase::target_only) {
            if (lacks && !order.dry_run && !refusal && may_compare(report.gates, order.force)) {
                *lacks = Lacks::verify;
                co_return report;
            }
            const auto by = Deadline::in(Shard::here().clock(), options_.look_timeout);
            const auto schema = surroundings_.source.schema();
            auto survey = schema ? survey_tenants(*schema, migration, book_.all(), options_.tenant_column) : Survey{};
            report.left_on_source = co_await look(&surroundings_.source, std::move(survey), facts.source.problem, by);
        }
        if (order.dry_run) co_return report;
        if (const auto holds = check_expectation(order.expectation, migration.name, report.situation()); !holds)
            refusal = holds.error();
        // Up to here the gate says, as in a dry run, whether a comparison is possible.
        if (move.to == Phase::target_only && (order.force || all_passed(report.gates))) {
            auto& compared = *std::ranges::find(report.gates, MoveGate::source_compared, &GateResult::gate);
            if (compared.passed) compared = compared_since_gate(*book_.find(migration.id), compared_since);
            entry.gates = report.gates;
        }
        const bool is_comparing = compared_since && facts.running;
        if (!all_passed(report.gates) && (!order.force || is_comparing)) {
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
        co_await audit_.record(std::move(entry));
        co_return report;
    }

    // The intent comes before the deed: what a crash cuts off is found in the log without an outcome.
    entry.outcome = "started";
    if (entry.to == Phase::target_only) entry.facts = completion_facts(migration.scope, options_, surroundings_);
    auto begun = co_await book_.on_store(&StateStore::begin_audit, entry);
    if (!begun) {
        report.refusal = begun.error();
        co_return report;
    }
    entry.id = begun.value();
    options_.step("audited");
    const auto is_uncompared = [](const GateResult& gate) {
        return gate.gate == MoveGate::source_compared && !gate.passed;
    };
    // A cleanup must know that the source may have rows of its own.
    if (std::ranges::any_of(report.gates, is_uncompared))
        book_.note(migration.id, event::WritesLost{"`complete` was forced without equal clusters", true});
    const auto done = co_await fence_.change_or_fail_over(migration.id, planned.value(), order.force, &report);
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
                   kv("held_requests", report.held_requests), kv("forced", order.force),
                   kv("steps_ms", fence_.step_times())});
    } else {
        changes_failed_.add();
        report.refusal = done.error();
        entry.outcome = "failed";
        entry.error = done.error().what;
        log_.warn("phase not changed", {kv("migration", migration.name), kv("from", report.from), kv("to", report.to),
                                        kv("error", done.error()), kv("steps_ms", fence_.step_times())});
    }
    auto ended = co_await book_.on_store(&StateStore::end_audit, entry);
    if (!ended)
        log_.error("cannot store the outcome of a command",
                   {kv("migration", migration.name), kv("error", ended.error())});
    intent.reset();
    if (done && planned.value().ends_shadowing() && !order.force) co_await adjuster_.release(migration.scope);
    co_return report;
}

void PhaseChanger::collect(metrics::MetricWriter& out) const {
    constexpr std::string_view kChanges = "Requested phase changes, by outcome.";
    out.counter("penumbra_phase_changes_total", kChanges, changes_done_.value(), {{"outcome", "done"}});
    out.counter("penumbra_phase_changes_total", kChanges, changes_refused_.value(), {{"outcome", "refused"}});
    out.counter("penumbra_phase_changes_total", kChanges, changes_failed_.value(), {{"outcome", "failed"}});
    out.histogram("penumbra_phase_change_wait_seconds",
                  "How long a migration's requests were held during a phase change.", waits_.snapshot());
}

}  // namespace penumbra::control
