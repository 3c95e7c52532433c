#include "proxy/mirror/mirrored_write.h"

#include <fmt/format.h>

#include "base/inject.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/client/backend_reply.h"
#include "proxy/mirror/journal_size.h"
#include "proxy/mirror/write_reports.h"

namespace penumbra::proxy {

using cluster::Applied;

MirroredWrite::MirroredWrite(ShardServices& shard, ClientRequest& request, const Leg& primary, ResponseWriter& response,
                             Coordinator& coordinator)
    : shard_(shard),
      request_(request),
      primary_(primary),
      response_(response),
      coordinator_(coordinator),
      shadow_(shard, request, primary, coordinator),
      pending_(shard, request, *this) {}

bool MirroredWrite::begin() {
    if (request_.flags.is_shared) {
        shared_at_ = Shard::here().now();
        shard_.stats().journal_demand += estimate_journal_size(request_, shard_.options().durability);
        return true;
    }
    record_.begin(shard_, request_);
    shadow_.begin();
    return request_.subrequest || !pending_.append_intents();
}

void MirroredWrite::on_intents_end(const Error* failure) {
    if (failure && !response_.is_answered()) {
        shard_.log().error("a write was refused because it could not be journalled", {kv("error", failure->what)});
        response_.refuse(cql::ErrorCode::overloaded, "the proxy cannot journal the write; it was not executed");
    }
    if (!response_.is_answered()) return coordinator_.send_legs();
    pending_.acknowledge();
    coordinator_.finish();
}

void MirroredWrite::on_primary_end(const cql::FrameView* frame, const Error* error) {
    if (!frame) {
        primary_error_ = *error;
    } else if (keeps_response()) {
        response_.keep(*frame);
    } else {
        response_.answer(*frame);
    }
    shadow_.on_primary_end(frame);
}

void MirroredWrite::on_primary_adopted() {
    if (!primary_.is_ok()) {
        primary_error_ = Error(Errc::timeout, "the primary did not confirm the write");
        return;
    }
    response_.keep_void();
    if (request_.traits.mirroring == Mirroring::exact) shadow_.send();
}

bool MirroredWrite::run() {
    if (INJECT("proxy.ack_before_append") && primary_.is_ok() && !response_.is_answered()) response_.answer_kept();
    auto step = has_asked_leader() ? MergeStep::wait : ask_merge_rule();
    while (carry_out(step)) step = ask_merge_rule();
    if (has_asked_leader()) [[unlikely]]
        return end_after_leader();
    if (step != MergeStep::finish) return false;
    if (!is_on_both()) [[unlikely]] {
        // The request stays open until then, so a crash cannot lose the follow-up unnoticed.
        const auto last = outcome();
        // A switch waits for the follow-up of this write. More writes of its kind must not extend that wait.
        if (last.is_refused_for_good && last.shadow.outcome == LegOutcome::unknown) {
            for (const auto& piece : request_.pieces)
                piece.plan->follows_primary_until = Shard::here().now() + sync::FollowUps::kPatience;
        }
        if (may_arrive_late(request_, last, pending_.are_ranges()) && pending_.append_follow_ups(last)) return false;
    } else if (may_expire_apart()) [[unlikely]] {
        if (pending_.append_follow_ups(outcome())) return false;
    }
    if (primary_.open_attempts() || shadow_.leg().open_attempts()) [[unlikely]]
        pending_.follow_open_attempts(outcome());
    if (request_.traits.inserts_key_only && primary_.is_ok() && !shadow_.was_without_effect() && !pending_.are_ranges())
        report_inserted_rows(shard_, request_);
    if (is_on_both() && !shadow_.compares_lists()) {
        if (request_.traits.mirroring != Mirroring::resync) sample_write(shard_, request_, primary_.side());
        pending_.acknowledge();
    } else {
        pending_.release();
    }
    return true;
}

bool MirroredWrite::may_expire_apart() const {
    return Shard::here().now() - primary_.sent_at() > sync::FollowUps::kPromptWrite &&
           request_.any_plan(&Plan::may_expire);
}

MergeStep MirroredWrite::ask_merge_rule() const {
    MergeState state;
    state.primary = primary_.outcome();
    state.owing = pending_.state();
    state.mirroring = request_.traits.mirroring;
    state.answered = response_.is_answered();
    state.waits_for_shadow = routing::waits_for_shadow(request_.phase);
    state.may_be_made_sure = may_replay_to_both(request_, primary_.result());
    state.is_logged = request_.is_committed();
    state.is_refused_for_good = is_refused_for_good();
    state.is_shared = request_.flags.is_shared;
    state.has_response = !response_.kept().empty() || primary_.stale_statement();
    shadow_.describe(state);
    return next_step(state);
}

WriteOutcome MirroredWrite::outcome() const {
    WriteOutcome made{.primary = primary_.result(),
                      .has_response = !response_.kept().empty(),
                      .is_refused_for_good = is_refused_for_good(),
                      .acceptance = acceptance_of(request_, primary_.result())};
    shadow_.describe(made);
    return made;
}

bool MirroredWrite::is_refused_for_good() const {
    if (primary_.outcome() != LegOutcome::refused || response_.kept().empty()) return false;
    const auto code = cql::peek_error_code(cql::view_frame(response_.kept(), cql::Direction::response).value());
    return code && code.value() >= cql::ErrorCode::syntax_error;
}

bool MirroredWrite::carry_out(MergeStep step) {
    switch (step) {
        case MergeStep::wait:
        case MergeStep::finish:
            return false;
        case MergeStep::wait_for_grace:
            shadow_.begin_grace();
            return false;
        case MergeStep::send_to_shadow:
            shadow_.send();
            return true;
        case MergeStep::owe_write:
            make_pending(pending_form(request_, outcome()));
            return true;
        case MergeStep::owe_rows:
            make_pending(PendingForm::rows);
            return true;
        case MergeStep::owe_to_both:
            make_pending(PendingForm::for_both);
            return true;
        case MergeStep::acknowledge:
            response_.answer_kept();
            return true;
        case MergeStep::tell_of_primary:
            if (response_.kept().empty()) {
                // A failover may make the shadow the primary before a resync has removed the write there.
                const bool is_nowhere = !shadow_.may_have_write() || primary_.stale_statement();
                response_.answer_failure(primary_error_, is_nowhere ? primary_.applied() : Applied::unknown);
            } else {
                response_.answer_kept();
            }
            return true;
        case MergeStep::tell_of_shadow:
            // The write is pending all the same. The clusters must become equal, whatever the client does next.
            response_.answer_failure(
                Error(Errc::timeout, "the primary applied the write, but the shadow did not confirm it"),
                Applied::unknown);
            return true;
        case MergeStep::tell_of_journal:
            response_.answer_failure(pending_.error(), Applied::unknown);
            return true;
        case MergeStep::ask_leader:
            ask_leader();
            return false;
    }
    return false;
}

void MirroredWrite::ask_leader() {
    at_leader_ = AtLeader::asked;
    if (shadow_.leg().is_in_flight()) {
        shadow_.cancel_deadline();
        shadow_.give_up({Errc::timeout, "the shadow is slower than the primary, so the leader journals the write"});
    }
    request_.flags.was_shadowed = shadow_.may_have_write();
    // As on the leader, the client gets the primary's own refusal even if the shadow has the write.
    const bool may_be_applied =
        primary_.outcome() != LegOutcome::refused || (response_.kept().empty() && shadow_.may_have_write());
    if (request_.deadline.is_armed()) return coordinator_.ask_leader(may_be_applied);
    at_leader_ = AtLeader::unanswered;
    response_.answer_failure(Error(Errc::timeout, "the clusters did not both confirm the write in time"),
                             Applied::unknown);
}

void MirroredWrite::take_over() {
    at_leader_ = AtLeader::not_asked;
    request_.flags.is_shared = false;
    request_.flags.needs_lease = true;
    record_.begin(shard_, request_);
}

bool MirroredWrite::end_after_leader() {
    if (at_leader_ == AtLeader::asked) return false;
    if (!needs_follow_up()) return true;
    // The client has got the leader's outcome, and no entry may have the write.
    auto last = outcome();
    last.primary.outcome = at_leader_ == AtLeader::applied ? LegOutcome::ok : LegOutcome::unknown;
    // A leader that has answered has put such a row at risk itself.
    last.is_refused_for_good &= at_leader_ == AtLeader::unanswered;
    if (last.is_refused_for_good) last.shadow.outcome = LegOutcome::unknown;
    return !pending_.append_follow_ups(last);
}

bool MirroredWrite::needs_follow_up() const {
    if (!has_asked_leader() || INJECT("fleet.half_write_is_kept")) return false;
    // The leader may know nothing of a write that one cluster has.
    if (at_leader_ != AtLeader::applied) return primary_.outcome() != LegOutcome::refused || shadow_.may_have_write();
    // Both clusters have the write by now, and an unconfirmed attempt is a late copy of it.
    WriteOutcome late;
    late.primary.outcome = LegOutcome::ok;
    late.shadow.outcome = LegOutcome::unknown;
    return (primary_.outcome() == LegOutcome::unknown || shadow_.leg().outcome() == LegOutcome::unknown) &&
           may_arrive_late(request_, late, false);
}

void MirroredWrite::make_pending(PendingForm form) {
    // The wait for a cluster may have used up the request's time. The disk then gets one more request timeout.
    if (!response_.is_answered() && !request_.deadline.is_armed())
        shard_.deadlines().watch_request(request_.deadline, shard_.options().request_timeout);
    pending_.append(form, outcome());
}

void MirroredWrite::on_append_end() {
    shadow_.record_append();
    coordinator_.advance();
}

bool MirroredWrite::time_out_intents() {
    if (!pending_.is_appending_intents()) return false;
    // Nothing was sent. The request ends when the journal has responded.
    if (!response_.is_answered()) {
        response_.refuse(cql::ErrorCode::overloaded,
                         "the proxy could not journal the write in time; it was not executed");
    }
    return true;
}

void MirroredWrite::time_out() {
    if (response_.is_answered()) return;
    if (is_refused_for_good()) return response_.answer_kept();
    if (shadow_.is_reading_back()) {
        // The shadow is not at fault, so the journal must not stand in for it. It is too late to send anything.
        carry_out(MergeStep::tell_of_shadow);
        shadow_.abort_copy();
        return;
    }
    if (pending_.state() != Owing::appending) return;
    // A crash could still lose the entry, so the write must not be acknowledged.
    const auto destination = routing::other(primary_.side());
    shard_.throttled_log().late_journal(destination);
    response_.answer_failure(Error(Errc::timeout, late_journal_text(destination)), Applied::unknown);
}

void MirroredWrite::shed_shadow() {
    // Any other write would require a resync, or would fail for its client.
    const bool journal_suffices = request_.traits.mirroring == Mirroring::exact && !shadow_.is_strict();
    if (!journal_suffices || request_.flags.is_shared || !shadow_.leg().is_in_flight() || !primary_.is_ok() ||
        pending_.state() == Owing::appending)
        return;
    shadow_.cancel_deadline();
    ++shard_.counters().shadow_given_up;
    shadow_.give_up(
        {Errc::overloaded, fmt::format("the {} cluster is lagging, and its buffered writes reached the memory limit",
                                       routing::to_string(shadow_.leg().side()))});
}

void MirroredWrite::end() {
    shadow_.end();
    const bool may_be_applied = primary_.is_ok() || primary_.outcome() == LegOutcome::unknown;
    if (request_.traits.removes_cells && request_.flags.is_mirrored && may_be_applied && !shadow_.was_without_effect())
        note_cell_removals(shard_, request_);
    if (request_.flags.is_shared) {
        using enum ShardShare::End;
        const bool is_lost = pending_.record_state() == WriteRecord::State::open;
        const bool is_half = at_leader_ != AtLeader::applied && needs_follow_up();
        end_shared_write(shard_, request_, shared_at_, is_lost ? lost : is_half ? follow_up : settled);
    }
    if (record_.has_begun()) record_.end(shard_, request_, written_sides(), pending_.record_state());
}

/// A cluster that is down gets no bit, so the writes during its outage cost nothing when it returns.
std::uint8_t MirroredWrite::written_sides() const {
    const auto was_sent = [](const Leg& leg) {
        return leg.outcome() != LegOutcome::refused && leg.outcome() != LegOutcome::unused;
    };
    if (!request_.flags.is_mirrored) return storage::RecordedWrite::kBothSides;
    const auto primary = routing::primary_of(request_.phase);
    std::uint8_t sides = was_sent(primary_) ? sync::RecentWrites::bit_of(primary) : 0;
    // The copy of a row has no leg. The replay notes a pending write itself.
    if (was_sent(shadow_.leg()) || (sides != 0 && pending_.state() == Owing::no))
        sides |= sync::RecentWrites::bit_of(routing::other(primary));
    return sides;
}

void MirroredWrite::reset() {
    shadow_.reset();
    pending_.reset();
    at_leader_ = AtLeader::not_asked;
    primary_error_ = {};
}

}  // namespace penumbra::proxy
