#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "sim/cluster/cluster.h"
#include "sim/os/process.h"
#include "sim/world/features.h"

namespace penumbra::sim::rounds {

/// With Feature::renamed_keyspaces. The chain gives the target's `ref` the rows of `shop`.
inline constexpr const char* kKeyspaceMap = "shop=ref,ref=reference_data";
/// What a round calls the target's own keyspace `shop`, which Penumbra must leave alone.
inline const std::string kDecoyKeyspace = "decoy";

/// A simulated cluster with the hosts and the processes of its nodes.
class Site {
  public:
    Site(routing::Side side, const Features& features, std::uint64_t seed);

    Cluster& cluster() { return cluster_; }
    const Cluster& cluster() const { return cluster_; }
    /// The spare hosts are the last ones.
    const std::vector<Host>& hosts() const { return hosts_; }
    /// Penumbra's setting: the first members of the ring.
    std::string contact_points() const;
    /// Penumbra's setting with Feature::routes. It has the spare hosts too.
    std::string routes() const;
    /// The nodes that run and are not frozen, which a driver with speculative executions would reach.
    std::vector<Endpoint> responsive_nodes() const;
    std::vector<std::size_t> members() const;

    /// Starts the members that do not run, and thaws a frozen one.
    void start();
    void kill(std::size_t node);
    void freeze(std::size_t node);
    void freeze_all();
    void kill_all();
    /// Whether a node was killed in that time.
    bool was_killed(Nanos from, Nanos until) const { return kills_.lower_bound(from) != kills_.lower_bound(until); }
    /// When start() last started a node.
    Nanos started_at() const { return started_at_; }
    /// Kills the nodes. start() no longer starts them.
    void abandon();

    /// Runs a statement past Penumbra. A refusal is a fault of the simulation, and throws.
    void execute(const std::string& cql);
    /// The same for a statement that the cluster may refuse. Returns its reason then.
    std::optional<std::string> try_execute(const std::string& cql);

  private:
    std::vector<Host> hosts_;
    Cluster cluster_;
    std::vector<std::optional<Process>> nodes_;
    std::set<std::size_t> frozen_;
    bool is_abandoned_ = false;
    std::set<Nanos> kills_;
    Nanos started_at_{0};
};

}  // namespace penumbra::sim::rounds
