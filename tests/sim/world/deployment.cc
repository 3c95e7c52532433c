#include "sim/world/deployment.h"

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <thread>

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include "http/client.h"

/// src/app/main.cc, compiled under another name.
int penumbra_main(int argc, char** argv);

namespace penumbra::sim::rounds {

namespace {

constexpr const char* kToken = "the-operators-token";
constexpr Seconds kLongestStart{45};

std::string tokens_file() {
    return Host::current().directory() / "tokens.yaml";
}

std::string password_file(routing::Side side) {
    return Host::current().directory() / fmt::format("{}.password", to_string(side));
}

std::string live_config_file() {
    return Host::current().directory() / "live-config.yaml";
}

std::string admin_of(const Deployment::Proxy& proxy) {
    return proxy.host.address() + ":8080";
}

std::optional<std::string> fetch(const Deployment::Proxy& proxy, const std::string& path) {
    http::Client client({.addresses = {Endpoint::parse(admin_of(proxy)).value()}});
    auto response = client.send({"GET", path, {{"Authorization", fmt::format("Bearer {}", kToken)}}},
                                Deadline::in(Clock::system(), Seconds(10)));
    if (!response || response.value().status != 200) return std::nullopt;
    return std::move(response.value().body);
}

void await_start(const Deployment::Proxy& proxy, Deadline by) {
    for (Millis pause(20); proxy.is_running() && !by.passed(Clock::system().now()) && !fetch(proxy, "/livez");) {
        std::this_thread::sleep_for(pause);
        pause = std::min(2 * pause, Millis(1000));
    }
}

}  // namespace

Process spawn_penumbra(Host host, std::string name, Words words) {
    words.insert(words.begin(), "penumbra");
    return Process::spawn(host, std::move(name), [words = std::move(words)]() mutable {
        std::vector<char*> argv;
        argv.reserve(words.size());
        for (auto& word : words) argv.push_back(word.data());
        return penumbra_main(static_cast<int>(argv.size()), argv.data());
    });
}

Deployment::Deployment(const Features& features, Words flags)
    : flags_(std::move(flags)),
      etcd_(Host::add("etcd", "10.0.3.1")),
      worker_{Host::add("worker", "10.0.0.9")},
      is_in_etcd_(features.has(Feature::fleet) || features.has(Feature::etcd_state)),
      has_live_config_(features.has(Feature::live_config)) {
    for (int number = 1; number <= (features.has(Feature::fleet) ? 3 : 1); ++number)
        proxies_.push_back({Host::add(fmt::format("proxy{}", number), fmt::format("10.0.0.{}", number))});
    std::ofstream(tokens_file()) << fmt::format("operator: {{role: operator, token: {}}}\n", kToken);
    ::setenv("PENUMBRA_TOKEN", kToken, 1);  // NOLINT(concurrency-mt-unsafe): the simulation has one real thread
    etcd_.start();
    if (has_live_config_) flags_.insert(flags_.end(), {"--live-config", live_config_file()});
    change_live_config(Dice(0));
    if (!features.has(Feature::logins)) return;
    for (const auto side : routing::kSides) {
        set_password(side, kFirstPassword);
        flags_.insert(flags_.end(), {fmt::format("--{}-user", to_string(side)), kOwnUser,
                                     fmt::format("--{}-password-file", to_string(side)), password_file(side)});
    }
}

void Deployment::set_password(routing::Side side, const std::string& password) {
    std::ofstream(password_file(side)) << password;
    if (has_live_config_) return;
    for (const auto& proxy : proxies_) {
        if (proxy.is_running()) proxy.process->signal(SIGHUP);
    }
    if (worker_.is_running()) worker_.process->signal(SIGHUP);
}

void Deployment::change_live_config(Dice dice) const {
    if (!has_live_config_) return;
    std::ofstream file(live_config_file());
    file << "copy.parallelism: " << dice.pick({"0", "1", "7"}) << '\n';
    if (dice.percent(50)) file << "copy.rows-per-second: 5000\n";
    if (dice.percent(50)) file << "background.allowed-p99: 1s\n";
}

std::vector<Endpoint> Deployment::contact_points() const {
    std::vector<Endpoint> points;
    points.reserve(proxies_.size());
    for (const auto& proxy : proxies_) points.push_back(contact_point_of(proxy));
    return points;
}

Endpoint Deployment::contact_point_of(const Proxy& proxy) {
    return Endpoint::parse(proxy.host.address(), 9042).value();
}

Deployment::Proxy& Deployment::second() {
    if (!second_) second_ = Proxy{Host::add("second-proxy", "10.0.4.1")};
    return *second_;
}

Words Deployment::state_flags(const Proxy& proxy) const {
    if (is_in_etcd_ && !is_second(proxy)) return {"--state", etcd_place(), "--data", directory_of(proxy)};
    return {"--state", directory_of(proxy)};
}

void Deployment::launch(Proxy& proxy, const Words& more_flags) {
    const auto& address = proxy.host.address();
    Words words{"serve", "--listen", address + ":9042", "--admin", admin_of(proxy), "--admin-tokens", tokens_file()};
    if (is_fleet() && !is_second(proxy))
        words.insert(words.end(), {"--fleet-address", address, "--proxies", "10.0.0.1,10.0.0.2,10.0.0.3"});
    if (&proxy == &worker_) words.insert(words.end(), {"--worker", "true"});
    for (const auto& part : {state_flags(proxy), flags_, more_flags})
        words.insert(words.end(), part.begin(), part.end());
    proxy.process = spawn_penumbra(proxy.host, proxy.host.name(), std::move(words));
    proxy.is_wanted = true;
}

void Deployment::start(Proxy& proxy) {
    launch(proxy);
    await_start(proxy, Deadline::in(Clock::system(), kLongestStart));
}

void Deployment::start_all() {
    for (auto& proxy : proxies_) {
        if (!proxy.is_running()) launch(proxy);
    }
    const auto by = Deadline::in(Clock::system(), kLongestStart);
    for (const auto& proxy : proxies_) await_start(proxy, by);
}

bool Deployment::stop(Proxy& proxy) {
    proxy.is_wanted = false;
    proxy.process->signal(SIGTERM);
    return proxy.process->wait(Seconds(16)).has_value();  // stop-timeout, and the five seconds that the manual adds
}

void Deployment::kill(Proxy& proxy) {
    proxy.is_wanted = false;
    proxy.process->kill();
}

std::vector<std::string> Deployment::supervise() {
    std::vector<std::string> exits;
    for (auto& proxy : proxies_) {
        if (!proxy.is_wanted || proxy.is_running()) continue;
        exits.push_back(fmt::format("{} {}: {}", proxy.host.name(), to_string(*proxy.process->exit_status()),
                                    tail_of(proxy.process->errors(), 1)));
        launch(proxy);
    }
    return exits;
}

const Deployment::Proxy* Deployment::find_running() const {
    for (std::size_t step = 0; step < proxies_.size(); ++step) {
        const auto& proxy = proxies_[(preferred_ + step) % proxies_.size()];
        if (proxy.is_running()) return &proxy;
    }
    return nullptr;
}

CommandResult Deployment::run(Words words, Nanos patience, const Proxy* proxy) {
    const auto* const running = proxy ? proxy : find_running();
    const bool reads_files = words.front() == "state" || std::ranges::count(words, "--state") > 0;
    if (!reads_files) words.insert(words.end(), {"--admin", admin_of(running ? *running : proxies_[0])});
    const auto process = spawn_penumbra(Host::current(), "command", std::move(words));
    const auto ended = process.wait(patience);
    process.kill();
    return {ended ? std::optional(ended->code) : std::nullopt, process.output(), process.errors()};
}

std::optional<std::string> Deployment::get_text(const std::string& path) {
    const auto* const running = find_running();
    return running ? fetch(*running, path) : std::nullopt;
}

std::optional<boost::json::value> Deployment::get(const std::string& path) {
    const auto body = get_text(path);
    if (!body) return std::nullopt;
    return boost::json::parse(*body);
}

std::string tail_of(std::string_view text, std::size_t count) {
    while (text.ends_with('\n')) text.remove_suffix(1);
    auto from = text.size();
    for (; count > 0 && from != std::string_view::npos && from > 0; --count) from = text.rfind('\n', from - 1);
    return std::string(from == std::string_view::npos ? text : text.substr(std::min(from + 1, text.size())));
}

}  // namespace penumbra::sim::rounds
