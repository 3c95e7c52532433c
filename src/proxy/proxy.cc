#include "proxy/proxy.h"

#include <algorithm>

#include "sync/io/requester.h"

namespace penumbra::proxy {

Proxy::Proxy(ProxyContext& context, std::vector<Shard*> shards) : context_(context) {
    context_.live = this;
    for (auto* shard : shards) shards_.push_back({shard, nullptr});
}

Proxy::~Proxy() = default;

Task<Result<Endpoint>> Proxy::listen() {
    if (auto free = Listener::require_free(context_.options.listen); !free) co_return fail(free.error());
    Result<Endpoint> bound = fail(Errc::invalid_argument, "no shards");
    for (auto& one : shards_) {
        auto* slot = &one;
        bound = co_await call_on(*one.shard, [slot] { return slot->proxy->listen(); });
        if (!bound) break;
    }
    co_return bound;
}

namespace {
Task<Unit> drain_shard(std::unique_ptr<ProxyShard>* proxy, Deadline by) {
    if (*proxy) co_await (*proxy)->drain(by);
    co_return Unit{};
}
Task<Unit> stop_shard(std::unique_ptr<ProxyShard>* proxy) {
    if (*proxy) {
        co_await (*proxy)->stop();
        proxy->reset();
    }
    co_return Unit{};
}
routing::ScopeId id_of_table(const sync::Place& place) {
    return sync::AnnouncedTables::id_of_open(sync::table_key(place.keyspace(), place.table()));
}
// A shard that has stopped has no requests under way.
Task<Status> wait_on_shard(ProxyShard* proxy, std::function<Task<Status>(ProxyShard*)> wait) {
    if (!proxy) co_return ok();
    // A stop waits for us, or the gate would go away under the wait.
    const auto alive = proxy->services().tasks().try_hold();
    if (!alive) co_return ok();
    co_return co_await wait(proxy);
}
}  // namespace

Task<void> Proxy::visit_shards(ShardVisit visit) {
    for (auto& one : shards_) {
        auto call = [slot = &one, visit] {
            if (slot->proxy) visit(*slot->proxy);
            return Unit{};
        };
        co_await call_on(*one.shard, std::move(call));
    }
}

void Proxy::post_to_shards(const ShardVisit& visit) {
    for (auto& one : shards_) {
        one.shard->post([slot = &one, visit] {
            if (slot->proxy) visit(*slot->proxy);
        });
    }
}

Task<Status> Proxy::await_shards(const ShardWait& wait) {
    std::vector<Task<Status>> waits;
    for (auto& one : shards_)
        waits.push_back(
            run_on<Status>(*one.shard, [slot = &one, wait] { return wait_on_shard(slot->proxy.get(), wait); }));
    return sync::all_succeed(std::move(waits));
}

Task<void> Proxy::stop(Deadline by) {
    stopped_ = true;
    std::vector<Task<Unit>> drains, stops;
    for (auto& one : shards_) {
        auto* proxy = &one.proxy;
        drains.push_back(run_on<Unit>(*one.shard, [proxy, by] { return drain_shard(proxy, by); }));
    }
    co_await when_all(std::move(drains));
    for (auto& one : shards_) {
        auto* proxy = &one.proxy;
        stops.push_back(run_on<Unit>(*one.shard, [proxy] { return stop_shard(proxy); }));
    }
    co_await when_all(std::move(stops));
}

routing::RouterPtr Proxy::router() const {
    const std::lock_guard lock(mutex_);
    return router_;
}

Task<void> Proxy::publish(routing::RouterPtr router) {
    {
        const std::lock_guard lock(mutex_);
        router_ = router;
    }
    for (auto& one : shards_) {
        auto* slot = &one;
        auto set = [this, slot, router] {
            if (slot->proxy) {
                slot->proxy->publish(router);
            } else if (!stopped_) {
                slot->proxy = std::make_unique<ProxyShard>(context_, router);
                slot->proxy->set_logins(logins());
                if (auto part = fleet_part()) slot->proxy->take_part(*std::move(part));
            }
            return Unit{};
        };
        co_await call_on(*one.shard, std::move(set));
    }
}

std::optional<FleetPart> Proxy::fleet_part() const {
    const std::lock_guard lock(mutex_);
    return part_;
}

Task<void> Proxy::take_part(FleetPart part) {
    {
        const std::lock_guard lock(mutex_);
        part_ = part;
    }
    ShardVisit set = [part](ProxyShard& proxy) { proxy.take_part(part); };
    co_await visit_shards(std::move(set));
}

void Proxy::allow_writes(const std::vector<routing::ScopeId>& scopes) {
    post_to_shards([scopes](ProxyShard& proxy) {
        proxy.services().written_scopes().allow(scopes);
        proxy.services().fleet_changed().notify();
        if (proxy.services().fleet()) proxy.services().leader().look_again(Shard::here().now());
        proxy.exchanges().on_announcement();
    });
}

Task<std::set<routing::ScopeId>> Proxy::sweep_writes() {
    std::set<routing::ScopeId> written;
    ShardVisit sweep = [&written](ProxyShard& proxy) {
        // The sweep forgets the announcements that were asked for, so their waiters have to ask again.
        proxy.services().fleet_changed().notify();
        const auto there = proxy.services().written_scopes().sweep();
        written.insert(there.begin(), there.end());
    };
    co_await visit_shards(std::move(sweep));
    if (auto* recent = context_.recent_writes) recent->tables().note_sweep(written, recent->now());
    co_return written;
}

Task<void> Proxy::hang_up() {
    return visit_shards([](ProxyShard& proxy) { proxy.hang_up(); });
}

Task<void> Proxy::lead_timestamps(ClockLeads leads) {
    return visit_shards([leads](ProxyShard& proxy) {
        for (const auto side : routing::kSides)
            proxy.services().timestamps(side).set_lead(leads[static_cast<std::size_t>(side)]);
    });
}

Task<Traffic> Proxy::traffic() {
    Traffic sum;
    ShardVisit add = [&sum](ProxyShard& proxy) {
        const auto part = proxy.traffic();
        sum.connections += part.connections;
        sum.connections_total += part.connections_total;
        sum.requests += part.requests;
        sum.errors += part.errors;
        sum.held += part.held;
        sum.longest_hold_nanos = std::max(sum.longest_hold_nanos, part.longest_hold_nanos);
        sum.held_for_places += part.held_for_places;
        sum.longest_place_hold_nanos = std::max(sum.longest_place_hold_nanos, part.longest_place_hold_nanos);
        sum.shadow_writes += part.shadow_writes;
        sum.shadow_not_sent += part.shadow_not_sent;
        sum.shadow_given_up += part.shadow_given_up;
        sum.second_attempts += part.second_attempts;
        sum.second_attempts_won += part.second_attempts_won;
        sum.node_stalls += part.node_stalls;
        sum.circuits_open += part.circuits_open;
        sum.shadow_failures += part.shadow_failures;
        sum.reads_not_understood += part.reads_not_understood;
        sum.writes_not_understood += part.writes_not_understood;
        sum.overloaded += part.overloaded;
        sum.memory_used += part.memory_used;
        sum.relayed += part.relayed;
        sum.relayed_errors += part.relayed_errors;
    };
    co_await visit_shards(std::move(add));
    co_return sum;
}

Task<Traffic> Proxy::fleet_traffic() {
    auto sum = co_await traffic();
    const std::lock_guard lock(mutex_);
    sum.requests += of_followers_.requests;
    sum.errors += of_followers_.errors;
    co_return sum;
}

std::uint64_t Proxy::journal_demand() const {
    const std::lock_guard lock(mutex_);
    return context_.journal_demand->sum() + of_followers_.journal_demand;
}

Task<FleetCounts> Proxy::own_counts(Nanos slow_after) {
    const auto sum = co_await traffic();
    FleetCounts counts{sum.requests - sum.relayed, sum.errors - sum.relayed_errors, context_.journal_demand->sum()};
    for (const auto side : routing::kSides)
        counts.answer_times[static_cast<std::size_t>(side)] = context_.answer_times->own_sum(side);
    ShardVisit add = [&](ProxyShard& proxy) { proxy.services().gates().add_outcomes(counts.outcomes, slow_after); };
    co_await visit_shards(std::move(add));
    co_return counts;
}

Nanos Proxy::add_counts(const FleetCounts& of_follower) {
    const std::lock_guard lock(mutex_);
    of_followers_.add(of_follower);
    context_.answer_times->set_of_followers(of_followers_.answer_times);
    return slow_after_;
}

Task<ShareUse> Proxy::renew_share(ShareRenewal renewal) {
    ShareUse use;
    ShardVisit renew = [&renewal, &use](ProxyShard& proxy) { proxy.exchanges().renew_share(renewal, use); };
    co_await visit_shards(std::move(renew));
    co_return use;
}

Task<Status> Proxy::recall(routing::ScopeId scope, Deadline by) {
    if (context_.followers == nullptr) co_return ok();
    co_await context_.followers->recall({scope}, std::nullopt);
    co_return co_await context_.followers->settle(scope, nullptr, by);
}

void Proxy::share(routing::ScopeId scope) {
    if (context_.followers != nullptr) context_.followers->share(scope);
}

Task<HoldReport> Proxy::last_hold(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    co_return reports_[scope];
}

Task<Status> Proxy::settle(routing::ScopeId scope, sync::PlacePtr place, Deadline by) {
    // The followers come first, because one of their writes may go on here.
    if (context_.followers != nullptr) AWAIT_OK(context_.followers->settle(scope, place, by));
    ShardWait wait = [scope, place, by](ProxyShard* proxy) { return proxy->drains().settle(scope, place, by); };
    co_return co_await await_shards(wait);
}

Task<Status> Proxy::hand_over(routing::ScopeId scope, routing::Side next, SlowWrites slow, Deadline by) {
    return await_shards([=](ProxyShard* proxy) { return proxy->drains().hand_over(scope, next, slow, by); });
}

Task<void> Proxy::restart_reads(routing::ScopeId scope, sync::WatchedRowsPtr rows) {
    return visit_shards([scope, rows](ProxyShard& proxy) { proxy.drains().restart_reads(scope, *rows); });
}

Task<void> Proxy::watch(routing::ScopeId scope, sync::WatchedRowsPtr rows) {
    return visit_shards([scope, rows](ProxyShard& proxy) { proxy.drains().watch(scope, rows); });
}

Task<void> Proxy::set_catch_up(routing::ScopeId scope, CatchUpMode mode) {
    const std::lock_guard lock(mutex_);
    if (mode.defers_counters_for) {
        deferring_.insert(scope);
    } else {
        deferring_.erase(scope);
    }
    return visit_shards([=](ProxyShard& proxy) { proxy.services().gate(scope).catch_up = mode; });
}

bool Proxy::defers_counters(routing::ScopeId scope) const {
    const std::lock_guard lock(mutex_);
    return deferring_.contains(scope);
}

bool Proxy::is_held(routing::ScopeId scope) const {
    const std::lock_guard lock(mutex_);
    return holds_.contains(scope);
}

Task<Status> Proxy::settle_all(std::vector<routing::ScopeId> scopes, Deadline by) {
    return await_shards([scopes, by](ProxyShard* proxy) { return proxy->drains().settle_all(scopes, by); });
}

Task<Status> Proxy::end_leased_requests(std::vector<routing::ScopeId> scopes, SlowWrites slow, Nanos longest_write,
                                        Deadline by) {
    return await_shards(
        [=](ProxyShard* proxy) { return proxy->drains().end_leased_requests(scopes, slow, longest_write, by); });
}

Task<Status> Proxy::pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace) {
    if (context_.followers != nullptr) {
        auto newly = scopes;
        {
            const std::lock_guard lock(mutex_);
            std::erase_if(newly, [this](routing::ScopeId scope) { return !paused_.insert(scope).second; });
        }
        // A follower acknowledges only what both clusters have, so its writes in flight may go on.
        co_await context_.followers->recall(std::move(newly), std::nullopt);
    }
    ShardWait wait = [scopes, lost, grace](ProxyShard* proxy) { return proxy->drains().pause(scopes, lost, grace); };
    co_return co_await await_shards(wait);
}

Task<void> Proxy::resume(routing::ScopeId scope) {
    post_to_shards([scope](ProxyShard& proxy) {
        proxy.services().gate(scope).resume();
        proxy.services().progress().note();
    });
    co_await traffic();  // behind them in every shard's queue
    const std::lock_guard lock(mutex_);
    if (paused_.erase(scope) > 0) share(scope);
}

Task<std::map<routing::ScopeId, ScopeErrors>> Proxy::failures() {
    std::map<routing::ScopeId, ScopeErrors> sum;
    ShardVisit add = [&sum](ProxyShard& proxy) { proxy.services().gates().add_failures(sum); };
    co_await visit_shards(std::move(add));
    const std::lock_guard lock(mutex_);
    for (const auto& [scope, one] : of_followers_.outcomes) {
        if (one.failures + one.refusals == 0) continue;
        sum[scope].failures += one.failures;
        sum[scope].refusals += one.refusals;
    }
    co_return sum;
}

Task<TenantRates> Proxy::tenant_rates() {
    TenantRates sum;
    ShardVisit add = [&sum](ProxyShard& proxy) {
        proxy.services().stats().tenant_traffic.add_rates(sum, Shard::here().now());
    };
    co_await visit_shards(std::move(add));
    co_return sum;
}

Task<std::vector<ScopeOutcomes>> Proxy::outcomes(std::vector<routing::ScopeId> scopes, Nanos slow_after) {
    std::vector<ScopeOutcomes> sums(scopes.size());
    ShardVisit add = [&scopes, &sums, slow_after](ProxyShard& proxy) {
        for (std::size_t i = 0; i < scopes.size(); ++i)
            proxy.services().gate(scopes[i]).add_outcomes(sums[i], slow_after);
    };
    co_await visit_shards(std::move(add));
    const std::lock_guard lock(mutex_);
    slow_after_ = slow_after;
    for (std::size_t i = 0; i < scopes.size(); ++i) {
        const auto found = of_followers_.outcomes.find(scopes[i]);
        if (found != of_followers_.outcomes.end()) sums[i] += found->second;
    }
    co_return sums;
}

bool Proxy::take_hold(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    return holds_.try_emplace(scope, Hold{Clock::system().now()}).second;
}

void Proxy::end_loans(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    const auto hold = holds_.find(scope);
    if (hold == holds_.end()) return;
    hold->second.shared = false;
    // Clients go on. A place still keeps other repairs from its rows until its holder releases it.
    for (const auto& place : std::exchange(hold->second.borrowers, {})) {
        place->expire();
        places_[scope].push_back(place);
    }
    holds_changed_.notify();
}

bool Proxy::return_hold(routing::ScopeId scope, const sync::PlacePtr& place) {
    const std::lock_guard lock(mutex_);
    const auto hold = holds_.find(scope);
    if (hold == holds_.end() || std::erase(hold->second.borrowers, place) == 0) return false;
    holds_changed_.notify();
    return true;
}

void Proxy::share_hold(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    if (const auto hold = holds_.find(scope); hold != holds_.end()) hold->second.shared = true;
    holds_changed_.notify();
}

bool Proxy::unshare_hold(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    const auto hold = holds_.find(scope);
    if (hold == holds_.end()) return true;
    hold->second.shared = false;
    return hold->second.borrowers.empty();
}

Task<bool> Proxy::await_places(routing::ScopeId scope, Deadline by) {
    return holds_changed_.wait_until(by, [this, scope] {
        const std::lock_guard lock(mutex_);
        const auto hold = holds_.find(scope);
        return hold == holds_.end() || hold->second.borrowers.empty();
    });
}

Proxy::Taken Proxy::take_place(routing::ScopeId scope, const sync::PlacePtr& place) {
    const std::lock_guard lock(mutex_);
    const auto whole = holds_.find(scope);
    const bool borrows = whole != holds_.end();
    if (borrows && !whole->second.shared) return Taken::no;
    auto& held = borrows ? whole->second.borrowers : places_[scope];
    if (std::ranges::any_of(held, [&](const auto& other) { return other->meets(*place); })) return Taken::no;
    held.push_back(place);
    return borrows ? Taken::shared : Taken::alone;
}

bool Proxy::has_places(routing::ScopeId scope) {
    const std::lock_guard lock(mutex_);
    const auto held = places_.find(scope);
    return held != places_.end() && !held->second.empty();
}

Task<Status> Proxy::hold(routing::ScopeId scope, sync::PlacePtr place, Deadline by) {
    auto taken = Taken::no;
    const auto take = [&] { return (taken = take_place(scope, place)) != Taken::no; };
    const bool in_time = co_await holds_changed_.wait_until(by, take);
    if (!in_time) co_return fail(Errc::timeout, "timed out waiting for another operation to release the rows");
    // The hold of the scope stops new writes, but slow ones may still be in flight.
    const auto slow = starved_holds_.treatment(*place, Shard::here().clock().now());
    ShardWait hold_place = [scope, place, slow, by, is_shared = taken == Taken::shared](ProxyShard* proxy) {
        return is_shared ? proxy->drains().settle(scope, place, by) : proxy->drains().hold(scope, place, slow, by);
    };
    Status held = ok();
    if (auto* followers = context_.followers) {
        co_await followers->recall({id_of_table(*place)}, scope);
        held = co_await followers->settle(scope, place, by);
    }
    if (held) held = co_await await_shards(hold_place);
    if (taken == Taken::alone) starved_holds_.record(*place, Shard::here().clock().now());
    if (!held) co_await release(scope, place);
    co_return held;
}

Task<void> Proxy::release(routing::ScopeId scope, sync::PlacePtr place) {
    // The holder may have written at the current time.
    for (const auto& part : place->parts())
        context_.partition_order->raise(part.partition, Shard::here().clock().wall_micros());
    share(id_of_table(*place));
    if (return_hold(scope, place)) co_return;
    ShardVisit let_go = [scope, place](ProxyShard& proxy) { proxy.services().gate(scope).release(place); };
    co_await visit_shards(std::move(let_go));
    const std::lock_guard lock(mutex_);
    const auto held = places_.find(scope);
    std::erase(held->second, place);
    if (held->second.empty()) places_.erase(held);
    holds_changed_.notify();
}

Task<Status> Proxy::hold(routing::ScopeId scope, Deadline by) {
    const auto take = [&] { return take_hold(scope); };
    const bool is_taken = co_await holds_changed_.wait_until(by, take);
    if (!is_taken) co_return fail(Errc::timeout, "timed out waiting for another operation to release the migration");
    // No new place is held from here on. Clients go on meanwhile.
    const auto has_none = [&] { return !has_places(scope); };
    const bool is_alone = co_await holds_changed_.wait_until(by, has_none);
    if (!is_alone) {
        co_await release(scope);
        co_return fail(Errc::timeout, "timed out waiting for a repair to release the migration's rows");
    }
    {
        const std::lock_guard lock(mutex_);
        holds_.at(scope).since = Clock::system().now();
    }
    ShardWait hold_gate = [scope, by](ProxyShard* proxy) { return proxy->drains().hold(scope, by); };
    auto held = co_await await_shards(hold_gate);
    if (!held) co_await release(scope);
    co_return held;
}

Task<void> Proxy::release(routing::ScopeId scope) {
    end_loans(scope);
    HoldReport report;
    ShardVisit let_go = [scope, &report](ProxyShard& proxy) {
        auto& gate = proxy.services().gate(scope);
        report.requests_held += gate.waited();
        if (gate.is_held()) gate.release();
    };
    co_await visit_shards(std::move(let_go));
    const std::lock_guard lock(mutex_);
    if (const auto hold = holds_.find(scope); hold != holds_.end()) {
        report.waited = Clock::system().now() - hold->second.since;
        holds_.erase(hold);
        reports_[scope] = report;
        holds_changed_.notify();
    }
}

void Proxy::push_schema_event(const Bytes& frame) {
    post_to_shards([frame](ProxyShard& proxy) { proxy.push_schema_event(frame); });
}

LoginPolicy Proxy::logins() const {
    const std::lock_guard lock(mutex_);
    return logins_.value_or(context_.options.logins);
}

void Proxy::set_logins(const LoginPolicy& logins) {
    {
        const std::lock_guard lock(mutex_);
        logins_ = logins;
    }
    if (const auto routes = router()) {
        const auto side = routing::primary_of(routes->default_phase());
        context_.usage->renew_logins(routing::other(side), [&](const cluster::LoginPtr& own) {
            return logins.login_on(routing::other(side), own);
        });
    }
    post_to_shards([logins](ProxyShard& proxy) { proxy.set_logins(logins); });
}

void Proxy::set_peers(const ProxiesUp& up, const PeerChange& change) {
    post_to_shards([up, change](ProxyShard& proxy) { proxy.set_peers(up, change); });
}

}  // namespace penumbra::proxy
