#include "control/model/shadow_state.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "base/plural.h"

namespace penumbra::control {

namespace {

using routing::Phase;
using routing::Side;
using sync::Extent;
using Cause = Doubt::Cause;

constexpr auto kNeverCompared = "no verify has compared the clusters since the copy";

std::string why_unequal(const event::VerifyEnded& job) {
    if (job.state == VerifyState::failed) return "an unfinished verify found differences";
    if (!job.refusal.empty()) return job.refusal;
    if (!job.error.empty()) return "the last verify could not read all rows";
    return "the last verify found " + plural(job.differences, "difference");
}

/// Each migration stores them, so there are few.
auto largest_of(std::map<Extent::TableName, std::uint64_t> tables) {
    constexpr std::size_t kKept = 8;
    const auto rows_of = [](const auto& table) { return table.second; };
    while (tables.size() > kKept) tables.erase(std::ranges::min_element(tables, {}, rows_of));
    return tables;
}

bool has_whole_table(const Extent& rows) {
    const auto is_whole = [](const auto& table) { return table.second == sync::TokenSet(sync::TokenRange()); };
    return rows.is_all() || std::ranges::any_of(rows.tables(), is_whole);
}

/// Whether a cluster may lack writes from before its witnesses. A witness whose difference is `explained` shows
/// nothing, so another one must be equal.
bool may_have_older_files(const Extent& witnesses, const Extent& unequal, const Extent& explained) {
    return !((witnesses & unequal) - explained).empty() || (witnesses - unequal).empty();
}

/// Applies one event to one migration.
class Transition {
  public:
    Transition(Migration& migration, WallMicros now) : migration_(migration), now_(now) {}

    void operator()(const event::PhaseChanged& change) {
        const bool was_shadowed = is_shadowed();
        const bool was_complete = migration_.phase == Phase::target_only;
        enter(change.to);
        sync_.failed_over_at.reset();
        sync_.is_promoting = false;
        if (!was_shadowed && is_shadowed()) {
            const bool is_uneven = sync_.has_uneven_replicas;
            note_copy_to(was_complete ? Side::source : Side::target);
            begin_shadowing(change.cleaned_at);
            if (is_uneven) {
                doubt({.why = "single replicas of the target may have rows of an earlier attempt",
                       .is_of_replicas = true});
            } else if (!change.shadow_was_empty) {
                doubt(Cause::unknown, "the target was not seen to be empty before the copy");
            } else if (change.has_late_writes) {
                // Such a write can delete what a resync has written to the target, and a copy deletes nothing.
                doubt(Cause::unknown, "a write timed out shortly before shadowing began");
            } else {
                doubt(Cause::unexplained, kNeverCompared);
            }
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
        // The proof can also end while the decision is being stored.
        if (!sync_.proven_at)
            migration_.unsafe_failover = {now_,
                                          fmt::format("the {} was not verified", routing::to_string(failover.to))};
        enter(phase_after_failover(failover.to));
        migration_.epoch = failover.epoch;
        sync_.failed_over_at = now_;
        sync_.was_failover = true;
        sync_.is_promoting = failover.is_fleet;
        sync_.is_unconfirmed = false;  // the operator has chosen the primary
        if (failover.journal_is_missing)
            doubt(Cause::in_flight, "the primary changed while the journal of a former leader was missing",
                  failover.rows);
    }

    void operator()(const event::FailoverWasUnsafe& risk) { migration_.unsafe_failover = {now_, risk.why}; }

    void operator()(const event::LossAccepted& /*acceptance*/) { migration_.unsafe_failover.reset(); }

    void operator()(const event::PromotionEnded& promotion) {
        sync_.is_promoting = false;
        if (promotion.has_gaps) doubt_both("token range resyncs were pending at a failover");
    }

    void operator()(const event::FailoverEnded& /*end*/) { sync_.failed_over_at.reset(); }

    void operator()(const event::CopyBegan& job) {
        copy_ = {CopyState::running, job.rows, std::nullopt};
        sync_.is_verify_stopped = false;
        // The counts of unknown outcomes end with the process or the job that had them.
        if (job.resumes && !sync_.proven_at) doubt(Cause::unknown, "the copy was interrupted");
        doubt_copy_after_crash();
    }

    void operator()(const event::CopyEnded& job) {
        if (copy_.state != CopyState::running) return;
        copy_ = {job.state, job.rows, now_, job.error};
        if (!job.is_exact) doubt(Cause::unknown, "a write of the copy had an unknown outcome");
        if (job.misses_replica)
            doubt(Cause::unknown,
                  fmt::format("the copy could not read every replica of the {}", routing::to_string(primary())));
        if (job.state != CopyState::done || !is_shadowed() || !std::exchange(sync_.is_partial, false)) return;
        sync_.is_rebuilt = false;
        if (INJECT("control.trust_every_copy") && !sync_.has_only_copy) sync_.doubts = {};
        settle_proof();
    }

    void operator()(const event::VerifyBegan& job) {
        if (job.discards_newer) choose_primary();
        verify_ = {VerifyState::running, 0, 0, job.started_at};
        sync_.is_verify_stopped = false;
        sync_.verifies_doubts_only = job.skips_proven_rows && may_skip_proven_rows(migration_);
        // The gates go by the oldest comparison, so a resumed verify does not count against later doubts.
        if (!job.resumes)
            sync_.doubts.update([&job](Doubt& one) { one.precedes_verify = !one.needs_operator || !job.is_automatic; });
        if (INJECT("control.verify_forgets_differences") && !sync_.is_partial && is_shadowed()) sync_.doubts = {};
        settle_proof();
    }

    void operator()(const event::VerifyEnded& job) {
        if (verify_.state != VerifyState::running) return;
        const auto read = rows_to_verify(migration_);
        verify_ = {job.state, job.rows, job.differences, verify_.started_at, now_, verify_.outdated, job.error};
        // While the primary's sample is in doubt, every repair is limited: see limit_of().
        const auto is_limiting = [](const Doubt& one) { return one.cause == Cause::primary_lost && one.is_sample; };
        sync_.repair_has_run = job.repaired && std::ranges::none_of(sync_.doubts, is_limiting);
        // No flag of a repair removes a refusal, so the operator has to see the refusal first.
        sync_.has_newer_values = job.state == VerifyState::differences && job.newer_on_shadow > 0 &&
                                 job.refusal.empty() &&
                                 (sync_.repair_has_run || job.newer_on_shadow >= job.differences);
        if (!is_shadowed()) return;
        if (job.state == VerifyState::failed) {
            if (job.differences > 0) see_differences(why_unequal(job), read);
            return settle_proof();
        }
        sync_.divergence = job.divergence;
        if (read.is_all())
            sync_.full_verify = {verify_.started_at.value_or(0), now_, job.rows, largest_of(job.table_rows)};
        const auto doubts_before = sync_.doubts;
        if (job.state == VerifyState::clean || (job.unequal.empty() && !job.wrong_views.empty())) {
            narrow_doubts({}, job);
            sync_.is_partial = sync_.is_rebuilt = false;
        } else {
            narrow_doubts(job.unequal.empty() ? read : job.unequal, job);
        }
        keep_wrong_views(job, doubts_before);
        if (!job.unnamed.empty())
            doubt_both("the clusters differed after a restart of the primary, behind a long backlog", job.unnamed);
        if (job.precedes_statements && !sync_.is_primary_suspect()) keep_losses_of_shadow(doubts_before);
        if (sync_.doubts.empty()) return prove(job.skips_shadow_table);
        for (const auto& one : sync_.doubts) {
            if (!one.precedes_verify && !one.needs_operator) outdate_verify(one.why);
        }
        settle_proof();
    }

    /// A verify of a proven shadow is not one that Penumbra would repeat.
    void operator()(const event::VerifyStopped& /*stop*/) {
        sync_.is_verify_stopped |= verify_.state == VerifyState::running && sync_.is_in_doubt();
    }

    void operator()(const event::DifferencesSeen& seen) { doubt(Cause::unexplained, seen.why, seen.rows); }

    void operator()(const event::ReplicasLackRows& gap) {
        sync_.has_uneven_replicas |= migration_.phase == Phase::source_only;
        doubt({.cause = gap.needs_operator ? Cause::differs : Cause::unexplained,
               .why = gap.why,
               .rows = gap.rows,
               .is_of_replicas = true,
               .needs_operator = gap.needs_operator});
    }

    void operator()(const event::ReplicasLost& loss) {
        doubt({.cause = loss.side == primary() ? Cause::primary_lost : Cause::shadow_lost,
               .why = loss.why,
               .rows = loss.rows,
               .is_of_replicas = true,
               .is_of_old_rows = true,
               .needs_operator = loss.needs_operator});
    }

    /// Samples find empty replicas, but they skip a table that is wholly in doubt. The verify of a first copy is
    /// exempt, because workers take no verify at ALL. The samples after it find a replica that lacks the copied rows.
    void operator()(const event::ShadowRingChanged& /*change*/) {
        // The next copy does not write a list or counter that a quorum has from an earlier attempt.
        sync_.has_uneven_replicas |= migration_.phase == Phase::source_only;
        if (!sync_.full_verify && copy_.state != CopyState::none) return;
        sync_.doubts.update([](Doubt& one) { one.is_of_replicas |= has_whole_table(one.rows); });
    }

    void operator()(const event::TableChanged& change) { doubt(Cause::unknown, change.why, change.rows); }

    void operator()(const event::ClientsSeen& seen) {
        if (!is_shadowed()) return;
        auto& bypass = sync_.bypasses[static_cast<std::size_t>(seen.side)];
        add_clients(bypass.clients, seen.connected);
        if (!std::exchange(bypass.is_connected, !seen.connected.empty()) || bypass.is_connected) return;
        // The applications see the writes of the primary's client, so a repair may bring them to the shadow.
        doubt({.cause = seen.side == primary() && !sync_.is_partial ? Cause::unknown : Cause::unexplained,
               .why = fmt::format("{} may have written to the {} directly", to_text(bypass.clients),
                                  routing::to_string(seen.side)),
               .is_of_clients = true});
    }

    void operator()(const event::ClientsListed& listed) {
        for (auto& bypass : sync_.bypasses) {
            std::erase_if(bypass.clients, [&](const auto& client) { return is_expected(client, listed.patterns); });
            bypass.is_connected &= !bypass.clients.empty();
        }
        if (is_bypassed() || std::ranges::none_of(sync_.doubts, &Doubt::is_of_clients)) return;
        const bool is_running = verify_.state == VerifyState::running;
        sync_.doubts.update([&](Doubt& one) {
            if (!one.is_of_clients) return;
            // That verify goes on reading every row.
            if (is_running && one.precedes_verify && one.rows.is_all()) sync_.verifies_doubts_only = false;
            one.rows = Extent();
        });
        settle_proof();
        if (!sync_.doubts.empty() || sync_.is_partial || !sync_.full_verify) return;
        prove(true);
        verify_.outdated.clear();
        // A verify that was stopped has found nothing, so the one before it counts again.
        const auto& last = *sync_.full_verify;
        if (verify_.state == VerifyState::failed && verify_.differences == 0)
            verify_ = {VerifyState::clean, last.rows, 0, last.started_at, last.finished_at};
    }

    void operator()(const event::WriterDied& death) {
        if (!is_shadowed() || death.rows.empty()) return;
        doubt(Cause::in_flight, death.why, death.rows);
        sync_.writer_died_at = now_;
        doubt_copy_after_crash();
    }

    void operator()(const event::JournalLost& loss) {
        constexpr auto kWhy = "the journal of a former leader is lost";
        // That journal had writes for the cluster that has become the primary.
        const auto precedes_switch = [&last = migration_.last_switch](const Doubt& one) {
            return last && last->at >= one.since && routing::primary_of(last->from) != routing::primary_of(last->to);
        };
        if (sync_.is_promoting || std::ranges::any_of(sync_.doubts, precedes_switch)) {
            if (sync_.was_failover && !loss.rows.empty()) migration_.unsafe_failover = {now_, kWhy};
            return doubt_both(kWhy, loss.rows);
        }
        doubt(Cause::shadow_lost, kWhy, loss.rows);
    }

    void operator()(const event::WritesLost& loss) {
        return loss.of_primary ? doubt_both(loss.why, loss.rows) : doubt(Cause::unknown, loss.why, loss.rows);
    }

    void operator()(const event::ClusterRestarted& restart) {
        if (INJECT("control.ignore_restarts")) return;
        const bool is_primary = restart.side == primary() && !INJECT("control.repair_from_restarted_primary");
        Doubt loss{is_primary ? Cause::primary_lost : Cause::shadow_lost,
                   fmt::format("the {} restarted and may have lost its last writes", routing::to_string(restart.side)),
                   restart.rows};
        if (!restart.why.empty()) loss.why = restart.why;
        // Whole tables stand for its last writes, which include older rows only at the start of the shadowing.
        loss.is_of_old_rows =
            has_whole_table(restart.rows) && restart.synced_until <= migration_.shadow_since.value_or(0);
        doubt(loss);
        if (restart.rows.is_all()) return;
        loss.is_of_old_rows = false;
        loss.rows = restart.witnesses;
        loss.is_sample = true;
        doubt(std::move(loss));
    }

    void operator()(const event::ClusterRebuilt& rebuild) {
        if (rebuild.side == primary()) {
            sync_.has_only_copy = true;
            return doubt(Cause::unknown, fmt::format("the {} was rebuilt", routing::to_string(rebuild.side)));
        }
        sync_.has_only_copy = false;
        if (!is_shadowed()) return;
        note_copy_to(rebuild.side);
        begin_shadowing(sync_.cleaned_at);
        sync_.is_rebuilt = true;
        doubt(Cause::unknown, fmt::format("the {} was rebuilt", routing::to_string(rebuild.side)));
    }

    void operator()(const event::StateRestored& restore) {
        (*this)(event::CopyEnded{CopyState::failed, copy_.rows, restore.why});
        (*this)(event::VerifyEnded{VerifyState::failed, verify_.rows, verify_.differences, restore.why});
        doubt_both(restore.why);
        (*this)(event::WriterDied{restore.why});
        if (!restore.phase_is_known && migration_.phase != Phase::target_only && !INJECT("control.trust_backup"))
            sync_.is_unconfirmed = true;
    }

    void operator()(const event::PhaseConfirmed& /*confirmation*/) { sync_.is_unconfirmed = false; }

    void operator()(const event::PurposeChanged& change) { migration_.purpose = change.to; }

  private:
    bool is_shadowed() const { return routing::is_shadowed(migration_.phase); }
    Side primary() const { return routing::primary_of(migration_.phase); }
    bool is_bypassed() const {
        return std::ranges::any_of(sync_.bypasses, [](const Bypass& one) { return !one.clients.empty(); });
    }

    void enter(Phase to) {
        const auto from = std::exchange(migration_.phase, to);
        migration_.last_switch = LastSwitch{from, to, Nanos(0), 0, now_};
        if (routing::primary_of(from) == routing::primary_of(to)) return;
        sync_.switched_at = now_;
        sync_.was_failover = false;
        sync_.is_verify_stopped = false;
        sync_.divergence = {};
        // No verify goes on in the other direction.
        sync_.doubts.update([is_whole = sync_.proven_at.has_value()](Doubt& one) {
            one.precedes_verify = false;
            if (one.cause == Cause::primary_lost) one.cause = is_whole ? Cause::shadow_lost : Cause::unknown;
        });
        if (sync_.proven_at) {
            if (const auto* open = sync_.doubts.open()) outdate_verify(open->why);
            return settle_proof();
        }
        // The former primary has every row. The new one may not.
        const bool has_sample = std::ranges::any_of(sync_.doubts, &Doubt::is_sample);
        const auto rows = sync_.is_partial || has_sample ? Extent::all() : sync_.doubts.rows();
        sync_.is_partial = sync_.is_rebuilt = false;
        sync_.has_only_copy = true;
        doubt(Cause::unknown,
              fmt::format("the {} was not verified when it became the primary", routing::to_string(primary())), rows);
    }

    /// The shadow is not whole from now on, because the repair changes it. What it alone has goes to the undo log.
    void choose_primary() {
        sync_.has_only_copy |= sync_.is_primary_suspect();
        sync_.divergence = {};
        sync_.doubts.update([](Doubt& one) {
            if (one.cause == Cause::primary_lost) one.cause = Cause::unknown;
            // The repair would hide that the sample differs.
            if (std::exchange(one.is_sample, false)) one.rows = Extent::all();
        });
    }

    /// Call it before begin_shadowing().
    void note_copy_to(Side side) {
        if (side == Side::source) {
            migration_.copies = {now_, copied_since(migration_, Side::target)};
        } else if (migration_.copies[0] != 0) {
            migration_.copies[1] = now_;
        }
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
                 .switched_at = sync_.switched_at,
                 .was_failover = sync_.was_failover,
                 .unread_replicas = primary()};
    }

    void end_shadowing() {
        const bool is_complete = migration_.phase == Phase::target_only;
        // The source's own rows are the differences of a forced `complete`.
        const bool had_differences = sync_.has_differences() || sync_.doubts.find({Cause::unexplained}) != nullptr ||
                                     !sync_.bypass_of(Side::source).clients.empty();
        sync_ = {.cleaned_at = is_complete ? sync_.cleaned_at : 0,
                 .has_only_copy = sync_.has_only_copy || sync_.is_primary_suspect() || (is_complete && had_differences),
                 .is_unconfirmed = sync_.is_unconfirmed,
                 .switched_at = sync_.switched_at,
                 .was_failover = sync_.was_failover,
                 .has_uneven_replicas = !is_complete && std::ranges::any_of(sync_.doubts, &Doubt::is_of_replicas)};
        if (is_complete) return;
        migration_.shadow_since.reset();
        copy_ = {};
        verify_ = {};
    }

    void outdate_verify(const std::string& why) {
        if (verify_.state != VerifyState::none && verify_.outdated.empty()) verify_.outdated = why;
    }

    void doubt(Doubt doubt) {
        if (!is_shadowed() || doubt.rows.empty()) return;
        doubt.since = now_;
        // The operator has stopped the verify of the earlier doubts. A restart of Penumbra must not undo that.
        sync_.is_verify_stopped &= doubt.cause == Cause::in_flight;
        outdate_verify(doubt.why);
        sync_.doubts.add(std::move(doubt));
        settle_proof();
    }

    void doubt(Cause cause, std::string why, Extent rows = Extent::all()) {
        doubt(Doubt{cause, std::move(why), std::move(rows)});
    }

    /// Each cluster may have acknowledged writes that the other lacks.
    void doubt_both(std::string why, Extent rows = Extent::all()) {
        if (is_shadowed() && !rows.empty()) sync_.has_only_copy = true;
        doubt(Cause::unknown, std::move(why), std::move(rows));
    }

    /// A proof survives a write that only the primary has. A copy would bring the shadow a part of that write: it has
    /// no tombstones, and may not know the timestamps of elements.
    void doubt_copy_after_crash() {
        if (copy_.state != CopyState::running) return;
        doubt(Cause::shadow_lost, "a copy ran while an unacknowledged write could be on only one cluster",
              sync_.doubts.rows({Cause::in_flight}));
    }

    void see_differences(const std::string& why, Extent rows) {
        sync_.doubts.add({Cause::differs, why, std::move(rows), now_, false, true});
        sync_.doubts.update([&why](Doubt& one) { one.why = one.cause == Cause::differs ? why : one.why; });
    }

    /// The doubt stays open, and the error makes Penumbra repeat the verify. So it notices when the view is rebuilt.
    void keep_wrong_views(const event::VerifyEnded& job, const Doubts& before) {
        sync_.doubts.add({.cause = Cause::unexplained,
                          .why = job.view_problem,
                          .rows = job.wrong_views,
                          .since = now_,
                          .precedes_verify = true,
                          .is_of_replicas = std::ranges::any_of(before, &Doubt::is_of_replicas)});
        if (verify_.error.empty()) verify_.error = job.view_problem;
    }

    /// A statement that is replayed after the verify can restore a row whose DELETE the shadow has lost.
    void keep_losses_of_shadow(const Doubts& doubts) {
        for (auto one : doubts) {
            one.precedes_verify = false;
            if (one.cause == Cause::shadow_lost || one.cause == Cause::unknown) sync_.doubts.add(std::move(one));
        }
    }

    /// The doubts that the verify has read keep only the rows that it left unequal.
    void narrow_doubts(const Extent& unequal, const event::VerifyEnded& job) {
        auto unexplained = unequal;
        const auto suspect = sync_.doubts.rows({Cause::primary_lost});
        const auto never_equal = sync_.doubts.rows({Cause::unexplained}) & suspect & unequal;
        Doubt lone_writes{Cause::in_flight, {}, {}};
        sync_.doubts.update([&](Doubt& one) {
            if (!one.precedes_verify) return;
            // A difference of the schemas says nothing about a cluster's files.
            const auto differing = one.is_sample ? unequal - job.schema_only : unequal;
            const bool lacks_older_writes = one.is_sample && may_have_older_files(one.rows, differing, job.explained);
            one.rows = one.cause == Cause::unexplained ? Extent() : one.rows & differing;
            if (one.rows.empty()) return;
            // The difference may be older than the write in flight. The primary's loss would explain that.
            if (one.cause == Cause::in_flight) {
                lone_writes = one;
                lone_writes.rows = one.rows & suspect;
                one.rows = one.rows - suspect;
                one.cause = Cause::shadow_lost;
            }
            // No verify repairs a witness, so another one has to follow.
            if (std::exchange(one.is_sample, false)) one.precedes_verify = false;
            if (lacks_older_writes) {
                one.why += ", and it lacks older writes too";
                one.rows = Extent::all();
                one.is_of_old_rows = true;
            }
            const bool awaits_repair =
                one.cause == Cause::shadow_lost && (!sync_.repair_has_run || !one.precedes_verify);
            if (awaits_repair || one.cause == Cause::primary_lost) unexplained = unexplained - one.rows;
        });
        // The verify has protected the rows of a later doubt too, and the next one reads them again.
        unexplained = (unexplained - sync_.doubts.rows({Cause::primary_lost})) | never_equal;
        sync_.doubts.add(std::move(lone_writes));
        if (!unexplained.empty()) see_differences(why_unequal(job), std::move(unexplained));
    }

    void settle_proof() {
        const bool is_whole = is_shadowed() && !sync_.is_partial && sync_.doubts.leave_shadow_whole();
        sync_.proven_at = is_whole ? std::optional(sync_.proven_at.value_or(now_)) : std::nullopt;
    }

    /// Equal clusters also confirm the phase: either of them has every row.
    void prove(bool keeps_only_copy) {
        auto bypasses = std::move(sync_.bypasses);
        for (auto& bypass : bypasses) {
            if (!bypass.is_connected) bypass.clients.clear();
        }
        sync_ = {.full_verify = std::move(sync_.full_verify),
                 .verifies_doubts_only = sync_.verifies_doubts_only,
                 .failed_over_at = sync_.failed_over_at,
                 .is_promoting = sync_.is_promoting,
                 .cleaned_at = sync_.cleaned_at,
                 .proven_at = sync_.proven_at.value_or(now_),
                 .has_only_copy = sync_.has_only_copy && keeps_only_copy,
                 .is_unconfirmed = sync_.is_unconfirmed,
                 .switched_at = sync_.switched_at,
                 .was_failover = sync_.was_failover,
                 .bypasses = std::move(bypasses)};
    }

    Migration& migration_;
    CopyRecord& copy_ = migration_.copy;
    VerifyRecord& verify_ = migration_.verify;
    SyncRecord& sync_ = migration_.sync;
    const WallMicros now_;
};

void assert_invariants(const Migration& migration) {
    const auto& sync = migration.sync;
    if (routing::is_shadowed(migration.phase)) {
        ASSERT(sync.proven_at.has_value() == (!sync.is_partial && sync.doubts.leave_shadow_whole()));
    } else {
        ASSERT(!sync.proven_at && !sync.is_partial && sync.doubts.empty());
    }
}

}  // namespace

void apply(Migration& migration, const Event& event, WallMicros now) {
    std::visit(Transition(migration, now), event);
    assert_invariants(migration);
}

bool is_verified(const Migration& migration) {
    const auto& sync = migration.sync;
    return migration.verify.state == VerifyState::clean && sync.doubts.empty() && sync.full_verify &&
           sync.full_verify->started_at >= migration.copy.finished_at;
}

WallMicros all_read_since(const Migration& migration) {
    return is_verified(migration) ? migration.sync.full_verify->started_at : migration.shadow_since.value_or(0);
}

bool may_skip_proven_rows(const Migration& migration) {
    const auto& sync = migration.sync;
    return !sync.doubts.empty() && !sync.is_partial && sync.full_verify &&
           sync.full_verify->started_at >= migration.copy.finished_at;
}

Extent rows_to_verify(const Migration& migration) {
    if (!migration.sync.verifies_doubts_only) return Extent::all();
    Extent rows;
    for (const auto& doubt : migration.sync.doubts) {
        if (doubt.precedes_verify) rows = rows | doubt.rows;
    }
    return rows;
}

}  // namespace penumbra::control
