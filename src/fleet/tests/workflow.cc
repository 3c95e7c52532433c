// What a leader does with changes of phase and with former journals, by the same inputs as src/member.
#include <algorithm>

#include "fleet/tests/world.h"

namespace penumbra::fleet::simulation {

void World::end_term(Proxy& proxy) {
    for (const auto& debt : std::exchange(proxy.journal, {})) {
        if (debt.kind != Debt::Kind::verified) proxy.former.push_back(debt);
    }
    proxy.leads = Term(0);
    proxy.has_workflow = false;
    proxy.changes.clear();
    proxy.given_up.clear();
    proxy.written.clear();
    proxy.verifying.clear();
}

bool World::can_store(const Proxy& proxy) const {
    return truth().term == proxy.leads &&
           std::max({store_away_until_, store_full_until_, cut_until_[proxy.node][kStoreNode]}) <= now_;
}

void World::advance_changes(Proxy& proxy) {
    auto& member = *proxy.member;
    const auto now = clock_of(proxy);
    std::erase_if(proxy.changes, [&](const auto& one) {
        return member.record().scope(one.first).phase == one.second.to ||
               (now > one.second.since + Seconds(2) && member.withdraw(one.first));
    });
    for (auto& [id, change] : proxy.changes) {
        if (!change.is_held || change.is_quiet || is_running(proxy, id)) continue;
        const bool moves_primary =
            routing::primary_of(change.to) != routing::primary_of(member.record().scope(id).phase);
        if (moves_primary && pending_scopes(proxy).contains(id)) continue;
        change.is_quiet = true;
        member.quiet(id, now);
    }
    if (member.is_handing_over() && proxy.running.empty() && !proxy.replaying) member.offer(pending_scopes(proxy), now);
}

void World::run_workflow(Proxy& proxy) {
    using enum FormerJournal::State;
    auto& member = *proxy.member;
    const auto now = clock_of(proxy);
    if (!leads(proxy)) return;
    if (random_.one_in(2)) {
        const auto written = std::exchange(proxy.written, {});
        for (const auto id : kScopes) {
            if (!written.contains(id) && !is_running(proxy, id) && !pending_scopes(proxy).contains(id))
                member.retract({id});
        }
    }
    if (!can_store(proxy)) return;
    const bool is_starting = !std::exchange(proxy.has_workflow, true);
    const bool stops_waiting = member.is_calm(now) && random_.one_in(8);
    for (const auto& [term, journal] : member.record().journals) {
        const bool gives_up = stops_waiting && !is_starting && journal.state != lost && !schedule_.calm;
        if (gives_up && proxy.given_up.insert(journal.member).second) member.journal_lost(journal.member, now);
    }
    for (const auto& [term, journal] : member.record().journals) {
        if (is_starting ? journal.state != orderly : journal.state != lost && proxy.given_up.contains(journal.member)) {
            for (const auto id : journal.scopes) figures_.doubts += verified_.erase(id);
        } else if (journal.state == lost && !journal.scopes.empty() &&
                   std::ranges::includes(verified_, journal.scopes)) {
            member.verified(journal.scopes, now);
        }
    }
    verify(proxy);
}

void World::hand_journal_over(Proxy& proxy) {
    const auto& record = proxy.member->record();
    const auto is_ours = [&](const auto& entry) { return entry.second.member == proxy.id; };
    const auto is_former = [&](const auto& one) {
        return one.second.permit.term != Term(0) && one.second.permit.term != proxy.leads;
    };
    if (std::ranges::none_of(record.journals, is_ours) || std::ranges::any_of(proxy.running, is_former)) return;
    auto& leader = proxy_of(record.leader);
    carry(proxy.node, leader.node,
          [this, &proxy, &leader, term = record.term, from = proxy.id, entries = proxy.former] {
              on(leader, Nanos(0), [this, &proxy, &leader, term, from, entries] {
                  if (leader.leads != term || !receive_journal(leader, from, entries)) return;
                  carry(leader.node, proxy.node, [&proxy, term] {
                      if (proxy.member && proxy.member->record().term == term) proxy.former.clear();
                  });
              });
          });
}

/// The sender deletes the entries that are acknowledged. An empty batch ends the journal.
bool World::receive_journal(Proxy& leader, MemberId from, const std::deque<Debt>& entries) {
    auto& member = *leader.member;
    if (!leader.has_workflow || !leads(leader) || member.is_handing_over()) return false;
    for (const auto& debt : entries) {
        const auto id = scope_of(debt.row);
        leader.written.insert(id);
        member.announce({id}, clock_of(leader));
        if (!member.may_write(id)) return false;
    }
    for (auto debt : entries) {
        const auto id = scope_of(debt.row);
        if (leader.changes.contains(id) && leader.changes.at(id).is_quiet) return false;
        if (!member.may_replay(from, id)) debt.kind = Debt::Kind::resync;
        leader.journal.push_back(debt);
        ++figures_.handed_over;
    }
    if (entries.empty()) member.journal_received(from, clock_of(leader));
    return true;
}

/// Copies, and compares, each shadowed scope that is not known to be equal.
void World::verify(Proxy& proxy) {
    const auto& record = proxy.member->record();
    for (const auto id : kScopes) {
        if (!routing::is_shadowed(record.scope(id).phase) || verified_.contains(id)) continue;
        if (!proxy.member->may_resync(id, clock_of(proxy)) || !proxy.verifying.emplace(id, record.epoch).second)
            continue;
        int last = 0;
        for (int row = 0; row < kRows; ++row) {
            if (scope_of(row) != id) continue;
            proxy.journal.push_back({Debt::Kind::resync, row});
            last = row;
        }
        proxy.journal.push_back({Debt::Kind::verified, last, {}, record.epoch});
    }
}

}  // namespace penumbra::fleet::simulation
