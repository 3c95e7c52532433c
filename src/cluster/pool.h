#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/capacities.h"
#include "base/log.h"
#include "cluster/connection.h"
#include "cluster/identity.h"
#include "cluster/login.h"
#include "cluster/node_group.h"
#include "cluster/table_route.h"
#include "cluster/topology.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

struct PoolOptions {
    std::string cluster;                                    ///< "source", "target": for messages
    Credentials credentials;                                ///< of the service user
    TlsContextPtr tls;                                      ///< of every connection to this cluster; null: in clear
    bool has_certificate = false;                           ///< see ConnectionOptions
    cql::Compression compression = cql::Compression::none;  ///< where nodes offer it
    std::size_t connections = 1;        ///< per node, shard and group; a ScyllaDB node has one per shard of its own
    std::size_t max_in_flight = 4096;   ///< per connection
    std::size_t max_unsent = 4u << 20;  ///< bytes that a node has not taken, per connection
    std::size_t max_waiting = 1024;     ///< requests that wait for a connection, per node and group
    std::size_t max_groups = 256;       ///< of clients' logins and keyspaces, that connect to every node
    /// Further groups, which are narrow. Past it the group that was idle longest closes.
    std::size_t max_narrow_groups = capacities().narrow_pools;
    Nanos connect_timeout = std::chrono::seconds(5);
    /// Follows `connect_timeout` if the node asks for a password. A node finishes the check of an abandoned login, so
    /// a second attempt would only add to its load.
    Nanos login_timeout = std::chrono::seconds(60);
    Nanos reconnect_after = std::chrono::milliseconds(200);  ///< doubled with each failure
    Nanos reconnect_at_most = std::chrono::seconds(10);
    Nanos shard_port_pause = std::chrono::minutes(1);  ///< before a shard-aware port that did not answer is tried again
    Nanos idle_after = std::chrono::minutes(10);       ///< without requests a group closes: see Group
    std::uint64_t seed = 0;                            ///< of the jitter; 0: of the clock
    bool checks_membership = false;                    ///< see ConnectionOptions::member_of
    Resolver* resolver = nullptr;                      ///< required if a node has a route; outlives the pool
    cql::KeyspaceMapPtr keyspace_map = nullptr;        ///< see ConnectionOptions
    std::string mark = std::string(kCommandMark);      ///< see ConnectionOptions
    std::shared_ptr<Link> link = std::make_shared<Link>();
    /// Set for the pools of background work. They meter their bytes, and use this compression to a far cluster.
    std::optional<cql::Compression> background = std::nullopt;
};

/// One identity, keyspace and protocol version on the nodes of one data centre: where a request's connection comes
/// from. Opened when first used, closed when idle; whoever holds it may use it again at any time. One shard.
///
/// The default group never closes. One with a login stays open while somebody holds it, because the password may have
/// changed since: a client's own connections would outlive that.
///
/// A *narrow* group has one connection, to the first node of its own random order that works. Its requests cost an
/// extra hop, but thousands of logins need neither a connection to every node nor a login for each request.
class Group {
  public:
    const GroupKey& key() const { return key_; }
    bool is_open() const { return open_; }
    /// It has no connection, and a node has refused its login.
    bool is_locked_out() const;

  private:
    friend class Pool;
    explicit Group(GroupKey key) : key_(std::move(key)) {}
    /// Of no login and no keyspace: what our own work and most clients use.
    bool is_default() const { return !key_.login && key_.keyspace.empty() && key_.datacenter.empty(); }
    bool is_busy() const;

    GroupKey key_;
    bool open_ = false;  ///< it is in Pool::open_groups_
    bool is_narrow_ = false;
    SteadyTime last_used_;
    std::vector<std::unique_ptr<NodeGroup>> nodes_;  ///< by NodeIndex; null until wanted
    std::vector<NodeIndex> coordinators_;            ///< the nodes of its data centre
    std::vector<bool> is_coordinator_;               ///< by NodeIndex
    std::size_t next_ = 0;                           ///< round robin over coordinators_; if narrow, seeds their order
};
using GroupPtr = std::shared_ptr<Group>;

/// One shard's way to all nodes of one cluster.
///
/// A caller asks once for its Group and for the TableRoutes of its statements, keeps both, and names them with each
/// request: submitting compares no strings and allocates nothing.
class Pool {
  public:
    explicit Pool(PoolOptions options);
    ~Pool();

    /// The nodes to use from now on; connections to others close once what is in flight on them has ended.
    void set_topology(TopologyPtr topology);
    const TopologyPtr& topology() const { return topology_; }
    /// What the cluster says of a node: one that it calls down is not chosen while another is up.
    void node_is(const Endpoint& node, bool up);
    /// For a node that does not respond: its requests fail now, and new ones go to other nodes. Its connections stay.
    void suspend(const Endpoint& node, const Error& why);
    /// The cluster answers after events were missed: nodes may be up again, and none waits to be tried.
    void forget_what_was_said();
    /// Ends the pauses after refused logins. It opens no connection.
    void forget_refusals();

    /// New connections of the service user log in with this password. Open ones stay, and no pause lasts.
    void set_password(std::string password);

    /// The one group of this key; made when it is new.
    GroupPtr group(const GroupKey& key);
    TableRoutePtr table(std::string_view keyspace, std::string_view table);

    struct Placement {
        Group* group = nullptr;
        TableRoute* table = nullptr;  ///< with `token`: a replica is asked, if one is up
        std::optional<cql::Token> token;
        const Endpoint* node = nullptr;  ///< this node and no other
    };
    /// Sends the request to the replica with the fewest requests in flight, else to some node that is up (in turn), or,
    /// where none is, to one that may come up; or says why it was sent nowhere. Only nodes of the group's data centre.
    /// A request that waits for a connection which is not made moves to another node by itself.
    Status submit(Request& request, const Placement& placement);
    /// The same for callers that do not care for a look-up of the group.
    struct KeyedPlacement {
        GroupKey group;
        const Endpoint* node = nullptr;
    };
    Status submit(Request& request, const KeyedPlacement& placement);

    /// What became of a first attempt, and so which nodes are worth a second one.
    enum class First : std::uint8_t {
        slow,       ///< replicas with a connection
        not_taken,  ///< any node with a connection
        gone,       ///< its node has stalled or failed: any node that is not known to be down
    };
    /// The best node for a second attempt after `first`, if there is one.
    std::optional<Endpoint> second_node(const Placement& placement, const Endpoint& first, First state) const;
    /// Whether a node has stalled or failed, and the cluster has not reported it down. Other nodes may wait for it.
    bool has_silent_node(const Group& group) const;
    /// How often a node was found stalled. Such a node is not chosen while another one can take the request.
    std::uint64_t stalls() const { return stalls_; }

    /// A connection that waits for a client's user and password: nothing is known of the client until it ends well.
    /// After `first_by` it tries the other nodes, and then the first one again.
    Task<Result<std::unique_ptr<LoginAttempt>>> begin_login(cql::ProtocolVersion version, Deadline by,
                                                            Deadline first_by = Deadline::never());
    /// All of it at once, for a login that is known. The node's check goes on after the deadline, and a later call with
    /// the same login waits for that one.
    Task<Result<LoginVerdict>> log_in(LoginPtr login, cql::ProtocolVersion version, Deadline by);
    /// Whether a node has yet to respond to a login of log_in().
    bool is_checking_logins() const { return !checks_.empty(); }
    /// Fails the logins that wait for a node's verdict.
    void end_logins(const Error& why) { end_logins_on(nullptr, why); }

    /// Whether a connection with this login is open, so that a request would not have to log in.
    bool has_connections(const Login& login) const;

    /// Notified when a node refuses the login of a client's group: see Group::is_locked_out().
    const Notifier& login_refused() const { return login_refused_; }

    /// Counts the local data centre only.
    std::size_t nodes_up() const;
    struct DownNode {
        Endpoint node;
        std::string why;
    };
    /// The other nodes of the local data centre.
    std::vector<DownNode> nodes_down() const;
    /// Notified when nodes_up() may have grown.
    const Notifier& node_reached() const { return node_reached_; }
    std::size_t groups_open() const { return open_groups_.size(); }
    const PoolOptions& options() const { return options_; }
    /// Null unless PoolOptions::background is set.
    const WireMeter* meter() const { return meter_.get(); }
    /// Refuses new requests, closes all connections, waits for what was opening.
    Task<void> stop();

    // For NodeGroup and LoginAttempt:
    Gate& gate() { return gate_; }
    LoginAttempts& attempts() { return attempts_; }
    ConnectionOptions connection_options(const GroupKey& key, const Endpoint& node);
    /// How many connections through a load balancer may miss this node before it counts as down.
    std::size_t misses_allowed(const Endpoint& node) const;
    const LoginPtr& service_login() const { return service_login_; }
    /// The next one to wait after so many failures in a row, with jitter.
    Nanos pause_after(unsigned failures);
    std::uint64_t random();
    /// A request that waited was surely not sent: another node may do, or it fails.
    void not_sent(Request& request, const GroupKey& key, const Error& why);
    void learn(TableRoute& route, const TabletHint& hint);
    void set_stalled(const Endpoint& node, bool is_stalled);
    /// Finds out without a login whether the node is slow or its silent connections are dead, and closes dead ones.
    void check_silent(const Endpoint& node, cql::ProtocolVersion version);
    /// Keeps a connection that a client's login made, if its group has room for it.
    void adopt(const LoginPtr& login, std::unique_ptr<Connection> connection);
    /// Gives a connection to the node that it leads to, if the group has room for it there.
    void hand_over(const GroupKey& key, std::unique_ptr<Connection> connection);

  private:
    struct NodeState {
        Endpoint endpoint;
        bool is_local = false;
        bool said_down = false;
        bool is_stalled = false;
    };

    struct LoginCheck {
        std::optional<Result<LoginVerdict>> verdict;
        Notifier ended;
    };
    using LoginKey = std::pair<Login, cql::ProtocolVersion>;

    Task<Result<LoginVerdict>> try_login(LoginKey key, Deadline greeted_by);
    Task<void> run_check(LoginKey key, Deadline greeted_by);
    /// A null `node` stands for all.
    void end_logins_on(const Endpoint* node, const Error& why);
    Task<void> close_forgotten(Endpoint node, cql::ProtocolVersion version);
    /// Calls `each` with the node's NodeGroup in every open group.
    void for_each_group_of(const Endpoint& node, const std::function<void(NodeGroup&)>& each);
    static Task<void> retire(Pool* self, std::unique_ptr<NodeGroup> group);
    NodeGroup& at(Group& group, NodeIndex node) {
        if (auto& slot = group.nodes_[node]) [[likely]]
            return *slot;
        return make_node_group(group, node);
    }
    NodeGroup& make_node_group(Group& group, NodeIndex node);
    NodeGroup* replica_for(Group& group, const TableRoute& table, cql::Token token, NodeGroup::Place& place);
    Status submit_anywhere(Request& request, Group& group, const NodeGroup::Place& place, bool only_hopeful);
    Status submit_to(Request& request, Group& group, const Endpoint& node);
    /// Whether any group has a connection to it.
    bool is_reached(NodeIndex node) const;
    Status open(Group& group);
    void assign_nodes(Group& group) const;
    void close(Group& group);
    bool evict_one();
    std::size_t wide_groups() const;
    static void close_spare_nodes(Group& group);
    void close_idle();

    PoolOptions options_;
    LoginPtr service_login_;
    std::shared_ptr<WireMeter> meter_ = options_.background ? std::make_shared<WireMeter>() : nullptr;
    Gate gate_;
    StopSignal stop_;
    Notifier node_reached_;
    TopologyPtr topology_;
    std::vector<NodeState> nodes_;        ///< by NodeIndex
    std::vector<NodeIndex> local_nodes_;  ///< of the local data centre
    std::vector<GroupPtr> open_groups_;
    std::map<GroupKey, std::weak_ptr<Group>> groups_;
    std::map<std::pair<std::string, std::string>, std::weak_ptr<TableRoute>> tables_;
    std::size_t next_ = 0;
    std::uint64_t random_;
    std::uint64_t stalls_ = 0;
    LoginAttempts attempts_;
    std::map<LoginKey, std::shared_ptr<LoginCheck>> checks_;
    std::set<Endpoint> silent_nodes_;  ///< those that check_silent() is busy with
    Notifier login_refused_;
    TimerId idle_timer_ = 0;
};

}  // namespace penumbra::cluster
