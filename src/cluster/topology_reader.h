#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/log.h"
#include "cluster/control_connection.h"
#include "cluster/dialer.h"
#include "cluster/topology.h"

namespace penumbra::cluster {

/// What the nodes say, as the one of the control connection knows it.
struct SchemaVersions {
    cql::Uuid here;  ///< of that node itself
    std::set<cql::Uuid> all;
    bool agree() const { return all.size() <= 1; }
};

/// Reads what system.local and the table of peers say about the nodes. Lives on the control shard.
class TopologyReader {
  public:
    TopologyReader(const ClusterOptions& options, ControlConnection& control, Dialer& dialer)
        : options_(options), control_(control), dialer_(dialer) {}

    /// The result has no token map. `before` may be null. The caller keeps the control connection meanwhile.
    Task<Result<std::shared_ptr<Topology>>> load(TopologyPtr before);
    /// Leaves out the nodes of other major releases, whose versions differ even for the same schema.
    Task<Result<SchemaVersions>> read_schema_versions(TopologyPtr known);

  private:
    const std::string& name() const { return options_.pool.cluster; }
    Task<Status> read_local(Topology* topology);
    Task<Status> read_peers(Topology* topology);
    Task<void> find_former_peers(const Topology* topology, const cql::Rows* peers);
    bool is_former_peer(const cql::Row& row) const;
    /// Sets the nodes' routes, and the endpoint of the first node, which has the control connection.
    Task<Status> locate_nodes(Topology* topology, std::optional<Endpoint> advertised);

    const ClusterOptions& options_;
    ControlConnection& control_;
    Dialer& dialer_;
    /// The node that was last found at the address that it advertises. Each such test costs it a login.
    std::optional<std::pair<Endpoint, cql::Uuid>> reached_;
    std::set<Bytes> former_peers_;  ///< see peers_outside_ring()
    Log log_{"cluster"};
};

}  // namespace penumbra::cluster
