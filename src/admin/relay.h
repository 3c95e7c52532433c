#pragma once

#include <functional>
#include <memory>
#include <thread>

#include "base/result.h"
#include "http/message.h"
#include "runtime/endpoint.h"
#include "runtime/tls_context.h"

namespace penumbra::admin {

/// Takes requests to the admin server of another proxy, and its answers back. A thread of its own.
class Relay {
  public:
    /// `own`: of our own admin port; null in clear. The other proxy has to prove that it has the same certificate: the
    /// tokens in requests were meant for that one.
    explicit Relay(TlsContextPtr own);
    /// What is under way gets no answer.
    ~Relay();
    Relay(const Relay&) = delete;

    /// Errc::unavailable: the other one did not get the request. Errc::unsupported: nor will it, for TLS. Errc::closed
    /// and timeout: it may have carried it out.
    using Done = std::function<void(Result<http::Response>)>;
    /// Any thread; `done` is called on the relay's own.
    void pass_on(http::Request request, const Endpoint& to, Done done);

  private:
    struct State;
    std::unique_ptr<State> state_;
    std::thread thread_;
};

}  // namespace penumbra::admin
