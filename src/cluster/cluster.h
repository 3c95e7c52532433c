#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "cluster/cluster_options.h"
#include "cluster/control_connection.h"
#include "cluster/dialer.h"
#include "cluster/failure_detector.h"
#include "cluster/pool.h"
#include "cluster/pool_session.h"
#include "cluster/resolver.h"
#include "cluster/schema_tracker.h"
#include "cluster/session.h"
#include "cluster/topology.h"
#include "cluster/topology_reader.h"
#include "cql/schema/schema.h"
#include "runtime/async.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

/// One CQL cluster: knows its nodes and schema through a control connection, and gives each shard its Pool and
/// Sessions.
///
/// The control connection lives on the control shard: it loads topology and schema, hears events, loads again, and
/// moves to another node when its own goes away. What it learned goes to every shard as an immutable snapshot.
class Cluster final : Connection::Owner, SchemaTracker::Source {
  public:
    /// `shards`: all that will send requests to this cluster.
    Cluster(ClusterOptions options, Shard& control, std::vector<Shard*> shards);
    ~Cluster();

    /// Called on the control shard for each schema loaded, the first included; awaited before the load counts as done,
    /// so that whoever asked for a refresh knows that routing follows it.
    void on_schema(std::function<Task<void>(cql::SchemaPtr)> listener) { on_schema_ = std::move(listener); }
    /// Called on the control shard with each SCHEMA_CHANGE event frame, after on_schema().
    void on_schema_event(std::function<void(const Bytes& frame)> listener) { on_schema_event_ = std::move(listener); }

    /// On the control shard. Makes the pools, connects, loads. All contact points are tried at once, and again until
    /// the deadline or until one says what trying again does not change (a wrong password). The error then says of each
    /// why; trying goes on in the background all the same.
    Task<Status> start(Deadline by);
    /// On the control shard.
    Task<void> stop();

    /// On the control shard: all new connections of the configured user log in with this password. Open ones stay.
    void set_password(const std::string& password);

    /// Of the calling shard.
    Pool& pool();
    /// `login`: null for the configured user.
    std::unique_ptr<Session> session(LoginPtr login = {});

    /// The only session that works while awaits_record(). Control shard.
    std::unique_ptr<Session> record_session();

    /// Another state may take over while this process cannot see the cluster. After guard_returns(), the cluster stays
    /// down after each outage until admit() gets the outages() from before a read of its record. Control shard.
    void guard_returns();
    std::uint64_t outages() const { return outages_; }
    bool awaits_record() const { return is_unread_ && has_responding_node(); }
    void admit(std::uint64_t outage);
    /// No request reaches the cluster any more.
    void shut_out();

    /// On the control shard: loads the schema anew and returns when every listener has it.
    Task<Status> refresh_schema() { return schemas_.refresh(); }

    /// Any shard: the schema as the nodes had it at `when` or later, loaded anew if it has changed. Costs nothing if
    /// somebody has looked since, else two small reads and at most one load of its own. It waits a while for a peer
    /// that may be ahead, but not for one that is behind, or that an earlier wait has given up.
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by) { return schemas_.as_of(when, by); }

    /// Any shard: loads the schema, also where its version is the known one. A node that drops a table refuses
    /// statements to it some time before it tells the new version.
    Task<Result<cql::SchemaPtr>> schema_anew();

    /// Any thread. Null, or without nodes, until the first load.
    cql::SchemaPtr schema() const { return schemas_.schema(); }
    TopologyPtr topology() const;
    /// The newest protocol version that all its nodes speak: v5 from Cassandra 4.0 on, v4 on ScyllaDB and before.
    /// v4 until the first load.
    cql::ProtocolVersion newest_version() const { return newest_version_; }
    const ClusterOptions& options() const { return options_; }
    /// Any thread.
    Nanos round_trip() const { return options_.pool.link->round_trip(); }
    /// See Link::node_changes(). Any thread.
    std::uint64_t node_changes() const { return options_.pool.link->node_changes(); }
    /// The authenticator's class when the nodes check passwords.
    std::optional<std::string> authenticator() const;
    const std::string& name() const { return options_.pool.cluster; }
    /// On the control shard: why there is no control connection; of an earlier time where there is one.
    const std::string& why_not_connected() const { return why_not_; }
    /// True if the control connection is up, in any data centre, and a node of the local one answers. Any thread.
    bool is_connected() const { return connected_ && !is_down(); }
    /// True if nodes are known and none of the local data centre answers, or if it awaits_record(). Any thread.
    bool is_down() const { return detector_.is_down() || is_unread_.load(std::memory_order_relaxed); }
    bool has_responding_node() const { return !detector_.is_down(); }
    /// Notified when is_connected(), is_down(), the topology or the schema may have changed. Any thread.
    const Notifier& changed() const { return *options_.changed; }
    /// Called on the control shard when is_down() becomes true.
    void on_down(std::function<void()> listener) { on_down_ = std::move(listener); }
    Error why_down() const;
    /// On the control shard: see FailureDetector::check().
    Task<void> check(Nanos patience);
    /// On the control shard: the cluster that answers at our addresses, if ClusterOptions::accept refuses it.
    const TopologyPtr& stranger() const { return stranger_; }
    /// On the control shard: stops the warnings about a cluster that was switched off on purpose.
    void set_retired(bool is_retired) { is_retired_ = is_retired; }

  private:
    /// What one shard has of this cluster.
    struct PerShard {
        Shard* shard;
        std::unique_ptr<Pool> pool;
        SessionStatements statements;
    };

    void on_connection_lost(Connection& connection, const Error& why) override;
    void on_capacity(Connection&) override {}
    void on_silent(Connection& connection) override;
    void on_event(const cql::FrameView& frame) override;

    Status check_is_up() const override { return has_responding_node() ? ok() : Status(fail(why_down())); }
    Task<Result<SchemaVersions>> read_schema_versions() override {
        return topology_reader_.read_schema_versions(topology());
    }
    Task<Result<SchemaTracker::LoadedSchema>> load_schema() override;
    Task<void> on_schema_loaded(cql::SchemaPtr schema) override;

    static Task<void> watch(Cluster* self);
    Task<Status> connect_and_load();
    /// Returns when the control connection is lost.
    Task<void> follow_events();
    Task<Status> load_all();
    void tell_pools(std::function<void(Pool&)> what);
    Task<Status> load_topology();
    void on_node(const Endpoint& node, bool is_up);
    /// A GRANT is no schema change, and no event tells of it.
    static Task<void> watch_masks(Cluster* self);
    Task<void> publish_topology(TopologyPtr topology);
    PerShard& here();
    void begin_outage();

    ClusterOptions options_;
    Shard& control_;
    std::vector<PerShard> shards_;
    Log log_{"cluster"};
    Gate gate_;
    StopSignal stop_;
    Notifier password_changed_;
    Resolver resolver_;
    FailureDetector detector_{options_.probe_interval,
                              [this](const Endpoint& node, bool is_up) { on_node(node, is_up); }, *options_.changed};
    TopologyPtr stranger_;
    bool is_retired_ = false;
    bool guards_returns_ = false;
    std::uint64_t outages_ = 0;
    std::atomic<bool> is_unread_{false};
    std::function<void()> on_down_;
    Dialer dialer_{options_, resolver_, gate_, stop_};
    ControlConnection connection_{options_};
    TopologyReader topology_reader_{options_, connection_, dialer_};
    SchemaTracker schemas_{name(), *this, control_, gate_, stop_};
    std::function<Task<void>(cql::SchemaPtr)> on_schema_;
    std::function<void(const Bytes&)> on_schema_event_;
    std::map<std::string, Replication> replications_;  ///< by keyspace, as last read
    std::string why_not_;                              ///< what the last round of attempts failed of, by contact point
    std::vector<Bytes> schema_events_;
    SteadyTime schema_event_at_{};  ///< the latest
    bool topology_dirty_ = false;
    OneShot<Unit> wake_;
    OneShot<Status> first_load_;
    std::atomic<bool> connected_{false};
    std::atomic<cql::ProtocolVersion> newest_version_{cql::ProtocolVersion::v4};

    mutable std::mutex mutex_;  // guards the two below: read by any thread, written by the control shard
    TopologyPtr topology_;
    std::optional<std::string> authenticator_;
};

}  // namespace penumbra::cluster
