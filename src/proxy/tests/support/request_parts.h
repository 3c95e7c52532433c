#pragma once

#include <optional>
#include <string>

#include "proxy/request/response_writer.h"
#include "proxy/tests/support/planned_request.h"

namespace penumbra::proxy::testing {

/// A shard's services and one client, without an Exchange. receive() leaves the client's request planned, and the test
/// drives one part with it. Tenant "acme" is in shadow_sync.
class RequestParts : public ::testing::Test, ClientConnection::Host, Leg::Listener {
  protected:
    void SetUp() override {
        world.set_phase(Phase::shadow_sync);
        const auto address = on([this] {
            shard.emplace(world.context(), world.proxy->router());
            gates.emplace(*shard, request);
            primary.emplace(*shard, request, Role::primary, static_cast<Leg::Listener&>(*this));
            response.emplace(*shard, request, *primary, *gates);
            auto accepted = [this](int fd, const Endpoint& peer) {
                connection_ = new ClientConnection(*shard, *this, fd, peer);
            };
            return listener_.emplace().listen(shard->options().listen, accepted).value();
        });
        client.emplace(world.loop, address);
        client->start_up();
    }
    void TearDown() override {
        client.reset();
        on([this] {
            end_request();
            request.client.reset();
            connection_->close();
            connection_.reset();
            listener_.reset();
        });
        world.loop.turn();
        on([this] { shard.reset(); });
    }

    template <class F>
    std::invoke_result_t<F> on(F what) {
        return world.loop.on(std::move(what));
    }
    /// Ends the previous request, and returns the stream of the new one.
    std::int16_t receive(const std::string& text) {
        on([this] { end_request(); });
        const auto stream = client->query(text);
        world.loop.until([this] { return !request.pieces.empty(); });
        return stream;
    }
    /// Sends the request to the source, and waits for the end of the leg.
    void run_primary() {
        const auto before = leg_ends;
        on([this] { primary->send(Side::source); });
        world.loop.until([&] { return leg_ends > before; });
    }
    static void refuse_with(LyingServer& server, cql::ErrorCode code) {
        server.on_request = [code](const auto& asked) {
            asked.server->respond(asked, [code](Bytes& out, const cql::ResponseHead& head) {
                cql::encode_error(out, head, {code, "refused", {}});
            });
        };
    }

    World world{Seconds(5), Seconds(5)};
    std::optional<ShardServices> shard;
    ClientRequest request;
    std::optional<GatePassage> gates;
    std::optional<Leg> primary;
    std::optional<ResponseWriter> response;
    std::optional<Client> client;
    int leg_ends = 0;
    Bytes leg_response;  ///< empty if the leg ended with an error

  private:
    void end_request() {
        primary->reset();
        gates->reset();
        response->reset();
        request.reset();
    }
    void on_opened(ClientConnection&) override {}
    void on_closed(ClientConnection&) override {}
    bool begin_request(ClientConnection& from, const cql::FrameView& frame) override {
        request.client = &from;
        shard->deadlines().watch_request(request.deadline, shard->options().request_timeout);
        load_request(request, frame, shard->router(), shard->statements(), shard->texts());
        return true;
    }
    void on_primary_end(const cql::FrameView* frame, const Error*) override {
        ++leg_ends;
        leg_response = frame ? copy_of(frame->whole) : Bytes();
    }
    void on_shadow_end(const cql::FrameView*, const Error*) override { ADD_FAILURE() << "the leg is the primary's"; }

    std::optional<penumbra::Listener> listener_;
    ClientPtr connection_;
};

}  // namespace penumbra::proxy::testing
