#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "cluster/client_name.h"
#include "cluster/identity.h"
#include "cluster/link.h"
#include "cluster/request.h"
#include "cluster/supported.h"
#include "cluster/topology.h"
#include "cql/names/frame_renamer.h"
#include "cql/protocol/frame.h"
#include "cql/protocol/frame_edit.h"
#include "cql/protocol/responses.h"
#include "cql/protocol/wire_reader.h"
#include "cql/protocol/wire_writer.h"
#include "runtime/async.h"
#include "runtime/memory_budget.h"
#include "runtime/stream.h"

namespace penumbra::cluster {

class Resolver;
struct TabletHint;

struct ConnectionOptions {
    cql::ProtocolVersion version = cql::ProtocolVersion::v4;
    std::string keyspace = {};                              ///< USEd after the start; empty for none
    LoginPtr login = {};                                    ///< sent when the node asks for authentication
    cql::Compression compression = cql::Compression::none;  ///< used where the node offers it for the version
    std::size_t max_in_flight = 4096;
    std::size_t max_unsent = 4u << 20;  ///< bytes that the node has not taken; past it no further request is sent
    TlsContextPtr tls;                  ///< null: in clear
    Nanos heartbeat = std::chrono::seconds(30);  ///< of silence with no answer due, before OPTIONS is sent
    /// Half of it in silence with answers due, and OPTIONS is sent; all of it in silence after that, and the connection
    /// is given up. So a dead peer costs at most twice this, and a peer that is only slow costs nothing.
    Nanos dead_after = std::chrono::seconds(15);
    /// If set, the connection is first suspended, and is given up after this much silence: see Connection::suspend().
    Nanos longest_pause{0};
    /// The same steps in less time, for Owner::on_silent(): OPTIONS after this long, and the call after as long again.
    Nanos suspect_after = std::chrono::seconds(1);
    std::shared_ptr<WireMeter> meter = nullptr;
    std::shared_ptr<Link> link = nullptr;  ///< counts the logins, and knows which nodes are slow
    std::uint16_t source_port = 0;    ///< ours; 0: any. A ScyllaDB node's shard-aware port takes the shard from it.
    TopologyPtr member_of = nullptr;  ///< the peer must be a node of this cluster; null: any
    /// Dialled in place of the node's own address. With `member_of`, it must lead to that node unless it is balanced.
    std::optional<NodeRoute> route = std::nullopt;
    Resolver* resolver = nullptr;  ///< required with `route`
    StartupOptions startup = {};
    /// Sent as the driver's version. In a node's list of clients it tells the processes of one state from all others.
    std::string mark = std::string(kCommandMark);
    bool has_certificate = false;  ///< `tls` presents one, from which a node may take the role
    bool is_for_client = false;    ///< `login` is an application's, so the node must check it
    /// The cluster's names for keyspaces; null if they are the applications'. Nothing above the connection sees them.
    cql::KeyspaceMapPtr keyspace_map = nullptr;
    StopSignal* stop = nullptr;  ///< ends open() and greet(), which would wait for a silent node until their deadline
};

/// One connection to one node, shared by many clients' requests. Made by open(), which returns it ready for requests;
/// it closes itself when the peer misbehaves or falls silent, and fails what was in flight as Applied::unknown.
/// Lives on one shard; destroyed through Shard::dispose().
class Connection final : Stream::Handler, cql::WireReader::Admission {
  public:
    class Owner {
      public:
        virtual void on_connection_lost(Connection& connection, const Error& why) = 0;
        /// An id came free, or the node took what it was sent, after can_send() was false.
        virtual void on_capacity(Connection& connection) = 0;
        virtual void on_event(const cql::FrameView& frame) = 0;
        /// A reply to a request for this table said where a tablet is.
        virtual void on_tablet(TableRoute&, const TabletHint&) {}
        /// Repeated while is_silent(). The node may be paused, or a firewall may have forgotten this connection.
        virtual void on_silent(Connection&) {}
        /// Before suspend() fails the requests.
        virtual void on_suspended(const Error& /*why*/) {}
        /// True when check_stall() finds a stall, and false when the node answers an OPTIONS.
        virtual void on_stall(bool /*is_stalled*/) {}

      protected:
        ~Owner() = default;
    };

    /// Connects, starts, logs in and USEs the keyspace. Errc::server is the node's own ERROR, its text unchanged.
    static Task<Result<std::unique_ptr<Connection>>> open(Endpoint to, ConnectionOptions options, Owner* owner,
                                                          Deadline by);
    /// Only up to the answer to STARTUP: authenticator() says whether the node wants to know who we are.
    static Task<Result<std::unique_ptr<Connection>>> greet(Endpoint to, ConnectionOptions options, Deadline by);
    /// After greet(): enter(), which ConnectionOptions::stop ends.
    static Task<Result<std::unique_ptr<Connection>>> finish_opening(std::unique_ptr<Connection> greeted, Deadline by);
    /// After greet(): waits for the response to an OPTIONS, without a login. From 4.0 on, Cassandra greets on its
    /// network thread, however long its queue of requests is. This OPTIONS waits in that queue.
    static Task<Result<std::unique_ptr<Connection>>> pass_queue(std::unique_ptr<Connection> greeted, Deadline by);
    Connection(std::unique_ptr<Stream> stream, ConnectionOptions options, Owner* owner);
    ~Connection();

    /// After greet(): the rest of open().
    Task<Status> enter(Deadline by);
    /// After greet(): sends one AUTH_RESPONSE and gives the node's answer (AUTH_CHALLENGE, AUTH_SUCCESS, ERROR).
    Task<Result<Bytes>> authenticate(Bytes token, Deadline by);
    /// After greet(): an error if a client's login would get the role of our certificate.
    Status check_takes_passwords() const;
    Task<Status> use_keyspace(std::string keyspace, Deadline by);
    /// After the login.
    Task<Result<cql::Uuid>> host_id(Deadline by);
    /// See ConnectionOptions::member_of. A rebuilt cluster or another one may have taken over a node's address.
    Task<Status> check_membership(Deadline by);

    /// Sends now (it leaves at the end of the turn), or says false when no stream id is free or it is closed.
    bool send(Request& request);
    bool can_send() const { return open_ && !is_suspended_ && in_flight() < options_.max_in_flight && !is_congested(); }
    bool is_open() const { return open_; }
    /// An OPTIONS is overdue, nothing else has arrived, and the node is not known to be slow.
    bool is_silent() const;
    /// For a node that does not respond. The requests in flight fail, and no new one is sent until something arrives.
    /// The socket stays, because a new one would cost the node a login. It closes if the network does not deliver.
    /// A connection that has heard from the node within `suspect_after` goes on.
    void suspend(const Error& why);
    bool is_suspended() const { return is_suspended_; }
    /// When the pending OPTIONS was sent.
    SteadyTime probed_at() const { return probed_at_; }
    /// Tells a stalled node from a slow statement. After `patience` in silence it sends OPTIONS. It returns true if the
    /// silence has lasted as long again.
    bool check_stall(Nanos patience);
    /// The quicker of OPTIONS and STARTUP.
    Nanos handshake_time() const { return handshake_time_; }
    /// Requests that no answer came to yet, also those that nobody waits for any more.
    std::size_t in_flight() const { return ids_.taken() - (probe_ && probe_->is_pending() ? 1 : 0); }
    const Endpoint& peer() const { return stream_->peer(); }
    /// The node by which Request::node() calls it. Behind a load balancer, check_membership() finds it.
    const Endpoint& node() const { return node_; }
    void stands_for(const Endpoint& node) { node_ = node; }
    const ConnectionOptions& options() const { return options_; }
    const Supported& supported() const { return supported_; }
    /// The authenticator's class, when the node asked for authentication.
    const std::optional<std::string>& authenticator() const { return authenticator_; }
    /// Whether the node takes the role from our certificate, and accepts any password.
    bool ignores_password() const;
    /// The owner gets on_capacity() after the next response, as if the connection had been full.
    void report_next_response() { was_full_ = true; }
    void set_owner(Owner* owner) { owner_ = owner; }

    /// Sends one request (stream id 0 in `frame`) and awaits its reply as an owned frame.
    Task<Result<Bytes>> call(Bytes frame, Deadline by);
    /// The same for a QUERY at consistency ONE.
    Task<Result<Bytes>> query(std::string_view text, Deadline by);

    /// Fails what is in flight with `why`.
    void close(const Error& why);

  private:
    friend class Request;
    std::size_t on_data(MutableBytes data) override;
    void on_closed(const Error& why) override;
    void on_drained() override;
    bool admit(const cql::FrameHeader& header, std::size_t total) override;
    /// A node that stopped reading: what is written for it piles up here.
    bool is_congested() const { return stream_->blocked() && stream_->unsent() >= options_.max_unsent; }
    bool no_memory_for(const cql::FrameScan& scan);
    void tell_capacity();
    void before_flush(Bytes& out, std::size_t from) override;
    bool take_frame(const cql::FrameView& frame);
    bool take_renamed(const cql::FrameView& frame);
    bool take_unrequested(const cql::FrameView& frame);
    void answer_shed_requests();
    /// As query(), but it asks again while the node is overloaded. A failed handshake would waste its login.
    Task<Result<Bytes>> query_after_login(std::string_view text, Deadline by);
    bool is_node_slow() const;
    void give(Request& request, const cql::FrameView& frame);
    Task<Status> start_up(Deadline by);
    Task<Status> log_in(Deadline by);
    bool take_id_and_write(Request& request);
    void check_silence();
    void check_silence_soon();
    void send_probe(SteadyTime now);

    std::unique_ptr<Stream> stream_;
    Endpoint node_;
    ConnectionOptions options_;
    Owner* owner_;
    MemoryHold arriving_{Shard::here().memory()};  ///< for a long answer that is not all there
    cql::WireReader reader_{cql::Direction::response};
    cql::WireWriter writer_;
    Log log_{"cluster"};
    StreamIds ids_;
    bool open_ = true;
    bool was_full_ = false;
    bool is_suspended_ = false;
    bool has_sent_login_ = false;
    bool tablets_ = false;  ///< replies may carry tablets-routing-v1
    Supported supported_;
    std::optional<std::string> authenticator_;
    SteadyTime last_heard_;
    SteadyTime waiting_since_;  ///< the last answer to a request, or when the oldest now due was sent, if later
    TimerId silence_timer_ = 0;
    TimerId stall_timer_ = 0;
    std::unique_ptr<Request> probe_;  ///< OPTIONS, pending while it is unanswered
    SteadyTime probed_at_;
    SteadyTime sending_until_;  ///< large requests may be on a narrow link until then, with no answer due
    Nanos handshake_time_{0};
    cql::FrameEdit edit_;
    Bytes edited_;
    std::unique_ptr<cql::FrameRenamer> renamer_;  ///< null without a keyspace map
};

}  // namespace penumbra::cluster
