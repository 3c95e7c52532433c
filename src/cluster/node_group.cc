#include "cluster/node_group.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/capacities.h"
#include "cluster/pool.h"
#include "cluster/table_route.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

// Of the ephemeral range, so that no service of this machine listens there.
constexpr std::uint32_t kFirstSourcePort = 49152;
constexpr std::uint32_t kSourcePorts = 65536 - kFirstSourcePort;
constexpr int kSourcePortTries = 8;

/// Each login costs the node a password hash, so a failed one is repeated slowly, whatever the pool's options say.
Nanos pause_after_login(unsigned failures) {
    return std::min<Nanos>(Millis(125) * (1u << std::min(failures, 3u)), Seconds(1));
}

/// The node refused what we said (user, keyspace), and not because it is in trouble.
bool is_refusal(const Error& error) {
    if (error.code != Errc::server) return false;
    const auto code = static_cast<cql::ErrorCode>(error.detail);
    return code == cql::ErrorCode::bad_credentials || code == cql::ErrorCode::unauthorized ||
           code == cql::ErrorCode::invalid;
}

bool is_balanced(const Connection& connection) {
    return connection.options().route && connection.options().route->is_balanced;
}

std::vector<Connection*> pointers_to(const std::vector<std::unique_ptr<Connection>>& connections) {
    std::vector<Connection*> pointers;
    pointers.reserve(connections.size());
    for (const auto& one : connections) pointers.push_back(one.get());
    return pointers;
}

void report_return(const Pool& pool, Log& log, const Endpoint& node, SteadyTime down_since) {
    pool.options().link->count_node_change();
    const auto seconds = std::chrono::round<Seconds>(Shard::here().now() - down_since).count();
    log.info("a node is up again",
             {kv("cluster", pool.options().cluster), kv("node", node), kv("after_seconds", seconds)});
}

}  // namespace

NodeGroup::NodeGroup(Pool& pool, Endpoint node, const GroupKey& key, bool is_narrow)
    : pool_(pool), node_(node), key_(key), is_narrow_(is_narrow) {}

NodeGroup::~NodeGroup() {
    close({Errc::shutting_down, "pool destroyed"});
}

void NodeGroup::close(const Error& why) {
    if (closed_) return;
    closed_ = true;
    if (has_reported_stall_) on_stall(false);
    *alive_ = false;
    for (auto* timer : {&retry_timer_, &shard_port_timer_}) {
        if (*timer) Shard::here().cancel(std::exchange(*timer, 0));
    }
    by_shard_.clear();
    end_logins(why);
    for (auto& connection : std::exchange(connections_, {})) {
        connection->set_owner(nullptr);
        connection->close(why);
        Shard::here().dispose(std::move(connection));
    }
    fail_waiting(why);
}

std::size_t NodeGroup::wanted() const {
    if (is_narrow_) return 1;
    return sharding_ ? std::max<std::size_t>(pool_.options().connections, sharding_->shards)
                     : pool_.options().connections;
}

Connection* NodeGroup::for_place(const Place& place) const {
    if (by_shard_.empty()) return nullptr;
    auto shard = place.shard;
    if (shard < 0 && place.token)
        shard = static_cast<std::int32_t>(cql::shard_of(*place.token, sharding_->shards, sharding_->ignore_msb));
    if (shard < 0 || static_cast<std::size_t>(shard) >= by_shard_.size()) return nullptr;
    return by_shard_[static_cast<std::size_t>(shard)];
}

bool NodeGroup::send_now(Request& request, const Place& place) {
    if (auto* owner = for_place(place); owner && owner->send(request)) return true;
    for (std::size_t tries = 0; tries < connections_.size(); ++tries) {
        if (++next_ >= connections_.size()) next_ = 0;
        if (connections_[next_]->send(request)) return true;
    }
    return false;
}

Status NodeGroup::submit(Request& request, const Place& place) {
    if (closed_ || closed_to_new_)
        return fail(Errc::shutting_down, fmt::format("the {} connection pool is closed", pool_.options().cluster));
    if (connections_to_be() < wanted()) open_missing();
    if (send_now(request, place)) return ok();
    if (connections_.empty() ? opening_ == 0 : !is_up()) {
        if (is_refusal(last_error_)) return fail(last_error_);
        return fail(Errc::unavailable,
                    fmt::format("{} node {} is down: {}", pool_.options().cluster, to_string(node_), last_error_.what));
    }
    if (waiting_.size() >= pool_.options().max_waiting) {
        count_exceeded(Capacity::queued_requests);
        return fail(Errc::overloaded, fmt::format("{} requests are queued for {} node {}", waiting_.size(),
                                                  pool_.options().cluster, to_string(node_)));
    }
    request.waiting_in_ = this;
    waiting_.push_back(request);
    return ok();
}

void NodeGroup::stop_opening() {
    *alive_ = false;
    for (auto* timer : {&retry_timer_, &shard_port_timer_}) {
        if (*timer) Shard::here().cancel(std::exchange(*timer, 0));
    }
    opening_ = opening_shards_ = 0;
    closed_to_new_ = true;
    const Error why(Errc::unavailable,
                    fmt::format("{} is no longer a node of the {} cluster", to_string(node_), pool_.options().cluster));
    end_logins(why);
    fail_waiting(why);
}

void NodeGroup::end_logins(const Error& why) {
    for (auto* connection : std::exchange(logging_in_, {})) connection->close(why);
}

Task<void> NodeGroup::drain(Deadline by, StopSignal* stop) {
    const auto is_idle = [this] {
        for (const auto& connection : connections_) connection->report_next_response();
        return in_flight() == 0;
    };
    co_await fewer_in_flight_.wait_until(by, is_idle, stop);
}

std::size_t NodeGroup::in_flight() const {
    std::size_t sum = 0;
    for (const auto& connection : connections_) sum += connection->in_flight();
    return sum;
}

void NodeGroup::forget(Request& request) {
    waiting_.erase(waiting_.iterator_to(request));
}

// ---- opening

void NodeGroup::start_opening(std::int32_t shard) {
    ++(shard < 0 ? opening_ : opening_shards_);
    if (shard >= 0) opening_shard_[static_cast<std::size_t>(shard)] = true;
    pool_.gate().spawn(open_one(this, alive_, shard));
}

void NodeGroup::open_missing() {
    if (closed_ || closed_to_new_ || pool_.gate().is_closed() || Shard::here().now() < retry_at_) return;
    if (!connections_.empty() && !is_up()) return;  // it is suspended
    if (sharding_ && is_up()) return open_shards();
    // Counted before: an attempt that fails at once (no route, no descriptor) must not be made again in the same
    // breath.
    const auto there = connections_.size() + opening_;
    const auto target = sharding_ ? 1 : wanted();
    for (auto missing = target > there ? target - there : 0; missing > 0; --missing) start_opening(-1);
}

void NodeGroup::open_shards() {
    if (is_narrow_) return;
    const auto port = pool_.options().tls ? sharding_->port_tls : sharding_->port;
    // A route does not lead to that port, and a gateway would change the source port.
    const bool by_port = port != 0 && !connections_.front()->options().route && shard_port_ != ShardPort::closed;
    bool covered = true;
    for (std::size_t shard = 0; shard < by_shard_.size(); ++shard) {
        if (by_shard_[shard] || opening_shard_[shard]) continue;
        covered = false;
        if (by_port && (shard_port_ == ShardPort::open || opening_shards_ == 0))
            start_opening(static_cast<std::int32_t>(shard));
    }
    // By chance: one after another, as the node gives a new one to the shard that has the fewest.
    if (!covered && !by_port && opening_ == 0 && chances_left_ > 0) {
        --chances_left_;
        start_opening(-1);
    }
}

Task<NodeGroup::Attempt> NodeGroup::attempt(NodeGroup* group, std::shared_ptr<bool> alive, Endpoint to,
                                            ConnectionOptions options, Deadline by) {
    auto greeted = co_await Connection::greet(to, std::move(options), by);
    Attempt made{std::move(greeted)};
    if (!made.connection || !*alive) co_return made;
    auto* connection = made.connection.value().get();
    made.has_sent_login = connection->authenticator().has_value();
    if (made.has_sent_login) by.at += group->pool_.options().login_timeout;
    group->logging_in_.push_back(connection);
    auto entered = co_await connection->enter(by);
    if (*alive) std::erase(group->logging_in_, connection);
    if (entered) co_return made;
    Shard::here().dispose(std::move(made.connection).value());
    made.connection = fail(std::move(entered).error());
    co_return made;
}

Task<void> NodeGroup::open_one(NodeGroup* group, std::shared_ptr<bool> alive, std::int32_t shard) {
    auto& pool = group->pool_;
    auto options = pool.connection_options(group->key_, group->node_);
    auto to = group->node_;
    const auto by = Deadline::in(Shard::here().clock(), pool.options().connect_timeout);
    std::optional<Attempt> made;
    if (shard < 0) {
        auto result = co_await attempt(group, alive, to, options, by);
        made.emplace(std::move(result));
    } else {
        const auto& sharding = *group->sharding_;
        const auto shards = sharding.shards;
        const auto port = pool.options().tls ? sharding.port_tls : sharding.port;
        to = Endpoint::from_address(to.address(), port).value();
        for (int tries = 0; tries < kSourcePortTries; ++tries) {
            // Somewhere in the range, then up to the next port that the node maps to this shard.
            const auto some = static_cast<std::uint32_t>(pool.random() % (kSourcePorts - shards));
            const auto from = kFirstSourcePort + some;
            const auto source = from + (static_cast<std::uint32_t>(shard) + shards - from % shards) % shards;
            options.source_port = static_cast<std::uint16_t>(source);
            auto result = co_await attempt(group, alive, to, options, by);
            const bool taken = !result.connection && result.connection.error().code == Errc::io;
            made.emplace(std::move(result));
            if (!taken || !*alive) break;
        }
    }
    auto& opened = made->connection;
    if (!*alive) {
        if (opened) Shard::here().dispose(std::move(opened).value());
        co_return;
    }
    --(shard < 0 ? group->opening_ : group->opening_shards_);
    if (shard >= 0 && static_cast<std::size_t>(shard) < group->opening_shard_.size())
        group->opening_shard_[static_cast<std::size_t>(shard)] = false;
    if (opened && is_balanced(*opened.value()) && opened.value()->node() != group->node_) {
        group->miss(std::move(opened).value());
    } else if (opened) {
        group->keep(std::move(opened).value(), shard);
    } else {
        const bool has_new_password = !group->key_.login && options.login != pool.service_login();
        group->attempt_failed(opened.error(), shard,
                              made->has_sent_login ? pause_after_login(group->failures_) : Nanos(0));
        if (has_new_password) group->try_now();
    }
}

void NodeGroup::miss(std::unique_ptr<Connection> connection) {
    const auto balancer = to_string(connection->peer());
    pool_.hand_over(key_, std::move(connection));
    if (connections_.size() >= wanted()) return;
    const auto allowed = pool_.misses_allowed(node_);
    if (misses_++ < allowed) return open_missing();
    if (misses_ == allowed + 1) search_again_at_ = Shard::here().now() + pool_.options().reconnect_at_most;
    attempt_failed({Errc::unavailable, fmt::format("the load balancer {} leads only to other nodes", balancer)}, -1,
                   pause_after_login(failures_));
}

void NodeGroup::adopt(std::unique_ptr<Connection> connection) {
    // Through a load balancer, those that are being opened may miss.
    const auto expected = is_balanced(*connection) ? connections_.size() : connections_to_be();
    if (closed_ || closed_to_new_ || expected >= wanted()) {
        Shard::here().dispose(std::move(connection));
        return;
    }
    keep(std::move(connection), -1);
}

void NodeGroup::keep(std::unique_ptr<Connection> connection, std::int32_t wanted_shard) {
    if (!connection->is_open()) {
        // Lost before it had an owner to tell: kept, it would pass for one that is up for ever.
        Shard::here().dispose(std::move(connection));
        attempt_failed({Errc::closed, fmt::format("{} closed the connection", to_string(node_))}, wanted_shard);
        return;
    }
    connection->set_owner(this);
    connection->stands_for(node_);  // also where it ends at the shard-aware port
    failures_ = 0;
    misses_ = 0;
    retry_at_ = SteadyTime::min();
    if (down_since_) report_return(pool_, log_, node_, *std::exchange(down_since_, {}));
    auto* made = connection.get();
    connections_.push_back(std::move(connection));
    pool_.node_reached().notify();
    if (const auto& says = made->supported().sharding) {
        learn_sharding(*says);
        if (connections_.size() == 1) chances_left_ = 2 * std::size_t{says->shards};
        if (wanted_shard >= 0 && says->shard != static_cast<std::uint32_t>(wanted_shard)) {
            leave_shard_port("a NAT or proxy on the way to the node changes source ports");
        } else if (wanted_shard >= 0) {
            shard_port_ = ShardPort::open;
        }
        auto& slot = by_shard_[says->shard];
        if (!slot) slot = made;
        drop_spares();
    }
    drain_waiting();
    if (sharding_) open_missing();
}

void NodeGroup::learn_sharding(const Sharding& sharding) {
    if (sharding_ && sharding_->shards == sharding.shards) {
        sharding_->ignore_msb = sharding.ignore_msb;
        return;
    }
    // New, or the node came back with another number of cores: what the old connections said of themselves still holds
    // for their numbers, but they are few and will be replaced as they end.
    sharding_ = sharding;
    by_shard_.assign(sharding.shards, nullptr);
    opening_shard_.assign(sharding.shards, false);
    chances_left_ = 2 * std::size_t{sharding.shards};
    for (const auto& one : connections_) {
        const auto& says = one->supported().sharding;
        if (says && says->shards == sharding.shards && !by_shard_[says->shard]) by_shard_[says->shard] = one.get();
    }
}

void NodeGroup::drop_spares() {
    // While shards are still missing, what is there already has the node give the next one to another shard.
    const bool goes_on = std::ranges::count(by_shard_, nullptr) > 0 && chances_left_ > 0;
    if (connections_.size() <= wanted() || goes_on) return;
    for (std::size_t i = 0; i < connections_.size() && connections_.size() > wanted();) {
        auto* one = connections_[i].get();
        if (one->in_flight() > 0 || std::ranges::find(by_shard_, one) != by_shard_.end()) {
            ++i;
            continue;
        }
        one->set_owner(nullptr);
        Shard::here().dispose(std::move(connections_[i]));
        connections_.erase(connections_.begin() + static_cast<std::ptrdiff_t>(i));
    }
}

void NodeGroup::attempt_failed(const Error& why, std::int32_t shard, Nanos least_pause) {
    if (shard >= 0 && why.code != Errc::server) {
        // Says nothing of the node: its ordinary port decides whether it is up.
        if (is_up()) leave_shard_port(why.what);
        open_missing();
        return;
    }
    // A refusal shows that the node is up, so NodeGroup resets the backoff of the outage. A pending CREATE ROLE may
    // make the login valid a moment later.
    if (is_refusal(why) && !is_refusal(last_error_)) failures_ = 0;
    last_error_ = why;
    if (key_.login && cql::has_code(why, cql::ErrorCode::bad_credentials)) pool_.login_refused().notify();
    // A keyspace that does not exist is the request's error, not the node's: no pause, or a later CREATE would wait for
    // it. A password that is wrong does not become right by trying: the pause keeps us from asking for each request.
    const bool no_keyspace = cql::has_code(why, cql::ErrorCode::invalid);
    if (!no_keyspace) {
        const auto pause = std::max(pool_.pause_after(failures_), least_pause);
        ++failures_;
        retry_at_ = Shard::here().now() + pause;
        if (!down_since_) down_since_ = Shard::here().now();
        if (failures_ == 1) {
            log_.warn("cannot connect to a node; retrying",
                      {kv("cluster", pool_.options().cluster), kv("node", node_), kv("error", why.what)});
        }
        // The timer follows retry_at_, which a second failure of several connections has moved; and it means what it
        // says even when it fires a moment before retry_at_ by the turn's clock.
        if (retry_timer_) Shard::here().cancel(retry_timer_);
        retry_timer_ = Shard::here().call_in(pause, [this] {
            retry_timer_ = 0;
            retry_at_ = SteadyTime::min();
            // Refused as a user, the next request asks again; nobody else does.
            if (!is_refusal(last_error_)) open_missing();
        });
    }
    if (connections_.empty() && opening_ == 0) fail_waiting(why);
}

void NodeGroup::leave_shard_port(std::string_view why) {
    if (shard_port_ == ShardPort::open) {
        log_.info("cannot use the shard-aware port; the node assigns connections to its shards",
                  {kv("cluster", pool_.options().cluster), kv("node", node_), kv("error", why)});
    }
    shard_port_ = ShardPort::closed;
    if (shard_port_timer_) return;
    shard_port_timer_ = Shard::here().call_in(pool_.options().shard_port_pause, [this] {
        shard_port_timer_ = 0;
        shard_port_ = ShardPort::unsure;
        open_missing();
    });
}

void NodeGroup::forget_refusal() {
    if (is_refusal(last_error_)) retry_at_ = SteadyTime::min();
}

void NodeGroup::try_now() {
    if (closed_ || closed_to_new_) return;
    if (retry_timer_) Shard::here().cancel(retry_timer_);
    retry_timer_ = 0;
    retry_at_ = SteadyTime::min();
    if (Shard::here().now() >= search_again_at_) misses_ = 0;
    if (shard_port_timer_) Shard::here().cancel(std::exchange(shard_port_timer_, 0));
    shard_port_ = ShardPort::open;
    if (sharding_) chances_left_ = 2 * std::size_t{sharding_->shards};
    open_missing();
}

// ---- what happens to connections

void NodeGroup::drain_waiting() {
    while (!waiting_.empty()) {
        auto& request = waiting_.front();
        request.waiting_in_ = nullptr;
        if (!send_now(request, {})) {
            request.waiting_in_ = this;
            return;
        }
        waiting_.pop_front();
    }
}

void NodeGroup::fail_waiting(const Error& why) {
    // One at a time, those that wait now: what one is told may cancel another, or bring a new one.
    const Error reason = why;
    for (auto left = waiting_.size(); left > 0 && !waiting_.empty(); --left) {
        auto& request = waiting_.front();
        waiting_.pop_front();
        request.waiting_in_ = nullptr;
        pool_.not_sent(request, key_, reason);
    }
}

void NodeGroup::on_connection_lost(Connection& connection, const Error& why) {
    std::ranges::replace(by_shard_, &connection, static_cast<Connection*>(nullptr));
    const auto found = std::ranges::find_if(connections_, [&](const auto& one) { return one.get() == &connection; });
    if (found == connections_.end()) return;
    Shard::here().dispose(std::move(*found));
    connections_.erase(found);
    fewer_in_flight_.notify();
    if (has_reported_stall_) on_stall(false);  // no answer can end it any more
    last_error_ = why;
    log_.limited(lost_limit_, Shard::here().now())
        .warn("connection lost", {kv("cluster", pool_.options().cluster), kv("node", node_), kv("error", why.what)});
    if (connections_.empty()) pool_.options().link->count_node_change();
    if (connections_.empty() && !down_since_) down_since_ = Shard::here().now();
    if (closed_) return;
    open_missing();
    if (connections_.empty() && opening_ == 0) fail_waiting(why);
}

void NodeGroup::on_silent(Connection&) {
    if (!closed_to_new_) pool_.check_silent(node_, key_.version);
}

void NodeGroup::on_suspended(const Error& why) {
    last_error_ = why;
    if (is_up()) return;
    if (!down_since_) down_since_ = Shard::here().now();
    log_.limited(lost_limit_, Shard::here().now())
        .warn("a node is silent; its connections stay open",
              {kv("cluster", pool_.options().cluster), kv("node", node_)});
    fail_waiting(why);
}

void NodeGroup::suspend(const Error& why) {
    // Connections are destroyed at the end of the turn, so these pointers stay valid.
    for (auto* one : pointers_to(connections_)) one->suspend(why);
    if (!is_up()) fail_waiting(why);
}

void NodeGroup::close_silent(SteadyTime probed_before) {
    const Error why(Errc::closed,
                    fmt::format("the connection to {} was silent, and a new one works", to_string(node_)));
    for (auto* one : pointers_to(connections_)) {
        if (one->is_silent() && one->probed_at() < probed_before) one->close(why);
    }
}

void NodeGroup::on_stall(bool is_stalled) {
    if (std::exchange(has_reported_stall_, is_stalled) && is_stalled) return;
    pool_.set_stalled(node_, is_stalled);
}

void NodeGroup::on_capacity(Connection&) {
    if (down_since_) {  // A suspended connection has resumed.
        report_return(pool_, log_, node_, *std::exchange(down_since_, {}));
        pool_.node_reached().notify();
    }
    if (closed_to_new_) fewer_in_flight_.notify();
    drain_waiting();
}

void NodeGroup::on_tablet(TableRoute& route, const TabletHint& hint) {
    pool_.learn(route, hint);
}

}  // namespace penumbra::cluster
