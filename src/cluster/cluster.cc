#include "cluster/cluster.h"

#include <algorithm>
#include <set>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/described_options.h"
#include "cluster/refused_services.h"
#include "cluster/rights.h"
#include "cluster/ring_members.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"

namespace penumbra::cluster {

using namespace std::chrono_literals;

/// Nodes do not tell when they agree: they have to be asked.
constexpr Nanos kAgreementLook = 50ms;
/// How long schema_as_of() waits for nodes that do not agree.
constexpr Nanos kDisagreementPatience = 5s;
/// ScyllaDB's docs/dev/protocol-extensions.md. Other servers refuse a REGISTER with it.
constexpr std::string_view kRoutesEvent = "CLIENT_ROUTES_CHANGE";

Cluster::Cluster(ClusterOptions options, Shard& control, std::vector<Shard*> shards)
    : options_(std::move(options)), control_(control) {
    for (auto* shard : shards) shards_.push_back({shard, nullptr, {}});
    options_.pool.resolver = &resolver_;
    newest_version_ = options_.remembered.newest_version;
    authenticator_ = options_.remembered.authenticator;
}

Cluster::~Cluster() = default;

Cluster::PerShard& Cluster::here() {
    auto* shard = &Shard::here();
    const auto found = std::ranges::find(shards_, shard, &PerShard::shard);
    ASSERT(found != shards_.end());
    return *found;
}

Pool& Cluster::pool() {
    return *here().pool;
}

cql::SchemaPtr Cluster::schema() const {
    const std::lock_guard lock(mutex_);
    return schema_;
}

TopologyPtr Cluster::topology() const {
    const std::lock_guard lock(mutex_);
    return topology_;
}

std::optional<std::string> Cluster::authenticator() const {
    const std::lock_guard lock(mutex_);
    return authenticator_;
}

Task<Status> Cluster::start(Deadline by) {
    ASSERT(control_.is_here());
    for (auto& one : shards_) {
        auto* slot = &one;
        auto options = options_.pool;
        if (std::ranges::count(options_.background_shards, one.shard) > 0)
            options.background = options_.far_compression;
        auto make = [slot, options] {
            slot->pool = std::make_unique<Pool>(options);
            return Unit{};
        };
        co_await call_on(*one.shard, std::move(make));
    }
    detector_.on_slow([this](const Endpoint& node) { gate_.spawn(greet(this, node)); });
    if (options_.probe_interval > Nanos(0)) detector_.start(pool());
    gate_.spawn(watch(this));
    gate_.spawn(watch_masks(this));
    const auto first = first_load_;
    const auto timer = control_.call_at(by.at, [first, this] {
        std::string asked;
        for (const auto& contact : options_.contact_points)
            asked += fmt::format("{}{}:{}", asked.empty() ? "" : ", ", contact.host, contact.port);
        first.set(fail(
            Errc::unavailable,
            why_not_.empty()
                ? fmt::format(
                      "the {} cluster did not respond in time at {}. Check that it is up and that this is its CQL port",
                      name(), asked)
                : why_not_));
    });
    auto loaded = co_await first;
    control_.cancel(timer);
    co_return loaded;
}

void Cluster::set_password(const std::string& password) {
    ASSERT(control_.is_here());
    if (std::exchange(options_.pool.credentials.password, password) == password) return;
    tell_pools([password](Pool& pool) { pool.set_password(password); });
    password_changed_.notify();
}

std::unique_ptr<Session> Cluster::session(LoginPtr login) {
    auto& mine = here();
    return make_pool_session(*this, *mine.pool, mine.statements, std::move(login));
}

namespace {
/// What trying again in a moment does not change: somebody has to act.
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
}  // namespace

namespace {
Task<Unit> stop_pool(std::unique_ptr<Pool>* pool) {
    if (*pool) {
        co_await (*pool)->stop();
        pool->reset();
    }
    co_return Unit{};
}
}  // namespace

Task<void> Cluster::stop() {
    detector_.stop();
    gate_.close();
    stop_.request();
    wake_.set(Unit{});
    if (connection_) {
        connection_->set_owner(nullptr);
        connection_->close({Errc::shutting_down, "stopping"});
    }
    co_await gate_.drained();
    if (connection_) Shard::here().dispose(std::move(connection_));
    for (auto& one : shards_) {
        auto* slot = &one;
        UniqueFunction<Task<Unit>()> stop_it = [slot] { return stop_pool(&slot->pool); };
        co_await run_on<Unit>(*one.shard, std::move(stop_it));
    }
}

Task<void> Cluster::watch(Cluster* self) {
    Nanos pause = 200ms;
    LogLimit limit(std::chrono::minutes(1));
    std::optional<SteadyTime> away_since;
    while (!self->stop_.requested()) {
        const auto password = self->password_changed_.version();
        auto loaded = co_await self->connect_and_load();
        if (!loaded) {
            if (self->stop_.requested()) break;
            if (!away_since) away_since = self->control_.now();
            std::uint64_t more = 0;
            if (loaded.error().code != Errc::conflict) self->stranger_.reset();
            const bool has_new_cause = is_lasting(loaded.error()) && self->why_not_ != loaded.error().what;
            if (!self->is_retired_ && (limit.pass(self->control_.now(), more) || has_new_cause)) {
                self->log_.warn("no control connection; retrying",
                                {kv("cluster", self->name()), kv("error", loaded.error().what), kv("more", more)});
            }
            self->why_not_ = loaded.error().what;
            if (is_lasting(loaded.error())) self->first_load_.set(fail(loaded.error()));
            co_await self->password_changed_.wait(password, Deadline::in(self->control_.clock(), pause), &self->stop_);
            pause = std::min<Nanos>(pause * 2, is_lasting(loaded.error()) ? 5s : 1s);
            if (self->password_changed_.version() != password) pause = 200ms;
            continue;
        }
        pause = 200ms;
        if (away_since) {
            const auto seconds = std::chrono::round<Seconds>(self->control_.now() - *away_since).count();
            self->log_.info("the cluster is reachable again",
                            {kv("cluster", self->name()), kv("after_seconds", seconds)});
            away_since.reset();
        }
        self->connected_ = true;
        self->changed().notify();
        self->first_load_.set(ok());
        // Up: sleep until the connection is lost or something changed, and settle for a moment, as changes come in
        // flocks.
        while (!self->stop_.requested() && self->connection_ && self->connection_->is_open()) {
            self->wake_ = {};
            if (!self->topology_dirty_ && self->schema_events_.empty()) co_await self->wake_;
            if (self->stop_.requested() || !self->connection_ || !self->connection_->is_open()) break;
            co_await sleep(20ms, &self->stop_);
            if (std::exchange(self->topology_dirty_, false)) {
                auto reloaded = co_await self->load_topology();
                if (!reloaded)
                    self->log_.warn("cannot load the topology",
                                    {kv("cluster", self->name()), kv("error", reloaded.error().what)});
            }
            const auto events = std::exchange(self->schema_events_, {});
            if (!events.empty()) {
                // Whoever changed the schema through us has mostly had it loaded since.
                if (self->load_began_ > self->schema_event_at_) co_await self->end_of_load();
                Status refreshed = ok();
                if (self->load_began_ <= self->schema_event_at_) {
                    auto loaded_anew = co_await self->refresh_schema();
                    refreshed = std::move(loaded_anew);
                }
                if (!refreshed)
                    self->log_.warn("cannot load the schema",
                                    {kv("cluster", self->name()), kv("error", refreshed.error().what)});
                if (self->on_schema_event_) {
                    for (const auto& event : events) self->on_schema_event_(event);
                }
            }
        }
        self->connected_ = false;
        self->changed().notify();
        away_since = self->control_.now();
        if (self->connection_) Shard::here().dispose(std::move(self->connection_));
    }
}

void Cluster::on_connection_lost(Connection&, const Error& why) {
    log_.warn("control connection lost", {kv("cluster", name()), kv("error", why.what)});
    wake_.set(Unit{});
}

void Cluster::on_silent(Connection& connection) {
    // A paused node keeps its connection. One that answers the probes has lost it.
    if (!detector_.has_answered(connection.node(), connection.options().suspect_after)) return;
    connection.close({Errc::closed, fmt::format("the connection to {} was silent, and another one works",
                                                to_string(connection.peer()))});
}

void Cluster::on_event(const cql::FrameView& frame) {
    const auto event = cql::decode_event(frame);
    if (!event) return;
    if (const auto* node = std::get_if<cql::NodeEvent>(&event.value())) {
        // A node that is down keeps its place in the ring; every other change may bring or take one.
        const bool down = node->type == "STATUS_CHANGE" && node->change == "DOWN";
        const bool up = node->type == "STATUS_CHANGE" && node->change == "UP";
        auto where = Endpoint::from_address(node->node.address.view(), static_cast<std::uint16_t>(node->node.port));
        if (const auto known = topology(); where && known && !options_.routes.empty() && !known->node_at(where.value()))
            where = Endpoint::from_address(node->node.address.view(), kUsualPort);
        if (where && (down || up)) tell_pools([at = where.value(), up](Pool& pool) { pool.node_is(at, up); });
        topology_dirty_ |= !down;
    } else if (const auto* other = std::get_if<cql::OtherEvent>(&event.value())) {
        topology_dirty_ |= other->type == kRoutesEvent;
    } else {
        schema_events_.emplace_back(frame.whole.begin(), frame.whole.end());
        schema_event_at_ = control_.clock().now();
    }
    wake_.set(Unit{});
}

void Cluster::on_node(const Endpoint& node, bool is_up) {
    if (is_up) return tell_pools([node](Pool& pool) { pool.node_is(node, true); });
    const Error silent(Errc::closed, fmt::format("{} does not respond", to_string(node)));
    tell_pools([node, silent](Pool& pool) { pool.disconnect(node, silent); });
    const auto known = topology();
    if (connected_ && connection_ && known->nodes.front().endpoint == node) connection_->close(silent);
}

void Cluster::tell_pools(std::function<void(Pool&)> what) {
    for (auto& one : shards_) {
        auto* slot = &one;
        slot->shard->post([slot, what] {
            if (slot->pool) what(*slot->pool);
        });
    }
}

Task<Result<std::vector<Node>>> Cluster::contacts() {
    if (auto find_gateway = options_.routes.find_gateway) {
        auto nodes = co_await resolver_.worker().run(std::move(find_gateway));
        co_return nodes;
    }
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

/// Several contact points asked at once: the first that answers is taken.
struct Cluster::Race {
    OneShot<Unit> over;
    std::unique_ptr<Connection> winner;
    std::size_t left = 0;
    bool decided = false;
    std::vector<std::string> failures;  ///< one each, as they came
    std::optional<Error> lasting;
    TopologyPtr member_of;
};

Task<void> Cluster::race(Cluster* self, std::shared_ptr<Race> race, Node to) {
    auto opened = co_await self->open_control(to, race->member_of);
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
    if (race->decided || race->left == 0) race->over.set(Unit{});
}

Task<Result<std::unique_ptr<Connection>>> Cluster::open_control(Node to, TopologyPtr member_of) {
    // Every server we meet speaks v4; what else it speaks it says in its SUPPORTED.
    ConnectionOptions options;
    options.member_of = std::move(member_of);
    options.route = to.route;
    options.resolver = &resolver_;
    options.tls = options_.pool.tls;
    options.has_certificate = options_.pool.has_certificate;
    options.keyspace_map = options_.pool.keyspace_map;
    if (options_.probe_interval > Nanos(0)) options.heartbeat = Link::kFarHeartbeat;  // it must not miss events
    if (!options_.pool.credentials.empty()) options.login = plain_login(options_.pool.credentials);
    const auto by = Deadline::in(control_.clock(), options_.pool.connect_timeout);
    auto opened = co_await Connection::open(to.endpoint, options, nullptr, by);
    const auto refuses_version = [](const auto& result) {
        return !result && cql::has_code(result.error(), cql::ErrorCode::protocol_error);
    };
    if (!refuses_version(opened)) co_return opened;
    options.version = cql::ProtocolVersion::v5;
    auto newer = co_await Connection::open(to.endpoint, options, nullptr, by);
    if (!refuses_version(newer)) co_return newer;
    co_return fail(Errc::conflict,
                   fmt::format("{} supports neither protocol v4 nor v5 ({}). Penumbra requires Cassandra 3.0 or later: "
                               "upgrade the cluster first",
                               dialled_address(to), opened.error().what));
}

Task<void> Cluster::greet(Cluster* self, Endpoint node) {
    const auto nodes = self->topology();
    const auto* known = nodes ? nodes->node_at(node) : nullptr;
    if (known == nullptr) co_return;
    ConnectionOptions options;
    options.version = self->newest_version();
    options.route = known->route;
    options.resolver = &self->resolver_;
    options.tls = self->options_.pool.tls;
    const auto by = Deadline::in(self->control_.clock(), Seconds(2));
    auto greeted = co_await Connection::greet(node, std::move(options), by);
    if (!greeted) co_return;  // the probes decide whether a node is down
    self->options_.pool.link->greeted(self->control_.clock().now(), greeted.value()->handshake_time());
    greeted.value()->close(Error(Errc::closed, "the round trip is measured"));
    Shard::here().dispose(std::move(greeted).value());
}

Task<Result<std::unique_ptr<Connection>>> Cluster::connect_to_any() {
    const auto found = co_await contacts();
    std::vector<Node> asked;
    if (found) asked = found.value();
    if (const auto known = topology()) {
        for (const auto& node : known->nodes) {
            if (!has_way_to(asked, node)) asked.push_back(node);
        }
    }
    auto connected = co_await connect_to_one_of(asked, nullptr);
    if (!found && asked.empty()) connected = fail(found.error());
    const auto& remembered = options_.remembered_nodes;
    const bool was_refused = found && !connected && is_lasting(connected.error());
    if (connected || was_refused || !remembered || topology()) co_return connected;
    std::vector<Node> others;
    for (auto node : remembered->nodes) {
        node.route = options_.routes.choose(node);
        if (!has_way_to(asked, node) && !has_way_to(others, node)) others.push_back(std::move(node));
    }
    // Another cluster may have one of these addresses by now, so their errors say nothing about this one.
    auto other = co_await connect_to_one_of(std::move(others), remembered);
    if (!other) co_return connected;
    log_.warn("no contact point responds; using a node that was known before the restart. Update the contact points",
              {kv("cluster", name()), kv("node", other.value()->peer())});
    co_return other;
}

Task<Result<std::unique_ptr<Connection>>> Cluster::connect_to_one_of(std::vector<Node> nodes, TopologyPtr member_of) {
    // So many at once that one of them answers soon, and so few that a large cluster does not get a storm.
    constexpr std::size_t kAtOnce = 8;
    if (nodes.empty()) co_return fail(Errc::invalid_argument, "no contact point configured");
    std::string failures;
    std::optional<Error> lasting;
    for (std::size_t at = 0; at < nodes.size() && !stop_.requested(); at += kAtOnce) {
        const auto end = std::min(at + kAtOnce, nodes.size());
        auto racing = std::make_shared<Race>();
        racing->left = end - at;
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

Task<Status> Cluster::load_all() {
    AWAIT_OK(check_keyspace_names());
    // Registered before anything is read, or a change in between would go unnoticed.
    Bytes request;
    cql::RequestHead head;
    head.version = connection_->options().version;
    std::vector<std::string_view> events{"TOPOLOGY_CHANGE", "STATUS_CHANGE", "SCHEMA_CHANGE"};
    const bool has_links = !options_.routes.private_links.empty();
    if (has_links) events.push_back(kRoutesEvent);
    cql::encode_register(request, head, events);
    AWAIT_VALUE(const auto reply,
                connection_->call(std::move(request), Deadline::in(control_.clock(), options_.request_timeout)));
    CO_TRY(const auto frame, cql::view_frame(reply, cql::Direction::response));
    if (frame.header.opcode == cql::Opcode::error) {
        CO_TRY(const auto message, cql::decode_error(frame));
        if (has_links && message.code == cql::ErrorCode::protocol_error) {
            co_return fail(Errc::conflict,
                           fmt::format("client-routes in --{}-routes requires ScyllaDB 2026.1 or later ({})", name(),
                                       message.message));
        }
        co_return fail(cql::to_error(message).in("REGISTER"));
    }
    AWAIT_OK(load_topology());
    auto schema = co_await refresh_schema();
    co_return schema;
}

Task<Status> Cluster::check_keyspace_names() {
    if (topology()) co_return ok();
    const auto keyspaces = co_await read("SELECT keyspace_name FROM system_schema.keyspaces");
    // Cassandra 2 has no such table, and load_topology() refuses it with a better reason.
    if (!keyspaces && keyspaces.error().code == Errc::server) co_return ok();
    CO_TRY(keyspaces);
    for (const auto row : keyspaces.value()) {
        CO_TRY(check_service(std::string(text_of(row["keyspace_name"].bytes()))));
    }
    co_return ok();
}

Task<Status> Cluster::check_login() {
    if (!options_.refuse_certificate_login) co_return ok();
    if (!connection_->ignores_password()) {
        if (connection_->authenticator()) co_return ok();
        // Cassandra and ScyllaDB answer this to every role, and to nobody who has none.
        const auto roles = co_await read("LIST ROLES");
        if (!roles && roles.error().code != Errc::server) co_return fail(roles.error());
        if (!roles) co_return ok();
    }
    co_return fail(
        Errc::conflict,
        fmt::format("it authenticates Penumbra by its certificate (--{0}-tls.cert) and checks no password, so every "
                    "application would act as the certificate's role. Enable PasswordAuthenticator, connect without "
                    "a certificate, or allow this with --{0}-shared-role",
                    name()));
}

Task<Status> Cluster::connect_and_load() {
    auto connected = co_await connect_to_any();
    if (!connected) co_return fail(connected.error().in(fmt::format("cannot use the {} cluster", name())));
    connection_ = std::move(connected).value();
    connection_->set_owner(this);
    options_.pool.link->greeted(control_.clock().now(), connection_->handshake_time());

    auto loaded = co_await check_login();
    if (loaded) {
        auto all = co_await load_all();
        loaded = std::move(all);
    }
    if (loaded) {
        tell_pools([](Pool& pool) { pool.forget_what_was_said(); });
        co_return ok();
    }
    const auto last = loaded.error();
    if (connection_) {
        connection_->set_owner(nullptr);
        Shard::here().dispose(std::move(connection_));
    }
    co_return fail(last.in(fmt::format("cannot use the {} cluster", name())));
}

Task<Result<cql::Rows>> Cluster::read(std::string text) {
    // The connection may be replaced while we wait: its answer is awaited on the one that was asked.
    if (!connection_ || !connection_->is_open())
        co_return fail(Errc::unavailable, fmt::format("no control connection to the {} cluster", name()));
    Bytes request;
    cql::RequestHead head;
    head.version = connection_->options().version;
    cql::Parameters parameters;
    parameters.consistency = cql::Consistency::one;
    cql::encode_query(request, head, text, parameters);
    AWAIT_VALUE(auto reply,
                connection_->call(std::move(request), Deadline::in(control_.clock(), options_.request_timeout)));
    co_return cql::Rows::from_response(reply);
}

namespace {

Result<Node> read_node(const cql::Row& row, const Endpoint& fallback) {
    Node node;
    node.endpoint = fallback;
    if (auto host_id = row.uuid("host_id")) node.host_id = host_id.value();
    if (auto dc = row.text("data_center")) node.datacenter = dc.value();
    if (auto rack = row.text("rack")) node.rack = rack.value();
    if (auto version = row.text("release_version")) node.release_version = version.value();
    TRY(auto tokens, row.texts("tokens"));
    for (const auto& text : tokens) {
        char* end = nullptr;
        const auto token = std::strtoll(text.c_str(), &end, 10);
        if (*end != '\0')
            return fail(Errc::unsupported, fmt::format("token '{}' is not a Murmur3Partitioner token", text));
        node.tokens.emplace_back(token);
    }
    return node;
}

/// Where a peer takes clients: native_address of peers_v2, rpc_address of peers; 0.0.0.0 means the peer's own address.
std::optional<Endpoint> peer_endpoint(const cql::Row& row, std::uint16_t default_port) {
    auto port = default_port;
    if (auto native = row.int32("native_port")) port = static_cast<std::uint16_t>(native.value());
    for (const auto* column : {"native_address", "rpc_address", "peer", "broadcast_address"}) {
        const auto cell = row[column];
        if (!cell.has_value()) continue;
        if (std::ranges::all_of(cell.bytes(), [](Byte b) { return b == 0; })) continue;
        if (auto endpoint = Endpoint::from_address(cell.bytes(), port)) return endpoint.value();
    }
    return std::nullopt;
}

}  // namespace

Task<Status> Cluster::locate_nodes(Topology* topology, std::optional<Endpoint> advertised) {
    const auto& routes = options_.routes;
    const auto contact = topology->contact = connection_->peer();
    auto& own = topology->nodes.front();
    if (!routes.empty()) {
        cql::Rows published;
        if (!routes.private_links.empty()) {
            AWAIT_VALUE(published, read("SELECT * FROM system.client_routes"));
        }
        own.endpoint = advertised.value_or(contact);
        routes.assign(topology->nodes, published, options_.pool.tls != nullptr, connection_->options().route);
    }
    if (own.route) co_return ok();
    // A contact point may be a load balancer, which leads to another node with each connection.
    if (advertised && advertised->host() != contact.host() && topology->nodes.size() > 1) {
        Node direct;
        direct.endpoint = *advertised;
        auto opened = co_await open_control(std::move(direct));
        if (opened) {
            const auto by = Deadline::in(control_.clock(), options_.pool.connect_timeout);
            const auto found = co_await opened.value()->host_id(by);
            Shard::here().dispose(std::move(opened).value());
            if (found && found.value() == own.host_id) {
                own.endpoint = *advertised;
                co_return ok();
            }
        }
        topology->bypassed = advertised;
    }
    if (own.endpoint != contact) own.route = NodeRoute{{contact.host(), contact.port()}, {}, true};
    co_return ok();
}

Task<void> Cluster::find_former_peers(const Topology* topology, const cql::Rows* peers) {
    std::set<Bytes> found;
    if (const auto select = peers->empty() ? std::nullopt : select_gossip(*topology)) {
        // Without the right to read it, every peer counts.
        const auto gossip = co_await read(std::string(*select));
        if (gossip) found = peers_outside_ring(*peers, gossip.value());
    }
    for (const auto& address : found) {
        const auto peer = Endpoint::from_address(address, 0);
        if (!peer || former_peers_.contains(address)) continue;
        log_.warn("system.peers lists a node that is not in the ring; Penumbra ignores it",
                  {kv("cluster", name()), kv("peer", peer.value().host())});
    }
    former_peers_ = std::move(found);
}

bool Cluster::is_former_peer(const cql::Row& row) const {
    return !former_peers_.empty() && row.has("peer") && former_peers_.contains(copy_of(row["peer"].bytes()));
}

Task<Status> Cluster::load_topology() {
    auto topology = std::make_shared<Topology>();
    const auto supported = connection_->supported();
    topology->is_scylla = supported.is_scylla;
    topology->tablets = supported.tablets_routing;
    topology->newest_version = supported.newest;

    AWAIT_VALUE(auto local, read("SELECT * FROM system.local WHERE key='local'"));
    if (local.empty()) co_return fail(Errc::malformed, fmt::format("system.local of the {} cluster is empty", name()));
    const auto me = local[0];
    if (auto text = me.text("cluster_name")) topology->cluster_name = text.value();
    CO_TRY(check_service(topology->cluster_name));
    if (auto text = me.text("partitioner")) topology->partitioner = text.value();
    // Before its tokens are read, which are no numbers on some.
    if (!topology->is_murmur3()) {
        co_return fail(Errc::conflict, fmt::format("the {} cluster uses {}; only Murmur3Partitioner is supported",
                                                   name(), topology->partitioner));
    }
    CO_TRY(auto node, read_node(me, connection_->peer()));
    // The tables of system_schema came with Cassandra 3.0.
    if (!node.release_version.empty() && version_less(node.release_version, "3.0")) {
        co_return fail(Errc::conflict,
                       fmt::format("it runs Cassandra {}. Penumbra requires Cassandra 3.0 or later: upgrade the "
                                   "cluster first",
                                   node.release_version));
    }
    topology->local_datacenter = node.datacenter;
    topology->nodes.push_back(node);
    if (auto id = me.uuid("schema_version")) topology->schema_version = id.value();
    if (topology->is_scylla) {
        // ScyllaDB alone has the table, and not in every version.
        const auto versions = co_await read("SELECT version FROM system.versions WHERE key='local'");
        if (versions && !versions.value().empty()) {
            if (auto text = versions.value()[0].text("version")) topology->scylla_version = text.value();
        }
    }
    // With routes, the socket's peer says nothing about any node's own address.
    const bool has_routes = !options_.routes.empty();
    const auto port = has_routes ? kUsualPort : connection_->peer().port();
    auto peers_read = co_await read("SELECT * FROM system.peers_v2");
    topology->has_peers_v2 = peers_read.has_value();
    if (!peers_read) peers_read = co_await read("SELECT * FROM system.peers");
    CO_TRY(auto peers, std::move(peers_read));
    co_await find_former_peers(topology.get(), &peers);
    for (const auto& row : peers) {
        const auto endpoint = peer_endpoint(row, port);
        if (!endpoint || (!has_routes && *endpoint == connection_->peer()) || is_former_peer(row)) continue;
        auto peer = read_node(row, *endpoint);
        // A row without tokens is a node that is joining or was never cleaned up: no driver uses it either.
        if (!peer || peer.value().tokens.empty() || (has_routes && peer.value().host_id == node.host_id)) continue;
        topology->nodes.push_back(peer.value());
    }
    const auto own_port = topology->nodes.size() > 1 ? topology->nodes.back().endpoint.port() : port;
    AWAIT_OK(locate_nodes(topology.get(), peer_endpoint(me, own_port)));
    connection_->stands_for(topology->nodes.front().endpoint);
    topology->system_local = std::move(local);
    // LOCAL_QUORUM must keep its replicas when the control connection moves to another data centre.
    if (const auto before = this->topology();
        before && std::ranges::count(topology->nodes, before->local_datacenter, &Node::datacenter) > 0)
        topology->local_datacenter = before->local_datacenter;
    if (!options_.local_datacenter.empty()) topology->local_datacenter = options_.local_datacenter;
    std::set<std::string> centers;
    for (const auto& one : topology->nodes) {
        centers.insert(one.datacenter);
        // The node that was asked may be ahead of others in a rolling upgrade (v5 came with Cassandra 4.0).
        if (!topology->is_scylla && version_less(one.release_version, "4.0"))
            topology->newest_version = std::min(topology->newest_version, cql::ProtocolVersion::v4);
    }
    if (!centers.contains(topology->local_datacenter)) {
        co_return fail(Errc::invalid_argument, fmt::format("the {} cluster has no data centre '{}', only {}", name(),
                                                           topology->local_datacenter, fmt::join(centers, ", ")));
    }
    if (options_.accept) {
        auto accepted = options_.accept(*topology);
        stranger_ = accepted ? nullptr : topology;
        if (!accepted) co_return accepted;
    }
    {
        const std::lock_guard lock(mutex_);
        authenticator_ = connection_->ignores_password() ? std::nullopt : connection_->authenticator();
    }
    if (!replications_.empty()) topology->token_map = std::make_shared<TokenMap>(topology->nodes, replications_);
    co_await publish_topology(topology);
    log_.info("topology loaded",
              {kv("cluster", name()), kv("name", topology->cluster_name), kv("nodes", topology->nodes.size()),
               kv("version", topology->release_version()), kv("datacenter", topology->local_datacenter)});
    co_return ok();
}

Task<void> Cluster::publish_topology(TopologyPtr topology) {
    {
        const std::lock_guard lock(mutex_);
        topology_ = topology;
    }
    newest_version_ = topology->newest_version;
    changed().notify();
    for (auto& one : shards_) {
        auto* slot = &one;
        auto set = [slot, topology] {
            if (slot->pool) slot->pool->set_topology(topology);
            return Unit{};
        };
        co_await call_on(*one.shard, std::move(set));
    }
}

Task<Status> Cluster::refresh_schema() {
    ASSERT(control_.is_here());
    const OneShot<Status> done;
    refresh_waiters_.push_back(done);
    if (!refreshing_) gate_.spawn(refresh_loop(this));
    if (gate_.is_closed()) co_return fail(Errc::shutting_down, "stopping");
    auto status = co_await done;
    co_return status;
}

Task<Result<Cluster::SchemaVersions>> Cluster::read_schema_versions() {
    // Both of the same node, hence over the control connection: a node's peers are all but itself.
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.push_back(read("SELECT schema_version FROM system.local WHERE key='local'"));
    reads.push_back(
        read(fmt::format("SELECT {}schema_version FROM system.peers", former_peers_.empty() ? "" : "peer, ")));
    auto results = co_await when_all(std::move(reads));
    CO_TRY(const auto local, std::move(results[0]));
    CO_TRY(const auto peers, std::move(results[1]));
    SchemaVersions versions;
    for (const auto* rows : {&local, &peers}) {
        for (const auto row : *rows) {
            const auto version = row.uuid("schema_version");
            if (!version || (rows == &peers && is_former_peer(row))) continue;
            if (rows == &local) versions.here = version.value();
            versions.all.insert(version.value());
        }
    }
    co_return versions;
}

cql::SchemaPtr Cluster::schema_if_seen(SteadyTime when) const {
    const std::lock_guard lock(mutex_);
    return schema_seen_at_ >= when ? schema_ : nullptr;
}

Task<Result<cql::SchemaPtr>> Cluster::schema_as_of(SteadyTime when, Deadline by) {
    if (auto seen = schema_if_seen(when)) co_return seen;
    UniqueFunction<Task<Result<cql::SchemaPtr>>()> look = [this, when, by] { return look_in_turn(when, by); };
    auto schema = co_await run_on<Result<cql::SchemaPtr>>(control_, std::move(look));
    co_return schema;
}

Task<Result<cql::SchemaPtr>> Cluster::schema_anew() {
    UniqueFunction<Task<Status>()> load = [this] { return refresh_schema(); };
    AWAIT_OK(run_on<Status>(control_, std::move(load)));
    co_return schema();
}

Task<void> Cluster::end_of_load() {
    if (refreshing_) co_await load_ended_.wait(Deadline::never());
}

/// A batch of resyncs asks at one moment, and one look answers all of them.
Task<Result<cql::SchemaPtr>> Cluster::look_in_turn(SteadyTime when, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "stopping");
    const bool is_first = !std::exchange(is_looking_, true);
    if (!is_first) co_await look_ended_.wait(by);
    auto schema = co_await look_at_schema(when, by);
    if (!is_first) co_return schema;
    is_looking_ = false;
    look_ended_.notify();
    co_return schema;
}

Task<Result<cql::SchemaPtr>> Cluster::look_at_schema(SteadyTime when, Deadline by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "stopping");
    if (is_down()) co_return fail(why_down());
    // What is being loaded counts as known only once the listeners have it.
    co_await end_of_load();
    const auto patience = Deadline::in(control_.clock(), kDisagreementPatience).or_sooner(by);
    for (;;) {
        if (auto seen = schema_if_seen(when)) co_return seen;
        const auto began = control_.clock().now();
        AWAIT_VALUE(const auto versions, read_schema_versions());
        const auto now = control_.clock().now();
        const bool known = versions.agree() || versions.all == disagreement_;
        if (!known && !patience.passed(now)) {
            if (stop_.requested()) co_return fail(Errc::cancelled, "stopped");
            co_await sleep(kAgreementLook, &stop_);
            continue;
        }
        if (!known) log_.warn("the cluster's nodes have not reached schema agreement", {kv("cluster", name())});
        disagreement_ = versions.agree() ? std::set<cql::Uuid>() : versions.all;
        if (schema_version_ == versions.here) {
            const std::lock_guard lock(mutex_);
            schema_seen_at_ = std::max(schema_seen_at_, began);
            continue;
        }
        if (by.passed(now)) co_return fail(Errc::timeout, "the schema keeps changing");
        AWAIT_OK(refresh_schema());
    }
}

Task<void> Cluster::refresh_loop(Cluster* self) {
    self->refreshing_ = true;
    // Whoever asks while a load is under way gets the next one: the change may be newer than what is being read.
    while (!self->refresh_waiters_.empty()) {
        const auto waiters = std::exchange(self->refresh_waiters_, {});
        self->load_began_ = self->control_.clock().now();
        auto loaded = co_await self->load_schema();
        Status status = ok();
        if (loaded) {
            {
                const std::lock_guard lock(self->mutex_);
                self->schema_ = loaded.value().schema;
            }
            self->schema_version_ = loaded.value().version;
            // Its listeners may have waited for the cluster rather than for its schema.
            if (self->connection_ && self->connection_->is_open()) self->connected_ = true;
            self->changed().notify();
            if (self->on_schema_) co_await self->on_schema_(loaded.value().schema);
        } else {
            status = fail(loaded.error());
            self->load_began_ = {};  // the change that was to be seen has not been
        }
        for (const auto& waiter : waiters) waiter.set(status);
        self->load_ended_.notify();
    }
    self->refreshing_ = false;
}

Task<Result<MaskedColumns>> Cluster::load_masks() {
    const auto& user = options_.pool.credentials.username;
    if (user.empty()) co_return MaskedColumns{};
    auto masks_read = co_await read("SELECT keyspace_name, table_name, column_name FROM system_schema.column_masks");
    // A server without masks has no such table.
    if (!masks_read && cql::has_code(masks_read.error(), cql::ErrorCode::invalid)) co_return MaskedColumns{};
    CO_TRY(const auto masks, std::move(masks_read));
    if (masks.empty()) co_return MaskedColumns{};
    AWAIT_VALUE(const auto roles, read("LIST ROLES OF " + cql::quote_identifier(user)));
    if (has_superuser(roles)) co_return MaskedColumns{};
    AWAIT_VALUE(const auto rights, read("LIST ALL PERMISSIONS OF " + cql::quote_identifier(user)));
    co_return masked_columns(masks, rights);
}

Task<void> Cluster::watch_masks(Cluster* self) {
    constexpr Nanos kMaskLook = 5s;
    while (!self->stop_.requested()) {
        co_await sleep(kMaskLook, &self->stop_);
        const auto schema = self->schema();
        if (self->stop_.requested() || !schema || !self->is_connected()) continue;
        const auto tables = schema->tables();
        if (std::ranges::all_of(tables, [](const auto* table) { return table->masked.empty(); })) continue;
        auto refreshed = co_await self->refresh_schema();
        if (!refreshed)
            self->log_.warn("cannot load the schema",
                            {kv("cluster", self->name()), kv("error", refreshed.error().what)});
    }
}

Task<Result<Cluster::LoadedSchema>> Cluster::load_schema() {
    // Before the tables are read: what changes in between is then taken for a later version, and read once more.
    auto version_read = co_await read("SELECT schema_version FROM system.local WHERE key='local'");
    std::optional<cql::Uuid> version;
    if (version_read && !version_read.value().empty()) {
        if (auto id = version_read.value()[0].uuid("schema_version")) version = id.value();
    }
    // Asked at once: a load is awaited by whoever changes the schema.
    const auto from = [this](std::string_view columns, std::string_view table) {
        return read(fmt::format("SELECT {} FROM system_schema.{}", columns, table));
    };
    const auto known = topology();
    const bool scylla = known && known->is_scylla;
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.push_back(from("*", "keyspaces"));
    reads.push_back(from("*", "tables"));
    reads.push_back(from("keyspace_name, table_name, column_name, kind, position, type, clustering_order", "columns"));
    reads.push_back(from("keyspace_name, type_name, field_names, field_types", "types"));
    reads.push_back(from("*", "views"));
    reads.push_back(from("keyspace_name, table_name, index_name, options", "indexes"));
    reads.push_back(from("keyspace_name, function_name, argument_types, return_type", "functions"));
    reads.push_back(from("keyspace_name, aggregate_name, argument_types, return_type", "aggregates"));
    reads.push_back(from("keyspace_name, table_name, column_name, dropped_time", "dropped_columns"));
    reads.push_back(from("keyspace_name, table_name, trigger_name", "triggers"));
    if (scylla) {
        reads.push_back(from("*", "scylla_keyspaces"));
        reads.push_back(from("*", "scylla_tables"));
    } else {
        reads.push_back(from("*", "column_masks"));
    }
    auto answers = co_await when_all(std::move(reads));
    for (std::size_t i = 0; i < answers.size(); ++i) {
        if (answers[i]) continue;
        // Not every release has the tables from `triggers` on.
        const auto& error = answers[i].error();
        const bool is_absent = cql::has_code(error, cql::ErrorCode::invalid);
        if (i < 9 || !is_absent) co_return fail(error);
        answers[i] = cql::Rows();
    }
    const auto& keyspaces = answers[0].value();
    FurtherSchemaRows further;
    further.indexes = std::move(answers[5].value());
    further.functions = std::move(answers[6].value());
    further.aggregates = std::move(answers[7].value());
    further.dropped_columns = std::move(answers[8].value());
    further.triggers = std::move(answers[9].value());
    (scylla ? further.scylla_keyspaces : further.column_masks) = std::move(answers[10].value());
    if (scylla) further.scylla_tables = std::move(answers[11].value());
    if (scylla && !known->system_local.empty()) {
        const auto features = known->system_local[0].text("supported_features");
        std::istringstream names(features ? features.value() : std::string());
        for (std::string one; std::getline(names, one, ',');) further.features.insert(one);
    }
    std::map<std::string, Replication> replications;
    for (const auto& row : keyspaces) {
        auto keyspace = row.text("keyspace_name");
        auto replication = row.text_map("replication");
        if (keyspace && replication) replications[keyspace.value()] = Replication::from(replication.value());
    }
    if (const auto latest = topology()) {
        auto changed = std::make_shared<Topology>(*latest);
        if (version) changed->schema_version = *version;
        if (!changed->token_map || replications != replications_) {
            replications_ = std::move(replications);
            changed->token_map = std::make_shared<TokenMap>(changed->nodes, replications_);
        }
        co_await publish_topology(std::move(changed));
    }
    AWAIT_VALUE(further.masked, load_masks());
    further.reader = options_.pool.credentials.username;
    auto built = build_schema(keyspaces, answers[1].value(), answers[2].value(), answers[3].value(), answers[4].value(),
                              further);
    CO_TRY(auto schema, std::move(built));
    if (known && !scylla && !version_less(known->release_version(), "6.0")) {
        AWAIT_VALUE(const auto statements, read("DESCRIBE SCHEMA"));
        CO_TRY(schema, with_described_options(*schema, statements));
    }
    co_return LoadedSchema{std::move(schema), version};
}

}  // namespace penumbra::cluster
