#include "control/record/record_watch.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "control/model/listing.h"
#include "control/model/unmeasured.h"
#include "cql/protocol/error_message.h"

namespace penumbra::control {

using routing::Side;

namespace {

/// Whether another attempt may succeed without an operator.
bool is_passing_failure(const Error& error) {
    using enum cql::ErrorCode;
    if (error.code == Errc::conflict || error.code == Errc::corrupt || error.code == Errc::not_found) return false;
    return !std::ranges::any_of(std::array{bad_credentials, invalid, syntax_error, config_error},
                                [&error](cql::ErrorCode code) { return cql::has_code(error, code); });
}

}  // namespace

RecordWatch::RecordWatch(Options options)
    : options_(std::move(options)),
      source_{{*options_.clusters[0], options_.keyspace}},
      target_{{*options_.clusters[1], options_.keyspace}} {
    options_.self.process = random_token();
    options_.self.group = options_.is_fleet ? "fleet" : options_.self.process;
}

Task<void> RecordWatch::start() {
    for (auto* cluster : options_.clusters) cluster->guard_returns();
    co_await refresh();
    while (std::ranges::any_of(options_.clusters, &cluster::Cluster::awaits_record)) {
        co_await sleep(Millis(kPollInterval) / 20);  // between attempts, which read() limits
        co_await refresh();
    }
    for (const auto side : routing::kSides) co_await replace_predecessor(side);
    const auto own = identity().value_or(StateIdentity());
    const bool may_override = options_.is_forced && !why_stopped().empty();
    // A process that was killed a moment ago must not close tables, or keep a backup from taking over.
    co_await await_peers([&](const Heartbeat& peer) {
        if (peer.state == own.id) return own.is_restored || may_override;
        return !closed_tables().empty() && claims_.contains(peer.state) &&
               (options_.is_forced || !claims_.at(peer.state).tables.shadowed.empty());
    });
    is_overridden_ = may_override && source_.view.is_current && target_.view.is_current && !is_running(own.id);
    is_started_ = true;
    if (auto why = why_stopped(); !why.empty()) stop_routing(std::move(why));
    published_ = closed_tables();
    for (const auto& problem : problems())
        log_.error("the record of the clusters reports a problem", {kv("problem", problem)});
    for (const auto side : routing::kSides) gate_.spawn(poll(side));
}

Task<void> RecordWatch::stop() {
    publish_ = {};
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    const auto leave = [](RecordWatch* self, Side side) -> Task<Unit> {
        auto& site = self->at(side);
        if (self->options_.self.count == 0 || !site.view.is_current || site.table.cluster().is_down()) co_return Unit{};
        // The stopped data plane has no counters, so this assumes that it has served another request.
        auto done = co_await self->mark_bypasses(side, site.requests + 1);
        if (done) done = co_await site.table.erase(self->options_.self.item());
        if (!done) self->log_.warn("cannot delete the heartbeat of this proxy", {kv("error", done.error())});
        co_return Unit{};
    };
    std::vector<Task<Unit>> both;
    both.push_back(leave(this, Side::source));
    both.push_back(leave(this, Side::target));
    co_await when_all(std::move(both));
}

void RecordWatch::follow(const StateIdentity* own) {
    if (own == nullptr && own_ != nullptr && !options_.is_fleet) options_.stored = [last = *own_] { return last; };
    own_ = own;
    schema_ = nullptr;
    for (const auto side : routing::kSides) {
        if (own != nullptr && view(side).is_missing) gate_.spawn(create(side));
    }
}

Task<void> RecordWatch::poll(Side side) {
    auto& site = at(side);
    const auto& cluster = site.table.cluster();
    const auto& clock = Shard::here().clock();
    while (!stop_.requested() && stopped_.empty()) {
        const auto next = Deadline::in(clock, kPollInterval);
        co_await renew(side);
        if (cluster.awaits_record()) co_await sleep(Millis(kPollInterval) / 20, &stop_);  // between attempts
        co_await cluster.changed().wait_until(next, [&cluster] { return cluster.awaits_record(); }, &stop_);
        if (stop_.requested()) break;
        co_await read(side);
        if (own_ != nullptr && site.view.is_missing && clock.now() >= site.next_creation) gate_.spawn(create(side));
    }
}

Task<Unit> RecordWatch::visit(Side side, bool may_create) {
    if (may_create && view(side).is_missing) co_await create(side);
    co_await read(side);
    if (may_create && !view(side).write_problem.empty()) co_await renew(side);
    co_return Unit{};
}

Task<void> RecordWatch::refresh(bool may_create) {
    std::vector<Task<Unit>> both;
    both.push_back(visit(Side::source, may_create));
    both.push_back(visit(Side::target, may_create));
    co_await when_all(std::move(both));
}

Task<void> RecordWatch::create(Side side) {
    constexpr Seconds kRetryInterval{10};
    auto& site = at(side);
    site.next_creation = SteadyTime::max();
    const auto turn = co_await site.creating.take(SIZE_MAX);
    if (site.view.is_missing && !site.table.cluster().is_down()) {
        const auto made = co_await site.table.create();
        auto problem = made ? "" : "the table cannot be created: " + made.error().what;
        if (!made && may_answer_later(made.error())) problem = without_answer(site.table.name(), made.error());
        if (!made && problem != site.view.read_problem)
            log_.warn("cannot create the record's table", {kv("cluster", side), kv("error", made.error())});
        site.view.read_problem = std::move(problem);
        if (made) co_await read(side);
    }
    site.next_creation = Shard::here().now() + kRetryInterval;
}

Task<Status> RecordWatch::read_index(Side side) {
    auto& site = at(side);
    if (!site.table.cluster().topology()) co_return fail(site.table.cluster().why_down());
    AWAIT_VALUE(const auto rows, site.table.read(std::string(RecordIndex::kPart)));
    CO_TRY(site.view.index, RecordIndex::decode(rows));
    const auto own = identity().value_or(StateIdentity());
    for (const auto& head : std::vector(site.view.index.heads)) {
        const auto latest = newest(head.state);
        const auto known = claims_.find(head.state);
        if (!latest || latest->head.version() != head.version() || !has_same_source(head.source, side)) continue;
        if ((head.state == own.id && !own.is_restored) ||
            (known != claims_.end() && known->second.version == head.version()))
            continue;
        // The leader has taken these tables over, and this follower has not read yet which rows stay closed.
        if (!own.id.empty() && head.successor == own.id && own.serial < head.serial) continue;
        AWAIT_VALUE(const auto tables, site.table.read(head.part(), std::string(TableClaims::kItem)));
        CO_TRY(auto body, RecordBody::decode(tables));
        claims_[head.state] = {head.version(), std::move(body.claims)};
    }
    co_return ok();
}

Task<void> RecordWatch::read(Side side) {
    auto& site = at(side);
    const auto turn = co_await site.reading.take(SIZE_MAX);
    if (!stopped_.empty()) co_return;
    auto& cluster = site.table.cluster();
    auto& seen = site.view;
    const auto outage = cluster.outages();
    const auto done = co_await read_index(side);
    const bool may_pass = !done && is_passing_failure(done.error());
    const auto now = Shard::here().now();
    seen.is_current = done.has_value();
    if (done) ++seen.reads;
    if (!may_pass) seen.is_missing = !done && done.error().code == Errc::not_found;
    if (seen.is_missing) seen.index = {};
    if (!may_pass && !seen.is_missing) seen.read_problem = done ? "" : done.error().what;
    if (!may_pass || !cluster.has_responding_node()) site.failing_since.reset();
    if (may_pass && cluster.has_responding_node() && !site.failing_since) site.failing_since = now;
    const bool gives_up = site.failing_since && now - *site.failing_since >= kHeartbeatLifetime;
    if (gives_up) seen.read_problem = without_answer(site.table.name(), done.error());
    if (!done && !site.failing_since) seen.index.heartbeats.clear();
    if (gives_up) seen.index.heartbeats.clear();

    std::erase_if(claims_, [this](const auto& one) { return !newest(one.first); });
    // The override is for the start. Another proxy of the fleet may have used its own.
    if (std::exchange(is_overridden_, false)) is_overridden_ = !why_stopped().empty() && !is_running(identity()->id);
    if (auto why = why_stopped(); is_started_ && !why.empty()) stop_routing(std::move(why));
    close_tables();
    if (is_started_ && closed_ != published_) {
        published_ = closed_;
        log_.warn("the tables that another state routes have changed", {kv("closed", closed_.size())});
        if (publish_) co_await publish_();
    }
    // Applications must not lose a cluster whose record cannot be read.
    if (stopped_.empty() && (!may_pass || gives_up)) cluster.admit(outage);
    changed_.notify();
}

Task<void> RecordWatch::renew(Side side) {
    auto& site = at(side);
    if (options_.data_plane == nullptr || !site.view.is_current || !stopped_.empty()) co_return;
    const auto traffic = co_await options_.data_plane->traffic();
    const auto own = identity();
    if (!own || (own->id.empty() && options_.is_fleet)) co_return;
    ++options_.self.count;
    auto self = options_.self;
    self.state = own->id;
    self.generation = own->generation;
    self.is_restored = own->is_restored;
    self.has_clients = traffic.connections > 0;
    self.user = site.table.cluster().options().pool.credentials.username;
    self.source = source_mark(side);
    auto done = co_await mark_bypasses(side, traffic.requests);
    if (done) done = co_await site.table.put(self.item(), to_record_value(self), kHeartbeatLifetime);
    if (done || !is_passing_failure(done.error())) site.view.write_problem = done ? "" : done.error().what;
}

Task<Status> RecordWatch::mark_bypasses(Side side, std::uint64_t requests) {
    auto& site = at(side);
    const auto open_now = served_;
    site.served.insert(open_now.begin(), open_now.end());
    if (requests != site.requests && !INJECT("control.hide_bypass")) {
        for (const auto& state : std::set(site.served))
            AWAIT_OK(site.table.put(RecordIndex::bypass_item(state), random_token(), Seconds(0)));
    }
    site.served = open_now;
    site.requests = requests;
    co_return ok();
}

Task<void> RecordWatch::replace_predecessor(Side side) {
    const auto own = identity();
    if (!own || own->is_restored) co_return;
    auto& site = at(side);
    const auto is_predecessor = [&](const Heartbeat& one) {
        return one.place == options_.self.place && one.state == own->id && one.generation == own->generation;
    };
    for (const auto& one : std::vector(site.view.index.heartbeats)) {
        if (!is_predecessor(one)) continue;
        const auto erased = co_await site.table.erase(one.item());
        // It expires by itself otherwise.
        if (erased) std::erase_if(site.view.index.heartbeats, is_predecessor);
    }
}

SourceMark RecordWatch::source_mark(Side written_on) const {
    constexpr std::size_t kHosts = 8;
    SourceMark mark{written_on == Side::source};
    if (const auto topology = options_.clusters[0]->topology()) {
        for (const auto& node : topology->nodes) mark.hosts.push_back(to_string(node.host_id));
    } else if (const auto last = own_ != nullptr ? newest(own_->id) : std::nullopt) {
        mark.hosts = last->head.source.hosts;
    }
    std::ranges::sort(mark.hosts);
    mark.hosts.resize(std::min(mark.hosts.size(), kHosts));
    return mark;
}

bool RecordWatch::has_same_source(const SourceMark& mark, Side read_on) const {
    const auto topology = options_.clusters[0]->topology();
    const auto is_named = [&mark](const cluster::Node& node) {
        return std::ranges::contains(mark.hosts, to_string(node.host_id));
    };
    return (read_on == Side::source && mark.is_here) || (topology && std::ranges::any_of(topology->nodes, is_named));
}

std::optional<RecordWatch::Newest> RecordWatch::newest(const std::string& state) const {
    std::optional<Newest> found;
    for (const auto side : routing::kSides) {
        for (const auto& head : view(side).index.heads) {
            if (head.state != state || (found && head.version() < found->head.version())) continue;
            if (!found || head.version() > found->head.version() || view(side).is_current) found = {head, side};
        }
    }
    return found;
}

std::vector<Heartbeat> RecordWatch::peers() const {
    const auto own = identity().value_or(StateIdentity());
    std::map<std::string, Heartbeat> by_process;
    for (const auto side : routing::kSides) {
        for (const auto& one : view(side).index.heartbeats) {
            const bool is_member = std::tie(one.group, one.state, one.generation, one.is_restored) ==
                                   std::tie(options_.self.group, own.id, own.generation, own.is_restored);
            if (is_member || one.process == options_.self.process) continue;
            if (one.state != own.id && !has_same_source(one.source, side)) continue;
            if (auto& known = by_process[one.process]; known.count < one.count) known = one;
        }
    }
    std::vector<Heartbeat> found;
    found.reserve(by_process.size());
    for (auto& [process, one] : by_process) found.push_back(std::move(one));
    return found;
}

bool RecordWatch::shares_address(const Heartbeat& peer) const {
    return std::ranges::find_first_of(peer.addresses, options_.self.addresses) != peer.addresses.end();
}

bool RecordWatch::is_running(const std::string& state) const {
    return std::ranges::contains(peers(), state, &Heartbeat::state);
}

bool RecordWatch::is_obsolete(const std::string& state) const {
    const auto claim = claims_.find(state);
    const auto& source = *options_.clusters[0];
    if (claim == claims_.end() || !source.is_connected() || is_running(state)) return false;
    // Its head stops the site that it has replaced.
    if (claim->second.tables.empty() && claim->second.version.first > 0) return false;
    const auto schema = source.schema();
    return std::ranges::none_of(schema->tables(), [&claimed = claim->second.tables](const cql::Table* table) {
        const auto id = to_string(table->id);
        return claimed.moved.contains(id) || claimed.shadowed.contains(id);
    });
}

Task<std::vector<Heartbeat>> RecordWatch::await_peers(std::function<bool(const Heartbeat&)> is_chosen,
                                                      std::uint64_t renewals) {
    const auto by = Deadline::in(Shard::here().clock(), kHeartbeatLifetime + 2 * kPollInterval);
    std::map<std::string, std::uint64_t> first_counts;
    for (;;) {
        auto chosen = peers();
        std::erase_if(chosen, std::not_fn(is_chosen));
        bool are_renewed = true;
        for (const auto& one : chosen)
            are_renewed &= one.count >= first_counts.try_emplace(one.process, one.count).first->second + renewals;
        if (are_renewed || by.passed(Shard::here().now()) || stop_.requested()) co_return chosen;
        co_await sleep(Millis(kPollInterval) / 4, &stop_);  // The clusters send no event for a row.
        co_await refresh();
    }
}

std::string RecordWatch::why_stopped() const {
    const auto own = identity();
    if (!own || is_overridden_ || INJECT("control.ignore_successor")) return {};
    if (!own->stopped.empty()) return own->stopped;
    const auto latest = newest(own->id);
    // A fleet's proxy may lag behind its leader, so only the RecordKeeper compares the serials there.
    if (!latest || (options_.is_fleet && latest->head.generation == own->generation)) return {};
    return why_superseded(*own, latest->head);
}

void RecordWatch::stop_routing(std::string why) {
    if (!stopped_.empty()) return;
    stopped_ = std::move(why);
    for (auto* cluster : options_.clusters) cluster->shut_out();
    log_.error("this proxy has stopped routing, and keeps its journal; see `penumbra status`", {kv("why", stopped_)});
    close_tables();
    changed_.notify();
}

void RecordWatch::close_tables() {
    schema_ = options_.clusters[0]->schema();
    closed_.clear();
    owners_.clear();
    served_.clear();
    const auto close = [this](const cql::Table* table, std::string why) {
        closed_.push_back({.keyspace = table != nullptr ? table->keyspace : "",
                           .table = table != nullptr ? table->name : "",
                           .why = std::move(why) + "; see `penumbra status`",
                           .is_from_record = true});
    };
    if (!stopped_.empty()) return close(nullptr, "this Penumbra has stopped, because " + stopped_);
    const auto own = identity();
    if (!own || !schema_ || INJECT("control.trust_empty_state")) return;
    // With that setting, the operator has stated where the rows are.
    const bool names_target = routing::primary_of(options_.default_phase) == Side::target;
    const bool knows_target =
        target_.view.reads > 0 || target_.view.is_missing ||
        (!target_.view.read_problem.empty() && !target_.failing_since && !target_.table.cluster().is_down());
    for (const auto& [state, claim] : claims_) {
        // Only the target's record shows a failover to it.
        const bool may_shadow = is_running(state) || !knows_target;
        if (claim.tables.empty() || (state == own->id && !(own->is_restored && is_running(state)))) continue;
        for (const auto* table : schema_->tables()) {
            const auto id = to_string(table->id);
            const bool is_moved = !names_target && claim.tables.moved.contains(id);
            const bool is_shadowed = claim.tables.shadowed.contains(id);
            if (is_moved || (is_shadowed && may_shadow)) {
                close(table, fmt::format("another state of Penumbra {} rows of {}", is_moved ? "has moved" : "shadows",
                                         table->cql_name()));
                owners_.emplace_back(table, is_moved ? state : "");
            } else if (is_shadowed) {
                served_.insert(state);
            }
        }
    }
}

const std::vector<routing::ClosedTable>& RecordWatch::closed_tables() {
    if (schema_ != options_.clusters[0]->schema()) close_tables();
    return closed_;
}

void RecordWatch::add_closures(routing::Closures& closures) {
    const auto& closed = closed_tables();
    closures.tables.insert(closures.tables.begin(), closed.begin(), closed.end());
}

std::string RecordWatch::closure_of(const routing::Scope& scope) {
    const auto& closed = closed_tables();
    if (!stopped_.empty()) return closed.front().why;
    const auto found =
        std::ranges::find_if(owners_, [&](const auto& one) { return scope.moves(*one.first, options_.columns); });
    return found == owners_.end() ? "" : closed[static_cast<std::size_t>(found - owners_.begin())].why;
}

std::set<std::string> RecordWatch::owners_of(const routing::Scope& scope) {
    closed_tables();
    std::set<std::string> states;
    for (const auto& [table, state] : owners_) {
        if (!state.empty() && scope.moves(*table, options_.columns)) states.insert(state);
    }
    return states;
}

std::map<std::string, bool> RecordWatch::shadowers_of(const routing::Scope& scope) {
    closed_tables();
    std::map<std::string, bool> states;
    for (const auto& state : served_) {
        const auto& claimed = claims_.at(state).tables;
        const auto is_shared = [&](const cql::Table* table) {
            return claimed.shadowed.contains(to_string(table->id)) && scope.moves(*table, options_.columns);
        };
        if (std::ranges::any_of(schema_->tables(), is_shared)) states[state] = !claimed.moved.empty();
    }
    return states;
}

std::string RecordWatch::problem(Side side) const {
    const auto& site = at(side);
    const auto& why = site.view.read_problem.empty() ? site.view.write_problem : site.view.read_problem;
    if (why.empty() || site.table.cluster().is_down()) return {};
    return fmt::format("no move can begin or advance, because the {} cannot keep {}: {}", routing::to_string(side),
                       site.table.name(), why);
}

std::vector<std::string> RecordWatch::problems() {
    if (!stopped_.empty()) {
        return {fmt::format(
            "this proxy has STOPPED, because {}. Point the applications at the proxies that have the newest state. The "
            "writes that this site has accepted alone stay on its cluster and in its journal: stop this proxy, save "
            "them with `penumbra journal dump`, and send those that you want through the other proxies. If no newer "
            "state is left, restart `penumbra serve` with --force --reason TEXT",
            stopped_)};
    }
    std::vector<std::string> found, names, places;
    for (const auto side : routing::kSides) {
        if (auto why = problem(side); !why.empty()) found.push_back(std::move(why));
    }
    for (const auto& peer : peers()) {
        if (peer.place == options_.self.place || !shares_address(peer)) continue;
        found.push_back(
            fmt::format("the proxy at {} has the same addresses and another state, so no move can begin or advance. "
                        "Run all proxies as one fleet with the state in etcd",
                        peer.place));
        break;
    }
    for (const auto& closed : closed_tables()) names.push_back(fmt::format("{}.{}", closed.keyspace, closed.table));
    if (names.empty()) return found;
    for (const auto& peer : peers()) {
        if (claims_.contains(peer.state)) places.push_back(peer.place);
    }
    const auto remedy =
        !places.empty() ? fmt::format("It runs at {}. Point the applications there, or join the proxies into one fleet",
                                      first_names(places, 3))
                        : "It is not running. Start it, or restore its backup here. Without one, create its migrations "
                          "again and name their phases with `penumbra switch NAME --to PHASE --force --reason TEXT`";
    found.push_back(
        fmt::format("another state routes {}, which this proxy does not serve. {}", first_names(names, 5), remedy));
    return found;
}

}  // namespace penumbra::control
