#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/function.h"
#include "base/log.h"
#include "cluster/failure_detector.h"
#include "cluster/masks.h"
#include "cluster/node_routes.h"
#include "cluster/pool.h"
#include "cluster/pool_session.h"
#include "cluster/resolver.h"
#include "cluster/session.h"
#include "cluster/topology.h"
#include "cql/schema/schema.h"
#include "runtime/async.h"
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

/// One CQL cluster: knows its nodes and schema through a control connection, and gives each shard its Pool and
/// Sessions.
///
/// The control connection lives on the control shard: it loads topology and schema, hears events, loads again, and
/// moves to another node when its own goes away. What it learned goes to every shard as an immutable snapshot.
class Cluster final : Connection::Owner {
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

    /// On the control shard: loads the schema anew and returns when every listener has it.
    Task<Status> refresh_schema();

    /// Any shard: the schema as the nodes had it at `when` or later, loaded anew if it has changed. Costs nothing if
    /// somebody has looked since, else two small reads. Nodes that do not agree are waited for a while, those that did
    /// not in an earlier such wait (they are away) no more.
    Task<Result<cql::SchemaPtr>> schema_as_of(SteadyTime when, Deadline by);

    /// Any shard: loads the schema, also where its version is the known one. A node that drops a table refuses
    /// statements to it some time before it tells the new version.
    Task<Result<cql::SchemaPtr>> schema_anew();

    /// Any thread. Null, or without nodes, until the first load.
    cql::SchemaPtr schema() const;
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
    /// True if nodes are known and none of the local data centre answers. Any thread.
    bool is_down() const { return detector_.is_down(); }
    /// Notified when is_connected(), is_down(), the topology or the schema may have changed. Any thread.
    const Notifier& changed() const { return *options_.changed; }
    /// Called on the control shard when is_down() becomes true.
    void on_down(std::function<void()> listener) { detector_.on_down(std::move(listener)); }
    Error why_down() const { return {Errc::unavailable, "the " + name() + " cluster is down: no node responds"}; }
    /// On the control shard: see FailureDetector::check().
    Task<void> check(Nanos patience) { return detector_.check(patience); }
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

    static Task<void> watch(Cluster* self);
    static Task<void> refresh_loop(Cluster* self);
    struct Race;
    static Task<void> race(Cluster* self, std::shared_ptr<Race> race, Node to);
    /// See ConnectionOptions::member_of.
    Task<Result<std::unique_ptr<Connection>>> open_control(Node to, TopologyPtr member_of = nullptr);
    Task<Result<std::unique_ptr<Connection>>> connect_to_one_of(std::vector<Node> nodes, TopologyPtr member_of);
    Task<Result<std::unique_ptr<Connection>>> connect_to_any();
    /// See Link.
    static Task<void> greet(Cluster* self, Endpoint node);
    Task<Status> connect_and_load();
    Task<Status> check_login();
    Task<Status> load_all();
    void tell_pools(std::function<void(Pool&)> what);
    Task<Result<std::vector<Node>>> contacts();
    Task<Status> check_keyspace_names();
    Task<Status> load_topology();
    Task<void> find_former_peers(const Topology* topology, const cql::Rows* peers);
    bool is_former_peer(const cql::Row& row) const;
    /// Sets the nodes' routes, and the endpoint of the first node, which has the control connection.
    Task<Status> locate_nodes(Topology* topology, std::optional<Endpoint> advertised);
    void on_node(const Endpoint& node, bool is_up);
    struct LoadedSchema {
        cql::SchemaPtr schema;
        std::optional<cql::Uuid> version;
    };
    Task<Result<LoadedSchema>> load_schema();
    /// Those that our own user does not see.
    Task<Result<MaskedColumns>> load_masks();
    /// A GRANT is no schema change, and no event tells of it.
    static Task<void> watch_masks(Cluster* self);
    /// What the nodes say, as the one of the control connection knows it.
    struct SchemaVersions {
        cql::Uuid here;  ///< of that node itself
        std::set<cql::Uuid> all;
        bool agree() const { return all.size() <= 1; }
    };
    Task<Result<SchemaVersions>> read_schema_versions();
    Task<Result<cql::SchemaPtr>> look_at_schema(SteadyTime when, Deadline by);
    Task<void> end_of_load();
    Task<Result<cql::SchemaPtr>> look_in_turn(SteadyTime when, Deadline by);
    cql::SchemaPtr schema_if_seen(SteadyTime when) const;
    Task<Result<cql::Rows>> read(std::string text);
    Task<void> publish_topology(TopologyPtr topology);
    PerShard& here();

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
    std::set<Bytes> former_peers_;  ///< see peers_outside_ring()
    bool is_retired_ = false;
    std::unique_ptr<Connection> connection_;
    std::function<Task<void>(cql::SchemaPtr)> on_schema_;
    std::function<void(const Bytes&)> on_schema_event_;
    std::map<std::string, Replication> replications_;  ///< by keyspace, as last read
    std::string why_not_;                              ///< what the last round of attempts failed of, by contact point
    std::vector<OneShot<Status>> refresh_waiters_;
    Notifier load_ended_, look_ended_;
    SteadyTime load_began_{};  ///< of the schema, the latest one
    bool is_looking_ = false;  ///< set while look_at_schema() reads
    std::vector<Bytes> schema_events_;
    SteadyTime schema_event_at_{};             ///< the latest
    std::optional<cql::Uuid> schema_version_;  ///< of schema_; nothing: it may be of none
    std::set<cql::Uuid> disagreement_;         ///< that was waited for in vain
    bool refreshing_ = false;
    bool topology_dirty_ = false;
    OneShot<Unit> wake_;
    OneShot<Status> first_load_;
    std::atomic<bool> connected_{false};
    std::atomic<cql::ProtocolVersion> newest_version_{cql::ProtocolVersion::v4};

    mutable std::mutex mutex_;  // guards the four below: read by any thread, written by the control shard
    cql::SchemaPtr schema_;
    SteadyTime schema_seen_at_{};  ///< when it was the nodes' own, for all that is known
    TopologyPtr topology_;
    std::optional<std::string> authenticator_;
};

/// Rows of system_schema that not every server has.
struct FurtherSchemaRows {
    cql::Rows indexes, functions, aggregates, dropped_columns;
    cql::Rows triggers, column_masks;
    cql::Rows scylla_keyspaces, scylla_tables;
    cql::Features features;
    MaskedColumns masked;  ///< for the user `reader`
    std::string reader;
};
/// Puts a Schema together from the rows of system_schema.
Result<cql::SchemaPtr> build_schema(const cql::Rows& keyspaces, const cql::Rows& tables, const cql::Rows& columns,
                                    const cql::Rows& types, const cql::Rows& views,
                                    const FurtherSchemaRows& further = {});

}  // namespace penumbra::cluster
