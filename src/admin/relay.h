#pragma once

#include <functional>

#include "base/result.h"
#include "http/client.h"
#include "runtime/endpoint.h"
#include "runtime/tls_context.h"

namespace penumbra::admin {

/// Takes requests to the admin server of another proxy, and its answers back. A thread of its own.
class Relay {
  public:
    static constexpr Nanos kAnswerTimeout = Seconds(300);  ///< more than any command waits for

    /// `own`: of our own admin port; null in clear. The other proxy has to prove that it has the same certificate: the
    /// tokens in requests were meant for that one.
    explicit Relay(TlsContextPtr own);

    /// Errc::unavailable: the other one did not get the request. Errc::unsupported: nor will it, for TLS. Errc::closed
    /// and timeout: it may have carried it out.
    using Done = std::function<void(Result<http::Response>)>;
    /// Any thread; `done` is called on the relay's own.
    void pass_on(http::Request request, const Endpoint& to, Done done);

  private:
    const TlsContextPtr own_;
    TlsContextPtr tls_;  ///< verifies nothing: the certificate is pinned
    http::AsyncClient client_;
};

}  // namespace penumbra::admin
