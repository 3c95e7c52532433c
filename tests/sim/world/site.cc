#include "sim/world/site.h"

#include <stdexcept>

#include <fmt/format.h>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

std::size_t spares_of(const Features& features) {
    return features.has(Feature::replicas) && features.has(Feature::spare_nodes) ? 2 : 0;
}

std::vector<Host> add_hosts(routing::Side side, std::size_t count) {
    std::vector<Host> hosts;
    for (std::size_t node = 1; node <= count; ++node) {
        hosts.push_back(Host::add(fmt::format("{}{}", routing::to_string(side), node),
                                  fmt::format("10.0.{}.{}", side == routing::Side::source ? 1 : 2, node)));
    }
    return hosts;
}

ClusterOptions options_of(routing::Side side, const Features& features, const std::vector<Host>& hosts,
                          std::uint64_t seed) {
    const bool is_4_1 = (side == routing::Side::source) != features.has(Feature::from_5_0);
    ClusterOptions options;
    options.name = routing::to_string(side);
    options.release = is_4_1 ? Release::v4_1 : Release::v5_0;
    options.seed = seed;
    options.tokens_per_node = 2;
    options.has_passwords = features.has(Feature::logins) &&
                            !features.has(side == routing::Side::source ? Feature::open_source : Feature::open_target);
    options.spare_nodes = spares_of(features);
    if (side == routing::Side::target && features.has(Feature::renamed_keyspaces))
        options.own_names = {{"shop", "ref"}, {"ref", "reference_data"}, {kDecoyKeyspace, "shop"}};
    for (const auto& host : hosts) options.nodes.push_back(Endpoint::parse(host.address(), 9042).value());
    for (const auto& host : features.has(Feature::routes) ? hosts : std::vector<Host>())
        options.advertised.push_back(Endpoint::parse("10.9" + host.address().substr(4), 9042).value());
    return options;
}

}  // namespace

Site::Site(routing::Side side, const Features& features, std::uint64_t seed)
    : hosts_(add_hosts(side, features.has(Feature::replicas) ? 3 + spares_of(features) : 1)),
      cluster_(options_of(side, features, hosts_, seed)),
      nodes_(hosts_.size()) {
    start();
}

std::string Site::contact_points() const {
    std::vector<std::string> points;
    for (const auto& node : cluster_.options().nodes) points.push_back(to_string(node));
    points.resize(points.size() - cluster_.options().spare_nodes);
    return fmt::to_string(fmt::join(points, ","));
}

std::string Site::routes() const {
    const auto& options = cluster_.options();
    std::vector<std::string> entries;
    entries.reserve(options.nodes.size());
    for (std::size_t node = 0; node < options.nodes.size(); ++node)
        entries.push_back(fmt::format("{}={}", options.advertised_by(node).host(), to_string(options.nodes[node])));
    return fmt::to_string(fmt::join(entries, ","));
}

std::vector<Endpoint> Site::responsive_nodes() const {
    std::vector<Endpoint> endpoints;
    for (const auto node : members()) {
        if (nodes_[node] && !frozen_.contains(node)) endpoints.push_back(cluster_.options().nodes[node]);
    }
    return endpoints;
}

std::vector<std::size_t> Site::members() const {
    std::vector<std::size_t> members;
    for (std::size_t node = 0; node < nodes_.size(); ++node) {
        if (cluster_.is_member(node)) members.push_back(node);
    }
    return members;
}

void Site::start() {
    for (const auto node : std::exchange(frozen_, {})) {
        if (nodes_[node]) nodes_[node]->thaw();
    }
    for (const auto node : members()) {
        if (nodes_[node] || is_abandoned_) continue;
        started_at_ = elapsed();
        nodes_[node] = Process::spawn(hosts_[node], "cassandra", [this, node] { return cluster_.serve(node); });
    }
}

void Site::kill(std::size_t node) {
    if (const auto process = std::exchange(nodes_[node], std::nullopt)) process->kill();
    cluster_.mark_down(node);
    kills_.insert(elapsed());
}

void Site::freeze(std::size_t node) {
    frozen_.insert(node);
    nodes_[node].value().freeze();
}

void Site::freeze_all() {
    for (const auto node : members()) freeze(node);
}

void Site::kill_all() {
    for (std::size_t node = 0; node < nodes_.size(); ++node) kill(node);
}

void Site::abandon() {
    kill_all();
    is_abandoned_ = true;
}

void Site::execute(const std::string& cql) {
    if (const auto refusal = try_execute(cql)) throw std::logic_error(fmt::format("{}: {}", cql, *refusal));
}

std::optional<std::string> Site::try_execute(const std::string& cql) {
    const auto done = cluster_.execute(cql);
    if (done) return std::nullopt;
    if (done.error().code != Errc::server) throw std::logic_error(fmt::format("{}: {}", cql, done.error().what));
    return done.error().what;
}

}  // namespace penumbra::sim::rounds
