#pragma once

#include <functional>
#include <string>
#include <vector>

#include "sim/fleet/cluster_checkers.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::incidents {

/// The phase of the migration when an incident begins.
enum class Start : std::uint8_t {
    still,     ///< source_only
    shadowed,  ///< shadow_sync or target_primary, by the seed
};

/// A fleet of three with one migration, traffic through every proxy, and the checkers. Every function that waits ends
/// the simulation once a checker has reported a violation.
class Testbed {
  public:
    using Proxy = rounds::Deployment::Proxy;
    using Hosts = std::vector<Host>;

    /// Runs one simulation: starts the fleet, calls `disturb`, ends all faults and checks that the fleet recovers. Call
    /// it once in a process, since simulations would share the program's static variables.
    static rounds::History play(std::uint64_t seed, Start start, const std::function<void(Testbed&)>& disturb,
                                const SimulationOptions& options = {});

    rounds::Dice& dice() { return dice_; }
    Traffic& traffic() { return traffic_; }
    StoredFleet& stored() { return stored_; }
    EtcdServer& etcd_server() { return deployment_.etcd(); }
    Host etcd() { return etcd_server().host(); }
    rounds::Site& primary() { return site(primary_of(stored_.phase())); }
    rounds::Site& shadow() { return site(other(primary_of(stored_.phase()))); }

    struct Roles {
        Proxy& leader;
        Proxy& follower;
        Proxy& other;
    };
    /// Waits until the record's leader runs and has had the lease. The seed orders the followers.
    Roles roles();
    std::size_t number_of(const Proxy& proxy) {
        return static_cast<std::size_t>(&proxy - deployment_.proxies().data());
    }

    // Faults.
    void cut(Host host, const Hosts& from);
    void open(Host host, const Hosts& to);
    /// Cuts the proxy off from the other proxies and from etcd. It still reaches its clients and the clusters.
    void isolate(const Proxy& proxy);
    /// Starts `send` on a thread. What `from` sends to `to` in the next 10 ms arrives after `delay`.
    void send_slowly(Host from, const Hosts& to, Nanos delay, std::function<void()> send);
    void kill(Proxy& proxy);
    void terminate(Proxy& proxy);
    /// Returns at once.
    void restart(Proxy& proxy);
    void note(std::string line) { history_.note(std::move(line)); }

    // The operator, who turns to the record's leader.
    bool command(const rounds::Words& words, Nanos patience = Seconds(40));
    std::optional<boost::json::value> get(const std::string& path) { return deployment_.get(path); }
    /// Orders the next step once: a still migration begins to move, and a shadowed one changes its primary.
    bool try_to_advance(Nanos patience = Seconds(40));
    /// Repeats that order until it succeeds.
    void advance();

    void wait(Nanos duration);
    /// Waits for a time between the two, by the seed.
    void wait(Nanos least, Nanos most) { wait(dice_.between(least, most)); }
    /// Reports `stuck` unless the condition becomes true in time.
    void await(const std::string& what, Nanos within, const std::function<bool()>& condition, Nanos pace = Millis(20));

  private:
    Testbed(std::uint64_t seed, rounds::History& history);

    rounds::Site& site(routing::Side side) { return side == routing::Side::source ? source_ : target_; }
    rounds::Words flags();
    void begin(Start start);
    void insist(const rounds::Words& words);
    void shadow_and_verify();
    void end_faults();
    void recover();
    Proxy* find_leader();

    rounds::History& history_;
    rounds::Dice dice_;
    rounds::Site source_;
    rounds::Site target_;
    rounds::Deployment deployment_;
    StoredFleet stored_;
    Leases leases_;
    Traffic traffic_;
    ClusterCheckers checkers_;
};

}  // namespace penumbra::sim::incidents
