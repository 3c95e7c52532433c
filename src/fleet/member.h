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
/// Requests of the scope wait now (of all scopes that move: none is named). Call `Member::quiet` at a
/// moment when none is under way. If the change is of the primary, or none is named, this leader's journal has to be
/// paid too.
struct Hold {
    std::optional<ScopeId> scope;
};
/// This process was stopped for so long that its clients have given up what it would read now: close their connections.
struct HangUp {};
using Action = std::variant<Send, Ask, Settle, Hold, HangUp>;

/// What a request may do now.
enum class Way : std::uint8_t {
    here,     ///< send it to the clusters
    forward,  ///< send it to the leader, with `Permit::term` and `Permit::round`
    wait,     ///< ask again after the next input of the member
    refuse,   ///< IS_BOOTSTRAPPING: the driver asks the next proxy
};
/// Goes with a request, and is shown again before its answer is given.
struct Permit {
    Way way = Way::refuse;
    SteadyTime planned;
    Term term{0};  ///< of the leader that serves it; 0: served by any member
    Round round{0};
};
/// plan(), may_answer() and accepts() for those who ask too often to ask a Member: it holds until the next input.
struct Standing {
    bool is_leader = false;  ///< whether it has the lease or not
    SteadyTime leads_until;
    SteadyTime member_until;  ///< so long it may serve by itself what stands still
    bool hears_leader = false;
    Term term{0};
    Round round{0};  ///< of a leader: the oldest that it accepts; else the newest that was heard
};
struct Request {
    std::span<const ScopeId> scopes;
    bool everything = false;  ///< a schema change or TRUNCATE: they have one order, the leader's
    SteadyTime arrived;
};

/// One proxy's part in the fleet, as a pure state machine: inputs are messages, answers of the store, and a reading of
/// the member's own clock; `take` has the actions that follow. No input may block between the reading and the action.
///
/// src/fleet/README.md has the states. Not thread safe; lives on the control shard.
class Member {
  public:
    /// `random`: tells this life of the process from the one before.
    Member(MemberId self, std::uint64_t random, SteadyTime now);
    virtual ~Member() = default;

    /// Every kBeat.
    void tick(SteadyTime now);
    void receive(MemberId from, const Message& message, SteadyTime now);
    void answered(SteadyTime asked, const Stored& stored, SteadyTime now);
    void settled(const Settle& settle, SteadyTime now);
    void quiet(std::optional<ScopeId> scope, SteadyTime now);
    std::vector<Action> take() { return std::exchange(actions_, {}); }

    // Orders to the leader. Another leader forgets them; the workflow gives them again.
    /// One step of the workflow, whose own gates are open.
    void change(ScopeId scope, Phase to, SteadyTime now);
    /// Moves shadowed scopes in one write, whether they are verified or not. No request of theirs is in flight.
    void fail_over(std::span<const ScopeId> scopes, Phase to, SteadyTime now);
    /// The change will not be. What was sent to the store stands.
    void withdraw(ScopeId scope);
    void hand_over(MemberId successor, SteadyTime now);
    /// Another member that answered lately: one that is gone would have what moves held in vain.
    std::optional<MemberId> successor() const;
    /// This process ends soon: it takes the lead no more. (What it leads it goes on leading.)
    void decline_lead() { declines_lead_ = true; }
    /// The rows that the journal of that term owes are in this leader's own journal now, as resyncs.
    void paid(Term term, SteadyTime now);
    /// Both clusters are equal, by a comparison that began under that term and epoch, when the scope was shadowed.
    void verified(ScopeId scope, Term term, Epoch epoch, SteadyTime now);

    /// Before a request is sent to a cluster or to the leader.
    Permit plan(const Request& request, SteadyTime now) const;
    /// Before its answer is given. If not: the outcome is unknown.
    bool may_answer(const Permit& permit, SteadyTime now) const;
    /// Whether the leader takes a request that was forwarded with this permit. If not: it was sent to no cluster.
    bool accepts(const Permit& forwarded, SteadyTime now) const;
    /// Whether the statements of that term's journal may be sent again. If not: their rows are resynced.
    bool may_replay(Term journal, SteadyTime now) const;
    /// Copy, verify, repair and resync.
    bool may_resync(SteadyTime now) const;

    Standing standing(SteadyTime now) const;
    bool leads(SteadyTime now) const;
    /// The former leader handed over, with nothing pending.
    bool was_relieved() const { return lead_ && lead_->relieved; }
    const Record& record() const { return *stored_.record; }
    MemberId self() const { return self_; }

  protected:
    /// The simulation breaks a rule here.
    virtual bool holds(Rule /*rule*/, bool condition) const { return condition; }

  private:
    /// A write that the store may or may not take. There is one at a time, and it is repeated as it is.
    struct Pending {
        Ask ask;
        bool takes_over = false;
        bool relieved = false;   ///< the old leader stopped by itself
        bool withdrawn = false;  ///< of a take-over: we have answered the old leader since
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
        bool quiet = false;
        bool offered = false;
    };

    // Everybody.
    void learn(const Stored& stored, SteadyTime now);
    void decided(const Pending& write, SteadyTime now);
    bool serves_by_itself(const Request& request, SteadyTime now) const;
    Epoch acknowledged(SteadyTime now) const;
    void ask(SteadyTime now, std::shared_ptr<const Record> record = nullptr);
    void send(MemberId to, decltype(Message::what) what);

    // A follower.
    void follow(SteadyTime now);
    void take_over(SteadyTime now, bool relieved);
    void on(MemberId from, const Beat& beat, SteadyTime now);
    void on(MemberId from, const Relieve& offer, SteadyTime now);

    // The leader.
    void lead(SteadyTime now);
    void beat(SteadyTime now);
    void on(MemberId from, const Answer& answer, SteadyTime now);
    void on(MemberId from, const Hello& hello, SteadyTime now);
    void renew_by_answers();
    void renewed(SteadyTime from);
    void edit(SteadyTime now, std::function<void(Record&)> edit);
    void write(SteadyTime now, bool renew);
    bool plan_changes(Record& next, SteadyTime now);
    bool may_change(ScopeId scope, Phase to, SteadyTime now) const;
    void relieve(SteadyTime now);

    const MemberId self_;
    const SteadyTime started_;
    SteadyTime ticked_at_;
    std::uint64_t write_;  ///< number of our last write: begins at random, so no life repeats another's
    std::vector<Action> actions_;

    Stored stored_;          ///< the newest that we know
    SteadyTime removed_at_;  ///< record().removed has been as it is since then, or longer
    SteadyTime renewed_at_;  ///< when we last saw a renewal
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

    /// Gone with the lead, so that nothing of one term is done in another.
    struct Lead {
        Term term;
        SteadyTime lease_end;
        SteadyTime calm_at;  ///< from then on nothing of the lost leader can arrive
        bool relieved = false;
        Round round{0};
        std::deque<Sent> sent = {};  ///< the beats of the last second
        std::map<MemberId, Peer> peers = {};
        std::vector<std::function<void(Record&)>> edits = {};  ///< for the next write
        std::map<ScopeId, Change> changes = {};
        std::optional<HandOver> hand_over = std::nullopt;
    };
    std::optional<Lead> lead_;
};

}  // namespace penumbra::fleet
