#pragma once

#include <array>
#include <map>
#include <string>

#include "control/model/surroundings.h"
#include "control/store/book.h"

namespace penumbra::control {

/// Ends the proof of all shadows when a quorum of a cluster's replicas has restarted at about the same time. A node
/// syncs its commit log only every few seconds, and may also have come back from older files. Lives on the control
/// shard.
class RestartWatch {
  public:
    RestartWatch(Book& book, ClusterView& source, ClusterView& target) : book_(book), sides_{{{&source}, {&target}}} {}

    /// Asks the nodes now. Call it before a decision that relies on the proof.
    Task<void> check(routing::Side side, Nanos timeout);
    /// Checks each cluster every two seconds, and as soon as it returns.
    Task<void> poll();
    /// False from an outage until the next check.
    bool is_checked(routing::Side side) const { return of(side).is_checked && of(side).cluster->is_up(); }

  private:
    struct Watched {
        ClusterView* cluster;
        bool is_checked = false;
        SteadyTime checked_at{};
        std::map<std::string, SteadyTime> restarts = {};  ///< recent ones, by host id
    };

    const Watched& of(routing::Side side) const { return sides_[static_cast<std::size_t>(side)]; }

    Book& book_;
    std::array<Watched, 2> sides_;
    Log log_{"control"};
};

}  // namespace penumbra::control
