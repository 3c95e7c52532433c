#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "admin/relay.h"
#include "admin/routes/access.h"
#include "http/server.h"
#include "metrics/exposition.h"
#include "runtime/async.h"
#include "runtime/shard.h"

namespace penumbra::admin {

/// The admin address of a proxy that does not lead its fleet: it answers probes, tells its own metrics, and passes
/// every other request on to the leader, who alone has the workflow. Where that cannot be, it names the leader (307).
/// Lives on the control shard.
class FollowerAdmin {
  public:
    struct Fleet {
        /// HOST:PORT of the leader's admin address, with https:// where it speaks TLS; empty while there is none.
        std::function<std::string()> leader;
        /// Whether a cluster that answers applications has a node up.
        std::function<bool()> is_ready;
    };
    FollowerAdmin(Shard& control, Access access, const metrics::Collectors& collectors, Fleet fleet);

    Result<Endpoint> listen(const Endpoint& at, http::ServerOptions options);
    Task<void> stop();

  private:
    /// Nothing: the leader is to answer.
    std::optional<http::Response> own_answer(const http::Request& request) const;
    void answer(http::Request request, http::Server::Reply reply) const;

    Shard& control_;
    const Access access_;
    const metrics::Collectors& collectors_;
    const Fleet fleet_;
    bool speaks_tls_ = false;
    std::unique_ptr<Relay> relay_;
    std::unique_ptr<http::Server> server_;
};

}  // namespace penumbra::admin
