#pragma once

#include <optional>
#include <vector>

#include "control/model/surroundings.h"
#include "runtime/async.h"

namespace penumbra::control {

/// Bounds of a node's wall clock minus our steady clock. A step of the host's clock does not change them.
struct ClockRange {
    Nanos low{0};
    Nanos high{0};

    bool overlaps(const ClockRange& other) const { return low <= other.high && other.low <= high; }
};

/// The clock of each local node of one cluster. Servers tell only milliseconds, but the ranges of several answers
/// overlap in a much smaller one. Control shard.
class NodeClocks {
  public:
    explicit NodeClocks(ClusterView& cluster) : cluster_(&cluster) {}

    /// Asks all nodes that are up. A silent node keeps its range for a minute.
    Task<Unit> measure(Deadline by);

    struct Extremes {
        ClockRange fastest;
        Nanos slowest{0};  ///< the lowest bound
    };
    /// `latest` is a reading of any node. It is the result if it contradicts what was measured. A node is left out if
    /// it is further than `spread` from the typical one, which is the median by the distance to `ours`.
    Extremes extremes(const ClockRange& latest, Nanos ours, Nanos spread) const;
    /// Whether a node's clock surely differs from `ours`.
    bool differs_from(Nanos ours) const;

  private:
    struct Measured {
        Endpoint node;
        ClockRange range;
        SteadyTime at;
    };

    Task<Unit> measure_node(Endpoint node, Deadline by);
    void narrow(const Endpoint& node, ClockRange range, SteadyTime now);

    ClusterView* cluster_;
    std::vector<Measured> nodes_;
};

}  // namespace penumbra::control
