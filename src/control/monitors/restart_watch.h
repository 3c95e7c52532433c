#pragma once

#include <array>
#include <map>
#include <set>
#include <string>

#include "control/model/surroundings.h"
#include "control/monitors/exposure.h"
#include "control/store/book.h"
#include "sync/evidence/recent_writes.h"

namespace penumbra::control {

/// Doubts a cluster's last writes when a node restarts while a quorum of some range's replicas is or was away. A node
/// syncs its commit log only every few seconds, and may also have come back from older files. Lives on the control
/// shard.
class RestartWatch {
  public:
    /// Without `recent` every row counts as written lately.
    RestartWatch(Book& book, ClusterView& source, ClusterView& target, sync::RecentWrites* recent)
        : book_(book), recent_(recent), sides_{{{&source}, {&target}}} {}

    /// Asks the nodes now. Call it before a decision that relies on the proof.
    Task<void> check(routing::Side side, Nanos timeout);
    /// Checks each cluster every two seconds, and as soon as it returns. Returns when the next check is due.
    Task<Deadline> poll();
    /// False from the moment that a quorum of some range is down until those nodes have been asked, and if the last
    /// check is so old that a node could have restarted since.
    bool is_checked(routing::Side side) const;
    /// Notified when a check has changed is_checked().
    const Notifier& checked() const { return checked_; }
    /// When is_checked() becomes false for a cluster, unless another check ends before.
    Deadline expiry() const;
    /// By keyspace: the ranges that keep is_checked() false. Null if all do.
    const std::map<std::string, sync::TokenSet>* unanswered(routing::Side side) const;

  private:
    using Troubles = std::map<std::string, NodeTrouble>;
    struct Watched {
        ClusterView* cluster;
        bool has_answered = false;  ///< the last check
        std::map<std::string, sync::TokenSet> unanswered = {};
        SteadyTime checked_at{};
        SteadyTime retained_at{};
        std::set<std::string> leaving = {};                  ///< see NodeStarts
        std::map<std::string, SteadyTime> troubled_at = {};  ///< by host id, within the window
        Exposure awaited = {};                               ///< Its hosts have not said yet whether they restarted.
    };

    Watched& of(routing::Side side) { return sides_[static_cast<std::size_t>(side)]; }
    /// `was_watched` is false after a gap in the checks.
    Troubles find_troubles(routing::Side side, const NodeStarts& answer, bool was_watched);
    /// `asked_at` is the time at which the nodes that answered were running.
    void judge(routing::Side side, const NodeStarts& answer, SteadyTime asked_at, bool was_watched);
    /// Doubts whole keyspaces if a node has restarted or left that kept their writes only in memory. One node is
    /// enough, because the replicas can lose the same write hours apart.
    void see_undurable(routing::Side side, const NodeStarts& answer, const Troubles& troubles);
    void retain(routing::Side side, bool is_urgent);
    /// Advances ServiceRecord::synced_until. RecentWrites has no record of the writes from before a shadowing.
    void note_synced(routing::Side side, SteadyTime running_at);
    void doubt(routing::Side side, const Exposure& exposure, std::size_t nodes);
    /// A view can lose the rows of a write that its table has kept on other nodes.
    void doubt_views(routing::Side side, const Exposure& exposure);
    std::set<TableName> tables() const;
    /// Those with a table of a shadowed migration.
    std::set<std::string> keyspaces() const;

    Book& book_;
    sync::RecentWrites* const recent_;
    std::array<Watched, 2> sides_;
    Notifier checked_;
    Log log_{"control"};
};

}  // namespace penumbra::control
