#pragma once

#include <optional>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "sim/cluster/cluster.h"
#include "sim/os/process.h"
#include "sim/world/features.h"

namespace penumbra::sim::rounds {

/// A simulated cluster with the hosts and the processes of its nodes.
class Site {
  public:
    Site(routing::Side side, const Features& features, std::uint64_t seed);

    Cluster& cluster() { return cluster_; }
    const std::vector<Host>& hosts() const { return hosts_; }
    std::string contact_points() const;

    /// Starts the nodes that do not run.
    void start();
    void kill(std::size_t node);
    void kill_all();
    /// Kills the nodes. start() no longer starts them.
    void abandon();

    /// Runs a statement past Penumbra. A refusal is a fault of the simulation, and throws.
    void execute(const std::string& cql);

  private:
    std::vector<Host> hosts_;
    Cluster cluster_;
    std::vector<std::optional<Process>> nodes_;
    bool is_abandoned_ = false;
};

}  // namespace penumbra::sim::rounds
