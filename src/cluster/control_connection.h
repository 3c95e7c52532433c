#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "cluster/cluster_options.h"
#include "cluster/connection.h"
#include "cluster/session.h"

namespace penumbra::cluster {

/// ScyllaDB's docs/dev/protocol-extensions.md. Other servers refuse a REGISTER with it.
constexpr std::string_view kRoutesEvent = "CLIENT_ROUTES_CHANGE";

/// The connection on which a Cluster reads system tables and hears events. It has none between a loss and the next
/// adopt(). Lives on the control shard.
class ControlConnection {
  public:
    explicit ControlConnection(const ClusterOptions& options) : options_(options) {}

    void adopt(std::unique_ptr<Connection> connection, Connection::Owner& owner);
    void drop();
    bool is_open() const { return connection_ && connection_->is_open(); }
    /// Null if there is none.
    Connection* get() const { return connection_.get(); }

    /// At consistency ONE, with the request timeout.
    Task<Result<cql::Rows>> read(std::string text);

    // These require a connection.
    /// See ClusterOptions::refuse_certificate_login.
    Task<Status> check_login();
    /// Fails if a keyspace shows a service that Penumbra refuses.
    Task<Status> check_keyspace_names();
    Task<Status> register_for_events();

  private:
    const ClusterOptions& options_;
    std::unique_ptr<Connection> connection_;
};

}  // namespace penumbra::cluster
