#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/inject.h"

namespace penumbra::fleet {

/// The leader renews its lease, and members look at the store, this often.
constexpr Nanos kBeat = Millis(250);
/// A lease ends this long after the start of the renewal that gave it.
constexpr Nanos kLease = Seconds(1);
/// A member that has seen no renewal for this long may take over. The difference to kLease is room for clocks that run
/// at different rates: 100 ms in 1.1 s is far more than any of them drifts.
constexpr Nanos kSilence = Millis(1100);
/// A member that answers no beat this many times is removed.
constexpr int kSilentBeats = 20;
/// A member that left no more beats than this unanswered can take the lead.
constexpr int kAnsweredLately = 2;
/// What a proxy sends for a request reaches the cluster within this time or never, and it acknowledges no write that
/// is older. The first part is an assumption about the network (README.md).
constexpr Nanos kRequestLife = Seconds(15);
/// A member that is cut off goes on with scopes that do not move for this long.
constexpr Nanos kCutOff = Seconds(60);
/// After that a removed member that does not know it does no harm any more.
constexpr Nanos kForgotten = kCutOff + kRequestLife;
/// A process that was stopped for this long reads requests whose clients have given up.
constexpr Nanos kStopped = Seconds(5);
/// What is held for a change goes on after this time if the change was not sent to the store.
constexpr Nanos kLongestHold = Seconds(1);
/// A leader whose offer to hand over is not taken by then goes on, before other members miss it.
constexpr Nanos kOffer = Millis(500);

/// A store that was full for this long renews the lease by its answers: no member can write a takeover to it.
constexpr Nanos kFullFor = Millis(2200);
/// A member that has not heard the store for this long may have missed that it was full.
constexpr Nanos kStoreGap = Seconds(2);

/// What must hold before a member does what could harm others. The code asks for each in one place, by its name. The
/// incidents of tests/sim/fleet have to notice each one that is removed. The comment is the reason.
enum class Rule : std::uint8_t {
    // One leader.
    lease_holds,               ///< without a lease, another proxy may serve what moves
    silence_before_take_over,  ///< a lease that was renewed may still hold
    members_take_over,         ///< the leader asks members alone, and would not know of another candidate
    candidacy_stands,          ///< an answer to the leader promised not to take over, even if the store allows it later
    every_member_answered,     ///< a member that did not answer may be taking over
    undecided_members_count,   ///< so may one that the store has entered without the leader's knowledge
    terms_are_known,           ///< a restarted process has forgotten the leaders since, and would renew an old lease
    hand_over_is_fresh,        ///< a leader whose offer was not taken goes on
    minority_reads_store,      ///< a proxy that is no member may be taking over
    former_lease_is_over,      ///< a lease may rest on reads of the store, which no other proxy sees
                               // One primary for each scope.
    scope_stands_still,        ///< a scope that moves has its gates, holds and journal at the leader
    membership_is_sure,        ///< a member that is cut off may have been removed, and the scope moved
    echo_has_lease,            ///< a leader without a lease does not know the members
    every_member_settled,      ///< a member may still write to the source alone
    removed_have_stopped,      ///< so may a removed one that does not know it
    former_life_is_over,       ///< requests of the process before this one may still arrive
    change_is_decided,         ///< while the store may have taken a change, neither phase is right
    // Nothing is lost, and nothing comes back.
    request_is_young,       ///< a process that was stopped may have sent it too late
    old_requests_arrived,   ///< requests and copied pages of the lost leader may still arrive
    writes_are_announced,   ///< a successor doubts only the scopes that it has heard of
    announcement_is_heard,  ///< the store may have confirmed an announcement that this member missed
    journals_are_present,   ///< a resync writes no tombstone for a row that a missing journal would insert
    journal_is_awaited,     ///< an old INSERT could bring back a row that was deleted since
    forwarded_lately,       ///< a leader that was stopped finds requests whose clients have gone on
    was_not_stopped,        ///< any proxy that was stopped finds such requests of its own clients
    // Followers serve shadowed scopes.
    share_holds,               ///< a follower that is cut off would read a former primary
    share_is_recalled,         ///< so would one that has not heard of the recall
    share_has_routes,          ///< so would one that has not followed the change yet
    shared_writes_ended,       ///< a resync or a switch would see half of a follower's write
    shared_write_is_recent,    ///< a tombstone that only one cluster has may hide an older one
    half_write_is_kept,        ///< the leader may know nothing of a write that one cluster has
    lost_follower_is_doubted,  ///< it may have sent a write to one cluster alone
};
constexpr std::size_t kRules = static_cast<std::size_t>(Rule::lost_follower_is_doubted) + 1;
std::string_view to_string(Rule rule);

/// The rule's condition. The named fault "fleet.RULE" makes it true.
inline bool holds([[maybe_unused]] Rule rule, bool condition) {
    return condition || INJECT(std::string("fleet.").append(to_string(rule)));
}

}  // namespace penumbra::fleet
