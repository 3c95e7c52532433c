// Faults of a proxy, of its disk, of a fleet's links, and of etcd.

#include <thread>

#include <fmt/format.h>

#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using Proxy = Deployment::Proxy;

/// Mostly the leader, since the followers hold little.
Proxy& pick_proxy(World& world, Dice& dice) {
    auto& proxies = world.deployment.proxies();
    auto& any = dice.pick(proxies);
    const bool wants_leader = dice.percent(70);
    for (auto& proxy : proxies) {
        if (wants_leader && proxy.host.address() == world.view.leader) return proxy;
    }
    return any;
}

/// A fleet goes on without the proxy for some steps. A single proxy returns after this one.
void begin_absence(World& world, Dice& dice, Proxy& proxy, const char* what, bool stalls) {
    world.history.note(fmt::format("{} {}", proxy.host.name(), what));
    const auto restart = [&world, &proxy, down_since = elapsed()] {
        world.history.note(proxy.host.name() + " starts");
        world.proxy_restarted_at = elapsed();
        if (!world.deployment.is_fleet()) {
            for (auto* partition : world.application.tables.partitions()) partition->postpone_expiries(down_since);
        }
        world.deployment.start_all();
    };
    const auto steps = dice.between(0, 4);
    world.disturbances.begin({"penumbra", world.deployment.is_fleet() ? steps : 0, restart, stalls});
}

void terminate(World& world, Dice& dice, Proxy& proxy) {
    // A write that has timed out may be applied after the stop.
    if (!world.disturbances.was_calm_since(elapsed())) world.explain_differences();
    begin_absence(world, dice, proxy, "gets SIGTERM", false);
    if (!world.deployment.stop(proxy)) world.history.violate({"slow_stop", "the proxy still runs 16 s after SIGTERM"});
}

void kill(World& world, Dice& dice, Proxy& proxy) {
    begin_absence(world, dice, proxy, "is killed", false);
    world.explain_differences();
    world.deployment.kill(proxy);
}

void lose_power(World& world, Dice& dice, Proxy& proxy) {
    begin_absence(world, dice, proxy, "loses power", true);
    world.explain_differences();
    proxy.is_wanted = false;
    proxy.host.power_loss();
    world.has_rebooted_proxy = true;
}

void lose_disk(World& world, Dice& dice, Proxy& proxy) {
    begin_absence(world, dice, proxy, "loses its disk", true);
    proxy.is_wanted = false;
    proxy.host.lose_disk();
    world.has_lost_disk = true;
    world.explain_differences();
    world.allow_scans();
    world.only_copies.clear();  // The undo log is lost, too.
}

/// Holds for up to `longest`, within the step.
void stall(World& world, Dice& dice, const std::string& what, Nanos longest, const std::function<void()>& end) {
    const auto duration = dice.between(Millis(100), longest);
    world.history.note(fmt::format("{} for {} ms", what, duration / Millis(1)));
    world.disturbances.begin({"penumbra", 0, [] {}, true});
    std::this_thread::sleep_for(duration);
    end();
}

void freeze(World& world, Dice& dice, Proxy& proxy) {
    if (world.deployment.is_fleet()) world.explain_differences();  // The others take it for dead.
    proxy.process->freeze();
    const auto began = elapsed();
    stall(world, dice, proxy.host.name() + " is frozen", Seconds(20), [&proxy] { proxy.process->thaw(); });
    if (elapsed() - began > kShadowTimeout) world.thawed_at = elapsed();
}

void stall_disk(World& world, Dice& dice, Proxy& proxy) {
    proxy.host.stall_disk();
    stall(world, dice, "the disk of " + proxy.host.name() + " stalls", Seconds(10),
          [&proxy] { proxy.host.resume_disk(); });
}

void isolate(World& world, Dice& dice, Proxy& proxy) {
    std::vector<Host> others;
    for (const auto& other : world.deployment.proxies()) {
        if (&other != &proxy) others.push_back(other.host);
    }
    const bool loses_etcd = dice.percent(60);
    if (loses_etcd) others.push_back(world.deployment.etcd().host());
    world.history.note(
        fmt::format("{} is cut off from the other proxies{}", proxy.host.name(), loses_etcd ? " and etcd" : ""));
    world.explain_differences();
    for (const auto other : others) network::blackhole(proxy.host, other);
    const auto reconnect = [&world, host = proxy.host, others] {
        world.history.note(host.name() + " is connected again");
        for (const auto other : others) network::open(host, other);
    };
    world.disturbances.begin({"penumbra", dice.between(0, 3), reconnect});
    std::this_thread::sleep_for(dice.between(Millis(100), Seconds(8)));
}

/// No fault of a worker excuses an error of the application.
void start_or_disturb_worker(World& world, Dice& dice) {
    auto& deployment = world.deployment;
    auto& worker = deployment.worker();
    if (!worker.is_running()) {
        world.history.note("a worker starts");
        deployment.launch(worker);
        return std::this_thread::sleep_for(Seconds(3));
    }
    const auto duration = dice.between(Millis(100), Seconds(12));
    const auto fault = dice.between(0, 3);
    if (fault == 0) {
        world.history.note("the worker is killed");
        deployment.kill(worker);
    } else if (fault == 1) {
        world.history.note("the worker gets SIGTERM");
        if (!deployment.stop(worker)) world.history.violate({"slow_stop", "the worker still runs 16 s after SIGTERM"});
    } else if (fault == 2) {
        world.history.note(fmt::format("the worker is frozen for {} ms", duration / Millis(1)));
        worker.process->freeze();
        std::this_thread::sleep_for(duration);
        worker.process->thaw();
    } else {
        world.history.note(fmt::format("the worker is cut off from the proxies for {} ms", duration / Millis(1)));
        for (const auto& proxy : deployment.proxies()) network::blackhole(worker.host, proxy.host);
        std::this_thread::sleep_for(duration);
        for (const auto& proxy : deployment.proxies()) network::open(worker.host, proxy.host);
    }
}

void kill_etcd(World& world, Dice& dice) {
    world.history.note("etcd is killed");
    world.deployment.etcd().process().kill();
    const auto restart = [&world] {
        world.history.note("etcd starts");
        world.deployment.etcd().start();
        world.etcd_restarted_at = elapsed();
    };
    world.disturbances.begin({"etcd", dice.between(0, 3), restart});
}

void make_etcd_flaky(World& world, Dice& dice) {
    using Kind = EtcdFault::Kind;
    world.history.note("etcd fails some requests");
    world.deployment.etcd().set_faults([own = Dice(dice.next())](std::string_view, std::string_view) mutable {
        if (!own.percent(20)) return EtcdFault{};
        return EtcdFault{own.pick({Kind::refused, Kind::answer_lost, Kind::failed_after, Kind::applied_late}),
                         own.between(Millis(1), Seconds(3))};
    });
    const auto end = [&world] {
        world.history.note("etcd is healthy");
        world.deployment.etcd().set_faults({});
    };
    world.disturbances.begin({"etcd", dice.between(1, 3), end});
}

/// The fault begins at a random point among the application's requests.
Step fault(std::string_view name, int percent, int weight, void (*begin)(World&, Dice&, Proxy&),
           bool needs_fleet = false) {
    const auto is_possible = [needs_fleet](World& world) {
        return !world.disturbances.has_fault("penumbra") && (!needs_fleet || world.deployment.is_fleet());
    };
    const auto run = [begin](World& world, Dice& dice) {
        auto& proxy = pick_proxy(world, dice);
        std::this_thread::sleep_for(dice.between(Millis(0), Millis(30)));
        if (proxy.is_running()) begin(world, dice, proxy);
    };
    return {name, percent, weight, is_possible, run};
}

}  // namespace

Steps proxy_faults() {
    const auto uses_etcd = [](World& world) {
        return world.deployment.is_in_etcd() && !world.disturbances.has_fault("etcd");
    };
    return {
        fault("proxy_restart", 30, 6, terminate),
        fault("proxy_killed", 35, 8, kill),
        fault("proxy_power_loss", 20, 6, lose_power),
        fault("proxy_frozen", 20, 5, freeze),
        fault("disk_stall", 15, 5, stall_disk),
        fault("proxy_disk_lost", 30, 6, lose_disk, true),
        fault("proxy_isolated", 40, 8, isolate, true),
        {"worker", 60, 12, [](World& world) { return world.deployment.is_fleet(); }, start_or_disturb_worker},
        {"etcd_killed", 30, 5, uses_etcd, kill_etcd},
        {"etcd_flaky", 30, 5, uses_etcd, make_etcd_flaky},
    };
}

}  // namespace penumbra::sim::rounds
