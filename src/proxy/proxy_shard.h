#pragma once

#include <array>
#include <set>

#include "proxy/client/client_connection.h"
#include "proxy/exchange/drains.h"
#include "proxy/shard/shard_services.h"
#include "proxy/topology/peer_watch.h"
#include "runtime/listener.h"

namespace penumbra::proxy {

/// One shard of the proxy. It owns the shard's services and exchanges, accepts clients, and gives each of their
/// requests an exchange. Built, used and destroyed on its shard.
class ProxyShard final : ClientConnection::Host {
  public:
    ProxyShard(ProxyContext& context, routing::RouterPtr router);
    ~ProxyShard();

    Result<Endpoint> listen();
    /// Refuses new clients, serves the others for a moment, waits until `by` for the requests in flight, and closes the
    /// clients. Connections with fleet messages stay until stop(), because the last requests may need the leader.
    Task<void> drain(Deadline by);
    Task<void> stop();

    void publish(routing::RouterPtr router);
    /// This proxy has this part in a fleet from now on.
    void take_part(FleetPart part);
    /// Closes all clients.
    void hang_up();
    /// A SCHEMA_CHANGE event frame, as Cluster::on_schema_event() gives it.
    void push_schema_event(const Bytes& frame);
    void set_logins(const LoginPolicy& logins);
    /// Another proxy came or went. The virtual tables show it, and registered clients get an event.
    void set_peers(ProxiesUp up, const PeerChange& change);
    Traffic traffic();

    ShardServices& services() { return services_; }
    ExchangePool& exchanges() { return exchanges_; }
    Drains& drains() { return drains_; }

  private:
    void on_opened(ClientConnection& client) override;
    void on_closed(ClientConnection& client) override { clients_.erase(&client); }
    bool begin_request(ClientConnection& client, const cql::FrameView& frame) override;

    void follow_authenticators();
    /// Closes the clients of dropped users, and reviews the logins that a node or the leader has refused.
    Task<void> watch_logins();
    void close_dropped_users();
    void review_refused_logins();
    /// Returns when no client has sent a request for a moment.
    Task<void> wait_for_quiet(Deadline by);
    /// Runs periodically, so that a request needs no timer, lock or read of the wall clock. It fires deadlines, retries
    /// the requests that wait for a leader, and does the batched work of requests that have ended.
    void sweep();

    Shard& shard_;
    ShardServices services_;
    Listener listener_;
    std::set<ClientConnection*> clients_;
    ExchangePool exchanges_;
    Drains drains_{services_, exchanges_};
    TimerId old_plans_timer_ = 0;
    TimerId sweep_timer_ = 0;
    std::uint64_t dropped_users_seen_ = 0;
    StopSignal stop_;
    std::array<bool, 2> checks_passwords_{};  ///< by Side, as the clients know it
};

}  // namespace penumbra::proxy
