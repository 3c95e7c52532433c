#pragma once

#include <compare>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "sim/os/kernel/descriptor.h"
#include "sim/os/kernel/machine.h"

namespace penumbra::sim::kernel {

class Socket;

/// An IPv4 address and a port, in host byte order.
struct Address {
    std::uint32_t ip = 0;
    std::uint16_t port = 0;

    bool is_loopback() const { return ip >> 24 == 127; }
    auto operator<=>(const Address&) const = default;
};

/// One direction of the link between two machines.
struct Route {
    enum class State { open, cut, blackhole };
    /// What a packet does when it arrives.
    using Packet = std::function<void()>;

    Nanos delay = Micros(100);
    Nanos jitter = Micros(50);
    State state = State::open;
    std::vector<Packet> held;  ///< by a blackhole, in the order of arrival
};

/// Carries packets between machines, and knows their sockets.
class Network {
  public:
    struct Opener {
        Program* program;
        std::string thread;
    };

    Network(Scheduler& scheduler, DescriptorTable& descriptors, std::uint64_t seed)
        : scheduler_(scheduler), descriptors_(descriptors), random_(seed) {}

    void attach(Machine& machine) { machines_.emplace(machine.ip, &machine); }
    /// The machine that `from` reaches at this address, or null.
    Machine* machine_at(Address address, Machine& from) const;

    Route& route(const Machine& from, const Machine& to) { return routes_[{from.ip, to.ip}]; }
    void set_state(const Machine& from, const Machine& to, Route::State state);
    /// Returns the time of arrival, which is at least `not_before`.
    Time transmit(Route& route, Time not_before, Route::Packet packet);
    /// Resets both ends of each connection between the machines.
    void reset(const Machine& a, const Machine& b);
    /// Both ends of each connection between the machines send nothing any more.
    void mute(const Machine& a, const Machine& b);
    /// The sockets of the machine end without a packet to their peers.
    void silence(const Machine& machine);

    Socket& open_socket(Program& owner);
    void forget(const Socket& socket);
    std::uint16_t choose_port(Machine& machine);
    /// The sockets that listen on the machine for connections to `address`. Address 0 matches all.
    std::vector<Socket*> listeners(const Machine& machine, Address address) const;
    /// The machine's connected socket with these ends, or null.
    const Socket* connection(const Machine& machine, Address local, Address remote) const;

    void record_opener(Address client, const Thread& thread) { openers_[client] = {thread.program, thread.name}; }
    const Opener* opener(Address client) const;

    DescriptorTable& descriptors() { return descriptors_; }
    Random& random() { return random_; }

  private:
    Scheduler& scheduler_;
    DescriptorTable& descriptors_;
    Random random_;
    std::map<std::uint32_t, Machine*> machines_;
    std::map<std::pair<std::uint32_t, std::uint32_t>, Route> routes_;
    std::map<int, Socket*> sockets_;  // the open ones, by descriptor
    std::map<Address, Opener> openers_;
};

}  // namespace penumbra::sim::kernel
