#include "control/model/health.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "base/plural.h"
#include "control/model/shadow_state.h"
#include "sync/pending/effect.h"

namespace penumbra::control {

namespace {

using routing::Phase;
using Cause = Doubt::Cause;

/// A write that is pending for less time is on its normal way.
constexpr double kInStepSeconds = 1;

/// After a job has failed.
constexpr WallMicros kRetryAfter = Micros(Seconds(30)).count();
/// A script that has copied goes on to verify, and would replace a job of Penumbra's.
constexpr WallMicros kOperatorsTurn = Micros(Seconds(10)).count();
constexpr WallMicros kLongAgo = INT64_MIN;

class Assessment {
  public:
    Assessment(const Migration& migration, const HealthFacts& facts)
        : migration_(migration),
          facts_(facts),
          primary_(routing::primary_of(migration.phase)),
          shadow_(routing::other(primary_)) {}

    Health result() && {
        health_.is_served = state_of(primary_) == ClusterState::up && !facts_.is_failing_over &&
                            !sync_.is_unconfirmed && facts_.closed_by_record.empty();
        health_.at_risk_listed = facts_.at_risk_listed;
        health_.client_errors = facts_.client_errors;
        health_.overdue_expiry = facts_.overdue_expiry;
        health_.takeover = facts_.takeover;
        health_.awaits_roles = facts_.awaits_roles;
        health_.reordered = facts_.pending[static_cast<std::size_t>(shadow_)].tagged(sync::tag::kReordered);
        health_.is_verified = is_verified(migration_);
        if (facts_.job && facts_.job->kind == JobKind::verify) health_.verify_seconds_left = facts_.job->seconds_left;
        if (routing::is_shadowed(migration_.phase)) {
            assess_shadow();
            choose_job();
        }
        if (!report_outage()) {
            choose_next_step();
            report_state();
        }
        return std::move(health_);
    }

  private:
    ClusterState state_of(routing::Side side) const { return facts_.clusters[static_cast<std::size_t>(side)]; }
    std::uint64_t rejected() const { return facts_.pending[0].set_aside + facts_.pending[1].set_aside; }
    /// A standby stays with the primary that an operator has chosen. After a failover to the target it goes back.
    bool is_standing_by() const {
        return migration_.purpose == Purpose::standby && routing::waits_for_shadow(migration_.phase) &&
               (!sync_.failed_over_at || has_standby_target(migration_));
    }
    static std::optional<WallMicros> retry_time(const auto& job, WallMicros pause = kRetryAfter) {
        return job.was_stopped() ? std::nullopt : std::optional(job.finished_at.value_or(0) + pause);
    }
    void say(Severity severity, std::string summary) {
        health_.severity = severity;
        health_.summary = std::move(summary);
    }
    void advise(std::string_view action, std::string_view verb, std::string_view flags = {}) {
        health_.next_action = action;
        health_.next_command = fmt::format("penumbra {} {}{}", verb, migration_.name, flags);
    }
    void advise_verify(std::string_view action, std::string flags) {
        // Penumbra's own verify waits for the replay, or for other verifies. An operator's would compete with both.
        // The pause after a failed one is different: waiting removes no cause, and the command shows it.
        if (health_.starts_next_job) {
            health_.next_action = "wait";
            health_.next_command = health_.pending > 0 ? "penumbra journal status" : "penumbra jobs";
            return;
        }
        const auto is_everything = [](const Doubt& doubt) { return doubt.rows.is_all(); };
        if (may_skip_proven_rows(migration_) && std::ranges::none_of(sync_.doubts, is_everything))
            flags += " --in-doubt";
        advise(action, "verify", flags);
    }
    /// A repair comes first, because it may make the shadow whole. Another one may never do so: rows stay in doubt
    /// while their resyncs wait for the operator's choice.
    bool has_loss_after_repair() const {
        return health_.is_primary_suspect && sync_.divergence.total() > 0 && health_.has_repair_failed &&
               migration_.verify.outdated.empty();
    }
    /// A failover to a whole shadow loses nothing. Otherwise the repair comes first, because it saves what it removes.
    void advise_choice() {
        const auto to_shadow = fmt::format(" --to {}", routing::to_string(shadow_));
        if (health_.divergence.total() > 0) {
            advise("failover", "failover", to_shadow);
            health_.other_command = fmt::format("penumbra verify {} --in-doubt --discard-newer", migration_.name);
            return;
        }
        advise("discard_newer", "verify", " --discard-newer");
        if (health_.is_primary_suspect)
            health_.other_command = fmt::format("penumbra failover {}{}", migration_.name, to_shadow);
    }
    /// A first copy is followed by a verify in the ordinary course of a move.
    bool awaits_first_verify() const {
        return !sync_.full_verify && !sync_.doubts.empty() && sync_.doubts.begin()->cause == Cause::unexplained &&
               health_.unknown_reason == sync_.doubts.begin()->why && migration_.verify.state != VerifyState::failed;
    }

    void assess_shadow();
    void choose_job();
    /// Penumbra starts its own verify after that time.
    std::optional<WallMicros> verify_time() const;
    bool report_outage();
    void choose_next_step();
    void report_state();

    const Migration& migration_;
    const SyncRecord& sync_ = migration_.sync;
    const HealthFacts& facts_;
    const routing::Side primary_;
    const routing::Side shadow_;
    Health health_;
};

void Assessment::assess_shadow() {
    const auto& pending = facts_.pending[static_cast<std::size_t>(shadow_)];
    health_.pending = pending.entries;
    health_.exposed = pending.entries - std::min(pending.entries, pending.tagged(sync::tag::kCompares));
    health_.is_copied = !sync_.is_partial;
    health_.is_in_doubt = sync_.is_in_doubt() || facts_.awaits_journal;
    health_.is_primary_suspect = sync_.is_primary_suspect();
    health_.has_newer_values = sync_.has_newer_values && migration_.verify.state == VerifyState::differences;
    health_.has_repair_failed = sync_.repair_has_run && migration_.verify.state == VerifyState::differences;
    health_.at_risk =
        std::min(pending.entries, pending.tagged(sync::tag::kAtRisk) + pending.set_aside) + facts_.lost_ttls;
    if (state_of(shadow_) == ClusterState::replaced) {
        health_.unknown_reason =
            fmt::format("a different cluster is at the addresses of the {}", routing::to_string(shadow_));
    } else if (sync_.is_partial) {
        health_.sync = SyncState::not_copied;
        return;
    } else if (facts_.is_deposed) {
        health_.unknown_reason = "this proxy may no longer lead the fleet";
    } else if (facts_.awaits_journal) {
        health_.unknown_reason = "the journal of a former leader is missing";
    } else if (!facts_.closed_by_record.empty()) {
        health_.unknown_reason = facts_.closed_by_record;
    } else if (!facts_.dispute.empty()) {
        health_.unknown_reason = facts_.dispute;
    } else if (!sync_.doubts.leave_shadow_whole()) {
        health_.unknown_reason = sync_.doubts.begin()->why;
    } else if (facts_.job && facts_.job->has_differences) {
        health_.unknown_reason = "the running verify has found differences";
    } else if (!facts_.missing_table.empty()) {
        health_.unknown_reason = fmt::format("the {} lacks {}", routing::to_string(shadow_), facts_.missing_table);
    } else if (!facts_.last_schema_difference.empty()) {
        health_.unknown_reason = facts_.last_schema_difference;
    }
    health_.is_whole = health_.unknown_reason.empty();
    if (health_.is_whole && health_.is_primary_suspect) {
        health_.unknown_reason = sync_.doubts.find({Cause::primary_lost})->why;
        health_.divergence = sync_.divergence;
    }
    if (!health_.unknown_reason.empty()) {
        health_.sync = SyncState::unknown;
        if (!sync_.doubts.empty()) health_.unknown_since = sync_.doubts.begin()->since;
        return;
    }
    const auto age =
        pending.oldest_appended_at == 0 ? 0 : std::max<WallMicros>(facts_.now - pending.oldest_appended_at, 0);
    const double seconds = static_cast<double>(age) / 1e6;
    health_.rpo_seconds = seconds;
    const bool is_stuck = pending.set_aside > 0 || facts_.awaits_table || facts_.awaits_roles || facts_.lost_ttls > 0 ||
                          (pending.entries > 0 && state_of(shadow_) != ClusterState::up);
    health_.sync = seconds >= kInStepSeconds || is_stuck ? SyncState::behind : SyncState::in_step;
}

std::optional<WallMicros> Assessment::verify_time() const {
    const auto& verify = migration_.verify;
    if (sync_.is_verify_stopped) return std::nullopt;
    const bool is_explained = sync_.doubts.find({Cause::shadow_lost, Cause::in_flight}) != nullptr;
    // A copy that replaces a verify stops it, which is no operator's wish to have none.
    const bool gave_way = verify.was_stopped() && migration_.copy.finished_at >= verify.finished_at;
    if (verify.state == VerifyState::none || (gave_way && verify.outdated.empty())) {
        const auto last_step =
            std::max(migration_.copy.finished_at.value_or(0), migration_.last_switch.value_or(LastSwitch()).at);
        return sync_.has_only_copy || is_explained || !migration_.copy.finished_at ? kLongAgo
                                                                                   : last_step + kOperatorsTurn;
    }
    if (!verify.outdated.empty()) return kLongAgo;
    if (verify.state == VerifyState::failed) return retry_time(verify);
    // It could not read some rows. That may last, so repeats take at most a tenth of the time.
    if (verify.state == VerifyState::differences && !verify.error.empty()) {
        const auto ended = verify.finished_at.value_or(0);
        return retry_time(verify, std::max(kRetryAfter, 9 * (ended - verify.started_at.value_or(ended))));
    }
    // An operator's verify may have taken the place of ours, without repairing.
    if (verify.state == VerifyState::differences && is_explained && !sync_.repair_has_run) return kLongAgo;
    return std::nullopt;
}

void Assessment::choose_job() {
    if (sync_.is_unconfirmed || !facts_.closed_by_record.empty()) return;
    std::optional<WallMicros> due;
    if (sync_.is_partial) {
        health_.next_job = NextJob::copy;
        if (sync_.is_rebuilt) due = retry_time(migration_.copy);
    } else if (health_.is_in_doubt || !sync_.proven_at) {
        const bool needs_repair = has_repairable_rows(sync_.doubts) || sync_.has_differences() || facts_.awaits_journal;
        health_.next_job = needs_repair ? NextJob::repair : NextJob::verify;
        // Differences without a doubt point to another writer, which the operator has to find.
        if (sync_.is_in_doubt()) due = verify_time();
    } else if (!health_.is_verified) {
        health_.next_job = NextJob::verify;
    }
    const bool may_start = !facts_.job && !facts_.is_failing_over && facts_.missing_table.empty() &&
                           !facts_.awaits_table && facts_.dispute.empty() && state_of(primary_) == ClusterState::up &&
                           state_of(shadow_) == ClusterState::up;
    if (!due || !may_start) return;
    health_.starts_next_job = *due < facts_.now;
    if (!health_.starts_next_job) health_.starts_next_job_at = *due + 1;
}

bool Assessment::report_outage() {
    const auto is = [this](routing::Side side) {
        return fmt::format("the {} is {}", routing::to_string(side), to_string(state_of(side)));
    };
    const bool is_shadowed = routing::is_shadowed(migration_.phase);
    if (!facts_.closed_by_record.empty() && !sync_.is_unconfirmed) {
        say(Severity::down, "not served: " + facts_.closed_by_record);
    } else if (state_of(primary_) != ClusterState::up) {
        say(Severity::down, "no database: " + is(primary_));
        if (is_shadowed && state_of(shadow_) == ClusterState::up && health_.sync != SyncState::not_copied)
            advise("failover", "failover", fmt::format(" --to {}", routing::to_string(shadow_)));
    } else if (sync_.is_unconfirmed) {
        say(Severity::down, "not served: the phase comes from a backup or a lost state, and is not confirmed");
        health_.next_action = "confirm";
        health_.next_command = fmt::format("penumbra switch {} --to PHASE --force --reason TEXT", migration_.name);
    } else if (facts_.is_failing_over) {
        say(Severity::down, "failover: applying " +
                                plural(facts_.pending[static_cast<std::size_t>(primary_)].entries, "pending write"));
    } else if (is_shadowed && state_of(shadow_) != ClusterState::up) {
        say(Severity::trouble, "no shadow: " + is(shadow_));
        if (state_of(shadow_) == ClusterState::replaced) {
            health_.next_action = "adopt";
            health_.next_command = fmt::format("penumbra cluster adopt {}", routing::to_string(shadow_));
        } else if (facts_.at_risk_listed > 0 || migration_.unsafe_failover) {
            advise("at_risk", "at-risk list");
        }
    } else {
        return false;
    }
    return true;
}

void Assessment::choose_next_step() {
    const auto phase = migration_.phase;
    const auto next = routing::next(phase);
    // Jobs and rejected writes wait for the schema.
    if (!facts_.missing_table.empty() || facts_.schema_refuses_copy) {
        health_.next_action = "schema_copy";
        health_.next_command = "penumbra schema copy";
        return;
    }
    if (facts_.job)
        return facts_.job->is_paused ? advise("job_resume", "job resume") : advise("job_watch", "job watch");
    if (facts_.at_risk_listed > 0) return advise("at_risk", "at-risk list");
    // The steps that make the clusters equal come first, because they may save what the failover has lost.
    if (migration_.unsafe_failover && (health_.next_job == NextJob::none || state_of(shadow_) != ClusterState::up))
        return advise("at_risk", "at-risk list");
    if (!next || state_of(shadow_) == ClusterState::retired) return;
    if (rejected() > 0) return advise("rejected", "rejected list");
    if (health_.divergence.total() > 0 || health_.has_newer_values || has_loss_after_repair()) return advise_choice();
    if (health_.next_job == NextJob::copy) return advise("copy", "copy");
    // The resyncs of a suspect primary wait for its verify.
    const bool needs_proof = routing::waits_for_shadow(phase) || health_.is_primary_suspect;
    if (health_.next_job == NextJob::repair && (needs_proof || !health_.is_copied))
        return advise_verify("repair", " --repair");
    if (health_.next_job == NextJob::verify && health_.is_in_doubt && needs_proof) return advise_verify("verify", "");
    if (facts_.soaking_rollout != 0) {
        health_.next_action = "rollout";
        health_.next_command = fmt::format("penumbra rollout show {}", facts_.soaking_rollout);
        return;
    }
    if (routing::waits_for_shadow(phase)) {
        if (phase == Phase::target_primary && sync_.failed_over_at) return advise("reverse", "reverse");
        if (is_standing_by()) return;
        if (health_.next_job == NextJob::verify) return advise("verify", "verify");
    }
    if (next == Phase::target_only) return advise("complete", "complete");
    advise("switch", "switch", fmt::format(" --to {}", routing::to_string(*next)));
}

void Assessment::report_state() {
    const auto& copy = migration_.copy;
    const auto& verify = migration_.verify;
    const auto failed = [](std::string_view job, const std::string& why) {
        return fmt::format("{} failed{}{}", job, why.empty() ? "" : ": ", why);
    };
    if (rejected() > 0) return say(Severity::trouble, plural(rejected(), "write") + " rejected");
    if (facts_.at_risk_listed > 0)
        return say(Severity::trouble, plural(facts_.at_risk_listed, "write") + " at risk since a failover");
    if ((health_.divergence.total() > 0 || has_loss_after_repair()) && !facts_.job)
        return say(Severity::trouble, describe(sync_.divergence, primary_));
    if (health_.has_newer_values && !facts_.job && (sync_.has_only_copy || health_.is_primary_suspect))
        return say(Severity::trouble, fmt::format("values are newer on the {}: the {} may have lost them",
                                                  routing::to_string(shadow_), routing::to_string(primary_)));
    if (health_.has_newer_values && !facts_.job)
        return say(Severity::trouble, fmt::format("values are newer on the {}, which may have their only copy",
                                                  routing::to_string(shadow_)));
    if (migration_.unsafe_failover) return say(Severity::trouble, "a failover may have lost writes");
    // The first verify fails while a replica is down, and only its error says so.
    if (sync_.unread_replicas && verify.state == VerifyState::failed && !verify.was_stopped() && !facts_.job)
        return say(Severity::trouble, failed("verify", verify.error));
    if (health_.sync == SyncState::unknown && !awaits_first_verify())
        return say(Severity::trouble,
                   health_.unknown_reason + (sync_.is_verify_stopped ? "; an operator has stopped the verify" : ""));
    if (!facts_.overdue_expiry.empty()) return say(Severity::trouble, facts_.overdue_expiry);
    if (facts_.lost_ttls > 0)
        return say(Severity::trouble, plural(facts_.lost_ttls, "key-only row") + " lost the TTL on the shadow");
    if (facts_.client_errors > 0)
        return say(Severity::trouble, plural(facts_.client_errors, "client error") + " in the last minute");
    if (const auto& job = facts_.job) {
        const auto doing = job->waits.empty() ? "runs" : "waits: " + job->waits;
        return say(Severity::busy, fmt::format("{} {}", to_string(job->kind), job->is_paused ? "is paused" : doing));
    }
    if (is_standing_by() && !health_.is_ready())
        return say(Severity::trouble, "not ready for a failover: " + health_.takeover->gates());
    if (migration_.phase == Phase::target_only) return say(Severity::done, "moved");
    if (copy.state == CopyState::failed) return say(Severity::trouble, failed("copy", copy.error));
    if (verify.state == VerifyState::failed) return say(Severity::trouble, failed("verify", verify.error));
    if (verify.state == VerifyState::differences)
        return say(Severity::trouble, plural(verify.differences, "difference"));
    if (health_.sync == SyncState::unknown) return say(Severity::busy, "copied, and not verified yet");
    if (facts_.awaits_roles)
        return say(Severity::busy, fmt::format("a role change is pending for the {}", routing::to_string(shadow_)));
    if (health_.sync == SyncState::behind)
        return say(Severity::busy, fmt::format("the {} is behind", routing::to_string(shadow_)));
    if (!verify.outdated.empty()) return say(Severity::busy, "verify again: " + verify.outdated);
    if (facts_.soaking_rollout != 0)
        return say(Severity::busy, fmt::format("in the soak of rollout {}", facts_.soaking_rollout));
    if (is_standing_by() && health_.sync == SyncState::in_step)
        say(Severity::ok, fmt::format("the {} is its standby", routing::to_string(shadow_)));
}

}  // namespace

ENUM_NAMES(SyncState, none, not_copied, in_step, behind, unknown);
std::string_view to_string(SyncState state) {
    return enum_name(state);
}

ENUM_NAMES(Severity, down, trouble, busy, ok, done);
std::string_view to_string(Severity severity) {
    return enum_name(severity);
}

ENUM_NAMES(ClusterState, up, down, replaced, retired);
std::string_view to_string(ClusterState state) {
    return enum_name(state);
}

Health health_of(const Migration& migration, const HealthFacts& facts) {
    return Assessment(migration, facts).result();
}

std::string describe(const sync::Divergence& divergence, routing::Side primary) {
    return fmt::format(
        "the {0} lacks writes that the {1} has: {2} {3} only on the {1}, {4} only on the {0}, {5} changed",
        routing::to_string(primary), routing::to_string(routing::other(primary)), divergence.only_on_shadow,
        divergence.only_on_shadow == 1 ? "row or value" : "rows or values", divergence.only_on_primary,
        divergence.changed);
}

std::string describe(const UnsafeFailover& failover) {
    return fmt::format("the failover at {} may have lost writes: {}", to_iso(failover.at), failover.why);
}

std::optional<DoubtReport> report_doubts(const Migration& migration, const Health& health) {
    if (migration.sync.doubts.empty() || migration.sync.is_partial) return std::nullopt;
    DoubtReport report{migration.sync.doubts.begin()->why, size_of_doubts(migration.sync)};
    if (health.verify_seconds_left && migration.verify.outdated.empty())
        report.size.seconds = health.verify_seconds_left;
    return report;
}

}  // namespace penumbra::control
