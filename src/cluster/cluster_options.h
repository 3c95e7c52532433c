#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/node_routes.h"
#include "cluster/pool.h"
#include "cluster/topology.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

/// What clients learn of a cluster when they connect.
struct Handshake {
    cql::ProtocolVersion newest_version = cql::ProtocolVersion::v4;
    std::optional<std::string> authenticator = std::nullopt;

    bool operator==(const Handshake&) const = default;
};

struct ClusterOptions {
    PoolOptions pool;
    std::vector<HostPort> contact_points;  ///< with NodeRoutes::find_gateway, they appear only in messages
    NodeRoutes routes = {};
    std::string local_datacenter;  ///< whose nodes are used; empty: that of the contact point which answers first
    Nanos request_timeout = std::chrono::seconds(10);  ///< of requests that bring no deadline of their own
    /// Asked on the control shard about each topology before it is used, where there is one: an error keeps the one of
    /// before, or the cluster unreachable.
    std::function<Status(const Topology&)> accept;
    /// Errc::conflict for a cluster that takes a login from our own certificate: all clients would act as that role.
    bool refuse_certificate_login = false;
    Nanos probe_interval{0};  ///< of the FailureDetector; 0 turns it off
    Handshake remembered;     ///< holds until the cluster answers
    /// The addresses and host ids from before a restart, or null. They are tried while no contact point has answered.
    TopologyPtr remembered_nodes = nullptr;
    /// True if other proxies may write through any data centre: see Session::has_remote_writers().
    bool expects_remote_writers = false;
    std::vector<Shard*> background_shards = {};
    cql::Compression far_compression = cql::Compression::none;  ///< of these shards: see PoolOptions::background
    /// See Cluster::changed(). Clusters that share one allow a wait for either of them.
    std::shared_ptr<const Notifier> changed = std::make_shared<Notifier>();
};

}  // namespace penumbra::cluster
