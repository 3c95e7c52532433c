#pragma once

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include <boost/container/flat_set.hpp>

#include "base/bytes.h"
#include "base/clock.h"
#include "routing/scope.h"
#include "sync/evidence/written_tables.h"

namespace penumbra::proxy {

/// Scopes, and tables by their ids in sync::AnnouncedTables.
using ShareIds = boost::container::flat_set<routing::ScopeId>;

/// What the leader lets a follower serve of the shadowed migrations.
struct Share {
    ShareIds withheld = {};  ///< The follower reads all migrations but these.
    ShareIds writable = {};  ///< A write requires its scope and all its tables.

    bool operator==(const Share&) const = default;
};
using SharePtr = std::shared_ptr<const Share>;

/// One partition of a write that a follower sends to both clusters itself.
struct SharedWrite {
    routing::ScopeId scope;
    sync::TableKey table;
    std::int64_t token = 0;  ///< cql::kMinToken stands for the table
    SteadyTime began = {};   ///< on the follower's clock

    bool operator==(const SharedWrite&) const = default;
};

/// What a follower has done with its share.
struct ShareUse {
    std::vector<SharedWrite> open = {};   ///< The clusters may differ in these, and the leader's journal lacks them.
    std::vector<SharedWrite> ended = {};  ///< since the last renewal
    Bytes cell_removals = {};             ///< see note_cell_removals()
    bool has_lost_writes = false;         ///< An open write may have been forgotten.
};

struct ShareRenewal {
    SharePtr share = std::make_shared<const Share>();
    SteadyTime until = {};   ///< on Standing::now()
    std::int64_t floor = 0;  ///< A write at or below this timestamp goes to the leader.
    /// The leader has every follow-up that this proxy had stored by then.
    SteadyTime handed_over_at = {};
};

/// One shard's copy of the share, and its record of the writes that it has served.
class ShardShare {
  public:
    /// `now` is of Standing::now().
    bool holds(SteadyTime now) const { return now < renewal_.until; }
    bool withholds(routing::ScopeId scope) const { return renewal_.share->withheld.contains(scope); }
    bool may_write(routing::ScopeId id) const { return renewal_.share->writable.contains(id); }
    std::int64_t floor() const { return renewal_.floor; }
    /// True for the first call with this id since the last renewal.
    bool want(routing::ScopeId id) { return wanted_.insert(id).second; }

    /// The leader's gates and samples must see each statement. These two tell whether it has seen one lately.
    bool was_shown(std::uint64_t key, SteadyTime now) const;
    void note_shown(std::uint64_t key, SteadyTime now);

    enum class End : std::uint8_t {
        settled,    ///< Both clusters have the write, or neither, or the leader has taken it over.
        follow_up,  ///< It stays open until the leader has this proxy's follow-up.
        lost,       ///< The journal did not store the follow-up.
    };
    void end(const SharedWrite& write, End how, SteadyTime now);
    /// Adds what has ended to `use`.
    void renew(ShareRenewal renewal, ShareUse& use);

  private:
    struct FollowUp {
        SharedWrite write;
        SteadyTime stored_at;
    };

    ShareRenewal renewal_;
    ShareIds wanted_;
    /// It keeps its capacity. No write begins without a renewal, so it has about one second of them at most.
    std::vector<SharedWrite> ended_;
    std::vector<FollowUp> follow_ups_;
    bool has_lost_writes_ = false;
    std::unordered_map<std::uint64_t, SteadyTime> shown_;
};

}  // namespace penumbra::proxy
