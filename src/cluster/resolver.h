#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "runtime/async.h"
#include "runtime/endpoint.h"

namespace penumbra::cluster {

/// Resolves the host names of routes. Only the first connection to a name waits for DNS. Later ones take the last
/// known addresses and start another lookup, so a slow or failed DNS server stops no connection. Any shard.
class Resolver {
  public:
    /// The addresses take turns in the first place.
    Task<Result<std::vector<Endpoint>>> addresses_of(HostPort name);
    /// For other calls that block on the network.
    Worker& worker() { return worker_; }

  private:
    struct Known {
        std::vector<Endpoint> addresses;
        std::optional<Error> failure;  ///< of the last lookup
        bool is_due = false;           ///< a lookup is queued
    };

    /// On the worker. It does nothing if another call has done the work since this one was queued.
    void look_up(const std::string& host);
    std::optional<Result<std::vector<Endpoint>>> last_known(const HostPort& name);

    std::mutex mutex_;  // guards hosts_
    std::map<std::string, Known> hosts_;
    Worker worker_{"resolver"};  // last, because its jobs use the other members
};

}  // namespace penumbra::cluster
