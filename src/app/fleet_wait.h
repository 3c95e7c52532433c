#pragma once

#include <atomic>

#include "app/settings/tls_legs.h"
#include "control/store/state_store.h"
#include "http/server.h"
#include "member/founding.h"
#include "runtime/tcp_relay.h"

namespace penumbra::app {

/// Waits until the first of `proxies` has created the fleet. Control shard.
///
/// That proxy may still run as a single process, with a state that no other can read. This one then passes its clients
/// to it and is ready, because an orchestrator restarts the first proxy only when the new ones are.
class FleetWait {
  public:
    /// A worker has no `first`.
    FleetWait(const Settings& settings, const TlsLegs& tls, control::StatePlace place, std::optional<Endpoint> first)
        : settings_(settings), tls_(tls), place_(std::move(place)), first_(first) {}

    /// Also succeeds if the first proxy has been down for start-timeout. The start then reports what is missing.
    Task<Status> run(StopSignal* stop);

  private:
    Task<Status> wait(StopSignal* stop);
    Task<Result<member::FleetActivity>> look();
    Task<bool> is_first_up();
    Status open_ports();

    const Settings& settings_;
    const TlsLegs& tls_;
    const control::StatePlace place_;
    const std::optional<Endpoint> first_;
    std::atomic<bool> is_ready_{false};
    std::optional<TcpRelay> relay_;
    std::unique_ptr<http::Server> probes_;
    Worker worker_{"fleet-wait"};
};

}  // namespace penumbra::app
