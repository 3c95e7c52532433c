#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "http/message.h"
#include "runtime/endpoint.h"
#include "runtime/tls_context.h"

/// The HTTP/1.1 client. Any HTTP status is a Response. A stream of server-sent events ends after its first event.
///
///     Errc::unavailable  no connection; the request was not sent
///     Errc::unsupported  TLS failed
///     Errc::timeout      no complete response by the deadline; the server may have executed the request
///     Errc::closed       the connection ended; the server may have executed the request
///     Errc::malformed    the response is not HTTP, or is too large
namespace penumbra::http {

inline constexpr std::string_view kEventStream = "text/event-stream";

/// Whether the server was dead or frozen before the request was sent: no connection, or no answer in the TLS handshake.
bool is_unreachable(const Error& error);

struct Destination {
    std::vector<Endpoint> addresses;  ///< of one server, tried in order
    TlsContextPtr tls = {};           ///< null: no TLS
    /// The certificate (DER) that the server must present before the request is sent.
    std::optional<std::string> pinned_certificate = {};
    Nanos connect_timeout = Seconds(5);  ///< includes the TLS handshake
    std::size_t max_response_bytes = 64 << 20;
};

struct ClientRequest {
    std::string method;
    std::string target;    ///< path and query, encoded
    Headers headers = {};  ///< a header with an empty value is not sent
    std::string body = {};
    bool keep_alive = false;
};

/// Blocks the calling thread. Reuses its connection after a keep-alive request. One thread at a time.
class Client {
  public:
    explicit Client(Destination destination);
    ~Client();
    Client(const Client&) = delete;

    /// A stop request from any thread ends the call with Errc::timeout.
    Result<Response> send(const ClientRequest& request, Deadline by, const std::stop_token& stop = {});
    bool is_connected() const;

  private:
    struct State;
    std::unique_ptr<State> state_;
};

/// Runs requests concurrently on its own thread, with one connection for each.
class AsyncClient {
  public:
    using Done = std::function<void(Result<Response>)>;

    AsyncClient();
    /// Abandons requests in flight without calling `done`.
    ~AsyncClient();
    AsyncClient(const AsyncClient&) = delete;

    /// Any thread. `done` runs on the client's thread.
    void send(Destination destination, ClientRequest request, Deadline by, Done done);

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::http
