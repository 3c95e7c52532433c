#pragma once

#include <optional>
#include <string>
#include <vector>

#include <boost/json/value.hpp>

#include "routing/phase.h"
#include "runtime/endpoint.h"
#include "sim/etcd/server.h"
#include "sim/os/process.h"
#include "sim/world/features.h"

namespace penumbra::sim::rounds {

using Words = std::vector<std::string>;

/// The settings that the checkers and the faults depend on.
inline constexpr Seconds kRequestTimeout{4};
inline constexpr Seconds kShadowTimeout{1};
inline constexpr Seconds kHoldTimeout{2};
inline constexpr Seconds kLateWrites{5};
inline constexpr Seconds kFailoverAfter{5};
/// A new fleet moves no tenant for 15 s.
inline constexpr Seconds kFleetStart{16};

inline Seconds sample_period(const Features& features) {
    if (!features.has(Feature::tuning)) return Seconds(20);  // the default
    return Seconds(features.has(Feature::concurrent_clients) ? 3 : 30);
}

/// Penumbra's own user on both clusters, with Feature::logins.
inline const std::string kOwnUser = "penumbra";
inline const std::string kFirstPassword = "first-password";

struct CommandResult {
    std::optional<int> status;  ///< empty: the operator interrupted the command
    std::string output;
    std::string errors;

    bool succeeded() const { return status == 0; }
};

/// Runs `penumbra WORDS` on the host.
Process spawn_penumbra(Host host, std::string name, Words words);

/// Penumbra as an operator installs it: one proxy or three, and an etcd. Every process runs the program's own main().
class Deployment {
  public:
    struct Proxy {
        Host host;
        std::optional<Process> process = {};
        bool is_wanted = false;  ///< supervise() starts it again if it has exited

        bool is_running() const { return process && !process->exit_status(); }
    };

    /// `flags` are those of `penumbra serve`, without its own addresses and its state.
    Deployment(const Features& features, Words flags);

    std::vector<Proxy>& proxies() { return proxies_; }
    bool is_fleet() const { return proxies_.size() > 1; }
    /// A process with --worker. Only steps start it.
    Proxy& worker() { return worker_; }
    /// A single proxy on another host, with a state directory of its own. Only steps start it.
    Proxy& second();
    EtcdServer& etcd() { return etcd_; }
    std::vector<Endpoint> contact_points() const;
    static Endpoint contact_point_of(const Proxy& proxy);

    bool is_in_etcd() const { return is_in_etcd_; }
    void set_in_etcd(bool is_in_etcd) { is_in_etcd_ = is_in_etcd; }
    std::string etcd_place() const { return etcd_.url("shop"); }
    static std::string directory_of(const Proxy& proxy) { return proxy.host.directory() / "penumbra"; }
    /// --state, and --data if the state is in etcd.
    Words state_flags(const Proxy& proxy) const;

    /// Writes the password of Penumbra's own user into its file. The processes get SIGHUP, unless they watch it.
    void set_password(routing::Side side, const std::string& password);
    /// With Feature::live_config, writes settings that must not change any response.
    void change_live_config(Dice dice) const;

    /// Returns at once.
    void launch(Proxy& proxy, const Words& more_flags = {});
    /// Launches the proxy, and waits until it serves or has exited.
    void start(Proxy& proxy);
    /// Starts every proxy that does not run, and waits until each serves or has exited.
    void start_all();
    /// SIGTERM. False if the process does not exit in time.
    bool stop(Proxy& proxy);
    void kill(Proxy& proxy);
    /// Starts the proxies that have exited by themselves, as a service manager does. Returns what they said last.
    std::vector<std::string> supervise();

    /// Runs `penumbra WORDS` on the operator's host.
    /// The command goes to `proxy`, or else to one of the deployment that runs.
    CommandResult run(Words words, Nanos patience, const Proxy* proxy = nullptr);
    /// Empty unless the admin API answers with 200.
    std::optional<std::string> get_text(const std::string& path);
    std::optional<boost::json::value> get(const std::string& path);
    /// The operator turns to this proxy first.
    void prefer(std::size_t proxy) { preferred_ = proxy; }

  private:
    const Proxy* find_running() const;
    bool is_second(const Proxy& proxy) const { return second_ && &proxy == &*second_; }

    Words flags_;
    std::vector<Proxy> proxies_;
    EtcdServer etcd_;
    Proxy worker_;
    std::optional<Proxy> second_;
    bool is_in_etcd_;
    bool has_live_config_;
    std::size_t preferred_ = 0;
};

/// The last `count` lines.
std::string tail_of(std::string_view text, std::size_t count);

}  // namespace penumbra::sim::rounds
