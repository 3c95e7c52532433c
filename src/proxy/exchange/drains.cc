#include "proxy/exchange/drains.h"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "sync/io/requester.h"

namespace penumbra::proxy {

namespace {

using routing::ScopeId;
using RequestFilter = std::function<bool(const Exchange&)>;

Task<Status> drain_gate(ScopeGate* gate, RequestFilter is_awaited, Deadline by) {
    const auto left =
        co_await gate->drain([&](const ScopeGate::Waiter& one) { return is_awaited(Exchange::of(one)); }, by);
    if (left == 0) co_return ok();
    co_return fail(Errc::timeout, fmt::format("{} requests of the migration did not finish in time", left));
}

}  // namespace

void Drains::for_each(ScopeId scope, const std::function<void(Exchange&)>& visit) const {
    const auto& gate = shard_.gate(scope);
    for (auto* request : gate.in_flight()) {
        if (auto& exchange = Exchange::of(*request); exchange.gates().is_inside(gate)) visit(exchange);
    }
}

SteadyTime Drains::all_slow_at(ScopeId scope) const {
    SteadyTime last;
    if (shard_.gate(scope).catch_up.passes_writes) return last;
    for_each(scope, [&](const Exchange& exchange) {
        const auto& request = exchange.request();
        if (!request.may_write()) return;
        const bool is_idempotent = request.is_write() && request.traits.mirroring == Mirroring::exact;
        // To pass a write that the shadow has costs nothing.
        const auto patience = is_idempotent && exchange.is_on_shadow() ? WritePatience::kShortest
                                                                       : shard_.write_patience().of(is_idempotent);
        last = std::max(last, request.arrived_at(shard_.options().request_timeout) + patience);
    });
    return last;
}

Task<Status> Drains::settle(ScopeId scope, const sync::PlacePtr& place, Deadline by) {
    auto& gate = shard_.gate(scope);
    const auto primary = routing::primary_of(shard_.router()->of_scope(scope).route.phase);
    const RequestFilter is_awaited = [this, place, primary](const Exchange& exchange) {
        const auto& request = exchange.request();
        const bool reads_shadow = exchange.may_read_from(routing::other(primary));
        return (request.may_write() || reads_shadow || INJECT("proxy.await_all_reads")) &&
               (!place || request.may_touch(*place, shard_.scratch()));
    };
    if (place && gate.handing_over) {
        // All clients of the scope wait for the resync of this place.
        for_each(scope, [&](Exchange& exchange) {
            if (!is_awaited(exchange)) return;
            if (exchange.request().is_read()) {
                exchange.restart_read();
            } else if (gate.handing_over == SlowWrites::time_out) {
                exchange.abandon(primary);
            }
        });
    }
    return place ? drain_rows(scope, is_awaited, SlowWrites::await, by) : drain_gate(&gate, is_awaited, by);
}

Task<Status> Drains::drain_rows(ScopeId scope, RequestFilter is_awaited, SlowWrites slow, Deadline by) {
    auto& gate = shard_.gate(scope);
    if (slow == SlowWrites::await && gate.catch_up.slow_writes == SlowWrites::await)
        return drain_gate(&gate, std::move(is_awaited), by);
    // The pool reuses an exchange for later requests.
    std::map<const Exchange*, decltype(ClientRequest::serial)> awaited;
    for_each(scope, [&](const Exchange& exchange) {
        if (is_awaited(exchange)) awaited.emplace(&exchange, exchange.request().serial);
    });
    const auto is_earlier = [awaited = std::move(awaited)](const Exchange& exchange) {
        const auto found = awaited.find(&exchange);
        return found != awaited.end() && found->second == exchange.request().serial;
    };
    return time_out_when_slow(scope, is_earlier, by);
}

Task<Status> Drains::time_out_when_slow(ScopeId scope, RequestFilter is_awaited, Deadline by) {
    const auto& clock = Shard::here().clock();
    const auto primary = routing::primary_of(shard_.router()->of_scope(scope).route.phase);
    // The repair needs the other half of its hold.
    const auto patience = std::min(shard_.write_patience().of(false), shard_.max_hold() / 2);
    for (;;) {
        auto next_look = by;
        for_each(scope, [&](Exchange& exchange) {
            const auto& request = exchange.request();
            if (!request.is_write() || !is_awaited(exchange)) return;
            const auto arrived_at = request.arrived_at(shard_.options().request_timeout);
            const Deadline slow{arrived_at + patience};
            if (!slow.passed(clock.now())) {
                next_look = next_look.or_sooner(slow);
                return;
            }
            exchange.abandon(primary);
            if (is_awaited(exchange)) exchange.abandon(routing::other(primary));
        });
        auto drained = co_await drain_gate(&shard_.gate(scope), is_awaited, next_look);
        if (drained || by.passed(clock.now())) co_return drained;
    }
}

Task<Status> Drains::settle_all(std::vector<ScopeId> scopes, Deadline by) {
    std::vector<Task<Status>> drains;
    // The leader recalls these itself.
    const RequestFilter any = [](const Exchange& exchange) { return !exchange.request().flags.is_shared; };
    drains.reserve(scopes.size());
    for (const auto scope : scopes) drains.push_back(drain_gate(&shard_.gate(scope), any, by));
    co_return co_await sync::all_succeed(std::move(drains));
}

Task<Status> Drains::hold(ScopeId scope, Deadline by) {
    auto& gate = shard_.gate(scope);
    if (!gate.hold()) co_return fail(Errc::conflict, "another operation already holds the migration's requests");
    const auto& clock = Shard::here().clock();
    for (auto until = all_slow_at(scope); std::min(until, by.at) > clock.now(); until = all_slow_at(scope)) {
        const auto is_sooner = [&] { return all_slow_at(scope) < until; };
        co_await shard_.progress().wait_until(by.or_sooner(Deadline{until}), is_sooner);
    }
    // A TRUNCATE is never passed.
    const RequestFilter none = [](const Exchange& /*exchange*/) { return false; };
    co_return co_await drain_gate(&gate, none, by);
}

Task<Status> Drains::hold(ScopeId scope, const sync::PlacePtr& place, SlowWrites slow, Deadline by) {
    auto& gate = shard_.gate(scope);
    gate.hold(place);
    return drain_rows(scope, [place](const Exchange& exchange) { return exchange.may_write_to(*place); }, slow, by);
}

Task<Status> Drains::hand_over(ScopeId scope, routing::Side next, SlowWrites slow, Deadline by) {
    shard_.gate(scope).handing_over = slow;
    std::size_t left = 0;
    const auto hand_over_one = [&](Exchange& exchange) {
        if (!exchange.request().may_write()) return;
        if (exchange.request().is_read()) return exchange.restart_read();
        left += exchange.is_split() || !exchange.hand_over_to(next, slow) ? 1 : 0;
    };
    const auto are_handed_over = [&] {
        left = 0;
        for_each(scope, hand_over_one);
        if (left == 0) return true;
        for (auto* part : exchanges_.parts()) {
            if (!part->is_free() && std::ranges::count(part->request().scopes, scope) > 0)
                part->hand_over_to(next, slow);
        }
        return false;
    };
    const bool in_time = co_await shard_.progress().wait_until(by, are_handed_over);
    if (in_time) co_return ok();
    co_return fail(Errc::timeout, fmt::format("{} requests of the migration did not finish in time", left));
}

void Drains::restart_reads(ScopeId scope, const sync::WatchedRows& rows) {
    for_each(scope, [&](Exchange& exchange) {
        const auto& request = exchange.request();
        if (request.is_read() && request.touch(rows, shard_.scratch())) exchange.restart_read();
    });
}

void Drains::watch(ScopeId scope, sync::WatchedRowsPtr rows) {
    const auto before = std::exchange(shard_.gate(scope).watched, std::move(rows));
    // A split request may outlive its response.
    for_each(scope, [&](const Exchange& exchange) {
        if (before && exchange.is_answered()) exchange.request().touch(*before, shard_.scratch());
    });
}

/// The next leader waits for this proxy's journal because of the follow-up. It also covers a crash of this process,
/// after which no verify follows an orderly handover.
void Drains::pass(Exchange& exchange, const std::shared_ptr<PassedWrites>& passed) {
    exchange.outlive_lease();
    passed->writes.insert(&exchange);
    passed->appends += append_follow_ups_ahead(shard_, exchange.request(), [passed](bool is_stored) {
        passed->has_failed |= !is_stored;
        --passed->appends;
        passed->appended.notify();
    });
}

Task<Status> Drains::end_leased_requests(std::vector<ScopeId> scopes, SlowWrites slow, Nanos longest_write,
                                         Deadline by) {
    const auto& clock = Shard::here().clock();
    const auto passed = std::make_shared<PassedWrites>();
    const RequestFilter is_leased = [passed](const Exchange& exchange) {
        return exchange.request().flags.needs_lease && !passed->writes.contains(&exchange);
    };
    const auto restart_read = [&](Exchange& exchange) {
        if (is_leased(exchange) && exchange.request().is_read()) exchange.restart_read();
    };
    for (const auto scope : scopes) for_each(scope, restart_read);
    std::optional<Deadline> next_look;  // empty if no write is left
    const auto end = [&](Exchange& exchange) {
        if (!is_leased(exchange)) return;
        const auto& request = exchange.request();
        const bool may_pass = slow == SlowWrites::await && request.flags.is_mirrored && request.touches_rows() &&
                              !shard_.journal_is_full();
        const auto patience = may_pass ? std::min(shard_.write_patience().of(false), longest_write) : longest_write;
        const Deadline due{request.arrived_at(shard_.options().request_timeout) + patience};
        const bool is_slow = due.passed(clock.now());
        if (is_slow && may_pass) return pass(exchange, passed);
        next_look = next_look.value_or(by).or_sooner(is_slow ? by : due);
        for (const auto side : routing::kSides) {
            if (is_slow) exchange.abandon(side);
        }
    };
    const auto have_ended = [&] {
        next_look.reset();
        for (const auto scope : scopes) for_each(scope, end);
        return !next_look;
    };
    while (!have_ended() && !by.passed(clock.now())) co_await shard_.progress().wait_until(*next_look, have_ended);
    for (const auto scope : scopes) AWAIT_OK(drain_gate(&shard_.gate(scope), is_leased, by));
    const auto are_appended = [&passed] { return passed->appends == 0; };
    const bool in_time = co_await passed->appended.wait_until(by, are_appended);
    if (in_time && !passed->has_failed) co_return ok();
    co_return fail(Errc::io, "the journal did not store the follow-ups of slow writes");
}

Task<Status> Drains::pause(std::vector<ScopeId> scopes, routing::Side lost, Nanos grace) {
    for (const auto scope : scopes) shard_.gate(scope).pause();
    const auto restart_read = [](Exchange& exchange) {
        if (exchange.request().is_read()) exchange.restart_read();
    };
    for (const auto scope : scopes) for_each(scope, restart_read);
    // A paused gate stays empty, so a failover of many scopes looks only at the busy ones again.
    const auto have_ended = [&] {
        std::erase_if(scopes, [this](ScopeId scope) { return shard_.gate(scope).in_flight().empty(); });
        return scopes.empty();
    };
    const auto abandon = [&](Exchange& exchange) {
        if (exchange.abandon(lost)) shard_.breaker(lost).trip(Shard::here().now());
    };
    // A request may turn to the lost cluster at any step, and a split one sends its parts one after another.
    const auto abandon_all = [&] {
        if (have_ended()) return true;
        for (auto* part : exchanges_.parts()) abandon(*part);
        for (const auto scope : scopes) for_each(scope, abandon);
        return have_ended();
    };
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, shard_.options().request_timeout + shard_.options().shadow_timeout);
    bool ended = co_await shard_.progress().wait_until(by.or_sooner(Deadline::in(clock, grace)), have_ended);
    if (!ended) ended = co_await shard_.progress().wait_until(by, abandon_all);
    if (!ended) co_return fail(Errc::timeout, "requests in flight are still waiting for the journal's disk");
    co_return ok();
}

}  // namespace penumbra::proxy
