#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "runtime/endpoint.h"
#include "runtime/tls_context.h"
#include "runtime/tls_session.h"

namespace penumbra::etcd {

/// One HTTP/1.1 connection that stays open between requests, in TLS where there is a context. Blocks its thread, each
/// call until its deadline at most.
class EtcdConnection {
  public:
    static Result<std::unique_ptr<EtcdConnection>> open(const Endpoint& to, const TlsContextPtr& tls, Deadline by);
    ~EtcdConnection();
    EtcdConnection(const EtcdConnection&) = delete;

    struct Answer {
        unsigned status = 0;
        std::string body;
    };
    /// After an error the connection is of no more use. `token`: for the Authorization header; may be empty.
    Result<Answer> post(std::string_view path, std::string_view token, std::string_view body, Deadline by);

  private:
    EtcdConnection(const Endpoint& to, int socket) : to_(to), socket_(socket) {}
    Status begin_tls(const TlsContext& context, Deadline by);
    Status wait_for(short events, Deadline by) const;
    Status send_all(BytesView bytes, Deadline by) const;
    /// What came next, in clear; empty when nothing more will come.
    Result<Bytes> receive(Deadline by);

    Endpoint to_;
    int socket_;
    std::unique_ptr<TlsSession> tls_;
};

}  // namespace penumbra::etcd
