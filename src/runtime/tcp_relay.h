#pragma once

#include "runtime/async.h"
#include "runtime/listener.h"

namespace penumbra {

/// Passes the bytes of each accepted connection to one address, and back. A slow reader slows its writer down. Lives on
/// one shard; stop() comes before the destructor.
class TcpRelay {
  public:
    explicit TcpRelay(Endpoint to) : to_(to) {}

    Result<Endpoint> listen(const Endpoint& at);
    /// Closes all connections.
    Task<void> stop();

  private:
    class End;
    Task<void> relay(int accepted, Endpoint peer);

    const Endpoint to_;
    Listener listener_;
    StopSignal stop_;
    Gate gate_;
};

}  // namespace penumbra
