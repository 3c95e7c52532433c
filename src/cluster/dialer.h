#pragma once

#include <memory>
#include <vector>

#include "base/log.h"
#include "cluster/cluster_options.h"
#include "cluster/connection.h"
#include "cluster/resolver.h"
#include "runtime/async.h"

namespace penumbra::cluster {

/// Whether another attempt would fail in the same way, so that somebody has to act.
bool is_lasting(const Error& error);

/// Opens the connections of a Cluster that belong to no pool. Lives on the control shard.
class Dialer {
  public:
    /// `gate` holds the attempts that have lost a race.
    Dialer(const ClusterOptions& options, Resolver& resolver, Gate& gate, StopSignal& stop)
        : options_(options), resolver_(resolver), gate_(gate), stop_(stop) {}

    /// Tries the contact points and the `known` nodes. Without those, it then tries the nodes from before the restart.
    Task<Result<std::unique_ptr<Connection>>> connect_to_any(TopologyPtr known);
    Task<Result<std::unique_ptr<Connection>>> open(Node to);
    /// See Link.
    Task<void> measure_round_trip(Node node, cql::ProtocolVersion version);

  private:
    struct Race;
    static Task<void> race(Dialer* self, std::shared_ptr<Race> race, Node to);
    /// See ConnectionOptions::member_of.
    Task<Result<std::unique_ptr<Connection>>> greet(Node to, TopologyPtr member_of);
    Task<Result<std::unique_ptr<Connection>>> enter(std::unique_ptr<Connection> greeted);
    Task<Result<std::vector<Node>>> contacts();
    Task<Result<std::unique_ptr<Connection>>> connect_to_one_of(std::vector<Node> nodes, TopologyPtr member_of);

    const ClusterOptions& options_;
    Resolver& resolver_;
    Gate& gate_;
    StopSignal& stop_;
    Log log_{"cluster"};
};

}  // namespace penumbra::cluster
