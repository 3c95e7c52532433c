#pragma once

#include <functional>
#include <memory>

#include "base/clock.h"
#include "base/result.h"
#include "http/message.h"
#include "metrics/exposition.h"
#include "runtime/endpoint.h"
#include "runtime/tls_context.h"

namespace penumbra::http {

struct ServerOptions {
    Endpoint listen;
    std::size_t max_body = 1 << 20;
    std::size_t max_connections = 256;  ///< more wait in the kernel's queue; half of them may be event streams
    Nanos idle_timeout = Seconds(30);   ///< for a request to arrive whole, and for its answer to be taken
    double requests_per_second = 500;   ///< of one address; twice as many at once
    TlsContextPtr tls = {};             ///< null: in clear
    Nanos handshake_timeout = Seconds(15);
    std::size_t max_handshakes = 32;  ///< at once; one more ends the oldest, so that silent peers keep nobody out
    /// Gets the connection's descriptor before each request, on the server's thread. Its result is Request::peer.
    std::function<Status(int connection)> check_peer = {};
};

/// HTTP/1.1 on a thread of its own, with TLS or in clear. Answers are made elsewhere: the handler is called on this
/// thread and hands the request on; `reply` may be called once, on any thread, also after the server is gone. What is
/// no HTTP, too large or too slow is answered or hung up on without the handler hearing of it.
class Server {
  public:
    using Reply = std::function<void(Response)>;
    using Handler = std::function<void(Request, Reply)>;

    /// Binds at once; a taken port, a foreign address or a missing right is an error that says so. Port 0 takes a free
    /// one.
    static Result<std::unique_ptr<Server>> start(ServerOptions options, Handler handler);
    /// stop()
    ~Server();  // NOLINT(bugprone-exception-escape): Asio throws here only when memory is exhausted
    Server(const Server&) = delete;

    Endpoint local() const;
    /// Any thread.
    void collect(metrics::MetricWriter& out) const;
    /// Takes no new connections, lets requests under way have their answers for at most `patience`, joins the thread.
    void stop(Nanos patience = Seconds(2));

  private:
    struct State;
    explicit Server(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::http
