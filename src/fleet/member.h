#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "fleet/message.h"
#include "fleet/record.h"
#include "fleet/rules.h"
#include "fleet/standing.h"

namespace penumbra::fleet {

struct Send {
    MemberId to;
    Message message;
};
/// Ask the store: read it, or write `record` if its revision is still `compared`. Either way `Member::answered` gets
/// `asked` back with what the store has then. An answer may come late, or never.
struct Ask {
    SteadyTime asked;
    Revision compared{0};
    std::shared_ptr<const Record> record = nullptr;  ///< none: read
};
/// Routes or the leader have changed. Call `Member::settled` with this when every request that was planned before has
/// ended.
struct Settle {
    Epoch epoch;
    Term term;
};
/// Hold the requests of the scope until its change is decided or withdrawn. Call `Member::quiet` when none is in flight
/// and, for a change of the primary, nothing is pending.
struct Hold {
    ScopeId scope;
};
/// This process was stopped for so long that its clients have given up what it would read now: close their connections.
struct HangUp {};
using Action = std::variant<Send, Ask, Settle, Hold, HangUp>;

/// Whether the store takes writes.
enum class Room : std::uint8_t {
    free,
    full,
    refused,  ///< full, and no attempt of the write that was asked for can still be applied
};

/// One proxy's part in the fleet, as a pure state machine: inputs are messages, answers of the store, and a reading of
/// the member's own clock; `take` has the actions that follow. No input may block between the reading and the action.
///
/// src/fleet/README.md has the states. Not thread safe; lives on the control shard.
class Member {
  public:
    /// `random`: tells this life of the process from the one before.
    /// `fleet_size`: the number of proxies as configured.
    Member(MemberId self, std::size_t fleet_size, std::uint64_t random, SteadyTime now);

    /// Every kBeat.
    void tick(SteadyTime now);
    void receive(MemberId from, const Message& message, SteadyTime now);
    void answered(SteadyTime asked, const Stored& stored, Room room, SteadyTime now);
    void settled(const Settle& settle, SteadyTime now);
    void quiet(ScopeId scope, SteadyTime now);
    /// No member seems to run, and this proxy is none. `one_is_gone`: at least one member surely does not run.
    void claim(bool one_is_gone, SteadyTime now);
    std::vector<Action> take() { return std::exchange(actions_, {}); }

    // Orders to the leader. Another leader forgets them; the workflow gives them again.
    /// One step of the workflow, whose own gates are open.
    void change(ScopeId scope, Phase to, SteadyTime now);
    /// Moves shadowed scopes in one write, whatever their shadow lacks. No request of theirs is in flight.
    void fail_over(std::span<const ScopeId> scopes, Phase to, SteadyTime now);
    /// Takes a change back. False if the store may have it already.
    bool withdraw(ScopeId scope);
    /// Stops admitting requests. Call `offer` when those in flight have ended.
    void hand_over(MemberId successor, SteadyTime now);
    /// `pending`, here and below: the scopes with entries in this proxy's journal.
    void offer(Scopes pending, SteadyTime now);
    /// Ends the term in order without a successor. No request is in flight. False if that is not possible yet.
    bool resign(const Scopes& pending, SteadyTime now);
    /// The other members that have answered lately. Those that declined an offer come last.
    std::vector<MemberId> successors() const;
    /// This process ends soon: it takes the lead no more. (What it leads it goes on leading.)
    void decline_lead() { declines_lead_ = true; }
    /// Tells every possible successor that these scopes are being written.
    void announce(const Scopes& scopes, SteadyTime now);
    /// These scopes have no write in flight and none pending.
    void retract(const Scopes& scopes);
    /// All of that member's journal is in this leader's own, and the doubts about its scopes are stored.
    void journal_received(MemberId from, SteadyTime now);
    /// That member's journal is no longer awaited.
    void journal_lost(MemberId of, SteadyTime now);
    /// A verify has found what the lost journals had for these scopes.
    void verified(Scopes scopes, SteadyTime now);

    /// Whether a write of the scope may be sent to the clusters or put into the journal.
    bool may_write(ScopeId scope) const;
    /// Whether statements from that member's journal may be replayed. If not, their rows are resynced.
    bool may_replay(MemberId from, ScopeId scope) const;
    /// No request of a former leader can still arrive.
    bool is_calm(SteadyTime now) const;
    /// Replay, copy, verify and repair.
    bool may_resync(ScopeId scope, SteadyTime now) const;

    Standing standing(SteadyTime now) const;
    /// With or without the lease.
    bool is_leader() const { return lead_.has_value(); }
    bool is_handing_over() const { return lead_ && lead_->hand_over; }
    bool hears_leader(SteadyTime now) const { return !lead_ && heard_ != Round(0) && now < heard_at_ + kLease; }
    const Stored& stored() const { return stored_; }
    const Record& record() const { return *stored_.record; }
    MemberId self() const { return self_; }

  private:
    using Edit = std::function<void(Record&)>;
    /// A write that the store may or may not take. There is one at a time, and it is repeated as it is.
    struct Pending {
        Ask ask;
        bool takes_over = false;
        bool is_calm = false;
        bool is_claim = false;
        bool withdrawn = false;  ///< of a take-over: we have answered the old leader since
        std::vector<Edit> edits = {};
    };
    /// What the leader knows of a member.
    struct Peer {
        Round answered{0};
        Epoch settled{0};
        int silent_beats = 0;
        bool declined = false;  ///< an offer of the lead
    };
    struct Change {
        Phase to;
        std::optional<SteadyTime> held = std::nullopt;
        bool quiet = false;
        bool sent = false;
        bool is_failover = false;
    };
    struct Sent {
        Round round;
        SteadyTime at;
    };
    struct HandOver {
        MemberId to;
        SteadyTime since;
        std::optional<Scopes> pending = std::nullopt;  ///< once no request is in flight
        bool offered = false;
    };

    // Everybody.
    void learn(const Stored& stored, SteadyTime now);
    void decided(const Pending& write, SteadyTime now);
    void see_room(SteadyTime asked, Room room, SteadyTime now);
    void propose(Record next, SteadyTime now);
    Epoch acknowledged(SteadyTime now) const;
    void read(SteadyTime now) { actions_.emplace_back(Ask{now}); }
    void send(MemberId to, decltype(Message::what) what);

    // A follower.
    void follow(SteadyTime now);
    void take_over(SteadyTime now, const Relieve* offer);
    void on(MemberId from, const Beat& beat, SteadyTime now);
    void on(MemberId from, const Relieve& offer, SteadyTime now);

    // The leader.
    void lead(SteadyTime now);
    void beat(SteadyTime now);
    void on(MemberId from, const Answer& answer, SteadyTime now);
    void on(MemberId from, const Hello& hello, SteadyTime now);
    void renew_by_answers();
    void renewed(SteadyTime from);
    void edit(SteadyTime now, Edit edit);
    void write(SteadyTime now, bool renew);
    bool plan_changes(Record& next, SteadyTime now);
    bool may_change(ScopeId scope, Phase to, SteadyTime now) const;
    void relieve(SteadyTime now);

    const MemberId self_;
    const std::size_t fleet_size_;
    const SteadyTime started_;
    SteadyTime ticked_at_;
    std::uint64_t write_;  ///< number of our last write: begins at random, so no life repeats another's
    std::vector<Action> actions_;

    Stored stored_;          ///< the newest that we know
    SteadyTime removed_at_;  ///< record().removed has been as it is since then, or longer
    SteadyTime renewed_at_;  ///< when we last saw a renewal
    /// When the store first showed that a renewal was missing. Void unless it is after renewed_at_.
    SteadyTime silence_read_at_;
    bool declines_lead_ = false;
    std::optional<Pending> pending_;
    Epoch settled_{0};

    /// When we last surely were a member, under the routes that we have or older ones.
    std::optional<SteadyTime> sure_at_;
    /// The first answer that the leader has not echoed yet: its echo proves that we were a member when we gave it.
    Round unechoed_{0};
    SteadyTime unechoed_at_;
    Round heard_{0};  ///< the newest beat of this term
    SteadyTime heard_at_;
    std::optional<Scopes> heard_written_;

    /// The store has been full, or not, at every read between these two moments.
    bool is_full_ = false;
    SteadyTime room_since_;
    std::optional<SteadyTime> room_until_;

    /// Gone with the lead, so that nothing of one term is done in another.
    struct Lead {
        Term term;
        SteadyTime lease_end;
        SteadyTime calm_at;       ///< from then on nothing of the lost leader can arrive
        SteadyTime lease_begin;   ///< renewals from before it do not count
        SteadyTime read_at = {};  ///< the store had this term then
        Round round{0};
        Round ticked{0};                        ///< the beat of the last tick
        Round answered{0};                      ///< by every member
        std::map<ScopeId, Round> written = {};  ///< with the beat that announced it
        Round announced{0};                     ///< the newest of those beats
        Round confirmed{0};                     ///< every successor knows of the announcements up to this beat
        std::deque<Sent> sent = {};             ///< the beats of the last second
        std::map<MemberId, Peer> peers = {};
        std::vector<Edit> edits = {};  ///< for the next write
        std::map<ScopeId, Change> changes = {};
        std::optional<HandOver> hand_over = std::nullopt;
    };
    std::optional<Lead> lead_;
};

}  // namespace penumbra::fleet
