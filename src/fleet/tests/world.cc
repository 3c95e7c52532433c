// Time, processes, network, the store, and the operator. data_path.cc and clients.cc have the rest.
#include "fleet/tests/world.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::fleet::simulation {

World::World(const Schedule& schedule, std::optional<Rule> broken, bool trace)
    : schedule_(schedule), broken_(broken), tracing_(trace), random_(schedule.seed ^ 0x5eed) {}

World::~World() = default;

std::optional<std::string> World::run() {
    for (int i = 0; i < kProxies; ++i) {
        auto& proxy = proxies_[i];
        proxy.node = i + 1;
        proxy.id = MemberId(proxy.node);
        proxy.clock = random_.between(Seconds(1), Seconds(1000));
        proxy.rate = 1 + (random_.below(1001) - 500) / 1e6;
        start(proxy, kRequestLife);
    }
    for (const auto& fault : schedule_.faults) after(fault.at, [this, &fault] { strike(fault); });
    // Calm runs count refusals, so their clients wait until the fleet is founded.
    const auto first_request = schedule_.calm ? Seconds(3) : Seconds(1);
    for (int row = 0; row < kRows; ++row)
        after(first_request + random_.between(Nanos(0), Seconds(1)), [this, row] { next_order(row); });
    goals_ = {Phase::target_primary, Phase::source_only};
    after(Seconds(2), [this] { operate(); });
    after(schedule_.lasts, [this] {
        cut_until_ = {};
        store_full_until_ = store_away_until_ = {};
        cluster_away_until_ = {};
        for (auto& proxy : proxies_) {
            proxy.stopped_until = proxy.stops_in_request = proxy.dies_in_request = {};
            if (!proxy.member) start(proxy);
        }
    });
    const auto end = schedule_.lasts + Seconds(10);
    while (!wrong_ && !events_.empty() && events_.front().at <= end) {
        std::pop_heap(events_.begin(), events_.end());
        auto event = std::move(events_.back());
        events_.pop_back();
        now_ = event.at;
        ++figures_.events;
        event.run();
    }
    // Some messages are still slow, so a lease may lapse for a moment.
    if (!wrong_ && now_ - led_at_ > Seconds(5)) wrong("nobody leads though all have been well for 10 s");
    return wrong_;
}

void World::after(Nanos delay, std::function<void()> run) {
    events_.push_back({now_ + delay, ++events_made_, std::move(run)});
    std::push_heap(events_.begin(), events_.end());
}

/// In this life of the process, and once it runs again if it is stopped.
void World::on(Proxy& proxy, Nanos delay, std::function<void()> run) {
    after(delay, [this, &proxy, life = proxy.life, run = std::move(run)]() mutable {
        if (!proxy.member || proxy.life != life) return;
        if (proxy.stopped_until > now_) return on(proxy, proxy.stopped_until - now_, std::move(run));
        run();
        react(proxy);
        check_leases();
    });
}

SteadyTime World::clock_of(const Proxy& proxy) const {
    return SteadyTime(proxy.clock + Nanos(static_cast<std::int64_t>(static_cast<double>(now_.count()) * proxy.rate)));
}

Nanos World::network() {
    return !schedule_.calm && random_.one_in(300) ? random_.between(Nanos(0), Seconds(3))
                                                  : random_.between(Micros(100), Millis(2));
}

/// What is sent through a cut comes when it ends, or never.
void World::carry(int from, int to, std::function<void()> deliver) {
    const auto cut = cut_until_[from][to];
    if (cut > now_ && random_.one_in(2)) return;
    after(std::max(cut - now_, Nanos(0)) + network(), std::move(deliver));
}

void World::start(Proxy& proxy, Nanos ago) {
    proxy.member = std::make_unique<Mutant>(proxy.id, random_.next() / 2, clock_of(proxy) - ago, broken_);
    ++proxy.life;
    on(proxy, random_.between(Nanos(0), kBeat), [this, &proxy] { tick(proxy); });
}

void World::kill(Proxy& proxy) {
    proxy.member.reset();
    proxy.running.clear();
    proxy.waiting.clear();
    proxy.forwarded.clear();
    proxy.settling.clear();
    end_term(proxy);
    proxy.locked.reset();
    proxy.replaying = false;
    proxy.stopped_until = proxy.stops_in_request = proxy.dies_in_request = {};
}

void World::crash(Proxy& proxy, Nanos lasts) {
    if (!proxy.member) return;
    kill(proxy);
    after(lasts, [this, &proxy] {
        if (!proxy.member) start(proxy);
    });
}

void World::tick(Proxy& proxy) {
    proxy.member->tick(clock_of(proxy));
    // Any guess that no member runs must be safe. That one is gone is known from its replacement.
    const auto& members = proxy.member->record().members;
    const bool one_is_gone = std::ranges::any_of(members, [this](MemberId id) { return proxy_of(id).id != id; });
    if (!members.empty() && random_.one_in(3)) proxy.member->claim(one_is_gone, clock_of(proxy));
    hand_journal_over(proxy);
    run_workflow(proxy);
    on(proxy, kBeat, [this, &proxy] { tick(proxy); });
}

/// The leader and its followers by their present numbers.
int World::node(int fault_node) const {
    if (fault_node >= 0) return fault_node;
    const auto leader = static_cast<int>(truth().leader.value());
    return (leader + kLeader - fault_node + kProxies - 1) % kProxies + 1;
}

void World::strike(const Fault& planned) {
    auto fault = planned;
    fault.node = node(fault.node);
    fault.other = node(fault.other);
    note([&] { return "FAULT " + to_string(fault); });
    switch (fault.kind) {
        case FaultKind::pause:
            proxies_[fault.node - 1].stopped_until = now_ + fault.lasts;
            break;
        case FaultKind::pause_in_request:
            proxies_[fault.node - 1].stops_in_request = fault.lasts;
            break;
        case FaultKind::crash_in_request:
            proxies_[fault.node - 1].dies_in_request = fault.lasts;
            break;
        case FaultKind::lose_disk:
            crash(proxies_[fault.node - 1], fault.lasts);
            proxies_[fault.node - 1].former.clear();
            proxies_[fault.node - 1].id = MemberId(proxies_[fault.node - 1].id.value() + kProxies);
            break;
        case FaultKind::resign: {
            auto& proxy = proxies_[fault.node - 1];
            on(proxy, Nanos(0), [this, &proxy] {
                if (proxy.running.empty() && !proxy.replaying)
                    proxy.member->resign(pending_scopes(proxy), clock_of(proxy));
            });
            break;
        }
        case FaultKind::store_full:
            store_full_until_ = now_ + fault.lasts;
            break;
        case FaultKind::crash:
            crash(proxies_[fault.node - 1], fault.lasts);
            break;
        case FaultKind::cut:
            cut_until_[fault.node][fault.other] = now_ + fault.lasts;
            break;
        case FaultKind::store_away:
            store_away_until_ = now_ + fault.lasts;
            break;
        case FaultKind::cluster_away:
            cluster_away_until_[fault.node] = now_ + fault.lasts;
            break;
        case FaultKind::mute_on_entry:
            mute_on_entry_ = fault.lasts;
            break;
        case FaultKind::hand_over:
            for (auto& proxy : proxies_) {
                on(proxy, Nanos(0),
                   [this, &proxy, to = proxies_[fault.node - 1].id] { proxy.member->hand_over(to, clock_of(proxy)); });
            }
            break;
    }
}

void World::ask_store(Proxy& proxy, const Ask& ask) {
    if (ask.record) ++attempts_[ask.record->write];
    carry(proxy.node, kStoreNode, [this, &proxy, ask, life = proxy.life] {
        // What reached the store before it went away may still be taken when it is back.
        if (store_away_until_ > now_ && random_.one_in(2)) return;
        after(std::max(store_away_until_ - now_, Nanos(0)), [this, &proxy, ask, life] {
            const bool is_full = store_full_until_ > now_;
            if (ask.record && ask.compared == store_.revision && !is_full) write_store(ask);
            carry(kStoreNode, proxy.node, [this, &proxy, life, ask, is_full, stored = store_] {
                if (proxy.life != life) return;
                on(proxy, Nanos(0), [this, &proxy, ask, is_full, stored] {
                    const bool is_refused = is_full && ask.record && --attempts_[ask.record->write] == 0;
                    proxy.member->answered(ask.asked, stored,
                                           is_refused ? Room::refused
                                           : is_full  ? Room::full
                                                      : Room::free,
                                           clock_of(proxy));
                });
            });
        });
    });
}

void World::write_store(const Ask& ask) {
    const auto before = std::exchange(store_, {Revision(store_.revision.value() + 1), ask.record});
    for (const auto id : truth().members) {
        if (mute_on_entry_ == Nanos(0) || before.record->has(id)) continue;
        const auto until = now_ + std::exchange(mute_on_entry_, Nanos(0));
        for (int other = 1; other <= kProxies; ++other) {
            if (other != proxy_of(id).node)
                cut_until_[kStoreNode][other] = cut_until_[other][proxy_of(id).node] = until;
        }
    }
    if (truth().term != before.record->term) {
        ++figures_.take_overs;
        note([&] { return fmt::format("STORE term {}: {} leads", truth().term.value(), truth().leader.value()); });
    }
    for (const auto id : kScopes) {
        const auto from = before.record->scope(id).phase;
        const auto to = truth().scope(id).phase;
        if (from == to) continue;
        ++figures_.changes;
        if (!routing::is_shadowed(from)) verified_.erase(id);
        figures_.last_change = now_;
        note([&] { return fmt::format("STORE scope {}: {} → {}", id.value(), to_string(from), to_string(to)); });
        if (routing::primary_of(from) == routing::primary_of(to)) continue;
        for (int row = 0; row < kRows; ++row) {
            if (scope_of(row) != id || clusters_[0][row].value == clusters_[1][row].value) continue;
            wrong(fmt::format("scope {} moves its primary while row {} is {} on the source and {} on the target",
                              id.value(), row, clusters_[0][row].value, clusters_[1][row].value));
        }
    }
}

/// Moves the scopes to and fro, one step at a time, as the workflow would.
void World::operate() {
    for (auto& proxy : proxies_) {
        if (!leads(proxy) || !proxy.has_workflow) continue;
        // A command first stores its audit entry. Only a store that fails between the two leaves a change undecided.
        if (schedule_.calm && !can_store(proxy)) continue;
        on(proxy, Nanos(0), [this, &proxy] {
            const auto now = clock_of(proxy);
            for (const auto id : kScopes) {
                auto& goal = goals_[id.value()];
                const auto at = proxy.member->record().scope(id).phase;
                if (at == goal && random_.one_in(10)) {
                    // A completed scope never moves again, and calm runs check that scopes still move.
                    goal =
                        !schedule_.calm && random_.one_in(15) ? Phase::target_only : routing::kPhases[random_.below(4)];
                }
                if (at == goal || at == Phase::target_only) continue;
                const int step = goal > at ? 1 : -1;
                const auto to = goal == Phase::source_only ? goal : Phase(static_cast<int>(at) + step);
                const bool is_in_step = verified_.contains(id) && !proxy.member->record().awaits(id);
                if (routing::primary_of(at) != routing::primary_of(to) && !is_in_step) continue;
                if (!proxy.has_workflow || !proxy.changes.emplace(id, Change{to, now}).second) continue;
                proxy.member->change(id, to, now);
            }
        });
    }
    after(Millis(400), [this] { operate(); });
}

bool World::leads(const Proxy& proxy) const {
    return proxy.member && proxy.member->standing(clock_of(proxy)).leads(clock_of(proxy));
}

void World::check_leases() {
    const auto leaders = std::ranges::count_if(proxies_, [this](const Proxy& proxy) { return leads(proxy); });
    if (leaders > 1) wrong("two leaders have a lease");
    if (led_at_ != Nanos(0)) figures_.leaderless = std::max(figures_.leaderless, now_ - led_at_);
    if (leaders == 1) led_at_ = now_;
}

void World::wrong(std::string what) {
    if (!wrong_) wrong_ = std::move(what);
    note([&] { return "WRONG " + *wrong_; });
}

void World::note(const std::function<std::string()>& line) {
    if (tracing_) trace_.push_back(fmt::format("{:9.4f} {}", static_cast<double>(now_.count()) / 1e9, line()));
}

}  // namespace penumbra::fleet::simulation
