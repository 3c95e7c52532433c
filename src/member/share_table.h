#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>

#include "member/share_call.h"
#include "sync/locks/place.h"

namespace penumbra::member {

/// What the leader knows of its followers' shares. It is pure. All times but those of reports are of the lease clock.
class ShareTable {
  public:
    /// A follower that may be writing counts as lost after this long without a report.
    static constexpr Nanos kLostAfter = Seconds(5);
    /// The floor stays this far behind the clock, or it would send the writes of a slightly slow client to the leader.
    static constexpr std::int64_t kFloorLag = 50'000;

    /// The scopes and tables in which a lost follower may have written to one cluster alone.
    struct Loss {
        fleet::Scopes ids;
        SteadyTime calm_at;  ///< None of its writes can arrive later.
        bool is_doubted = false;
    };
    /// For the next call.
    struct Facts {
        bool may_grant = false;
        bool may_write = false;
        std::function<bool(routing::ScopeId)> is_announced = {};
        std::int64_t highest_floor = 0;  ///< see sync::TimestampFloors::highest()
        std::int64_t wall_micros = 0;
    };
    /// For the writes that were open at its start, and those that are not above its floor.
    struct Wait {
        routing::ScopeId scope;
        sync::PlacePtr place;
        std::uint64_t first_call = 0;
        std::int64_t floor = 0;
        std::map<fleet::MemberId, SteadyTime> marks = {};  ///< Writes that began later do not count.
    };

    /// The leader announces this id while that follower may be writing, so that a successor awaits its report.
    static routing::ScopeId id_of(fleet::MemberId follower);

    /// Forgets all but the recalls. `inherited` is what the former leader had announced. Term 0 is that of a follower.
    void begin_term(fleet::Term term, fleet::Epoch epoch, const std::set<fleet::MemberId>& followers,
                    const fleet::Scopes& inherited, SteadyTime now);
    fleet::Term term() const { return term_; }
    /// The former leader's lease has ended, so its shares end within kSilence. Only the first call of a term counts.
    void hold_lease(SteadyTime now);
    /// False if the follower is known already.
    bool add(fleet::MemberId follower);
    /// False while the follower may still use a share.
    bool remove(fleet::MemberId follower, SteadyTime now);

    ShareCall next_call(fleet::MemberId follower, const Facts& facts, SteadyTime now);
    /// The report on the last call. Returns what it adds to announced(), which keeps the rest from being retracted.
    fleet::Scopes on_report(fleet::MemberId follower, const ShareReport& report, SteadyTime now);
    void on_failure(fleet::MemberId follower, SteadyTime now);
    /// Whether the next call could give the follower more.
    bool is_behind(fleet::MemberId follower) const;
    bool is_writing(fleet::MemberId follower) const { return followers_.at(follower).is_writing(); }
    /// Whether a change of this id's recall concerns any follower.
    bool concerns(routing::ScopeId id) const;

    /// These two count. They return true if the followers have to hear of it. `epoch` is that of the record.
    bool recall(routing::ScopeId id, SteadyTime now);
    bool share(routing::ScopeId id, fleet::Epoch epoch);
    /// When the recall of this id is in effect, unless a report comes first. See proxy::Followers::recall().
    SteadyTime recalled_at(routing::ScopeId id, std::optional<routing::ScopeId> only_in) const;

    Wait begin_wait(routing::ScopeId scope, sync::PlacePtr place, std::int64_t floor) const;
    bool is_over(Wait& wait) const;

    /// What the leader has to announce.
    fleet::Scopes announced() const;
    /// The caller stores the doubts, and removes a loss when it is doubted and calm.
    std::list<Loss>& losses() { return losses_; }

  private:
    struct Follower {
        proxy::SharePtr share = std::make_shared<const proxy::Share>();  ///< of the last call
        proxy::ShareIds lingering = {};  ///< It may have open writes there, though `share` may not allow them.
        proxy::ShareIds wanted = {};
        std::uint64_t version = 0;    ///< of the table, when `share` was made; 0: it has to be made again
        bool had_writes = false;      ///< `share` was made while writes were granted
        bool is_unannounced = false;  ///< `share` lacks something that is wanted, until its announcement is confirmed
        std::uint64_t called = 0, reported = 0;  ///< numbers of calls
        bool has_echo = false;                   ///< in the last report
        bool was_granted = false;                ///< by the last call
        std::int64_t floor = 0, reported_floor = 0;
        fleet::Epoch routed{0};
        /// Empty: it may have a share of the former leader.
        std::optional<SteadyTime> lease_end = {};
        std::optional<SteadyTime> silent_since = {};
        SteadyTime reported_at = {}, omitted_since = SteadyTime::max();
        std::vector<proxy::SharedWrite> open = {};  ///< oldest first

        bool writes(routing::ScopeId id) const { return share->writable.contains(id) || lingering.contains(id); }
        bool is_writing() const { return !share->writable.empty() || !lingering.empty(); }
    };
    struct Recall {
        std::size_t count = 0;
        std::uint64_t first_call = 0;
        SteadyTime at = {};
    };

    /// Returns true if the new share allows a write that the one before did not.
    bool make_share(fleet::MemberId id, Follower& follower, bool has_writes, const Facts& facts);
    void lose(Follower& follower, SteadyTime now);
    void forget_routed();

    fleet::Term term_{0};
    std::optional<SteadyTime> leads_since_;
    std::uint64_t next_call_ = 1;
    std::uint64_t version_ = 1;
    std::map<fleet::MemberId, Follower> followers_;
    std::map<routing::ScopeId, Recall> recalls_;
    /// A scope stays withheld until the follower's routes have the epoch at which its recall ended.
    std::map<routing::ScopeId, fleet::Epoch> released_;
    fleet::Epoch oldest_routes_{0};  ///< A follower with older ones gets no share.
    std::list<Loss> losses_;
};

}  // namespace penumbra::member
