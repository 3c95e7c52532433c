#pragma once

#include <optional>
#include <string>

#include "runtime/endpoint.h"
#include "sim/os/host.h"
#include "sim/os/process.h"

/// The links between hosts. Each starts open, with a delay of 100 microseconds and a jitter of 50.
namespace penumbra::sim::network {

/// Sets the one-way delay of both directions. Each packet takes `delay` plus up to `jitter`. A connection keeps its
/// order.
void set_delay(Host a, Host b, Nanos delay, Nanos jitter = {});
/// Applies to the packets that are sent from now on. The jitter stays.
void set_delay_one_way(Host from, Host to, Nanos delay);

/// Resets the connections between the hosts and refuses new ones, until open().
void cut(Host a, Host b);
/// Holds all packets between the hosts until open(), which delivers them as TCP's retransmission would.
void blackhole(Host a, Host b);
void blackhole_one_way(Host from, Host to);
/// Ends a cut or a blackhole in both directions.
void open(Host a, Host b);
/// Resets the present connections between the hosts. Data in flight is lost. The state of the link does not change.
void reset(Host a, Host b);
/// The present connections between the hosts stay silent for ever, as behind a firewall that has forgotten them.
void forget(Host a, Host b);

struct Origin {
    Process process;
    std::string thread;  ///< its name when it called connect(), such as "shard-0"
};

/// The opener of the connection whose client endpoint is `client`, also after the connection has closed.
std::optional<Origin> origin_of(const Endpoint& client);

}  // namespace penumbra::sim::network
