#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>

#include "runtime/listener.h"
#include "sim/cluster/server/prepared_statements.h"

namespace penumbra::sim {

/// The process of one node: its listener and its connections. It is built, used and destroyed on one shard.
class NodeServer {
  public:
    NodeServer(ClusterState& cluster, std::size_t node);
    ~NodeServer();
    NodeServer(const NodeServer&) = delete;
    NodeServer& operator=(const NodeServer&) = delete;

    Status start();
    /// Where the node listens, after start().
    const Endpoint& address() const { return address_; }

  private:
    class Connection;

    void accept(int fd, const Endpoint& peer);
    void remove(std::uint64_t id);
    void close_dropped();
    void send_events();
    void poll_events();

    ClusterState& cluster_;
    std::size_t node_;
    PreparedStatements prepared_;
    Listener listener_;
    Endpoint address_;
    std::map<std::uint64_t, std::unique_ptr<Connection>> connections_;
    std::uint64_t next_id_ = 0;
    std::size_t sent_events_ = 0;
    TimerId poll_timer_ = 0;
};

}  // namespace penumbra::sim
