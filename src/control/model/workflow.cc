#include "control/model/workflow.h"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "base/inject.h"
#include "control/model/listing.h"
#include "control/model/unmeasured.h"

namespace penumbra::control {

using routing::Phase;
using routing::Side;

ENUM_NAMES(Command, switch_, reverse, complete, cancel);
std::string_view to_string(Command command) {
    return enum_name(command);
}

ENUM_NAMES(MoveGate, clusters_reachable, target_reachable, schemas_agree, clocks_agree, copied, verified,
           journal_drained, nothing_set_aside, no_job_running, lifetimes_over, tombstones_kept, ttls_known,
           other_clients, reads_mergeable, source_compared, in_step, users_ready, statements_ready, indexes_built,
           record);
std::string_view to_string(MoveGate gate) {
    return enum_name(gate);
}
std::optional<MoveGate> parse_gate(std::string_view text) {
    return parse_enum<MoveGate>(text);
}

std::optional<Side> Move::creditor() const {
    if (must_drain()) return routing::primary_of(to);
    if (routing::is_shadowed(to) && routing::waits_for_shadow(to)) return routing::other(routing::primary_of(to));
    return std::nullopt;
}

namespace {

std::string can_go_to(Phase from) {
    std::string out;
    for (const auto to : routing::kPhases) {
        if (routing::can_follow(from, to))
            out += fmt::format("{}{}", out.empty() ? "" : " or ", routing::to_string(to));
    }
    return out.empty() ? "no other phase, because it is final" : out;
}

auto refuse(std::string what) {
    return fail(Errc::conflict, std::move(what));
}

}  // namespace

Result<Move> plan(Phase from, Command command, std::optional<Phase> to) {
    switch (command) {
        case Command::switch_: {
            if (!to) return fail(Errc::invalid_argument, "switch requires the phase to switch to");
            if (*to == from) return refuse(fmt::format("it is already in {}", routing::to_string(from)));
            if (!routing::can_follow(from, *to)) {
                return refuse(fmt::format("cannot switch from {} to {} in one step; it can switch to {}{}",
                                          routing::to_string(from), routing::to_string(*to), can_go_to(from),
                                          *to == Phase::source_only && routing::can_cancel(from)
                                              ? ", and cancel goes back to source_only"
                                              : ""));
            }
            return Move{from, *to};
        }
        case Command::reverse:
            if (from != Phase::target_primary) {
                return refuse(
                    fmt::format("only target_primary can be reversed, and it is in {}", routing::to_string(from)));
            }
            return Move{from, Phase::shadow_sync};
        case Command::complete:
            if (from != Phase::target_primary) {
                return refuse(
                    fmt::format("only target_primary can be completed, and it is in {}", routing::to_string(from)));
            }
            return Move{from, Phase::target_only};
        case Command::cancel:
            if (from == Phase::source_only) return refuse("there is nothing to cancel: it is in source_only");
            if (!routing::can_cancel(from))
                return refuse(fmt::format("{} cannot be cancelled: the source lacks the writes made since `complete`",
                                          routing::to_string(from)));
            return Move{from, Phase::source_only};
    }
    return fail(Errc::internal, "unknown command");
}

std::vector<MoveGate> gates_of(const Move& move) {
    // A cancel from target_primary is a reverse as well.
    if (move.from == Phase::target_primary && move.changes_primary()) {
        std::vector gates{MoveGate::clusters_reachable, MoveGate::schemas_agree,     MoveGate::clocks_agree,
                          MoveGate::no_job_running,     MoveGate::nothing_set_aside, MoveGate::journal_drained,
                          MoveGate::ttls_known,         MoveGate::other_clients,     MoveGate::in_step,
                          MoveGate::users_ready,        MoveGate::statements_ready,  MoveGate::indexes_built};
        if (move.to == Phase::source_only) gates.push_back(MoveGate::lifetimes_over);
        return gates;
    }
    // From one phase to one phase, so that a new one has to be thought about here.
    switch (move.to) {
        case Phase::source_only:
            // The source may have copied rows too, from a time when it was the shadow.
            return {MoveGate::nothing_set_aside, MoveGate::journal_drained, MoveGate::lifetimes_over};
        case Phase::shadow_async:
            if (move.from == Phase::source_only)
                return {MoveGate::clusters_reachable, MoveGate::schemas_agree, MoveGate::clocks_agree,
                        MoveGate::tombstones_kept};
            return {};
        case Phase::shadow_sync:

            return {MoveGate::clusters_reachable, MoveGate::schemas_agree,     MoveGate::copied,
                    MoveGate::no_job_running,     MoveGate::nothing_set_aside, MoveGate::journal_drained};
        case Phase::target_primary:
            return {MoveGate::clusters_reachable, MoveGate::schemas_agree,
                    MoveGate::clocks_agree,       MoveGate::copied,
                    MoveGate::verified,           MoveGate::no_job_running,
                    MoveGate::nothing_set_aside,  MoveGate::journal_drained,
                    MoveGate::tombstones_kept,    MoveGate::ttls_known,
                    MoveGate::other_clients,      MoveGate::in_step,
                    MoveGate::users_ready,        MoveGate::statements_ready,
                    MoveGate::indexes_built};
        case Phase::target_only:
            return {MoveGate::target_reachable,  MoveGate::verified,        MoveGate::no_job_running,
                    MoveGate::nothing_set_aside, MoveGate::journal_drained, MoveGate::lifetimes_over,
                    MoveGate::ttls_known,        MoveGate::reads_mergeable, MoveGate::other_clients,
                    MoveGate::source_compared};
    }
    return {};
}

namespace {

GateResult result(MoveGate gate, bool passed, std::string detail, Remedy remedy = Remedy::usual) {
    return {gate, passed, std::move(detail), remedy};
}

GateResult newer_values(MoveGate gate, const Facts& facts) {
    return result(gate, false,
                  fmt::format("{} differences are left, and --repair keeps values that are newer on the shadow. "
                              "They may be the only copy. To keep them, run `penumbra verify --discard-newer`, which "
                              "moves them to the undo log, and then `penumbra undo restore`",
                              facts.verify.differences),
                  Remedy::discard_newer);
}

GateResult failed_repair(MoveGate gate, const Facts& facts) {
    return result(gate, false, "the last repair has left differences: " + facts.health.unknown_reason,
                  Remedy::remove_cause);
}

GateResult lost_writes(MoveGate gate, const Move& move, const Facts& facts) {
    const auto primary = routing::primary_of(move.from);
    return result(
        gate, false,
        describe(facts.health.divergence, primary) +
            ". A failover keeps these writes, and `penumbra verify --discard-newer` moves them to the undo log",
        primary == Side::source ? Remedy::fail_over_to_target : Remedy::fail_over_to_source);
}

GateResult unreachable_gate(MoveGate gate, Side side, const Facts& facts) {
    const auto& problem = facts.cluster(side).problem;
    if (is_unmeasured(problem)) return result(gate, false, problem);
    return result(gate, false, fmt::format("{}: {}", routing::to_string(side), problem));
}

std::string millis(Nanos duration) {
    return fmt::format("{:.0f} ms", std::chrono::duration<double, std::milli>(duration).count());
}

GateResult check_clocks(const Facts& facts) {
    const auto apart = [&](std::string_view name, const Facts::Cluster& cluster) -> std::string {
        const auto& ahead = cluster.ahead;
        if (is_unmeasured(cluster.problem)) return cluster.problem;
        if (!ahead) return fmt::format("the clock of the {} is not known", name);
        const auto size = *ahead < Nanos(0) ? -*ahead : *ahead;
        if (size <= facts.allowed_skew + cluster.uncertainty) return {};
        return fmt::format(
            "the clock of the {} is {} {} this host's, and the limit is {}: synchronise its nodes and this host "
            "(chrony, NTP). Raising --allowed-skew also opens this gate, but Penumbra's write timestamps may then be "
            "older than the cluster's",
            name, millis(size), *ahead < Nanos(0) ? "behind" : "ahead of", millis(facts.allowed_skew));
    };
    for (const auto& problem : {apart("source", facts.source), apart("target", facts.target)}) {
        if (!problem.empty()) return result(MoveGate::clocks_agree, false, problem);
    }
    auto detail = fmt::format("source {:+.0f} ms, target {:+.0f} ms",
                              std::chrono::duration<double, std::milli>(*facts.source.ahead).count(),
                              std::chrono::duration<double, std::milli>(*facts.target.ahead).count());
    const auto cells = std::ranges::find(facts.decided, MoveGate::clocks_agree, &GateResult::gate);
    if (cells != facts.decided.end() && !cells->passed) return *cells;
    if (cells != facts.decided.end() && !cells->detail.empty()) detail += "; " + cells->detail;
    return result(MoveGate::clocks_agree, true, std::move(detail));
}

GateResult check_in_step(const Move& move, const Facts& facts) {
    const auto cluster = routing::to_string(routing::primary_of(move.to));
    // On the way forward the gates `copied` and `verified` report the rest.
    const bool is_back = move.to != Phase::target_primary;
    if (is_back && facts.health.sync == SyncState::not_copied)
        return result(MoveGate::in_step, false, fmt::format("the {} is not copied yet; run `penumbra copy`", cluster),
                      Remedy::copy);
    if (facts.health.divergence.total() > 0) return lost_writes(MoveGate::in_step, move, facts);
    if (facts.health.has_newer_values && is_back) return newer_values(MoveGate::in_step, facts);
    if (facts.health.has_repair_failed && !facts.health.has_newer_values && facts.health.sync == SyncState::unknown)
        return failed_repair(MoveGate::in_step, facts);
    const auto repair = facts.health.has_newer_values ? Remedy::discard_newer : Remedy::repair;
    if (facts.health.next_job == NextJob::verify && facts.health.is_in_doubt) {
        const auto& reason = facts.health.unknown_reason;
        return result(MoveGate::in_step, false,
                      fmt::format("{}; `penumbra verify --in-doubt` compares the clusters",
                                  reason.empty() ? "rows are in doubt" : reason));
    }
    if (facts.health.sync == SyncState::unknown && (is_back || facts.health.is_in_doubt || facts.health.is_verified))
        return result(
            MoveGate::in_step, false,
            fmt::format("the {} may lack writes: {}; `penumbra verify {}` compares the clusters", cluster,
                        facts.health.unknown_reason, repair == Remedy::repair ? "--repair" : "--discard-newer"),
            repair);
    if (facts.health.is_in_doubt)
        return result(MoveGate::in_step, false,
                      "an unacknowledged write may be on only one cluster; Penumbra verifies and repairs the migration "
                      "automatically",
                      repair);
    if (is_unmeasured(facts.sample_problem)) return result(MoveGate::in_step, false, facts.sample_problem);
    if (!facts.sample_problem.empty())
        return result(
            MoveGate::in_step, false,
            facts.sample_problem + ". If that lasts, set verify.sample-period to 0s, which turns the samples off",
            Remedy::in_detail);
    if (!facts.health.is_whole)
        return result(MoveGate::in_step, true, fmt::format("not checked, because the {} is not verified", cluster));
    return result(MoveGate::in_step, true,
                  fmt::format("the {} has every write that Penumbra acknowledged, apart from pending ones", cluster));
}

GateResult check_journal(const Move& move, const Facts& facts, std::string_view creditor) {
    constexpr auto gate = MoveGate::journal_drained;
    const auto& health = facts.health;
    if (move.ends_shadowing() && facts.has_failed_over && health.is_in_doubt && health.sync == SyncState::unknown)
        return result(gate, false,
                      fmt::format("the {} may lack writes since the failover: {}", creditor, health.unknown_reason));
    // The shadow may have the only copy of writes that the primary has lost.
    const bool gives_up_only_copy = move.ends_shadowing() && !move.changes_primary() && health.is_primary_suspect &&
                                    health.is_whole && !INJECT("control.cancel_only_copy");
    const bool passed = facts.owed.entries <= facts.owed_allowed;
    if ((!passed || gives_up_only_copy) && health.divergence.total() > 0) return lost_writes(gate, move, facts);
    if (gives_up_only_copy)
        return result(gate, false,
                      fmt::format("the {} may have lost writes: {}; `penumbra verify --in-doubt` compares the clusters",
                                  creditor, health.unknown_reason));
    if (passed && facts.uncertain_for && move.changes_primary()) {
        const auto left = std::max(std::chrono::ceil<Seconds>(*facts.uncertain_for), Seconds(1));
        return result(gate, false,
                      fmt::format("an unacknowledged write may still be applied; its rows are compared again in {} s",
                                  left.count()));
    }
    if (passed && facts.slow_clock_delay > Nanos(0) && move.changes_primary())
        return result(
            gate, false,
            fmt::format("a client's clock is behind the timestamp of a repair on the {}, and its writes would "
                        "be refused for {} s; `penumbra check` names the client",
                        creditor, std::chrono::ceil<Seconds>(facts.slow_clock_delay).count()));
    if (facts.owed.entries == 0) return result(gate, true, fmt::format("nothing is pending for the {}", creditor));
    return result(gate, passed,
                  fmt::format("{} writes pending for the {}{}", facts.owed.entries, creditor,
                              passed ? ", few enough to replay during the switch"
                                     : fmt::format(", and the limit for a switch is {}", facts.owed_allowed)));
}

GateResult check_verify(const Facts& facts) {
    const auto& verify = facts.verify;
    const auto when = verify.finished_at ? to_iso(*verify.finished_at) : std::string("an unknown time");
    switch (verify.state) {
        case VerifyState::none:
            return result(MoveGate::verified, false, "never verified; run `penumbra verify`");
        case VerifyState::running:
            return result(MoveGate::verified, false, "a verify is under way", Remedy::await_job);
        case VerifyState::failed:
            return result(MoveGate::verified, false,
                          fmt::format("the verify that ended at {} failed{}{}", when, verify.error.empty() ? "" : ": ",
                                      verify.error));
        case VerifyState::differences:
            if (facts.health.has_newer_values) return newer_values(MoveGate::verified, facts);
            if (facts.health.has_repair_failed) return failed_repair(MoveGate::verified, facts);
            return result(MoveGate::verified, false,
                          fmt::format("{} difference{} found at {}; `penumbra verify --repair` fixes them",
                                      verify.differences, verify.differences == 1 ? "" : "s", when),
                          Remedy::repair);
        case VerifyState::clean:
            if (facts.health.is_verified)
                return result(MoveGate::verified, true, fmt::format("{} rows equal at {}", verify.rows, when));
            if (verify.outdated.empty())
                return result(MoveGate::verified, false, "the last verify started before the copy had finished");
            return result(MoveGate::verified, false,
                          fmt::format("{} rows were equal at {}, but since then {}; run `penumbra verify` again",
                                      verify.rows, when, verify.outdated));
    }
    return result(MoveGate::verified, false, "unknown");
}

}  // namespace

GateResult check(MoveGate gate, const Move& move, const Facts& facts) {
    const auto creditor = move.creditor() ? routing::to_string(*move.creditor()) : std::string_view("nobody");
    switch (gate) {
        case MoveGate::clusters_reachable: {
            if (facts.both_answer()) return result(gate, true, "source and target are reachable");
            // A cluster that is down counts more than one that is slow.
            const bool is_target_worse =
                facts.source.problem.empty() || (is_unmeasured(facts.source.problem) && !facts.target.problem.empty() &&
                                                 !is_unmeasured(facts.target.problem));
            return unreachable_gate(gate, is_target_worse ? Side::target : Side::source, facts);
        }
        case MoveGate::target_reachable:
            if (!facts.target.problem.empty()) return unreachable_gate(gate, Side::target, facts);
            return result(gate, true, "the target is reachable");
        case MoveGate::schemas_agree:
            // The other differences may be those of an outdated schema then.
            for (const auto& difference : facts.schema_differences) {
                if (is_unmeasured(difference)) return result(gate, false, difference);
            }
            if (!facts.schema_differences.empty()) return result(gate, false, first_items(facts.schema_differences, 1));
            return result(gate, true, "every table in scope has the same schema on both clusters");
        case MoveGate::clocks_agree:
            return check_clocks(facts);
        case MoveGate::copied:
            if (facts.health.is_copied && facts.copy.state != CopyState::done && facts.health.is_verified)
                return result(gate, true, "a verify has found every row on the shadow");
            switch (facts.copy.state) {
                case CopyState::none:
                    // A later doubt asks for a verify, as it does after a copy.
                    if (facts.health.is_copied) return result(gate, true, "the shadow has got its rows without a copy");
                    return result(gate, false, "not copied since shadowing began; run `penumbra copy`");
                case CopyState::running:
                    return result(gate, false, "the copy is under way", Remedy::await_job);
                case CopyState::failed:
                    return result(
                        gate, false,
                        fmt::format("the copy {}; `penumbra copy` resumes it",
                                    facts.left_by_copy.empty() ? "failed" : "is not complete: " + facts.left_by_copy));
                case CopyState::done:
                    return result(gate, true,
                                  fmt::format("{} rows copied at {}", facts.copy.rows,
                                              to_iso(facts.copy.finished_at.value_or(0))));
            }
            return result(gate, false, "unknown");
        case MoveGate::verified:
            return facts.health.divergence.total() > 0 ? lost_writes(gate, move, facts) : check_verify(facts);
        case MoveGate::journal_drained:
            return check_journal(move, facts, creditor);
        case MoveGate::nothing_set_aside:
            if (facts.owed.set_aside == 0)
                return result(gate, true, fmt::format("the {} rejected no writes", creditor));
            return result(gate, false,
                          fmt::format("{} writes were rejected by the {}; `penumbra rejected list` shows them, and "
                                      "`retry`, `resync` or `drop` resolves them",
                                      facts.owed.set_aside, creditor));
        case MoveGate::lifetimes_over: {
            const auto found = std::ranges::find(facts.decided, gate, &GateResult::gate);
            if (found == facts.decided.end()) return result(gate, false, "not checked");
            return found->detail.empty() ? result(gate, true, "no copied rows are waiting for a TTL to expire")
                                         : *found;
        }
        case MoveGate::tombstones_kept:
        case MoveGate::ttls_known:
        case MoveGate::other_clients:
        case MoveGate::reads_mergeable:
        case MoveGate::users_ready:
        case MoveGate::statements_ready:
        case MoveGate::indexes_built:
        case MoveGate::record:
        case MoveGate::source_compared: {
            const auto found = std::ranges::find(facts.decided, gate, &GateResult::gate);
            return found != facts.decided.end() ? *found : result(gate, false, "not checked");
        }
        case MoveGate::in_step:
            return check_in_step(move, facts);
        case MoveGate::no_job_running:
            if (!facts.running) return result(gate, true, "no copy or verify is running");
            return result(gate, false, fmt::format("a {} is running", to_string(*facts.running)));
    }
    return result(gate, false, "unknown");
}

std::vector<GateResult> check_all(const Move& move, const Facts& facts) {
    std::vector<GateResult> results;
    for (const auto gate : gates_of(move)) {
        // Each move with clocks_agree also has clusters_reachable, which names the cause.
        results.push_back(gate == MoveGate::clocks_agree && !facts.both_answer()
                              ? result(gate, true, "not checked, because a cluster has not answered")
                              : check(gate, move, facts));
    }
    return results;
}

bool all_passed(const std::vector<GateResult>& gates) {
    return std::ranges::all_of(gates, &GateResult::passed);
}

Status check_confirmed(const Migration& migration) {
    if (!migration.sync.is_unconfirmed) return ok();
    return refuse(fmt::format(
        "the phase of '{0}' comes from a backup or a lost state. Name the phase that it was in last: `penumbra "
        "switch {0} --to PHASE --force --reason TEXT`. If it was edited or deleted after the "
        "backup, {1}delete it instead",
        migration.name, migration.phase == Phase::source_only ? "" : "cancel it with --force and "));
}

Status may_run(JobKind kind, Phase phase) {
    switch (phase) {
        case Phase::source_only:
            return refuse(fmt::format("{} requires a shadow, and source_only has none; switch to shadow_async first",
                                      to_string(kind)));
        case Phase::shadow_async:
        case Phase::shadow_sync:
        case Phase::target_primary:
            return ok();
        case Phase::target_only:
            return refuse(
                fmt::format("{} cannot run in target_only: the source no longer receives writes", to_string(kind)));
    }
    return refuse("unknown phase");
}

}  // namespace penumbra::control
