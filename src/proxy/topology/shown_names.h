#pragma once

#include <optional>
#include <string>
#include <string_view>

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
    /// `datacenter`, `cluster_name`: as they are shown. `others`: what further data centres are called, by their own
    /// name.
    ShownNames(const cluster::Topology& topology, const std::string& datacenter, const std::string& cluster_name,
               const decltype(cql::ddl::Options::datacenters)& others);

    bool differ() const { return !shown_.empty() || cluster_ != shown_cluster_; }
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
};

}  // namespace penumbra::proxy
