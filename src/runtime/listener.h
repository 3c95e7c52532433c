#pragma once

#include <functional>

#include "base/log.h"
#include "base/result.h"
#include "runtime/endpoint.h"
#include "runtime/open_files.h"
#include "runtime/shard.h"

namespace penumbra {

/// Accepts TCP connections on one shard. Several shards may listen on one address: the kernel spreads the connections
/// over them (SO_REUSEPORT).
class Listener final : Watcher {
  public:
    using Accepted = std::move_only_function<void(int fd, const Endpoint& peer)>;

    Listener() = default;
    ~Listener() { close(); }
    Listener(const Listener&) = delete;

    /// Port 0 takes a free one; see local(). A taken port, a foreign address or a missing right is an error that says
    /// so. `files`: who may not be taken is hung up on; null: all are taken.
    Result<Endpoint> listen(const Endpoint& at, Accepted accepted, std::shared_ptr<ClientFiles> files = nullptr);
    void close();
    /// The kernel lets two processes of one user share an address by SO_REUSEPORT, and spreads clients over both: asked
    /// before the first shard listens, this says whether anybody does already.
    static Status require_free(const Endpoint& at);

  private:
    void on_events(std::uint32_t events) override;
    void accept_some();

    int fd_ = -1;
    TimerId retry_ = 0;  ///< after a failed accept
    Accepted accepted_;
    std::shared_ptr<ClientFiles> files_;
    Log log_{"listener"};
    LogLimit refusals_;
};

}  // namespace penumbra
