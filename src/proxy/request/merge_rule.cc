#include "proxy/request/merge_rule.h"

#include "base/enum_names.h"

namespace penumbra::proxy {

namespace {

MergeStep after_success(const MergeState& write) {
    // What counts or appends goes to the shadow when the primary has taken it: the shadow must not count what the
    // primary then refuses. A counter that was deleted, so as to take that back, loses the increments that come later.
    if ((write.mirroring == Mirroring::once || write.sends_result || write.follows_primary) &&
        write.shadow == LegOutcome::unused)
        return MergeStep::send_to_shadow;

    const bool shadow_has_it = write.shadow == LegOutcome::ok && !write.adds_to_lists;
    const bool shadow_pending = write.shadow == LegOutcome::pending;
    if (write.owing == Owing::no && !shadow_has_it && !write.nothing_changed) {
        if (write.sends_result && shadow_pending) return MergeStep::wait;
        if (write.mirroring == Mirroring::resync) return MergeStep::owe_rows;
        if (!shadow_pending) {
            const bool rows = write.shadow_refuses_text || write.shadow == LegOutcome::ok;
            return rows ? MergeStep::owe_rows : MergeStep::owe_write;
        }
        if (write.waits_for_shadow) return MergeStep::wait;
        return write.grace_ended ? MergeStep::owe_write : MergeStep::wait_for_grace;
    }
    if (!write.answered) {
        // Statements that are read back are no better and no worse off with `strict`: the primary alone runs them.
        const bool shadow_lacks_it = write.mirroring != Mirroring::resync && write.shadow != LegOutcome::ok;
        if (write.owing == Owing::durable && write.strict && shadow_lacks_it) return MergeStep::tell_of_shadow;
        if (shadow_has_it || write.nothing_changed || write.owing == Owing::durable) return MergeStep::acknowledge;
        if (write.owing == Owing::failed && !shadow_pending) return MergeStep::tell_of_journal;
    }
    return shadow_pending || write.owing == Owing::appending || !write.answered ? MergeStep::wait : MergeStep::finish;
}

MergeStep after_failure(const MergeState& write) {
    // A shadow that has applied a refused write must be known to differ before the client hears of the refusal.
    if (!write.answered && !write.is_refused_for_good) return MergeStep::tell_of_primary;
    if (write.shadow == LegOutcome::pending || write.owing == Owing::appending) return MergeStep::wait;
    const bool shadow_untouched = write.shadow == LegOutcome::unused || write.shadow == LegOutcome::refused;
    // A resync would undo on the shadow what the replay is about to apply, at timestamps that the replay cannot beat.
    const bool awaits_batch = write.is_logged && write.shadow == LegOutcome::ok && !write.may_be_made_sure;
    if (write.owing == Owing::no && !awaits_batch && !(write.primary == LegOutcome::refused && shadow_untouched))
        return write.may_be_made_sure ? MergeStep::owe_to_both : MergeStep::owe_rows;
    return write.answered ? MergeStep::finish : MergeStep::tell_of_primary;
}

MergeStep on_follower(const MergeState& write) {
    const bool is_applied = write.primary == LegOutcome::ok;
    if (write.shadow == LegOutcome::pending) {
        if (!is_applied || write.waits_for_shadow) return MergeStep::wait;
        return write.grace_ended ? MergeStep::ask_leader : MergeStep::wait_for_grace;
    }
    const bool is_on_both = is_applied && write.shadow == LegOutcome::ok;
    const bool is_nowhere = write.primary == LegOutcome::refused && write.has_response &&
                            (write.shadow == LegOutcome::unused || write.shadow == LegOutcome::refused);
    if (!is_on_both && !is_nowhere) return MergeStep::ask_leader;
    if (write.answered) return MergeStep::finish;
    return is_on_both ? MergeStep::acknowledge : MergeStep::tell_of_primary;
}

}  // namespace

ENUM_NAMES(MergeStep, wait, wait_for_grace, send_to_shadow, owe_write, owe_rows, owe_to_both, acknowledge,
           tell_of_primary, tell_of_shadow, tell_of_journal, ask_leader, finish);
std::string_view to_string(MergeStep step) {
    return enum_name(step, "?");
}

MergeStep next_step(const MergeState& write) {
    switch (write.primary) {
        case LegOutcome::unused:
        case LegOutcome::pending:
            return MergeStep::wait;
        case LegOutcome::ok:
            return write.is_shared ? on_follower(write) : after_success(write);
        case LegOutcome::refused:
        case LegOutcome::unknown:
            return write.is_shared ? on_follower(write) : after_failure(write);
    }
    return MergeStep::wait;
}

}  // namespace penumbra::proxy
