#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <boost/smart_ptr/intrusive_ptr.hpp>

#include "base/bytes.h"
#include "cluster/login.h"
#include "cql/protocol/frame.h"
#include "cql/protocol/responses.h"
#include "cql/protocol/wire_reader.h"
#include "cql/protocol/wire_writer.h"
#include "proxy/client/client_identity.h"
#include "proxy/shard/intake.h"
#include "routing/phase.h"
#include "runtime/memory_budget.h"
#include "runtime/stream.h"
#include "runtime/task.h"

namespace penumbra::proxy {

class ShardServices;

/// One application's connection: STARTUP, its keyspace, its events; everything else goes to its Host. Lives on the
/// shard that accepted it, and stays in memory (closed) until the last of its exchanges has ended.
///
/// Its memory is the shard's budget's (MemoryBudget): what its stream's buffers hold, and a long request when its
/// header is read. What cannot be paid for is answered with OVERLOADED, and a client that does not read its answers is
/// not read from.
class ClientConnection final : Stream::Handler, cql::WireReader::Admission, Intake::Client {
  public:
    /// Keeps the list of connections, and serves their requests.
    class Host {
      public:
        virtual void on_opened(ClientConnection& client) = 0;
        virtual void on_closed(ClientConnection& client) = 0;
        /// Takes a QUERY, EXECUTE, BATCH or PREPARE. Returns false if there is no memory for it.
        virtual bool begin_request(ClientConnection& client, const cql::FrameView& frame) = 0;

      protected:
        ~Host() = default;
    };

    ClientConnection(ShardServices& shard, Host& host, int fd, const Endpoint& peer);
    ~ClientConnection();

    bool is_open() const { return stream_->is_open(); }
    cql::ProtocolVersion version() const { return version_; }
    /// Of its last USE. A request has its own from the moment it came, and may outlive this.
    const std::string& keyspace() const { return keyspace_; }
    void set_keyspace(const std::string& keyspace) { keyspace_ = keyspace; }
    const ClientIdentity& identity() const { return identity_; }
    const Endpoint& peer() const { return stream_->peer(); }
    /// True once in ten seconds.
    bool is_clock_report_due(SteadyTime now) {
        if (now < clock_report_at_) return false;
        clock_report_at_ = now + Seconds(10);
        return true;
    }
    /// Another proxy, which takes us for the leader of the fleet.
    bool is_forwarding() const { return is_forwarding_; }
    void note_forwarding() { is_forwarding_ = true; }
    /// Another proxy of the fleet, which tells ours on it where the leader is.
    bool tells_of_fleet() const { return tells_of_fleet_; }

    /// Sends a backend's response frame under the client's stream id. Rows with a paging state get it tagged with
    /// `side`; another proxy's answer (none) has it tagged already.
    void reply(std::int16_t stream, const cql::FrameView& frame, std::optional<routing::Side> side);
    void reply_error(std::int16_t stream, cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail = {});
    void reply_unprepared(std::int16_t stream, BytesView id);
    /// Encodes a response of our own into the outgoing buffer.
    template <class Encode>
    void respond(std::int16_t stream, Encode encode) {
        if (!is_open()) return;
        cql::ResponseHead head;
        head.version = version_;
        head.stream = stream;
        // Goes out in any case: a refusal would be no less.
        stream_->make_room(kSmallAnswer, Stream::Refusal::never);
        encode(stream_->out(), head);
        stream_->flush_soon();
    }
    void reply_rows(std::int16_t stream, const cql::RowsView& rows, std::optional<cql::Uuid> tracing_id = {},
                    std::span<const std::string> warnings = {});
    /// A schema change on the primary, if the client registered for it.
    void push_schema_event(const cql::SchemaChange& change);
    /// A proxy came or went, if the client registered for it.
    void push_status_event(const Endpoint& proxy, bool up);

    /// The connections on which a request of this client reaches a cluster.
    cluster::Group* group(routing::Side side, Role role, std::string_view keyspace);
    cluster::Pool& pool(routing::Side side);
    /// The data centre that coordinates this client's requests. Empty: the local one.
    const std::string& datacenter(routing::Side side) const { return identity_.datacenter(side); }
    /// Like group(), to the leader of the fleet, who takes this client's login as a cluster does.
    cluster::Group* leader_group(cluster::Pool& leader, std::string_view keyspace);

    /// The login map has changed, or a cluster has begun or ceased to check passwords. Closes a client that would now
    /// have to log in.
    void follow_logins();
    /// A cluster or the leader has refused this client's login for a new connection. If a new client would be refused
    /// too, the connection ends, so that the driver logs in with its present password. Otherwise `stream` gets the
    /// refusal. A close would fail a request that is on its way. So further requests get IS_BOOTSTRAPPING, and the
    /// connection closes only after such a response, or after kIdleAfter without a request.
    void review_login(std::optional<std::int16_t> stream = std::nullopt, std::string refusal = {});

    void exchange_began() { ++in_flight_; }
    void exchange_ended();
    void close();
    /// Requests that were read are answered, no more are.
    void take_no_more();

  private:
    /// An answer that is no longer than an error would be.
    static constexpr std::size_t kSmallAnswer = 512;
    static constexpr Nanos kIdleAfter = Millis(300);

    friend void intrusive_ptr_add_ref(ClientConnection* client) { ++client->references_; }
    friend void intrusive_ptr_release(ClientConnection* client);
    using Ptr = boost::intrusive_ptr<ClientConnection>;

    std::size_t on_data(MutableBytes data) override;
    void on_closed(const Error& why) override;
    void on_drained() override;
    void before_flush(Bytes& out, std::size_t from) override;
    bool admit(const cql::FrameHeader& header, std::size_t total) override;
    std::size_t on_turn() override;
    std::size_t read(MutableBytes data);
    void forget_memory();
    void refuse_overload(std::int16_t stream, std::size_t bytes);
    bool is_behind() const;
    void read_on_if_ready();
    /// False when the connection is to be left alone from now on.
    bool handle(const cql::FrameView& frame);
    /// Answers a frame of a version that we do not speak; true when it will be passed over. Not closed and false: more
    /// of it has to come first.
    bool refuse_version(BytesView data);
    void send_version_error(std::uint8_t asked);
    void refuse_size(const cql::FrameHeader& header);
    void handle_startup(const cql::FrameView& frame);
    /// What a server says of a message that comes in the wrong state of its connection.
    std::string unexpected(cql::Opcode opcode) const;
    void handle_register(const cql::FrameView& frame);
    static Task<void> authenticate(Ptr self, std::int16_t stream, Bytes token);
    /// Ends a login that is valid on the cluster. Returns false if the proxy has refused it.
    static Task<bool> admit_login(Ptr self, std::int16_t stream, cluster::LoginPtr login);
    static Task<void> end_outdated_login(Ptr self, std::optional<std::int16_t> stream, std::string refusal);
    static Task<void> close_when_idle(Ptr self);
    void send_error(std::int16_t stream, cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail);
    void hold_back_if_busy();

    enum class State : std::uint8_t {
        new_,
        authenticating,  ///< AUTHENTICATE or AUTH_CHALLENGE was sent, and an AUTH_RESPONSE is due
        judged,          ///< the primary looks at an AUTH_RESPONSE; nothing but OPTIONS is taken until it has said
        fleet_only,      ///< a worker takes nothing but its leader's messages
        ready
    };

    ShardServices& shard_;
    Host& host_;
    std::unique_ptr<Stream> stream_;
    State state_ = State::new_;
    cql::ProtocolVersion version_ = cql::ProtocolVersion::v4;
    ClientIdentity identity_;
    std::unique_ptr<cluster::LoginAttempt> login_attempt_;  ///< after an AUTH_CHALLENGE, until the next AUTH_RESPONSE
    routing::Side login_side_ = routing::Side::source;
    std::string keyspace_;
    bool is_forwarding_ = false;
    bool tells_of_fleet_ = false;
    bool wants_schema_events_ = false;
    bool wants_status_events_ = false;
    std::size_t in_flight_ = 0;
    std::size_t request_bytes_ = 1;  ///< on average, in the last read
    std::size_t waiting_bytes_ = 0;  ///< what the stream keeps until the Intake gives this client its turn
    bool has_turn_ = false;
    bool is_leaving_ = false;   ///< see take_no_more()
    bool is_outdated_ = false;  ///< see review_login()
    bool is_told_ = false;      ///< a request has been refused for that
    MemoryHold arriving_;       ///< for a long request that is not all there
    MemoryHold kept_;           ///< of pieces of a short one that the reader holds
    cql::WireReader reader_;
    cql::WireWriter writer_;
    bool in_segments_ = false;
    std::size_t skip_ = 0;  ///< bytes of a refused version's frame still to be passed over
    int references_ = 0;
    SteadyTime clock_report_at_ = SteadyTime::min();
};
using ClientPtr = boost::intrusive_ptr<ClientConnection>;

}  // namespace penumbra::proxy
