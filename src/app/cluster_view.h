#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cluster/abandoned_clients.h"
#include "cluster/cluster.h"
#include "control/checks/find_row.h"
#include "control/model/surroundings.h"
#include "control/store/known_clusters.h"
#include "control/tenants/key_listing.h"
#include "proxy/shard/restricted_roles.h"

namespace penumbra::app {

/// A cluster as the control plane sees it. On the control shard.
class LiveClusterView final : public control::ClusterView {
  public:
    LiveClusterView(cluster::Cluster& cluster, routing::Side side, const control::KnownClusters& known)
        : side_(side), known_(known), cluster_(cluster), session_(cluster.session()) {}

    /// status() then reports CIDR rules that cannot be read.
    void show_denials_of(std::shared_ptr<const proxy::RestrictedRoles> rules) { rules_ = std::move(rules); }

    Task<Result<control::WallMicros>> clock(Deadline by) override;
    std::vector<Endpoint> live_nodes() const override;
    Task<Result<control::WallMicros>> node_clock(Endpoint node, Deadline by) override;
    cql::SchemaPtr schema() const override { return cluster_.schema(); }
    Task<Status> see_schema(Deadline by) override;
    Task<Status> refresh_schema() override { return cluster_.refresh_schema(); }
    Task<Result<std::optional<std::string>>> find_row(control::RowQuestion question, Deadline by) override {
        return control::find_row(session_.get(), std::move(question), by);
    }
    Task<Result<control::ListedKeys>> list_keys(control::KeyQuestion question, Deadline by) override {
        return control::list_partition_keys(session_.get(), std::move(question), by);
    }
    Task<Result<control::PartitionSize>> measure(std::string keyspace, std::string table, control::ListedKeys::Key key,
                                                 Deadline by) override {
        return control::measure_partition(session_.get(), std::move(keyspace), std::move(table), std::move(key), by);
    }
    Task<control::NodeStarts> node_starts(Deadline by) override;
    control::ClusterStatus status() const override;
    bool is_up() const override { return !cluster_.is_down() && cluster_.schema(); }
    const Notifier& nodes_changed() const override { return cluster_.options().pool.link->nodes_changed(); }
    Task<void> check(Nanos patience) override { return cluster_.check(patience); }
    Task<std::vector<std::string>> versions(Deadline by) override;
    Task<Result<cluster::OwnRights>> rights(Deadline by) override;
    Task<cluster::OtherClients> other_clients(Nanos max_age, Deadline by) override;

  private:
    const routing::Side side_;
    const control::KnownClusters& known_;
    cluster::Cluster& cluster_;
    std::unique_ptr<cluster::Session> session_;
    std::shared_ptr<const proxy::RestrictedRoles> rules_;
    /// By host id: the start at which the node's commitlog_sync_period was read, and whether that period is long.
    std::map<std::string, std::pair<std::int64_t, bool>> sync_periods_;
    cluster::OtherClients clients_;
    cluster::AbandonedClients abandoned_;
    std::optional<SteadyTime> clients_read_at_;
    std::string scylla_version_ = "(version unknown)";  ///< as versions() saw it last
};

}  // namespace penumbra::app
