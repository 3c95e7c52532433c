#include "runtime/tcp_relay.h"

#include "runtime/stream.h"

namespace penumbra {

/// One of the two connections.
class TcpRelay::End final : Stream::Handler {
  public:
    End(int fd, const Endpoint& peer, OneShot<Unit> closed) : stream_(fd, peer), closed_(std::move(closed)) {}

    void start(End& other) {
        other_ = &other;
        stream_.start(*this);
    }
    void close() { stream_.close(); }

  private:
    static constexpr std::size_t kMostUnsent = 256 << 10;

    std::size_t on_data(MutableBytes data) override {
        other_->stream_.write(data);
        if (other_->stream_.unsent() > kMostUnsent) {
            stream_.pause();
            other_->stream_.tell_when_below(0);
        }
        return data.size();
    }
    void on_drained() override {
        if (other_->stream_.is_open()) return other_->stream_.resume();
        closed_.set(Unit{});
    }
    void on_closed(const Error& /*why*/) override {
        if (!other_->stream_.is_open() || other_->stream_.unsent() == 0) {
            closed_.set(Unit{});
            return;
        }
        // The last responses still go out.
        other_->stream_.pause();
        other_->stream_.tell_when_below(0);
    }

    Stream stream_;
    OneShot<Unit> closed_;
    End* other_ = nullptr;
};

Result<Endpoint> TcpRelay::listen(const Endpoint& at) {
    TRY(Listener::require_free(at));
    return listener_.listen(at, [this](int fd, const Endpoint& peer) { gate_.spawn(relay(fd, peer)); });
}

Task<void> TcpRelay::relay(int accepted, Endpoint peer) {
    constexpr Nanos kConnectTimeout = Seconds(1);
    const auto connected = co_await connect(to_, Deadline::in(Shard::here().clock(), kConnectTimeout));
    if (!connected) {
        // A reset, because the Python driver waits for its connect timeout after an orderly close.
        Stream(accepted, peer).reset();
        co_return;
    }
    const OneShot<Unit> closed;
    auto client = std::make_unique<End>(accepted, peer, closed);
    auto server = std::make_unique<End>(connected.value(), to_, closed);
    client->start(*server);
    server->start(*client);
    stop_.on_request(closed);
    co_await closed;
    client->close();
    server->close();
    Shard::here().dispose(std::move(client));
    Shard::here().dispose(std::move(server));
}

Task<void> TcpRelay::stop() {
    listener_.close();
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

}  // namespace penumbra
