#include "cluster/cluster.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/schema_rows.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

using namespace std::chrono_literals;

Cluster::Cluster(ClusterOptions options, Shard& control, std::vector<Shard*> shards)
    : options_(std::move(options)), control_(control) {
    for (auto* shard : shards) shards_.push_back({shard, nullptr, {}});
    options_.pool.resolver = &resolver_;
    newest_version_ = options_.remembered.newest_version;
    authenticator_ = options_.remembered.authenticator;
    detector_.on_down([this] {
        begin_outage();
        if (on_down_) on_down_();
    });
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
    detector_.on_slow([this](const Endpoint& endpoint) {
        const auto nodes = topology();
        if (const auto* node = nodes ? nodes->node_at(endpoint) : nullptr)
            gate_.spawn(dialer_.measure_round_trip(*node, newest_version()));
    });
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

std::unique_ptr<Session> Cluster::record_session() {
    auto& mine = here();
    return make_pool_session(*this, *mine.pool, mine.statements, nullptr, true);
}

void Cluster::guard_returns() {
    guards_returns_ = true;
    if (topology()) begin_outage();
}

void Cluster::begin_outage() {
    ++outages_;
    if (guards_returns_) is_unread_ = true;
}

void Cluster::admit(std::uint64_t outage) {
    if (outage == outages_ && has_responding_node() && is_unread_.exchange(false)) changed().notify();
}

void Cluster::shut_out() {
    options_.pool.link->shut_out();
    begin_outage();
    changed().notify();
}

Error Cluster::why_down() const {
    if (options_.pool.link->is_shut_out()) return {Errc::unavailable, kShutOut};
    return {Errc::unavailable, "the " + name() + " cluster is down: no node responds"};
}

Task<void> Cluster::check(Nanos patience) {
    const auto by = Deadline::in(control_.clock(), patience);
    co_await detector_.check(patience);
    co_await changed().wait_until(by, [this] { return !awaits_record(); });
}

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
    if (auto* connection = connection_.get()) {
        connection->set_owner(nullptr);
        connection->close({Errc::shutting_down, "stopping"});
    }
    co_await gate_.drained();
    connection_.drop();
    for (auto& one : shards_) {
        auto* slot = &one;
        std::move_only_function<Task<Unit>()> stop_it = [slot] { return stop_pool(&slot->pool); };
        co_await run_on<Unit>(*one.shard, std::move(stop_it));
    }
}

Task<void> Cluster::watch(Cluster* self) {
    Nanos pause = 200ms;
    LogLimit limit(std::chrono::minutes(1));
    std::optional<SteadyTime> away_since;
    int slow_loads = 0;
    while (!self->stop_.requested()) {
        const auto password = self->password_changed_.version();
        auto loaded = co_await self->connect_and_load();
        constexpr int kMostSlowLoads = 3;
        slow_loads = !loaded && self->connection_.is_open() ? slow_loads + 1 : 0;
        if (const auto known = self->topology(); slow_loads >= kMostSlowLoads && (!known || known->nodes.size() > 1)) {
            self->connection_.drop();  // Another node may be quicker.
            slow_loads = 0;
        }
        if (!loaded) {
            if (self->stop_.requested()) break;
            if (!away_since) away_since = self->control_.now();
            if (loaded.error().code != Errc::conflict) self->stranger_.reset();
            const bool has_new_cause = is_lasting(loaded.error()) && self->why_not_ != loaded.error().what;
            if (has_new_cause) limit.reopen();
            if (!self->is_retired_) {
                self->log_.limited(limit, self->control_.now())
                    .warn("no control connection; retrying",
                          {kv("cluster", self->name()), kv("error", loaded.error().what)});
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
        co_await self->follow_events();
        self->connected_ = false;
        self->changed().notify();
        away_since = self->control_.now();
        self->connection_.drop();
    }
}

Task<void> Cluster::follow_events() {
    constexpr Nanos kRetryAfter = 1s;
    const auto is_up = [this] { return !stop_.requested() && connection_.is_open(); };
    LogLimit limit(std::chrono::minutes(1));
    // A node that stalls keeps its connection, and sends no event twice.
    const auto must_retry = [&](std::string_view message, const Status& loaded) {
        if (!loaded)
            log_.limited(limit, control_.now())
                .warn(message, {kv("cluster", name()), kv("error", loaded.error().what)});
        return !loaded;
    };
    // The first events of the queue wait for a load that begins after `batch_at`. Later ones must not postpone them.
    std::ptrdiff_t batch = 0;
    SteadyTime batch_at;
    for (bool retries_topology = false, retries_schema = false; is_up();) {
        wake_ = {};
        auto due = retries_topology || retries_schema ? Deadline::in(control_.clock(), kRetryAfter) : Deadline::never();
        if (!schema_events_.empty()) due = due.or_sooner(Deadline{schemas_.rests_until()});
        const bool has_timer = retries_topology || retries_schema || !schema_events_.empty();
        const auto retry =
            has_timer ? std::optional(control_.call_at(due.at, [this] { wake_.set(Unit{}); })) : std::nullopt;
        if (!topology_dirty_ && !due.passed(control_.now())) co_await wake_;
        if (retry) control_.cancel(*retry);
        if (!is_up()) break;
        co_await sleep(20ms, &stop_);  // Changes come in flocks.
        if (std::exchange(topology_dirty_, false) || retries_topology) {
            const auto reloaded = co_await load_topology();
            retries_topology = must_retry("cannot load the topology", reloaded);
            // The schema carries the features, and no schema event follows an upgrade or a rollback.
            if (schema()->features() != topology()->features) {
                retries_schema = true;
                batch_at = schema_event_at_ = control_.clock().now();
            }
        }
        if (batch == 0 || control_.clock().now() >= schemas_.rests_until()) {
            batch = std::ssize(schema_events_);
            batch_at = schema_event_at_;
        }
        if (schemas_.is_resting(batch_at)) continue;
        const auto batch_end = schema_events_.begin() + std::exchange(batch, 0);
        const std::vector<Bytes> events(schema_events_.begin(), batch_end);
        schema_events_.erase(schema_events_.begin(), batch_end);
        if (events.empty() && !retries_schema) continue;
        const auto refreshed = co_await schemas_.refresh_after(batch_at);
        retries_schema = must_retry("cannot load the schema", refreshed);
        if (!on_schema_event_) continue;
        for (const auto& event : events) on_schema_event_(event);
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
    tell_pools([this, node, silent](Pool& pool) {
        pool.suspend(node, silent);
        changed().notify();
    });
    const auto known = topology();
    if (auto* control = connection_.get();
        control && (connected_ ? known->nodes.front().endpoint : control->node()) == node)
        control->close(silent);
}

void Cluster::tell_pools(std::function<void(Pool&)> what) {
    for (auto& one : shards_) {
        auto* slot = &one;
        slot->shard->post([slot, what] {
            if (slot->pool) what(*slot->pool);
        });
    }
}

Task<Status> Cluster::connect_and_load() {
    if (!connection_.is_open()) {
        connection_.drop();
        auto connected = co_await dialer_.connect_to_any(topology());
        if (!connected) co_return fail(connected.error().in(fmt::format("cannot use the {} cluster", name())));
        connection_.adopt(std::move(connected).value(), *this);
    }
    const auto loaded = co_await load_all();
    if (!loaded) {
        // A slow node is asked again on the same connection, because a new one would cost it a login.
        if (loaded.error().code != Errc::timeout && !cql::has_code(loaded.error(), cql::ErrorCode::overloaded))
            connection_.drop();
        co_return fail(loaded.error().in(fmt::format("cannot use the {} cluster", name())));
    }
    tell_pools([](Pool& pool) { pool.forget_what_was_said(); });
    co_return ok();
}

Task<Status> Cluster::load_all() {
    AWAIT_OK(connection_.check_login());
    if (!topology()) AWAIT_OK(connection_.check_keyspace_names());
    // Registered before anything is read, or a change in between would go unnoticed.
    AWAIT_OK(connection_.register_for_events());
    AWAIT_OK(load_topology());
    schemas_.forget_versions();
    co_return co_await refresh_schema();
}

Task<Status> Cluster::load_topology() {
    AWAIT_VALUE(const auto topology, topology_reader_.load(this->topology()));
    if (options_.accept) {
        auto accepted = options_.accept(*topology);
        stranger_ = accepted ? nullptr : topology;
        if (!accepted) co_return accepted;
    }
    {
        const std::lock_guard lock(mutex_);
        authenticator_ = connection_.get()->ignores_password() ? std::nullopt : connection_.get()->authenticator();
    }
    if (!replications_.empty()) topology->token_map = std::make_shared<TokenMap>(topology->nodes, replications_);
    co_await publish_topology(topology);
    log_.info("topology loaded",
              {kv("cluster", name()), kv("name", topology->cluster_name), kv("nodes", topology->nodes.size()),
               kv("version", topology->release_version()), kv("datacenter", topology->local_datacenter)});
    co_return ok();
}

Task<void> Cluster::publish_topology(TopologyPtr topology) {
    // It was down at the start.
    if (!this->topology()) begin_outage();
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

Task<Result<SchemaTracker::LoadedSchema>> Cluster::load_schema() {
    // A new connection is open before its cluster is accepted. A stranger's schema would make the cluster count as up.
    if (!connected_ && (!topology() || stranger_))
        co_return fail(Errc::unavailable, fmt::format("no control connection to the {} cluster", name()));
    AWAIT_VALUE(auto rows, read_schema_rows(&connection_, topology()));
    if (const auto latest = topology()) {
        auto changed = std::make_shared<Topology>(*latest);
        if (rows.version) changed->schema_version = *rows.version;
        if (auto replications = rows.replications(); !changed->token_map || replications != replications_) {
            replications_ = std::move(replications);
            changed->token_map = std::make_shared<TokenMap>(changed->nodes, replications_);
        }
        co_await publish_topology(std::move(changed));
    }
    AWAIT_VALUE(auto completed, complete_schema(&connection_, &options_.pool, topology(), &rows));
    co_return SchemaTracker::LoadedSchema{std::move(completed), rows.version};
}

Task<void> Cluster::on_schema_loaded(cql::SchemaPtr schema) {
    // Its listeners may have waited for the cluster rather than for its schema.
    if (connection_.is_open()) connected_ = true;
    changed().notify();
    if (on_schema_) co_await on_schema_(std::move(schema));
}

Task<Result<cql::SchemaPtr>> Cluster::schema_anew() {
    std::move_only_function<Task<Status>()> load = [this] { return refresh_schema(); };
    AWAIT_OK(run_on<Status>(control_, std::move(load)));
    co_return schema();
}

Task<void> Cluster::watch_masks(Cluster* self) {
    constexpr Nanos kMaskLook = 5s;
    const auto has_masks = [self] {
        const auto schema = self->schema();
        const auto is_masked = [](const auto* table) { return !table->masked.empty(); };
        return schema && self->is_connected() && std::ranges::any_of(schema->tables(), is_masked);
    };
    while (!self->stop_.requested()) {
        co_await self->changed().wait_until(Deadline::never(), has_masks, &self->stop_);
        co_await sleep(kMaskLook, &self->stop_);
        if (self->stop_.requested() || !has_masks()) continue;
        auto refreshed = co_await self->refresh_schema();
        if (!refreshed)
            self->log_.warn("cannot load the schema",
                            {kv("cluster", self->name()), kv("error", refreshed.error().what)});
    }
}

}  // namespace penumbra::cluster
