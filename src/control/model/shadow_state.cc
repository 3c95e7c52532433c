#include "control/model/shadow_state.h"

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "base/plural.h"

namespace penumbra::control {

namespace {

using routing::Phase;
using routing::Side;
using Cause = SyncRecord::Cause;

/// Applies one event to one migration.
class Transition {
  public:
    Transition(Migration& migration, WallMicros now) : migration_(migration), now_(now) {}

    void operator()(const event::PhaseChanged& change) {
        const bool was_shadowed = is_shadowed();
        enter(change.to);
        sync_.failed_over_at.reset();
        sync_.is_promoting = false;
        if (!was_shadowed && is_shadowed()) {
            begin_shadowing(change.cleaned_at);
            // Such a write can delete what a resync has already written to the target, and a copy deletes nothing.
            if (change.has_late_writes && !INJECT("control.trust_copy_after_timeout"))
                doubt("a write timed out shortly before shadowing began", Cause::other);
            if (!change.shadow_was_empty && !INJECT("control.trust_every_copy"))
                doubt("the target was not seen to be empty before the copy", Cause::other);
        } else if (was_shadowed && !is_shadowed()) {
            end_shadowing();
        }
    }

    void operator()(const event::HoldMeasured& hold) {
        if (!migration_.last_switch) return;
        migration_.last_switch->wait = hold.wait;
        migration_.last_switch->held_requests = hold.held_requests;
    }

    void operator()(const event::FailedOver& failover) {
        if (!is_shadowed() || migration_.epoch >= failover.epoch) return;
        enter(phase_after_failover(failover.to));
        migration_.epoch = failover.epoch;
        sync_.failed_over_at = now_;
        sync_.is_promoting = failover.is_fleet;
        sync_.is_unconfirmed = false;  // the operator has chosen the primary
        if (failover.journal_is_missing)
            doubt("the primary changed while the journal of a former leader was missing", Cause::in_flight);
    }

    void operator()(const event::PromotionEnded& promotion) {
        sync_.is_promoting = false;
        if (promotion.has_gaps) doubt_primary("token range resyncs were pending at a failover");
    }

    void operator()(const event::CopyBegan& job) {
        copy_ = {CopyState::running, job.rows, std::nullopt, job.resumes ? copy_.outdated : std::string()};
        // The counts of unknown outcomes end with the process or the job that had them.
        if (job.resumes && !sync_.proven_at) doubt("the copy was interrupted", Cause::other);
        doubt_copy_after_crash();
    }

    void operator()(const event::CopyEnded& job) {
        if (copy_.state != CopyState::running) return;
        copy_ = {job.state, job.rows, now_, copy_.outdated, job.error};
        if (!job.is_exact) doubt("a write of the copy had an unknown outcome", Cause::other);
        if (job.state != CopyState::done || !is_shadowed() || !std::exchange(sync_.is_partial, false)) return;
        sync_.is_rebuilt = false;
        // A request in flight may have deleted rows on the primary alone, of which the shadow has only the newer cells.
        if (sync_.doubt.empty() && sync_.differences.empty()) sync_.proven_at = now_;
    }

    void operator()(const event::VerifyBegan& job) {
        // The gates go by the oldest comparison, and a doubt since then still voids it.
        auto outdated = job.resumes ? std::move(verify_.outdated) : std::string();
        verify_ = {VerifyState::running, 0, 0, job.started_at, std::nullopt, std::move(outdated)};
        if (INJECT("control.verify_forgets_differences") && !sync_.is_partial && is_shadowed()) prove();
    }

    void operator()(const event::VerifyEnded& job) {
        if (verify_.state != VerifyState::running) return;
        verify_ = {job.state, job.rows, job.differences, verify_.started_at, now_, verify_.outdated, job.error};
        sync_.repair_has_run = job.repaired;
        // No flag of a repair removes a refusal, so the operator has to see the refusal first.
        sync_.has_newer_values = job.state == VerifyState::differences && job.newer_on_shadow > 0 &&
                                 job.refusal.empty() && (job.repaired || job.newer_on_shadow >= job.differences);
        if (!is_shadowed()) return;
        if (job.state == VerifyState::differences && !job.refusal.empty()) {
            see_differences(job.refusal);
        } else if (job.state == VerifyState::differences && !job.error.empty()) {
            see_differences("the last verify could not read all rows");
        } else if (job.state == VerifyState::differences) {
            see_differences("the last verify found " + plural(job.differences, "difference"));
        } else if (job.state == VerifyState::failed && job.differences > 0) {
            see_differences("an unfinished verify found differences");
        } else if (job.state == VerifyState::clean && verify_.outdated.empty()) {
            const bool keeps_only_copy = sync_.has_only_copy && job.skips_shadow_table;
            prove();
            sync_.has_only_copy = keeps_only_copy && !INJECT("control.trust_skipped_table");
        }
    }

    void operator()(const event::DifferencesSeen& seen) {
        if (!is_shadowed()) return;
        see_differences(seen.why);
        outdate_verify(seen.why);
    }

    void operator()(const event::TableChanged& change) {
        if (!is_shadowed()) return;
        if (copy_.state != CopyState::none && copy_.outdated.empty()) copy_.outdated = change.why;
        doubt(change.why, Cause::other);
    }

    void operator()(const event::WriterDied& death) {
        doubt(death.why, Cause::in_flight);
        if (is_shadowed()) sync_.writer_died_at = now_;
        doubt_copy_after_crash();
    }

    void operator()(const event::JournalLost& /*loss*/) {
        constexpr auto kWhy = "the journal of a former leader is lost";
        // That journal had writes for the cluster that has become the primary.
        const auto& last = migration_.last_switch;
        const bool primary_changed = !sync_.doubt.empty() && last && last->at >= sync_.doubt_since &&
                                     routing::primary_of(last->from) != routing::primary_of(last->to);
        if (sync_.is_promoting || primary_changed) return doubt_primary(kWhy);
        doubt(kWhy, Cause::lost_journal);
    }

    void operator()(const event::WritesLost& loss) {
        return loss.of_primary ? doubt_primary(loss.why) : doubt(loss.why, Cause::other);
    }

    void operator()(const event::ClusterRestarted& restart) {
        if (INJECT("control.ignore_restarts")) return;
        (*this)(event::WritesLost{
            fmt::format("the {} restarted and may have lost its last writes", routing::to_string(restart.side)),
            restart.side == primary()});
    }

    void operator()(const event::ClusterRebuilt& rebuild) {
        if (rebuild.side == primary()) {
            sync_.has_only_copy = true;
            return doubt(fmt::format("the {} was rebuilt", routing::to_string(rebuild.side)), Cause::other);
        }
        sync_.has_only_copy = false;
        if (!is_shadowed()) return;
        begin_shadowing(sync_.cleaned_at);
        sync_.is_rebuilt = true;
        doubt(fmt::format("the {} was rebuilt", routing::to_string(rebuild.side)), Cause::other);
    }

    void operator()(const event::StateRestored& restore) {
        (*this)(event::CopyEnded{CopyState::failed, copy_.rows, restore.why});
        (*this)(event::VerifyEnded{VerifyState::failed, verify_.rows, verify_.differences, restore.why});
        doubt_primary(restore.why);
        (*this)(event::WriterDied{restore.why});
        if (!restore.phase_is_known && migration_.phase != Phase::target_only && !INJECT("control.trust_backup"))
            sync_.is_unconfirmed = true;
    }

    void operator()(const event::PhaseConfirmed& /*confirmation*/) { sync_.is_unconfirmed = false; }

    void operator()(const event::PurposeChanged& change) { migration_.purpose = change.to; }

  private:
    bool is_shadowed() const { return routing::is_shadowed(migration_.phase); }
    Side primary() const { return routing::primary_of(migration_.phase); }
    bool lacks_proof() const {
        return !sync_.differences.empty() || (!sync_.doubt.empty() && sync_.cause != Cause::in_flight);
    }

    void enter(Phase to) {
        const auto from = std::exchange(migration_.phase, to);
        migration_.last_switch = LastSwitch{from, to, Nanos(0), 0, now_};
        if (routing::primary_of(from) == routing::primary_of(to)) return;
        if (!INJECT("control.forget_switch")) sync_.switched_at = now_;
        if (sync_.proven_at) return;
        // The former primary has every row. The new one may not.
        sync_.is_partial = sync_.is_rebuilt = false;
        sync_.has_only_copy = true;
        doubt(fmt::format("the {} became the primary without proof that it is whole", routing::to_string(primary())),
              Cause::other);
    }

    void begin_shadowing(WallMicros cleaned_at) {
        migration_.shadow_since = now_;
        copy_ = {};
        verify_ = {};
        sync_ = {.is_partial = true,
                 .failed_over_at = sync_.failed_over_at,
                 .cleaned_at = cleaned_at,
                 .has_only_copy = sync_.has_only_copy,
                 .is_unconfirmed = sync_.is_unconfirmed,
                 .switched_at = sync_.switched_at};
    }

    void end_shadowing() {
        const bool is_complete = migration_.phase == Phase::target_only;
        // The source's own rows are the differences of a forced `complete`.
        sync_ = {.cleaned_at = is_complete ? sync_.cleaned_at : 0,
                 .has_only_copy = sync_.has_only_copy || (is_complete && !sync_.differences.empty()),
                 .is_unconfirmed = sync_.is_unconfirmed,
                 .switched_at = sync_.switched_at};
        if (is_complete) return;
        migration_.shadow_since.reset();
        copy_ = {};
        verify_ = {};
    }

    void outdate_verify(const std::string& why) {
        if (verify_.state != VerifyState::none && verify_.outdated.empty()) verify_.outdated = why;
    }

    /// Of two doubts the graver one stays.
    void doubt(const std::string& why, Cause cause) {
        if (!is_shadowed()) return;
        if (sync_.doubt.empty()) sync_.doubt_since = now_;
        if (sync_.doubt.empty() || cause <= sync_.cause) {
            sync_.doubt = why;
            // Differences that were known before have another origin, and stay the operator's decision.
            const bool is_explained = sync_.differences.empty() || sync_.cause != Cause::other;
            sync_.cause = is_explained ? cause : Cause::other;
        }
        if (lacks_proof()) sync_.proven_at.reset();
        outdate_verify(why);
    }

    /// A proof survives a write that only the primary has. A copy would bring the shadow a part of that write: it has
    /// no tombstones, and may not know the timestamps of elements.
    void doubt_copy_after_crash() {
        if (!sync_.proven_at || sync_.doubt.empty() || copy_.state != CopyState::running) return;
        if (INJECT("control.copy_after_crash")) return;
        doubt("a copy ran while an unacknowledged write could be on only one cluster", Cause::lost_journal);
    }

    void doubt_primary(const std::string& why) {
        if (is_shadowed()) sync_.has_only_copy = true;
        doubt(why, Cause::other);
    }

    void see_differences(std::string why) {
        sync_.differences = std::move(why);
        sync_.proven_at.reset();
    }

    /// Equal clusters also confirm the phase: either of them has every row.
    void prove() {
        sync_ = {.failed_over_at = sync_.failed_over_at,
                 .is_promoting = sync_.is_promoting,
                 .cleaned_at = sync_.cleaned_at,
                 .proven_at = sync_.proven_at.value_or(now_),
                 .switched_at = sync_.switched_at};
        copy_.outdated.clear();
    }

    Migration& migration_;
    CopyRecord& copy_ = migration_.copy;
    VerifyRecord& verify_ = migration_.verify;
    SyncRecord& sync_ = migration_.sync;
    const WallMicros now_;
};

void assert_invariants(const Migration& migration) {
    const auto& sync = migration.sync;
    if (!routing::is_shadowed(migration.phase)) {
        ASSERT(!sync.proven_at && !sync.is_partial && sync.doubt.empty() && sync.differences.empty());
    } else if (sync.proven_at) {
        ASSERT(!sync.is_partial && sync.differences.empty());
        ASSERT(sync.doubt.empty() || sync.cause == Cause::in_flight);
    } else {
        ASSERT(sync.is_partial || !sync.doubt.empty() || !sync.differences.empty());
    }
}

}  // namespace

void apply(Migration& migration, const Event& event, WallMicros now) {
    std::visit(Transition(migration, now), event);
    assert_invariants(migration);
}

void derive_proof(Migration& migration) {
    auto& sync = migration.sync;
    const auto& verify = migration.verify;
    const bool is_clean = verify.state == VerifyState::clean;
    if (!routing::is_shadowed(migration.phase)) {
        sync = {.cleaned_at = sync.cleaned_at, .has_only_copy = migration.phase == Phase::target_only && !is_clean};
        return;
    }
    if (is_clean && verify.started_at >= sync.doubt_since) {
        sync.doubt.clear();
        sync.cause = Cause::other;
    }
    const bool has_rows = migration.phase == Phase::target_primary ||
                          (migration.phase == Phase::shadow_sync && migration.copy.state != CopyState::none);
    sync.is_rebuilt = sync.is_partial && !sync.doubt.empty() && migration.copy.state != CopyState::done;
    sync.is_partial = migration.copy.state != CopyState::done && (sync.is_partial || !has_rows);
    if (verify.state == VerifyState::differences) sync.differences = "the last verify found differences";
    if (!sync.doubt.empty()) {
        sync.has_only_copy = !sync.is_rebuilt && (sync.cause == Cause::other || sync.failed_over_at);
        sync.cause = Cause::other;
        if (verify.state != VerifyState::none && verify.outdated.empty() && verify.started_at < sync.doubt_since)
            migration.verify.outdated = sync.doubt;
    } else if (!sync.is_partial && migration.copy.outdated.empty() && is_verified(migration)) {
        sync.proven_at = verify.finished_at.value_or(0);
    } else if (sync.differences.empty()) {
        sync.doubt = "no verify has proven the shadow whole";
        sync.doubt_since = migration.shadow_since.value_or(0);
    }
    assert_invariants(migration);
}

bool is_verified(const Migration& migration) {
    const auto& verify = migration.verify;
    return verify.state == VerifyState::clean && verify.outdated.empty() &&
           verify.started_at >= migration.copy.finished_at;
}

}  // namespace penumbra::control
