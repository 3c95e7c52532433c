#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "cluster/topology.h"
#include "cql/ddl/replication_names.h"
#include "cql/ddl/translate.h"
#include "cql/protocol/frame.h"

namespace penumbra::proxy {

/// The names of a cluster and of its data centres as drivers are told them, and as that cluster itself knows them.
///
/// Drivers look for the replicas of a keyspace in the data centres that its replication names. What system_schema and
/// DESCRIBE say of it must therefore agree with system.local, which shows the proxies' data centre.
class ShownNames {
  public:
    /// The data centre of another proxy.
    struct Peer {
        std::string own;  ///< the cluster's name for it
        std::string shown;
    };
    /// `datacenter`, `cluster_name`: as they are shown. `others`: what further data centres are called, by their own
    /// name. `peers` wins over `others`.
    ShownNames(const cluster::Topology& topology, const std::string& datacenter, const std::string& cluster_name,
               const decltype(cql::ddl::Options::datacenters)& others, std::span<const Peer> peers = {});

    bool differ() const { return !shown_.empty() || !aliases_.empty() || cluster_ != shown_cluster_; }
    /// A client's schema change in the cluster's own names.
    std::string for_cluster(std::string_view statement) const { return cql::ddl::rename_datacenters(statement, own_); }
    /// The cluster's answer (RESULT of rows) in the names that drivers know; nothing where it is the same.
    std::optional<Bytes> for_client(const cql::FrameView& rows) const;

  private:
    /// One to one, so that nothing is ever called by a name that something else has.
    using Names = cql::ddl::DatacenterRenames;
    std::optional<Bytes> renamed_map(BytesView map) const;

    Names shown_;  ///< by the cluster's own
    Names own_;    ///< by the shown one
    std::string cluster_, shown_cluster_;
    /// Further names of a data centre whose nodes serve the proxies of several.
    std::vector<Peer> aliases_;
};

}  // namespace penumbra::proxy
