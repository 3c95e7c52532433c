#include "sim/os/kernel/network.h"

#include <algorithm>

#include "sim/os/kernel/socket.h"

namespace penumbra::sim::kernel {

namespace {
constexpr std::uint16_t kFirstEphemeralPort = 20'000;
}

Machine* Network::machine_at(Address address, Machine& from) const {
    if (address.is_loopback() || address.ip == 0) return &from;
    const auto found = machines_.find(address.ip);
    return found == machines_.end() ? nullptr : found->second;
}

void Network::set_state(const Machine& from, const Machine& to, Route::State state) {
    Route& changed = route(from, to);
    changed.state = state;
    if (state == Route::State::blackhole) return;
    for (const auto& packet : std::exchange(changed.held, {})) packet();
}

Time Network::transmit(Route& route, Time not_before, Route::Packet packet) {
    const Nanos jitter(random_.below(static_cast<std::uint64_t>(route.jitter.count()) + 1));
    const auto arrival = std::max(not_before, scheduler_.in(route.delay + jitter));
    scheduler_.call_at(arrival, [&route, arrive = std::move(packet)]() mutable {
        if (route.state == Route::State::blackhole) return route.held.push_back(std::move(arrive));
        arrive();
    });
    return arrival;
}

void Network::reset(const Machine& a, const Machine& b) {
    for (const auto& [number, socket] : sockets_) {
        if (socket->connects(a, b) || socket->connects(b, a)) socket->on_reset();
    }
}

void Network::mute(const Machine& a, const Machine& b) {
    for (const auto& [number, socket] : sockets_) {
        if (socket->connects(a, b) || socket->connects(b, a)) socket->mute();
    }
}

void Network::silence(const Machine& machine) {
    for (const auto& [number, socket] : sockets_) {
        if (&socket->machine() == &machine) socket->on_reset();
    }
}

Socket& Network::open_socket(Program& owner) {
    auto& socket = descriptors_.open<Socket>(owner, scheduler_, *this);
    sockets_.emplace(socket.number(), &socket);
    return socket;
}

void Network::forget(const Socket& socket) {
    sockets_.erase(socket.number());
}

std::uint16_t Network::choose_port(Machine& machine) {
    do {
        machine.last_port = std::max(kFirstEphemeralPort, static_cast<std::uint16_t>(machine.last_port + 1));
    } while (!listeners(machine, {0, machine.last_port}).empty());
    return machine.last_port;
}

std::vector<Socket*> Network::listeners(const Machine& machine, Address address) const {
    std::vector<Socket*> found;
    for (const auto& [number, socket] : sockets_) {
        if (!socket->is_listening() || &socket->machine() != &machine) continue;
        const auto bound = socket->local();
        if (bound.port == address.port && (bound.ip == address.ip || bound.ip == 0 || address.ip == 0))
            found.push_back(socket);
    }
    return found;
}

const Socket* Network::connection(const Machine& machine, Address local, Address remote) const {
    for (const auto& [number, socket] : sockets_) {
        const bool has_ends = socket->local() == local && socket->remote() == remote;
        if (has_ends && socket->is_connected() && &socket->machine() == &machine) return socket;
    }
    return nullptr;
}

const Network::Opener* Network::opener(Address client) const {
    const auto found = openers_.find(client);
    return found == openers_.end() ? nullptr : &found->second;
}

}  // namespace penumbra::sim::kernel
