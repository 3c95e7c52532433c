// What a proxy does around its Member: requests, journal, resync. As simple as the protocol allows.
#include <algorithm>

#include <fmt/format.h>

#include "fleet/tests/world.h"

namespace penumbra::fleet::simulation {

namespace {

/// Of a request on its way to a cluster. A proxy sends nothing for a request that is so old that it would come later
/// than kRequestLife.
constexpr Nanos kSlowest = Seconds(8);
constexpr Nanos kOldest = kRequestLife - kSlowest;

}  // namespace

Nanos World::way_to_cluster() {
    return !schedule_.calm && random_.one_in(60) ? random_.between(Nanos(0), kSlowest)
                                                 : random_.between(Micros(200), Millis(2));
}

void World::put(Cell& there, const Cell& cell) {
    const bool wins = cell.timestamp != there.timestamp
                          ? cell.timestamp > there.timestamp
                          : there.value != 0 && (cell.value == 0 || cell.value > there.value);
    if (wins) there = cell;
}

/// Carries out what the member wants, and looks at what waited for it.
void World::react(Proxy& proxy) {
    auto& member = *proxy.member;
    const auto now = clock_of(proxy);
    if (const auto term = member.is_leader() ? member.record().term : Term(0); term != proxy.leads) {
        end_term(proxy);
        proxy.leads = term;
    }
    while (true) {
        advance_changes(proxy);
        auto actions = member.take();
        for (auto& action : actions) {
            if (auto* send = std::get_if<Send>(&action)) {
                auto& to = proxy_of(send->to);
                carry(proxy.node, to.node, [this, &to, from = proxy.id, life = to.life, message = send->message] {
                    if (to.life != life) return;
                    on(to, Nanos(0), [this, &to, from, message] { to.member->receive(from, message, clock_of(to)); });
                });
            } else if (auto* ask = std::get_if<Ask>(&action)) {
                ask_store(proxy, *ask);
            } else if (auto* settle = std::get_if<Settle>(&action)) {
                proxy.settling.emplace_back(*settle, events_made_);
            } else if (auto* hold = std::get_if<Hold>(&action)) {
                const auto change = proxy.changes.find(hold->scope);
                if (change == proxy.changes.end()) continue;
                change->second.is_held = true;
                change->second.is_quiet = false;
            } else {
                ++proxy.connections;
                proxy.waiting.clear();
                proxy.forwarded.clear();
            }
        }
        bool more = !actions.empty();
        std::erase_if(proxy.settling, [&](const auto& settling) {
            if (!proxy.running.empty() && proxy.running.begin()->first < settling.second) return false;
            member.settled(settling.first, now);
            return more = true;
        });

        if (!more) break;
    }
    for (auto& request : std::exchange(proxy.waiting, {})) this->request(proxy, std::move(request));
    if (!proxy.forwarded.empty()) {
        // There is another leader. It gets what may be done twice; the rest hears from the old one, or times out.
        std::vector<Waiting> again;
        std::erase_if(proxy.forwarded, [&](auto& entry) {
            auto& sent = entry.second;
            if (now > sent.request.arrived + kTimeout) return true;
            if (sent.permit.term == member.record().term || sent.request.order.kind == Order::Kind::erase) return false;
            again.push_back(sent.request);
            again.back().is_unsure = true;
            return true;
        });
        for (auto& request : again) this->request(proxy, std::move(request));
    }
    pay(proxy);
}

void World::request(Proxy& proxy, Waiting request) {
    // Its client has heard a time-out by now and goes on.
    if (clock_of(proxy) > request.arrived + kTimeout) return request.reply(Outcome::unknown, {});
    const auto scope = scope_of(request.order.row);
    // As proxy::Exchange::is_elsewhere() and the scope's gate.
    auto& member = *proxy.member;
    const auto now = clock_of(proxy);
    const auto standing = member.standing(now);
    const auto at = member.record().scope(scope);
    if (!standing.is_awake(now)) return request.reply(Outcome::refused, {});
    if (holds(Rule::scope_stands_still, !at.forwarded)) {
        if (at.phase != Phase::target_only && !standing.is_member(now)) return request.reply(Outcome::refused, {});
        return execute(proxy, std::move(request), {now});
    }
    if (standing.leads(now) && !member.is_handing_over()) {
        const bool writes = request.order.kind != Order::Kind::read && routing::is_shadowed(at.phase);
        if (writes && proxy.written.insert(scope).second && !member.may_write(scope))
            on(proxy, Micros(50), [this, &proxy, scope] { proxy.member->announce({scope}, clock_of(proxy)); });
        const bool is_held = proxy.changes.contains(scope) && proxy.changes.at(scope).is_held;
        if (holds(Rule::change_is_decided, !is_held) &&
            (!writes || (member.may_write(scope) && proxy.locked != request.order.row)))
            return execute(proxy, std::move(request), {now, Term(standing.term)});
    } else if (request.forwarded) {
        return request.reply(Outcome::refused, {});
    } else if (member.hears_leader(now) && now < request.arrived + kPatience) {
        return forward(proxy, std::move(request), {now, Term(standing.term), Round(standing.round)});
    }
    if (now < request.arrived + kPatience) return proxy.waiting.push_back(std::move(request));
    request.reply(request.is_unsure ? Outcome::unknown : Outcome::refused, {});
}

void World::forward(Proxy& proxy, Waiting request, const Permit& permit) {
    auto& leader = proxy_of(proxy.member->record().leader);
    const auto order = request.order;
    proxy.forwarded.insert_or_assign(order.id, Forwarded{std::move(request), permit});
    const auto back = [this, &proxy, &leader, id = order.id, term = permit.term, life = proxy.life](Outcome outcome,
                                                                                                    Cell cell) {
        carry(leader.node, proxy.node, [=, this, &proxy] {
            if (proxy.life != life) return;
            on(proxy, Nanos(0), [=, &proxy] {
                const auto found = proxy.forwarded.find(id);
                if (found == proxy.forwarded.end() || found->second.permit.term != term) return;
                auto sent = std::move(found->second.request);
                proxy.forwarded.erase(found);
                if (outcome != Outcome::refused) {
                    sent.reply(outcome, cell);
                } else {
                    proxy.waiting.push_back(std::move(sent));
                }
            });
        });
    };
    carry(proxy.node, leader.node, [=, this, &leader, life = leader.life] {
        if (leader.life != life) return;
        on(leader, Nanos(0), [=, this, &leader] {
            const auto now = clock_of(leader);
            if (!leader.member->standing(now).accepts(permit.term.value(), permit.round.value(), now))
                return back(Outcome::refused, {});
            this->request(leader, {order, now, true, back});
        });
    });
}

void World::execute(Proxy& proxy, Waiting request, const Permit& permit) {
    const auto phase = proxy.member->record().scope(scope_of(request.order.row)).phase;
    const auto number = ++events_made_;
    proxy.running.emplace(number,
                          Running{request.order, permit, phase, number, false, {}, {}, std::move(request.reply)});
    note([&] {
        return fmt::format("proxy {} serves order {} on row {} in {}, term {}", proxy.node, request.order.id,
                           request.order.row, to_string(phase), permit.term.value());
    });
    // Between its look at the clock and the system call a process may be stopped too.
    if (const auto stops = std::exchange(proxy.stops_in_request, Nanos(0)); stops != Nanos(0)) {
        proxy.stopped_until = now_ + stops;
        on(proxy, stops,
           [this, &proxy, number, phase] { send_leg(proxy, number, routing::primary_of(phase), way_to_cluster()); });
    } else if (const auto dead = std::exchange(proxy.dies_in_request, Nanos(0)); dead != Nanos(0)) {
        send_leg(proxy, number, routing::primary_of(phase), random_.between(Seconds(1), kSlowest));
        after(Nanos(0), [this, &proxy, dead] { crash(proxy, dead); });
    } else {
        send_leg(proxy, number, routing::primary_of(phase), way_to_cluster());
    }
}

void World::send_leg(Proxy& proxy, std::uint64_t number, Side side, Nanos way) {
    const auto& sent = proxy.running.at(number);
    const auto copy = Running{sent.order, sent.permit, sent.phase, number, false, {}, {}, nullptr};
    after(way, [this, &proxy, copy, side, life = proxy.life] {
        const auto at = static_cast<std::size_t>(side);
        const bool took = cluster_away_until_[at] <= now_;
        // What it does there only a comparison can find. We leave it out, and look that it is not acknowledged.
        const bool too_late = clock_of(proxy) > copy.permit.planned + kRequestLife;
        if (took && !too_late) arrive(copy, side);
        const auto cell = clusters_[at][copy.order.row];
        if (proxy.life != life) return;
        on(proxy, Millis(1), [this, &proxy, number = copy.number, at, took, too_late, cell, side] {
            auto& request = proxy.running.at(number);
            request.too_late |= too_late;
            request.took[at] = took;
            const auto primary = routing::primary_of(request.phase);
            if (side == primary) request.read = cell;
            // The shadow comes second here, so that it never has a newer row than the primary.
            const bool both = routing::is_shadowed(request.phase) && request.order.kind == Order::Kind::write;
            if (side == primary && took && both && clock_of(proxy) < request.permit.planned + kOldest) {
                send_leg(proxy, number, routing::other(primary), way_to_cluster());
            } else {
                finish(proxy, number);
            }
        });
    });
}

/// A request reaches a cluster, whatever has become of its proxy.
void World::arrive(const Running& request, Side side) {
    const auto& order = request.order;
    const auto phase = truth().scope(scope_of(order.row)).phase;
    const bool primary = side == routing::primary_of(request.phase);
    if (primary && side != routing::primary_of(phase)) {
        wrong(fmt::format("a request of row {} asks the {}, but the scope is {}", order.row, to_string(side),
                          to_string(phase)));
    }
    if (order.kind == Order::Kind::read) return;
    if (!routing::is_shadowed(request.phase) && routing::is_shadowed(phase)) {
        wrong(fmt::format("a write of row {} goes to the {} alone, but the scope is {}", order.row, to_string(side),
                          to_string(phase)));
    }
    auto& there = clusters_[static_cast<std::size_t>(side)][order.row];
    if (order.kind == Order::Kind::write) {
        put(there, {order.value, order.timestamp});
    } else {
        if (!erased_.insert(order.id).second) wrong("a conditional write was done twice");
        if (there.value != 0) put(there, {0, ++timestamps_});
    }
}

void World::finish(Proxy& proxy, std::uint64_t number) {
    const auto request = std::move(proxy.running.extract(number).mapped());
    const auto& order = request.order;
    const auto primary = static_cast<std::size_t>(routing::primary_of(request.phase));
    if (!request.took[primary]) return request.reply(Outcome::not_done, {});
    if (routing::is_shadowed(request.phase) && order.kind != Order::Kind::read && !request.too_late) {
        auto& journal = request.permit.term == proxy.leads ? proxy.journal : proxy.former;
        if (order.kind == Order::Kind::erase) {
            journal.push_back({Debt::Kind::resync, order.row});
        } else if (!request.took[1 - primary]) {
            journal.push_back({Debt::Kind::statement, order.row, {order.value, order.timestamp}});
        }
    }
    const bool known = (request.permit.term == Term(0) || leads(proxy)) &&
                       holds(Rule::request_is_young, clock_of(proxy) < request.permit.planned + kRequestLife);
    if (known && request.too_late) wrong("a request is answered that reached its cluster too late");
    request.reply(known ? Outcome::done : Outcome::unknown, request.read);
}

bool World::is_running(const Proxy& proxy, ScopeId scope) {
    return std::ranges::any_of(proxy.running, [&](const auto& one) { return scope_of(one.second.order.row) == scope; });
}

Scopes World::pending_scopes(const Proxy& proxy) {
    Scopes scopes;
    for (const auto& debt : proxy.journal) scopes.insert(scope_of(debt.row));
    return scopes;
}

/// Pays one debt after the other.
void World::pay(Proxy& proxy) {
    const auto& member = *proxy.member;
    if (proxy.replaying || !proxy.has_workflow || !leads(proxy) || member.is_handing_over()) return;
    // A resync waits for the statements about its rows.
    std::ranges::stable_partition(proxy.journal, [](const Debt& debt) { return debt.kind == Debt::Kind::statement; });
    while (!proxy.journal.empty()) {
        const auto debt = proxy.journal.front();
        const auto id = scope_of(debt.row);
        if (!member.may_resync(id, clock_of(proxy))) return;
        if (const auto& scope = member.record().scope(id); routing::is_shadowed(scope.phase)) {
            if (debt.kind == Debt::Kind::statement) return pay_statement(proxy, debt);
            if (debt.kind == Debt::Kind::resync) return resync(proxy, debt.row);
            if (!can_store(proxy)) return;
            if (debt.epoch >= *scope.forwarded) verified_.insert(id);
        }
        proxy.journal.pop_front();
        if (debt.kind == Debt::Kind::verified) proxy.verifying.erase(id);
    }
}

void World::pay_statement(Proxy& proxy, Debt debt) {
    const auto journal = proxy.leads;
    proxy.replaying = true;
    const auto phase = proxy.member->record().scope(scope_of(debt.row)).phase;
    const auto shadow = static_cast<std::size_t>(routing::other(routing::primary_of(phase)));
    after(way_to_cluster(), [this, &proxy, journal, debt, shadow, life = proxy.life] {
        const bool took = cluster_away_until_[shadow] <= now_;
        if (took) put(clusters_[shadow][debt.row], debt.cell);
        if (proxy.life == life) on(proxy, Millis(1), [this, &proxy, journal, took] { paid(proxy, journal, took); });
    });
}

/// Reads both clusters and makes the shadow equal. Clients' writes to the row wait.
void World::resync(Proxy& proxy, int row) {
    const auto journal = proxy.leads;
    for (const auto& [number, request] : proxy.running) {
        if (request.order.row == row && request.order.kind != Order::Kind::read) return;
    }
    proxy.replaying = true;
    proxy.locked = row;
    const auto phase = proxy.member->record().scope(scope_of(row)).phase;
    const auto from = static_cast<std::size_t>(routing::primary_of(phase));
    on(proxy, way_to_cluster(), [this, &proxy, journal, row, from] {
        const auto reachable = [this] {
            return std::ranges::all_of(cluster_away_until_, [&](Nanos t) { return t <= now_; });
        };
        const auto good = clusters_[from][row];
        const auto there = clusters_[1 - from][row];
        if (!reachable() || !leads(proxy) || proxy.leads != journal) return paid(proxy, journal, false);
        // A row that is on neither has no tombstone to write.
        if (good.value == there.value) return paid(proxy, journal, true);
        after(way_to_cluster(), [this, &proxy, journal, row, from, good, there, reachable, life = proxy.life] {
            const bool took = reachable();
            if (took) put(clusters_[1 - from][row], good.value != 0 ? good : Cell{0, there.timestamp});
            if (proxy.life == life) on(proxy, Millis(1), [this, &proxy, journal, took] { paid(proxy, journal, took); });
        });
    });
}

void World::paid(Proxy& proxy, Term term, bool done) {
    proxy.locked.reset();
    if (done) {
        if (term == proxy.leads) proxy.journal.pop_front();
        proxy.replaying = false;
    } else {
        on(proxy, Millis(500), [&proxy] { proxy.replaying = false; });
    }
}

}  // namespace penumbra::fleet::simulation
