#include "sim/fleet/testbed.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/os/network.h"

namespace penumbra::sim::incidents {

namespace {

using routing::Phase;
using routing::Side;

/// Leaves an incident after its first violation.
struct Violated {};

/// Covers fleet::kForgotten, a journal that is given up, and a verify.
constexpr Seconds kLongestRefusal{150};
/// The default of sim/os/network.h.
constexpr Micros kLinkDelay{100};

rounds::Features fleet_features() {
    return rounds::Features::parse({"fleet"}).value();
}

std::string names_of(const Testbed::Hosts& hosts) {
    std::vector<std::string_view> names;
    for (const auto host : hosts) names.push_back(host.name());
    return fmt::to_string(fmt::join(names, ", "));
}

}  // namespace

rounds::History Testbed::play(std::uint64_t seed, Start start, const std::function<void(Testbed&)>& disturb,
                              const SimulationOptions& options) {
    rounds::History history;
    const auto main = [&] {
        // Its threads use it until the simulation drops them, so it is never destroyed.
        auto& testbed = *new Testbed(seed, history);
        try {
            testbed.begin(start);
            disturb(testbed);
            testbed.recover();
        } catch (const Violated&) {
            return;  // The history has it.
        }
    };
    try {
        simulate(seed, main, options);
    } catch (const std::exception& error) {
        history.violate({"simulation_failed", error.what()});
    }
    return history;
}

Testbed::Testbed(std::uint64_t seed, rounds::History& history)
    : history_(history),
      dice_(seed),
      source_(Side::source, fleet_features(), dice_.next()),
      target_(Side::target, fleet_features(), dice_.next()),
      deployment_(fleet_features(), flags()),
      stored_(deployment_.etcd(), history),
      leases_(deployment_, stored_, history),
      traffic_(deployment_.contact_points(), history),
      checkers_({&source_, &target_}, stored_, leases_, traffic_, history) {}

rounds::Words Testbed::flags() {
    const auto seconds = [](Seconds duration) { return fmt::format("{}s", duration.count()); };
    rounds::Words flags;
    const auto set = [&flags](const char* name, std::string value) {
        flags.insert(flags.end(), {name, std::move(value)});
    };
    set("--source", source_.contact_points());
    set("--target", target_.contact_points());
    set("--tenant-column", "tenant_id");
    set("--accept-schema-loss", "*.*=tombstones");  // Some incidents send old timestamps.
    set("--request-timeout", seconds(rounds::kRequestTimeout));
    set("--shadow-timeout", seconds(rounds::kShadowTimeout));
    set("--hold-timeout", seconds(rounds::kHoldTimeout));
    set("--late-writes", seconds(rounds::kLateWrites));
    set("--verify.sample-period", "0s");  // A sample would stop the switch that shows the harm of a broken rule.
    set("--log-format", "text");
    set("--shards", dice_.pick({"1", "2"}));
    return flags;
}

void Testbed::begin(Start start) {
    for (const auto side : routing::kSides) {
        site(side).execute(
            "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}");
        site(side).execute(kRowsTable);
    }
    std::thread(&Leases::watch, &leases_).detach();
    deployment_.start_all();
    wait(rounds::kFleetStart);
    traffic_.start(dice_);
    insist({"migration", "create", kMovingTenant, "--tenant", kMovingTenant});
    if (start == Start::shadowed) {
        shadow_and_verify();
        if (dice_.percent(50)) advance();
    }
    wait(Seconds(1), Seconds(2));
}

void Testbed::shadow_and_verify() {
    insist({"run", kMovingTenant, "--until", "shadow_sync"});
    insist({"verify", kMovingTenant});
}

void Testbed::end_faults() {
    note("all faults end");
    etcd_server().set_faults({});
    etcd_server().store().set_full(false);
    for (const auto& proxy : deployment_.proxies()) {
        for (const auto host : {etcd(), source_.hosts().front(), target_.hosts().front()})
            network::open(proxy.host, host);
        for (const auto& peer : deployment_.proxies()) network::open(proxy.host, peer.host);
    }
    for (const auto& exit : deployment_.supervise()) history_.violate({"needless_exit", exit});
    deployment_.start_all();
}

void Testbed::recover() {
    end_faults();
    traffic_.set_paused(false);
    auto& probe = traffic_.add_row(kMovingTenant);
    for (const auto& proxy : deployment_.proxies()) {
        const auto serves = [&] { return stored_.is_member(proxy.host) && probe.read(number_of(proxy)); };
        await(proxy.host.name() + " serves", Seconds(30), serves, Millis(250));
    }
    if (stored_.phase() < Phase::shadow_sync) shadow_and_verify();
    advance();
    traffic_.set_paused(true);
    for (auto& row : traffic_.rows())
        await(row.name() + " is read", Seconds(30), [&] { return row.read(dice_.below(3)); }, Millis(250));
    for (const auto& process : Process::all()) {
        if (const auto status = process.exit_status(); status && status->kind == ExitStatus::Kind::crashed)
            history_.violate({"crash", fmt::format("{}: {}", process.name(), rounds::tail_of(process.errors(), 3))});
    }
}

Testbed::Proxy* Testbed::find_leader() {
    for (auto& proxy : deployment_.proxies()) {
        if (proxy.is_running() && stored_.last_term_of(proxy.host) == stored_.record().term) return &proxy;
    }
    return nullptr;
}

Testbed::Roles Testbed::roles() {
    await("a proxy leads", Seconds(15), [this] { return find_leader() && leases_.was_seen(stored_.record().term); });
    auto& proxies = deployment_.proxies();
    const auto leader = number_of(*find_leader());
    const auto step = 1 + dice_.below(2);
    return {proxies[leader], proxies[(leader + step) % 3], proxies[(leader + 2 * step) % 3]};
}

void Testbed::cut(Host host, const Hosts& from) {
    note(fmt::format("{} is cut off from {}", host.name(), names_of(from)));
    for (const auto peer : from) network::cut(host, peer);
}

void Testbed::open(Host host, const Hosts& to) {
    note(fmt::format("{} reaches {} again", host.name(), names_of(to)));
    for (const auto peer : to) network::open(host, peer);
}

void Testbed::isolate(const Proxy& proxy) {
    Hosts others{etcd()};
    for (const auto& peer : deployment_.proxies()) {
        if (&peer != &proxy) others.push_back(peer.host);
    }
    cut(proxy.host, others);
}

void Testbed::send_slowly(Host from, const Hosts& to, Nanos delay, std::function<void()> send) {
    note(fmt::format("the next packets from {} to {} take {} ms", from.name(), names_of(to), delay / Millis(1)));
    for (const auto peer : to) network::set_delay_one_way(from, peer, delay);
    std::thread(std::move(send)).detach();
    wait(Millis(10));
    for (const auto peer : to) network::set_delay_one_way(from, peer, kLinkDelay);
}

void Testbed::kill(Proxy& proxy) {
    note(proxy.host.name() + " is killed");
    deployment_.kill(proxy);
}

void Testbed::terminate(Proxy& proxy) {
    note(proxy.host.name() + " gets SIGTERM");
    await(proxy.host.name() + " exits", Nanos(0), [&] { return deployment_.stop(proxy); });
}

void Testbed::restart(Proxy& proxy) {
    note(proxy.host.name() + " starts");
    deployment_.launch(proxy);
}

bool Testbed::command(const rounds::Words& words, Nanos patience) {
    if (const auto* const leader = find_leader()) deployment_.prefer(number_of(*leader));
    const auto result = deployment_.run(words, patience);
    const auto said = rounds::abbreviated(rounds::one_line(result.errors.empty() ? result.output : result.errors), 160);
    note(fmt::format("$ penumbra {}{}", fmt::join(words, " "), result.succeeded() ? "" : "    # failed: " + said));
    return result.succeeded();
}

void Testbed::insist(const rounds::Words& words) {
    await("the command succeeds", kLongestRefusal, [&] { return command(words); }, Seconds(1));
}

bool Testbed::try_to_advance(Nanos patience) {
    if (stored_.phase() == Phase::target_primary) return command({"reverse", kMovingTenant}, patience);
    const auto* const to = stored_.phase() == Phase::source_only ? "shadow_async" : "target_primary";
    return command({"switch", kMovingTenant, "--to", to}, patience);
}

void Testbed::advance() {
    const auto from = stored_.phase();
    await(
        "the phase changes", kLongestRefusal, [&] { return stored_.phase() != from || try_to_advance(); }, Seconds(1));
}

void Testbed::wait(Nanos duration) {
    const auto end = elapsed() + duration;
    while (!history_.violation() && elapsed() < end)
        std::this_thread::sleep_for(std::min<Nanos>(end - elapsed(), Seconds(1)));
    if (history_.violation()) throw Violated();
}

void Testbed::await(const std::string& what, Nanos within, const std::function<bool()>& condition, Nanos pace) {
    for (const auto end = elapsed() + within; !condition(); wait(pace)) {
        if (elapsed() >= end) history_.violate({"stuck", "waited in vain until " + what});
    }
}

}  // namespace penumbra::sim::incidents
