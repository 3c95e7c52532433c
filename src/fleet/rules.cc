#include "fleet/rules.h"

#include "base/enum_names.h"

namespace penumbra::fleet {

ENUM_NAMES(Rule, lease_holds, silence_before_take_over, members_take_over, candidacy_stands, every_member_answered,
           undecided_members_count, terms_are_known, hand_over_is_fresh, scope_stands_still, membership_is_sure,
           echo_has_lease, every_member_settled, removed_have_stopped, former_life_is_over, change_is_decided,
           request_is_young, old_requests_arrived, minority_reads_store, former_lease_is_over, writes_are_announced,
           announcement_is_heard, journals_are_present, journal_is_awaited, was_not_stopped, forwarded_lately,
           share_holds, share_is_recalled, share_has_routes, shared_writes_ended, shared_write_is_recent,
           half_write_is_kept, lost_follower_is_doubted);
std::string_view to_string(Rule rule) {
    return enum_name(rule);
}

}  // namespace penumbra::fleet
