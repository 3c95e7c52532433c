#include "cluster/dialer.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/refused_services.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

std::string dialled_address(const Node& node) {
    return node.route ? to_string(node.route->address) : to_string(node.endpoint);
}

/// Whether one of the nodes is dialled as `node` is.
bool has_way_to(const std::vector<Node>& nodes, const Node& node) {
    const auto server_name = [](const Node& one) { return one.route ? one.route->server_name : std::string(); };
    return std::ranges::any_of(nodes, [&](const Node& one) {
        return dialled_address(one) == dialled_address(node) && server_name(one) == server_name(node);
    });
}

}  // namespace

bool is_lasting(const Error& error) {
    switch (error.code) {
        case Errc::invalid_argument:
        case Errc::unsupported:
        case Errc::conflict:
            return true;
        case Errc::server:
            return error.detail == static_cast<int>(cql::ErrorCode::bad_credentials) ||
                   error.detail == static_cast<int>(cql::ErrorCode::unauthorized);
        default:
            return false;
    }
}

Task<Result<std::vector<Node>>> Dialer::contacts() {
    if (auto find_gateway = options_.routes.find_gateway)
        co_return co_await resolver_.worker().run(std::move(find_gateway));
    std::vector<Node> found;
    std::optional<Error> failed;
    for (const auto& contact : options_.contact_points) {
        CO_TRY(check_service(contact.host));
        auto look_up = [contact] { return resolve(contact); };
        auto resolved = co_await resolver_.worker().run(std::move(look_up));
        if (resolved) {
            // Nodes that we know by name are verified by it, those that the cluster tells us of by their address.
            if (options_.pool.tls) options_.pool.tls->known_as(contact.host, resolved.value());
            for (const auto& address : resolved.value()) found.emplace_back().endpoint = address;
        } else {
            failed = resolved.error();
        }
    }
    if (found.empty() && failed) co_return fail(std::move(*failed));
    co_return found;
}

/// Several contact points asked at once: the first that answers is taken.
struct Dialer::Race {
    OneShot<Unit> over;
    std::unique_ptr<Connection> winner;
    std::size_t left = 0;
    bool has_choice = false;
    bool decided = false;
    std::vector<std::string> failures;  ///< one each, as they came
    std::optional<Error> lasting;
    TopologyPtr member_of;
    SteadyTime next_login_at;  ///< one node at a time checks the password, unless it takes this long
    Notifier login_ended;
};

Task<void> Dialer::race(Dialer* self, std::shared_ptr<Race> race, Node to) {
    constexpr Nanos kLoginTurn = Seconds(3);
    auto opened = co_await self->greet(to, race->member_of);
    const bool logs_in = opened && opened.value()->authenticator();
    // The last control connection may have left a slow node, which greets as quickly as the others.
    if (const auto& pool = self->options_.pool; logs_in && race->has_choice && pool.link->round_trip() > Nanos(0)) {
        const auto by = Deadline::in(Shard::here().clock(), pool.login_timeout);
        opened = co_await Connection::pass_queue(std::move(opened).value(), by);
    }
    const auto is_wanted = [&] { return !race->decided && !self->stop_.requested(); };
    while (opened && logs_in && is_wanted() && Shard::here().clock().now() < race->next_login_at)
        co_await race->login_ended.wait(race->login_ended.version(), Deadline{race->next_login_at}, &self->stop_);
    if (opened && is_wanted()) {
        if (logs_in) race->next_login_at = Shard::here().clock().now() + kLoginTurn;
        opened = co_await self->enter(std::move(opened).value());
        if (!opened) race->next_login_at = {};
    }
    --race->left;
    if (opened && !race->decided && !self->stop_.requested()) {
        race->decided = true;
        race->winner = std::move(opened).value();
    } else if (opened) {
        Shard::here().dispose(std::move(opened).value());
    } else {
        auto text = dialled_address(to);
        const auto& why = opened.error();
        if (is_lasting(why)) race->lasting = why;
        race->failures.push_back(why.what.find(text) == std::string::npos ? fmt::format("{}: {}", text, why.what)
                                                                          : why.what);
    }
    race->login_ended.notify();
    if (race->decided || race->left == 0) race->over.set(Unit{});
}

Task<Result<std::unique_ptr<Connection>>> Dialer::open(Node to) {
    AWAIT_VALUE(auto greeted, greet(std::move(to), nullptr));
    co_return co_await enter(std::move(greeted));
}

Task<Result<std::unique_ptr<Connection>>> Dialer::enter(std::unique_ptr<Connection> greeted) {
    const auto patience = greeted->authenticator() ? options_.pool.login_timeout : options_.pool.connect_timeout;
    return Connection::finish_opening(std::move(greeted), Deadline::in(Shard::here().clock(), patience));
}

Task<Result<std::unique_ptr<Connection>>> Dialer::greet(Node to, TopologyPtr member_of) {
    // Every server we meet speaks v4; what else it speaks it says in its SUPPORTED.
    ConnectionOptions options;
    options.stop = &stop_;
    options.member_of = std::move(member_of);
    options.route = to.route;
    options.resolver = &resolver_;
    options.tls = options_.pool.tls;
    options.has_certificate = options_.pool.has_certificate;
    options.keyspace_map = options_.pool.keyspace_map;
    options.mark = options_.pool.mark;
    options.link = options_.pool.link;
    if (options_.probe_interval > Nanos(0)) options.heartbeat = Link::kFarHeartbeat;  // it must not miss events
    if (!options_.pool.credentials.empty()) options.login = plain_login(options_.pool.credentials);
    const auto by = Deadline::in(Shard::here().clock(), options_.pool.connect_timeout);
    auto opened = co_await Connection::greet(to.endpoint, options, by);
    const auto refuses_version = [](const auto& result) {
        return !result && cql::has_code(result.error(), cql::ErrorCode::protocol_error);
    };
    if (!refuses_version(opened)) co_return opened;
    options.version = cql::ProtocolVersion::v5;
    auto newer = co_await Connection::greet(to.endpoint, options, by);
    if (!refuses_version(newer)) co_return newer;
    co_return fail(Errc::conflict,
                   fmt::format("{} supports neither protocol v4 nor v5 ({}). Penumbra requires Cassandra 3.0 or later: "
                               "upgrade the cluster first",
                               dialled_address(to), opened.error().what));
}

Task<Result<std::unique_ptr<Connection>>> Dialer::connect_to_any(TopologyPtr known) {
    const auto found = co_await contacts();
    std::vector<Node> asked;
    if (found) asked = found.value();
    if (known) {
        for (const auto& node : known->nodes) {
            if (!has_way_to(asked, node)) asked.push_back(node);
        }
    }
    auto connected = co_await connect_to_one_of(asked, nullptr);
    if (!found && asked.empty()) connected = fail(found.error());
    // A node that stops hangs up in the same way, so a cluster that has answered in clear gets no such advice.
    if (!connected && !known && connected.error().what.find("did not respond with CQL") != std::string::npos) {
        connected.error().what +=
            ". If this port requires TLS, enable TLS for this cluster (--source-tls.enabled, --target-tls.enabled)";
    }
    const auto& remembered = options_.remembered_nodes;
    const bool was_refused = found && !connected && is_lasting(connected.error());
    if (connected || was_refused || !remembered || known) co_return connected;
    std::vector<Node> others;
    for (auto node : remembered->nodes) {
        node.route = options_.routes.choose(node);
        if (!has_way_to(asked, node) && !has_way_to(others, node)) others.push_back(std::move(node));
    }
    // Another cluster may have one of these addresses by now, so their errors say nothing about this one.
    auto other = co_await connect_to_one_of(std::move(others), remembered);
    if (!other) co_return connected;
    log_.warn("no contact point responds; using a node that was known before the restart. Update the contact points",
              {kv("cluster", options_.pool.cluster), kv("node", other.value()->peer())});
    co_return other;
}

Task<Result<std::unique_ptr<Connection>>> Dialer::connect_to_one_of(std::vector<Node> nodes, TopologyPtr member_of) {
    // So many at once that one of them answers soon, and so few that a large cluster does not get a storm.
    constexpr std::size_t kAtOnce = 8;
    if (nodes.empty()) co_return fail(Errc::invalid_argument, "no contact point configured");
    std::string failures;
    std::optional<Error> lasting;
    for (std::size_t at = 0; at < nodes.size() && !stop_.requested(); at += kAtOnce) {
        const auto end = std::min(at + kAtOnce, nodes.size());
        auto racing = std::make_shared<Race>();
        racing->left = end - at;
        racing->has_choice = racing->left > 1;
        racing->member_of = member_of;
        for (auto i = at; i < end; ++i) gate_.spawn(race(this, racing, nodes[i]));
        if (!gate_.is_closed()) co_await racing->over;
        if (racing->winner) co_return std::move(racing->winner);
        for (const auto& failure : racing->failures)
            failures += fmt::format("{}{}", failures.empty() ? "" : "; ", failure);
        if (racing->lasting) lasting = racing->lasting;
    }
    if (stop_.requested()) co_return fail(Errc::shutting_down, "stopping");
    if (lasting) co_return fail(lasting->code, failures, lasting->detail);
    co_return fail(Errc::unavailable, failures);
}

Task<void> Dialer::measure_round_trip(Node node, cql::ProtocolVersion version) {
    ConnectionOptions options;
    options.stop = &stop_;
    options.version = version;
    options.route = node.route;
    options.resolver = &resolver_;
    options.tls = options_.pool.tls;
    const auto& clock = Shard::here().clock();
    auto greeted = co_await Connection::greet(node.endpoint, std::move(options), Deadline::in(clock, Seconds(2)));
    if (!greeted) co_return;  // the probes decide whether a node is down
    options_.pool.link->greeted(clock.now(), greeted.value()->handshake_time());
    greeted.value()->close(Error(Errc::closed, "the round trip is measured"));
    Shard::here().dispose(std::move(greeted).value());
}

}  // namespace penumbra::cluster
