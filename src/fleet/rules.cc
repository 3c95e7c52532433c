#include "fleet/rules.h"

namespace penumbra::fleet {

std::string_view to_string(Rule rule) {
    switch (rule) {
        case Rule::lease_holds:
            return "lease_holds";
        case Rule::silence_before_take_over:
            return "silence_before_take_over";
        case Rule::members_take_over:
            return "members_take_over";
        case Rule::candidacy_stands:
            return "candidacy_stands";
        case Rule::every_member_answered:
            return "every_member_answered";
        case Rule::undecided_members_count:
            return "undecided_members_count";
        case Rule::terms_are_known:
            return "terms_are_known";
        case Rule::hand_over_is_fresh:
            return "hand_over_is_fresh";
        case Rule::scope_stands_still:
            return "scope_stands_still";
        case Rule::membership_is_sure:
            return "membership_is_sure";
        case Rule::echo_has_lease:
            return "echo_has_lease";
        case Rule::every_member_settled:
            return "every_member_settled";
        case Rule::removed_have_stopped:
            return "removed_have_stopped";
        case Rule::former_life_is_over:
            return "former_life_is_over";
        case Rule::change_is_decided:
            return "change_is_decided";
        case Rule::request_is_young:
            return "request_is_young";
        case Rule::old_requests_arrived:
            return "old_requests_arrived";
        case Rule::minority_reads_store:
            return "minority_reads_store";
        case Rule::former_lease_is_over:
            return "former_lease_is_over";
        case Rule::writes_are_announced:
            return "writes_are_announced";
        case Rule::announcement_is_heard:
            return "announcement_is_heard";
        case Rule::journals_are_present:
            return "journals_are_present";
        case Rule::journal_is_awaited:
            return "journal_is_awaited";
        case Rule::was_not_stopped:
            return "was_not_stopped";
        case Rule::forwarded_lately:
            return "forwarded_lately";
    }
    return "unknown";
}

}  // namespace penumbra::fleet
