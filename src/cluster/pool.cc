#include "cluster/pool.h"

#include <algorithm>
#include <random>
#include <tuple>

#include <fmt/format.h>

#include "cql/protocol/error_message.h"
#include "cql/protocol/responses.h"

namespace penumbra::cluster {

using namespace std::chrono_literals;

namespace {
constexpr Nanos kRetireWithin = 30s;  // longer than any request waits
/// Drivers give a connection up after about this much silence.
constexpr Nanos kLongestPause = 60s;
/// A node caches its own verdicts for about as long.
constexpr Nanos kVerdictKept = 5s;
/// Added to the load of a stalled replica. It stays the choice if it is the only one, since any other node would ask
/// it.
constexpr std::size_t kLoadOfStall = std::size_t{1} << 24;

/// `group` is the pool's own reference.
bool is_held_for_login(const GroupPtr& group) {
    return group->key().login && group.use_count() > 1;
}
}  // namespace

bool Group::is_busy() const {
    return std::ranges::any_of(nodes_, [](const auto& one) { return one && one->is_busy(); });
}

bool Group::is_locked_out() const {
    const auto is_up = [](const auto& one) { return one && one->connections() > 0; };
    const auto is_refused = [](const auto& one) {
        return one && cql::has_code(one->last_error(), cql::ErrorCode::bad_credentials);
    };
    return std::ranges::none_of(nodes_, is_up) && std::ranges::any_of(nodes_, is_refused);
}

Pool::Pool(PoolOptions options)
    : options_(std::move(options)),
      random_(options_.seed != 0 ? options_.seed
                                 : static_cast<std::uint64_t>(Shard::here().clock().now().time_since_epoch().count())) {
    if (!options_.credentials.empty()) service_login_ = plain_login(options_.credentials);
    idle_timer_ = Shard::here().call_in(options_.idle_after / 2, [this] { close_idle(); });
}

Pool::~Pool() {
    if (idle_timer_) Shard::here().cancel(idle_timer_);
}

std::uint64_t Pool::random() {
    // SplitMix64: nothing secret hangs on it.
    random_ += 0x9e3779b97f4a7c15ULL;
    auto z = random_;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ULL;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebULL;
    return z ^ (z >> 31);
}

Nanos Pool::pause_after(unsigned failures) {
    const auto pause =
        std::min<Nanos>(options_.reconnect_after * (1u << std::min(failures, 10u)), options_.reconnect_at_most);
    // Between three quarters and all of it: the shards of many proxies do not come back in one moment.
    return pause - Nanos(static_cast<Nanos::rep>(random() % (static_cast<std::uint64_t>(pause.count()) / 4 + 1)));
}

ConnectionOptions Pool::connection_options(const GroupKey& key, const Endpoint& node) {
    ConnectionOptions options;
    options.stop = &stop_;
    options.version = key.version;
    options.keyspace = key.keyspace;
    options.keyspace_map = options_.keyspace_map;
    options.startup = key.startup;
    options.mark = options_.mark;
    options.max_in_flight = options_.max_in_flight;
    options.max_unsent = options_.max_unsent;
    const bool is_far = options_.link->is_far();
    options.compression = is_far ? options_.background.value_or(options_.compression) : options_.compression;
    if (is_far) options.heartbeat = Link::kFarHeartbeat;
    options.meter = meter_;
    options.link = options_.link;
    options.longest_pause = kLongestPause;
    options.tls = options_.tls;
    options.has_certificate = options_.has_certificate;
    options.is_for_client = key.login != nullptr;
    if (const auto* known = topology_->node_at(node)) options.route = known->route;
    options.resolver = options_.resolver;
    if (options_.checks_membership || options.route) options.member_of = topology_;
    options.login = key.login ? key.login : service_login_;
    return options;
}

std::size_t Pool::misses_allowed(const Endpoint& node) const {
    // Each miss costs a login. A balancer that chooses at random exceeds this once in about fifty searches.
    constexpr std::size_t kMissesPerNode = 4;
    const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
    return found == nodes_.end() || found->said_down ? 0 : kMissesPerNode * local_nodes_.size();
}

// ---- nodes

void Pool::set_topology(TopologyPtr topology) {
    topology_ = std::move(topology);
    auto before = std::exchange(nodes_, {});
    local_nodes_.clear();
    for (std::size_t i = 0; i < topology_->nodes.size(); ++i) {
        const auto& node = topology_->nodes[i];
        nodes_.push_back({node.endpoint, node.datacenter == topology_->local_datacenter, false});
        if (nodes_.back().is_local) local_nodes_.push_back(static_cast<NodeIndex>(i));
        const auto known = std::ranges::find(before, node.endpoint, &NodeState::endpoint);
        if (known == before.end()) continue;
        nodes_.back().said_down = known->said_down;
        nodes_.back().is_stalled = known->is_stalled;
    }
    // Out of the groups first: requests that wait there look for another node in them.
    std::vector<std::unique_ptr<NodeGroup>> leaving;
    for (auto& group : open_groups_) {
        auto had = std::exchange(group->nodes_, {});
        assign_nodes(*group);
        for (auto& one : had) {
            if (!one) continue;
            const auto found = std::ranges::find(nodes_, one->node(), &NodeState::endpoint);
            const auto index = static_cast<std::size_t>(found - nodes_.begin());
            if (found != nodes_.end() && group->is_coordinator_[index]) {
                group->nodes_[index] = std::move(one);
            } else {
                leaving.push_back(std::move(one));
            }
        }
    }
    for (auto at = tables_.begin(); at != tables_.end();) {
        if (const auto table = at->second.lock()) {
            table->follow(*topology_);
            ++at;
        } else {
            at = tables_.erase(at);
        }
    }
    for (auto& one : leaving) {
        one->stop_opening();
        gate_.spawn(retire(this, std::move(one)));
    }
}

Task<void> Pool::retire(Pool* self, std::unique_ptr<NodeGroup> group) {
    // A node that leaves the ring, or is known by another address from now on, answers what it was asked before.
    const auto by = Deadline::in(Shard::here().clock(), kRetireWithin);
    co_await group->drain(by, &self->stop_);
    group->close({Errc::shutting_down, fmt::format("Penumbra closed the connection to {}", to_string(group->node()))});
}

void Pool::node_is(const Endpoint& node, bool up) {
    const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
    if (found == nodes_.end()) return;
    found->said_down = !up;
    if (!up) return;
    for (auto& group : open_groups_) {
        if (auto& one = group->nodes_[static_cast<std::size_t>(found - nodes_.begin())]) one->try_now();
    }
}

void Pool::set_stalled(const Endpoint& node, bool is_stalled) {
    const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
    if (found == nodes_.end()) return;
    if (!std::exchange(found->is_stalled, is_stalled) && is_stalled) ++stalls_;
}

void Pool::for_each_group_of(const Endpoint& node, const std::function<void(NodeGroup&)>& each) {
    const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
    if (found == nodes_.end()) return;
    const auto index = static_cast<std::size_t>(found - nodes_.begin());
    for (const auto& group : std::vector(open_groups_)) {
        if (group->open_ && group->nodes_[index]) each(*group->nodes_[index]);
    }
}

void Pool::suspend(const Endpoint& node, const Error& why) {
    node_is(node, false);
    for_each_group_of(node, [&why](NodeGroup& one) { one.suspend(why); });
    end_logins_on(&node, why);
}

void Pool::end_logins_on(const Endpoint* node, const Error& why) {
    // A login that fails may resume at once, and end or create attempts.
    LoginAttempts left;
    left.swap(attempts_);
    while (!left.empty()) {
        attempts_.splice(attempts_.end(), left, left.begin());
        attempts_.back().disconnect(node, why);
    }
}

void Pool::check_silent(const Endpoint& node, cql::ProtocolVersion version) {
    if (!gate_.is_closed() && silent_nodes_.insert(node).second) gate_.spawn(close_forgotten(node, version));
}

/// A node takes requests in the order of their arrival. So if it answers a later OPTIONS on a new connection, it has
/// not got the earlier ones.
Task<void> Pool::close_forgotten(Endpoint node, cql::ProtocolVersion version) {
    constexpr int kHandshakeRoundTrips = 8;
    const auto began = Shard::here().now();
    // A new connection may be lost as the old ones were, so the next attempt must not wait long.
    const auto patience =
        std::min<Nanos>(options_.connect_timeout, 2s + kHandshakeRoundTrips * options_.link->round_trip());
    const auto by = Deadline::in(Shard::here().clock(), patience);
    const auto options = connection_options({version, {}, {}}, node);
    auto witness = co_await Connection::greet(node, options, by);
    if (witness) witness = co_await Connection::pass_queue(std::move(witness).value(), by);
    if (witness) {
        Shard::here().dispose(std::move(witness).value());
        // After a pause, a node answers the old connections and the new one in any order.
        co_await sleep(std::max<Nanos>(options.suspect_after / 4, Shard::here().now() - began), &stop_);
        // A load balancer may have chosen another node. The failure detector reports this one if it alone is silent.
        const bool is_unsure = options.route && options.route->is_balanced && nodes_.size() > 1;
        if (is_unsure) co_await sleep(2 * options.suspect_after, &stop_);
        const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
        if (!is_unsure || (found != nodes_.end() && !found->said_down))
            for_each_group_of(node, [began](NodeGroup& one) { one.close_silent(began); });
    }
    silent_nodes_.erase(node);
}

void Pool::forget_what_was_said() {
    for (auto& node : nodes_) node.said_down = false;
    for (auto& group : open_groups_) {
        for (auto& one : group->nodes_) {
            if (one) one->try_now();
        }
    }
}

void Pool::forget_refusals() {
    for (auto& group : open_groups_) {
        for (auto& one : group->nodes_) {
            if (one) one->forget_refusal();
        }
    }
}

void Pool::set_password(std::string password) {
    options_.credentials.password = std::move(password);
    if (options_.credentials.empty()) return;
    service_login_ = plain_login(options_.credentials);
    for (const auto& group : std::vector(open_groups_)) {
        if (group->key_.login) continue;
        for (auto& one : group->nodes_) {
            if (one) one->try_now();
        }
    }
}

TableRoutePtr Pool::table(std::string_view keyspace, std::string_view table) {
    auto& slot = tables_[{std::string(keyspace), std::string(table)}];
    auto route = slot.lock();
    if (!route) {
        route = std::make_shared<TableRoute>(std::string(keyspace), std::string(table));
        if (topology_) route->follow(*topology_);
        slot = route;
    }
    return route;
}

void Pool::learn(TableRoute& route, const TabletHint& hint) {
    if (topology_) route.learn(hint, *topology_);
}

// ---- groups

GroupPtr Pool::group(const GroupKey& key) {
    auto& slot = groups_[key];
    auto group = slot.lock();
    if (!group) {
        group = GroupPtr(new Group(key));
        slot = group;
    }
    return group;
}

Status Pool::open(Group& group) {
    if (gate_.is_closed())
        return fail(Errc::shutting_down, fmt::format("the {} connection pool is closed", options_.cluster));
    if (!group.is_default()) {
        const auto counted = static_cast<std::size_t>(
            std::ranges::count_if(open_groups_, [](const auto& one) { return !one->is_default(); }));
        const bool is_full = counted >= options_.max_groups + options_.max_narrow_groups;
        if (is_full) count_exceeded(Capacity::narrow_pools);
        if (is_full && !evict_one()) {
            return fail(Errc::overloaded, fmt::format("all {} connection pools of the {} cluster (one per user and "
                                                      "keyspace) are in use. Raise --max-pools",
                                                      counted, options_.cluster));
        }
        group.is_narrow_ = wide_groups() >= options_.max_groups;
        if (group.is_narrow_) count_exceeded(Capacity::pools);
    }
    const auto known = groups_.find(group.key_);
    ASSERT(known != groups_.end());
    group.next_ = group.is_narrow_ ? random() : next_++;
    assign_nodes(group);
    group.open_ = true;
    open_groups_.push_back(known->second.lock());
    return ok();
}

void Pool::assign_nodes(Group& group) const {
    if (!topology_) return;
    const auto& datacenter = group.key_.datacenter.empty() ? topology_->local_datacenter : group.key_.datacenter;
    group.nodes_.resize(nodes_.size());
    group.is_coordinator_.assign(nodes_.size(), false);
    group.coordinators_.clear();
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        if (topology_->nodes[i].datacenter != datacenter) continue;
        group.is_coordinator_[i] = true;
        group.coordinators_.push_back(static_cast<NodeIndex>(i));
    }
    // Each has its own order, so that the groups of a failed node spread over all others.
    if (group.is_narrow_) std::ranges::shuffle(group.coordinators_, std::mt19937_64(group.next_));
}

std::size_t Pool::wide_groups() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(open_groups_, [](const auto& one) { return !one->is_default() && !one->is_narrow_; }));
}

/// Closes the connections that a narrow group opened while an earlier node of its order failed.
void Pool::close_spare_nodes(Group& group) {
    bool has_node = false;
    for (const auto node : group.coordinators_) {
        auto& one = group.nodes_[node];
        if (!one) continue;
        if (has_node && !one->is_busy()) {
            one->close({Errc::shutting_down, "Penumbra closed a spare connection"});
            Shard::here().dispose(std::move(one));
        } else {
            has_node |= one->is_up();
        }
    }
}

void Pool::close(Group& group) {
    const auto at = std::ranges::find_if(open_groups_, [&](const auto& one) { return one.get() == &group; });
    ASSERT(at != open_groups_.end());
    const auto hold = std::move(*at);
    open_groups_.erase(at);
    group.open_ = false;
    for (auto& one : std::exchange(group.nodes_, {})) {
        if (!one) continue;
        one->close(
            {Errc::shutting_down, fmt::format("Penumbra closed the idle connection to {}", to_string(one->node()))});
        Shard::here().dispose(std::move(one));
    }
}

bool Pool::evict_one() {
    const auto rank = [](const GroupPtr& group) { return std::pair(is_held_for_login(group), group->last_used_); };
    const GroupPtr* first = nullptr;
    for (const auto& one : open_groups_) {
        if (!one->is_default() && !one->is_busy() && (!first || rank(one) < rank(*first))) first = &one;
    }
    if (first) close(**first);
    return first != nullptr;
}

void Pool::close_idle() {
    idle_timer_ = Shard::here().call_in(options_.idle_after / 2, [this] { close_idle(); });
    const auto before = Shard::here().now() - options_.idle_after;
    std::vector<GroupPtr> idle;
    for (const auto& one : open_groups_) {
        if (!one->is_default() && !one->is_busy() && one->last_used_ <= before && !is_held_for_login(one))
            idle.push_back(one);
    }
    for (const auto& one : idle) close(*one);
    idle.clear();
    auto wide = wide_groups();
    for (const auto& one : open_groups_) {
        if (!one->is_narrow_) continue;
        if (wide >= options_.max_groups) {
            close_spare_nodes(*one);
            continue;
        }
        ++wide;
        one->is_narrow_ = false;
        for (const auto& node : one->nodes_) {
            if (node) node->widen();
        }
    }
    std::erase_if(groups_, [](const auto& entry) { return entry.second.expired(); });
}

NodeGroup& Pool::make_node_group(Group& group, NodeIndex node) {
    auto& slot = group.nodes_[node];
    if (!slot) slot = std::make_unique<NodeGroup>(*this, nodes_[node].endpoint, group.key_, group.is_narrow_);
    return *slot;
}

void Pool::adopt(const LoginPtr& login, std::unique_ptr<Connection> connection) {
    const auto mine = group({connection->options().version, {}, login});
    if (mine->open_ || open(*mine)) mine->last_used_ = Shard::here().now();
    hand_over(mine->key_, std::move(connection));
}

void Pool::hand_over(const GroupKey& key, std::unique_ptr<Connection> connection) {
    const auto found = std::ranges::find(nodes_, connection->node(), &NodeState::endpoint);
    const auto mine = group(key);
    const auto node = static_cast<NodeIndex>(found - nodes_.begin());
    if (found == nodes_.end() || !mine->open_ || !mine->is_coordinator_[node] ||
        (mine->is_narrow_ && node != mine->coordinators_.front())) {
        Shard::here().dispose(std::move(connection));
        return;
    }
    at(*mine, node).adopt(std::move(connection));
}

// ---- requests

NodeGroup* Pool::replica_for(Group& group, const TableRoute& table, cql::Token token, NodeGroup::Place& place) {
    NodeGroup* best = nullptr;
    std::size_t fewest = 0;
    std::size_t equals = 0;
    table.for_each_replica(token, [&](const TableRoute::Replica& replica) {
        if (replica.node >= nodes_.size() || !group.is_coordinator_[replica.node]) return;
        auto& candidate = at(group, replica.node);
        if (!candidate.is_up()) {
            if (!nodes_[replica.node].is_stalled) candidate.open_missing();
            return;
        }
        if (nodes_[replica.node].said_down) return;
        const auto load = candidate.in_flight() + (nodes_[replica.node].is_stalled ? kLoadOfStall : 0);
        // Among equals each has the same chance.
        if (best && load > fewest) return;
        equals = best && load == fewest ? equals + 1 : 1;
        if (equals > 1 && random() % equals != 0) return;
        best = &candidate;
        fewest = load;
        place.shard = replica.shard;
    });
    return best;
}

std::optional<Endpoint> Pool::second_node(const Placement& placement, const Endpoint& first, First state) const {
    const auto& group = *placement.group;
    if (!group.open_) return std::nullopt;
    std::optional<std::tuple<bool, bool, std::size_t>> best;
    std::optional<Endpoint> chosen;
    const auto is_first = [&first](const auto& one) { return one && one->node() == first && one->is_up(); };
    const bool may_log_in = state == First::gone && !(group.is_narrow_ && std::ranges::any_of(group.nodes_, is_first));
    const auto consider = [&](NodeIndex node, bool is_replica) {
        if (node >= nodes_.size() || !group.is_coordinator_[node]) return;
        const auto& known = nodes_[node];
        const auto& connections = group.nodes_[node];
        if (known.said_down || known.is_stalled || (connections && !connections->is_hopeful())) return;
        const bool is_up = connections && connections->is_up();
        // A new connection costs the cluster a login, which a slow statement is not worth.
        if (!is_up && !may_log_in) return;
        const std::tuple rank(!is_up, !is_replica, is_up ? connections->in_flight() : 0);
        if ((best && rank >= *best) || known.endpoint == first) return;
        best = rank;
        chosen = known.endpoint;
    };
    if (placement.token && placement.table) {
        placement.table->for_each_replica(*placement.token,
                                          [&](const TableRoute::Replica& replica) { consider(replica.node, true); });
    }
    if (state == First::slow) return chosen;
    for (const auto node : group.coordinators_) consider(node, false);
    return chosen;
}

bool Pool::has_silent_node(const Group& group) const {
    return group.open_ && std::ranges::any_of(group.coordinators_, [&](NodeIndex node) {
               const auto& connections = group.nodes_[node];
               return !nodes_[node].said_down &&
                      (nodes_[node].is_stalled || (connections && !connections->is_hopeful()));
           });
}

Status Pool::submit(Request& request, const KeyedPlacement& placement) {
    const auto found = group(placement.group);
    // The failure detector's probes go on, so that `status` tells a stopped proxy from a lost cluster.
    if (options_.link->is_shut_out() && placement.node != nullptr) {
        if (!found->open_) TRY(open(*found));
        request.one_node_only_ = true;
        return submit_to(request, *found, *placement.node);
    }
    return submit(request, Placement{found.get(), nullptr, std::nullopt, placement.node});
}

Status Pool::submit(Request& request, const Placement& placement) {
    if (options_.link->is_shut_out()) [[unlikely]]
        return fail(Errc::unavailable, kShutOut);
    auto& group = *placement.group;
    group.last_used_ = Shard::here().now();
    if (!group.open_) {
        TRY(open(group));
    }
    request.one_node_only_ = placement.node != nullptr;
    if (placement.node) return submit_to(request, group, *placement.node);
    NodeGroup::Place place;
    if (placement.token && placement.table && !group.is_narrow_) {
        place.token = &*placement.token;
        if (topology_ && topology_->tablets) request.learns_ = placement.table->shared_from_this();
        if (auto* replica = replica_for(group, *placement.table, *placement.token, place)) {
            if (auto sent = replica->submit(request, place)) return sent;
        }
        // Not a replica: its shards hold other rows.
        place = {};
    }
    return submit_anywhere(request, group, place, false);
}

Status Pool::submit_to(Request& request, Group& group, const Endpoint& node) {
    const auto found = std::ranges::find(nodes_, node, &NodeState::endpoint);
    if (found == nodes_.end()) {
        return fail(Errc::unavailable,
                    fmt::format("{} is no longer a node of the {} cluster", to_string(node), options_.cluster));
    }
    return at(group, static_cast<NodeIndex>(found - nodes_.begin())).submit(request, {});
}

Status Pool::submit_anywhere(Request& request, Group& group, const NodeGroup::Place& place, bool only_hopeful) {
    if (local_nodes_.empty())
        return fail(Errc::unavailable, fmt::format("no node of the {} cluster is known yet", options_.cluster));
    const auto& coordinators = group.coordinators_;
    if (coordinators.empty()) {
        return fail(
            Errc::unavailable,
            fmt::format("the {0} cluster has no node in data centre '{1}'; check --{0}-datacenter of each proxy",
                        options_.cluster, group.key_.datacenter));
    }
    // First those that are up: no request waits for a node that may never answer while another could have answered it.
    // Then those not known to be down, then the stalled ones, then the others: their pause may be over.
    enum class Try : std::uint8_t { up, hopeful, stalled, down };
    std::optional<Error> last;
    for (const auto now : {Try::up, Try::hopeful, Try::stalled, Try::down}) {
        if (now == Try::down && only_hopeful) break;
        for (std::size_t tries = 0; tries < coordinators.size(); ++tries) {
            const auto node = coordinators[group.is_narrow_ ? tries : ++group.next_ % coordinators.size()];
            auto& candidate = at(group, node);
            const bool said_down = nodes_[node].said_down;
            // A narrow group waits for its connection, instead of opening one to every node.
            const bool is_ready = group.is_narrow_ ? candidate.is_hopeful() : candidate.is_up();
            // For a short stall, thousands of narrow groups must not log in elsewhere.
            const bool is_stalled = nodes_[node].is_stalled && !(group.is_narrow_ && candidate.is_up());
            const auto is = is_stalled                             ? Try::stalled
                            : is_ready && !said_down               ? Try::up
                            : candidate.is_up()                    ? Try::hopeful
                            : candidate.is_hopeful() && !said_down ? Try::hopeful
                                                                   : Try::down;
            if (is != now) {
                if (now == Try::up && is != Try::stalled) candidate.open_missing();
                continue;
            }
            auto sent = candidate.submit(request, place);
            if (sent) return sent;
            last = std::move(sent).error();
        }
    }
    if (last) return fail(std::move(*last));
    return fail(Errc::unavailable, fmt::format("no node of the {} cluster is up", options_.cluster));
}

void Pool::not_sent(Request& request, const GroupKey& key, const Error& why) {
    // Refused for what we said: the next node would say the same.
    if (!request.one_node_only_ && why.code != Errc::server && !gate_.is_closed()) {
        const auto group = this->group(key);
        if (group->open_) {
            const auto sent = submit_anywhere(request, *group, {}, true);
            if (sent) return;
        }
    }
    request.learns_ = nullptr;
    request.on_failed(why, Applied::no);
}

bool Pool::has_connections(const Login& login) const {
    return std::ranges::any_of(open_groups_, [&](const auto& group) {
        return group->key_.login && *group->key_.login == login &&
               std::ranges::any_of(group->nodes_, [](const auto& node) { return node && node->connections() > 0; });
    });
}

bool Pool::is_reached(NodeIndex node) const {
    return std::ranges::any_of(
        open_groups_, [node](const auto& group) { return group->nodes_[node] && group->nodes_[node]->is_up(); });
}

std::size_t Pool::nodes_up() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(local_nodes_, [this](auto node) { return is_reached(node); }));
}

std::vector<Pool::DownNode> Pool::nodes_down() const {
    std::vector<DownNode> down;
    for (const auto node : local_nodes_) {
        if (is_reached(node)) continue;
        down.push_back({nodes_[node].endpoint, "no connection yet"});
        for (const auto& group : open_groups_) {
            const auto& one = group->nodes_[node];
            if (one && !one->last_error().what.empty()) down.back().why = one->last_error().what;
        }
    }
    return down;
}

// ---- logins

Task<Result<std::unique_ptr<LoginAttempt>>> Pool::begin_login(cql::ProtocolVersion version, Deadline by,
                                                              Deadline first_by) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, fmt::format("the {} connection pool is closed", options_.cluster));
    if (local_nodes_.empty())
        co_return fail(Errc::unavailable, fmt::format("no node of the {} cluster is known yet", options_.cluster));
    std::optional<Error> last;
    // Those that are up for anybody come first; what we know may be old, so each of the others has its chance too.
    std::vector<Endpoint> order;
    for (const bool want_up : {true, false}) {
        for (std::size_t i = 0; i < local_nodes_.size(); ++i) {
            const auto node = local_nodes_[(next_ + i) % local_nodes_.size()];
            const bool is_avoided = nodes_[node].said_down || nodes_[node].is_stalled;
            const bool up = !is_avoided && is_reached(node);
            if (up == want_up) order.push_back(nodes_[node].endpoint);
        }
    }
    ++next_;
    if (order.size() == 1) first_by = by;
    if (first_by.at < by.at) order.push_back(order.front());
    for (const auto& endpoint : order) {
        auto options = connection_options({version, {}, {}}, endpoint);
        if (options.route) options.route->is_balanced = true;  // any node can check a password
        const auto soon = by.or_sooner(Deadline::in(Shard::here().clock(), options_.connect_timeout));
        auto greeted = co_await Connection::greet(endpoint, options, soon.or_sooner(std::exchange(first_by, by)));
        if (greeted) co_return std::make_unique<LoginAttempt>(*this, std::move(greeted).value());
        last = std::move(greeted).error();
        if (stop_.requested() || by.passed(Shard::here().now())) break;
    }
    co_return fail(std::move(*last));
}

Task<Result<LoginVerdict>> Pool::log_in(LoginPtr login, cql::ProtocolVersion version, Deadline by) {
    if (gate_.is_closed())
        co_return fail(Errc::shutting_down, fmt::format("the {} connection pool is closed", options_.cluster));
    const LoginKey key(*login, version);
    const auto [place, is_new] = checks_.try_emplace(key, std::make_shared<LoginCheck>());
    const auto check = place->second;
    if (check->verdict) checks_.erase(place);
    if (is_new) gate_.spawn(run_check(key, by));
    const auto late = fmt::format("the {} cluster did not respond to a login in time", options_.cluster);
    const auto has_ended = [&check] { return check->verdict.has_value(); };
    co_await check->ended.wait_until(by, has_ended);
    if (!check->verdict) co_return fail(Errc::timeout, late);
    co_return *check->verdict;
}

Task<void> Pool::run_check(LoginKey key, Deadline greeted_by) {
    auto verdict = co_await try_login(key, greeted_by);
    const auto check = checks_.at(key);
    // Beside the map and this function, only callers hold it. If all have left, the next one gets the verdict.
    const bool is_kept = verdict && check.use_count() == 2;
    check->verdict = std::move(verdict);
    if (!is_kept) checks_.erase(key);
    check->ended.notify();
    if (!is_kept) co_return;
    co_await sleep(kVerdictKept, &stop_);
    std::erase_if(checks_, [&check](const auto& one) { return one.second == check; });
}

Task<Result<LoginVerdict>> Pool::try_login(LoginKey key, Deadline greeted_by) {
    const auto& [login, version] = key;
    AWAIT_VALUE(const auto attempt, begin_login(version, greeted_by));
    const auto by = Deadline::in(Shard::here().clock(), options_.login_timeout);
    LoginVerdict verdict;
    if (!attempt->authenticator()) {
        verdict.accepted = true;
        cql::ResponseHead head;
        head.version = version;
        cql::encode_ready(verdict.frame, head);
        co_return verdict;
    }
    for (const auto& token : login.tokens) {
        AWAIT_VALUE(auto answer, attempt->answer(token, by));
        verdict.frame = std::move(answer);
        CO_TRY(const auto frame, cql::view_frame(verdict.frame, cql::Direction::response));
        if (frame.header.opcode != cql::Opcode::auth_challenge) break;
    }
    verdict.accepted = attempt->finish() != nullptr;
    co_return verdict;
}

Task<void> Pool::stop() {
    gate_.close();
    stop_.request();
    if (idle_timer_) Shard::here().cancel(std::exchange(idle_timer_, 0));
    const auto groups = open_groups_;
    for (const auto& group : groups) {
        for (auto& one : group->nodes_) {
            if (one)
                one->close(
                    {Errc::shutting_down, fmt::format("Penumbra closed the connection to {}", to_string(one->node()))});
        }
    }
    end_logins({Errc::shutting_down, "stopping"});
    co_await gate_.drained();
    for (const auto& group : groups) close(*group);
}

}  // namespace penumbra::cluster
