#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "base/strong.h"
#include "routing/phase.h"
#include "routing/scope.h"

namespace penumbra::fleet {

using routing::Epoch;
using routing::Phase;
using routing::ScopeId;

/// A proxy, by the identity in its state directory: the same after a restart.
using MemberId = Strong<std::uint32_t, struct MemberIdTag>;
/// Grows with each change of leader.
using Term = Strong<std::uint64_t, struct TermTag>;
/// Grows with each write of the record, also across a rebuild of the store.
using Revision = Strong<std::uint64_t, struct RevisionTag>;

using Scopes = std::set<ScopeId>;
/// Counts the beats of one term. Members tell each other rounds, never times: no two clocks are compared.
using Round = Strong<std::uint64_t, struct RoundTag>;

/// The leader of a new fleet, and of one whose last leader has resigned.
constexpr MemberId kNobody{0};

/// The journal of a former leader, until that proxy has handed it to the present one.
struct FormerJournal {
    enum class State : std::uint8_t {
        orderly,      ///< its leader stopped with no request in flight
        interrupted,  ///< unacknowledged writes may have reached one cluster only
        lost,         ///< no longer awaited: a verify replaces it, and its statements must not be replayed
    };
    MemberId member;
    State state = State::interrupted;
    Scopes scopes = {};  ///< those that may have pending writes in it
    bool operator==(const FormerJournal&) const = default;
};

/// Where a scope stands, for the fleet.
struct ScopeRecord {
    Phase phase = Phase::source_only;
    std::optional<Epoch> forwarded;  ///< since when only the leader serves it; none: every member does

    bool operator==(const ScopeRecord&) const = default;
};

/// What the store has of the fleet. Members read all of it under one revision; a write compares that revision, so it
/// succeeds only on what its writer knew.
struct Record {
    Term term{0};
    MemberId leader{0};
    std::uint64_t write = 0;  ///< of no other write: so a member knows its own one again
    Epoch epoch{0};
    std::set<MemberId> members;
    std::set<MemberId> removed;  ///< they may not know it yet
    std::map<Term, FormerJournal> journals;
    std::map<ScopeId, ScopeRecord> scopes;
    /// The members are no majority of the fleet. Their leader has a lease only while it reads the store, so a proxy
    /// that is no member may take over.
    bool needs_store = false;
    /// A successor that has not heard this beat does not know which scopes were being written.
    Round announced{0};
    std::uint32_t generation = 0;  ///< counts the rebuilds of the store
    /// The first and last `write` of recent terms. They tell a successor from a fork off a restored store.
    std::map<Term, std::pair<std::uint64_t, std::uint64_t>> history;

    bool has(MemberId member) const { return members.contains(member); }
    /// A scope that is not listed has never moved.
    const ScopeRecord& scope(ScopeId id) const;

    void enter(MemberId member);
    void remove(MemberId member);
    /// Only the leader serves the scope from now on. Its phase stays.
    void forward(ScopeId id);
    /// Every member serves the scope again, unless it has begun to move.
    void release(ScopeId id);
    void move(ScopeId id, Phase to);
    /// `written`: the scopes that the former leader may have been writing. Nothing means all.
    void take_over(MemberId by, bool is_orderly, const std::optional<Scopes>& written);
    void stamp(std::uint64_t number);
    /// False if the store has lost `earlier` or a write before it.
    bool descends_from(const Record& earlier) const;
    /// Whether a journal with writes of the scope is still expected, from that member or from any.
    bool awaits(ScopeId id, std::optional<MemberId> from = {}) const;
    bool awaits_any() const;
    /// Since then only scopes that were shadowed have changed their phase. What belongs to them is the same: scopes are
    /// edited in source_only alone.
    bool has_same_scopes_as(const Record& before) const;
    bool operator==(const Record&) const = default;
};

/// An immutable reading of the store.
struct Stored {
    Revision revision{0};
    std::shared_ptr<const Record> record = std::make_shared<const Record>();
};

}  // namespace penumbra::fleet
