#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/log.h"
#include "cluster/connection.h"
#include "cql/types/token.h"
#include "runtime/async.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

class Pool;
struct PoolOptions;

/// The connections of one shard to one node for one GroupKey: opened when first wanted, kept up, reopened with a
/// growing pause. To a ScyllaDB node there is one for each of its own shards, by its shard-aware port where that can be
/// reached, and otherwise as chance gives them. The first connection always goes to the ordinary port, which alone says
/// whether the node is up: a firewall may let no other through.
class NodeGroup final : Connection::Owner {
  public:
    /// That of a narrow Group has one connection, also to a ScyllaDB node.
    NodeGroup(Pool& pool, Endpoint node, const GroupKey& key, bool is_narrow);
    ~NodeGroup();

    /// Which of a ScyllaDB node's shards the request is for; another takes it where there is no connection to that one.
    struct Place {
        const cql::Token* token = nullptr;
        std::int32_t shard = -1;  ///< known already; below zero: by the token
    };
    /// Sends at once, or waits for a connection that is being opened. An error means that it was not sent: the node is
    /// down, refuses us, or too many wait.
    Status submit(Request& request, const Place& place);
    void forget(Request& request);
    /// Opens what is missing, unless the pause after a failure lasts.
    void open_missing();
    /// The node is said to be up again: the pause ends.
    void try_now();
    /// If the node has refused the login, the next request asks again.
    void forget_refusal();
    /// From now on nothing new: those that wait look for another node, what is in flight may end.
    void stop_opening();
    /// After stop_opening(): returns when nothing is in flight, at the deadline, or on `stop`.
    Task<void> drain(Deadline by, StopSignal* stop);
    /// Adds a connection that somebody else made.
    void adopt(std::unique_ptr<Connection> connection);

    void widen() { is_narrow_ = false; }

    bool is_busy() const { return in_flight() > 0 || !waiting_.empty(); }
    std::size_t in_flight() const;
    std::size_t connections() const { return connections_.size(); }
    bool is_up() const {
        return std::ranges::any_of(connections_, [](const auto& one) { return !one->is_suspended(); });
    }
    /// Not known to be down: worth trying.
    bool is_hopeful() const { return connections_.empty() ? failures_ == 0 : is_up(); }
    const Endpoint& node() const { return node_; }
    /// Of the last connection that failed or was lost.
    const Error& last_error() const { return last_error_; }
    void close(const Error& why);
    /// The node does not respond: see Connection::suspend(). Requests that wait look for another node.
    void suspend(const Error& why);
    /// Closes the connections that are silent, and whose OPTIONS was sent before that time.
    void close_silent(SteadyTime probed_before);

  private:
    void on_connection_lost(Connection& connection, const Error& why) override;
    void on_capacity(Connection& connection) override;
    void on_event(const cql::FrameView&) override {}
    void on_tablet(TableRoute& route, const TabletHint& hint) override;
    void on_silent(Connection& connection) override;
    void on_suspended(const Error& why) override;
    void on_stall(bool is_stalled) override;

    struct Attempt {
        Result<std::unique_ptr<Connection>> connection;
        bool has_sent_login = false;
    };
    /// As Connection::open(), but the login has its own timeout, and close() ends it.
    static Task<Attempt> attempt(NodeGroup* group, std::shared_ptr<bool> alive, Endpoint to, ConnectionOptions options,
                                 Deadline by);
    void end_logins(const Error& why);
    static Task<void> open_one(NodeGroup* group, std::shared_ptr<bool> alive, std::int32_t shard);
    void keep(std::unique_ptr<Connection> connection, std::int32_t wanted_shard);
    /// A load balancer has chosen another node, which gets the connection.
    void miss(std::unique_ptr<Connection> connection);
    void attempt_failed(const Error& why, std::int32_t shard, Nanos least_pause = {});
    void start_opening(std::int32_t shard);
    void learn_sharding(const Sharding& sharding);
    void drop_spares();
    Connection* for_place(const Place& place) const;
    bool send_now(Request& request, const Place& place);
    void drain_waiting();
    void fail_waiting(const Error& why);
    std::size_t wanted() const;
    /// With those that are being opened.
    std::size_t connections_to_be() const { return connections_.size() + opening_ + opening_shards_; }
    void open_shards();
    void leave_shard_port(std::string_view why);

    Pool& pool_;
    Endpoint node_;
    const GroupKey key_;
    bool is_narrow_;
    Log log_{"cluster"};
    std::vector<std::unique_ptr<Connection>> connections_;
    std::vector<Connection*> logging_in_;  ///< attempt() owns them
    std::size_t opening_ = 0;  ///< by the ordinary port
    std::size_t next_ = 0;
    Request::WaitingList waiting_;
    unsigned failures_ = 0;
    SteadyTime retry_at_ = SteadyTime::min();
    std::size_t misses_ = 0;                          ///< since the last connection
    SteadyTime search_again_at_ = SteadyTime::min();  ///< until then try_now() allows no new misses
    std::optional<SteadyTime> down_since_;  ///< that was logged
    LogLimit lost_limit_{std::chrono::minutes(1)};
    TimerId retry_timer_ = 0;
    Error last_error_;
    bool closed_ = false;
    bool closed_to_new_ = false;
    bool has_reported_stall_ = false;
    Notifier fewer_in_flight_;  ///< for drain()

    // ScyllaDB: one connection per shard of the node.
    std::optional<Sharding> sharding_;
    std::vector<Connection*> by_shard_;
    std::vector<bool> opening_shard_;
    std::size_t opening_shards_ = 0;  ///< by the shard-aware port
    enum class ShardPort : std::uint8_t {
        open,
        closed,  ///< until shard_port_timer_ fires
        unsure,  ///< tried with one connection
    };
    ShardPort shard_port_ = ShardPort::open;
    TimerId shard_port_timer_ = 0;
    std::size_t chances_left_ = 0;  ///< how many more connections by chance to try for the shards still missing

    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace penumbra::cluster
