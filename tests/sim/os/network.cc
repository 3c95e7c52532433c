#include "sim/os/network.h"

#include <netinet/in.h>

#include "sim/os/kernel/kernel.h"

namespace penumbra::sim::network {

namespace {

using kernel::Route;

kernel::Network& links() {
    return kernel::Kernel::get().network();
}

void set_state(Host a, Host b, Route::State state) {
    links().set_state(a.machine(), b.machine(), state);
    links().set_state(b.machine(), a.machine(), state);
}

}  // namespace

void set_delay(Host a, Host b, Nanos delay, Nanos jitter) {
    for (Route* route : {&links().route(a.machine(), b.machine()), &links().route(b.machine(), a.machine())}) {
        route->delay = delay;
        route->jitter = jitter;
    }
}

void set_delay_one_way(Host from, Host to, Nanos delay) {
    links().route(from.machine(), to.machine()).delay = delay;
}

void cut(Host a, Host b) {
    reset(a, b);
    set_state(a, b, Route::State::cut);
}

void blackhole(Host a, Host b) {
    set_state(a, b, Route::State::blackhole);
}

void blackhole_one_way(Host from, Host to) {
    links().set_state(from.machine(), to.machine(), Route::State::blackhole);
}

void open(Host a, Host b) {
    set_state(a, b, Route::State::open);
}

void reset(Host a, Host b) {
    links().reset(a.machine(), b.machine());
}

void forget(Host a, Host b) {
    links().mute(a.machine(), b.machine());
}

std::optional<Origin> origin_of(const Endpoint& client) {
    if (client.raw()->sa_family != AF_INET) return std::nullopt;
    const auto ip = ntohl(reinterpret_cast<const sockaddr_in*>(client.raw())->sin_addr.s_addr);
    const auto* opener = links().opener({ip, client.port()});
    if (!opener) return std::nullopt;
    return Origin{Process(*opener->program), opener->thread};
}

}  // namespace penumbra::sim::network
