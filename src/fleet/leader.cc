#include <algorithm>
#include <ranges>

#include "base/inject.h"
#include "fleet/member.h"

namespace penumbra::fleet {

void Member::lead(SteadyTime now) {
    relieve(now);
    // While the successor takes over we renew nothing.
    if (lead_->hand_over && lead_->hand_over->offered) return;
    for (auto& [id, change] : lead_->changes) {
        if (change.held && !change.sent && !change.is_failover && now >= *change.held + kLongestHold)
            change.held.reset();
    }
    for (const auto id : record().members) ++lead_->peers[id].silent_beats;
    // The answers of all members renew the lease, so a healthy fleet writes nothing to the store.
    const bool is_answered = lead_->answered >= lead_->ticked;
    beat(now);
    lead_->ticked = lead_->round;
    if (pending_) {
        actions_.emplace_back(pending_->ask);
        return;
    }
    write(now, !is_answered || (!record().removed.empty() && now >= removed_at_ + kForgotten));
    if (!pending_) read(now);
}

/// Tells every member of the newest record, and asks for an answer.
void Member::beat(SteadyTime now) {
    lead_->round = Round(lead_->round.value() + 1);
    while (!lead_->sent.empty() && now - lead_->sent.front().at >= kLease) lead_->sent.pop_front();
    lead_->sent.push_back({lead_->round, now});
    auto others = record().members;
    if (pending_) others.insert(pending_->ask.record->members.begin(), pending_->ask.record->members.end());
    others.erase(self_);
    const bool sure = now < lead_->lease_end;  // A leader without a lease does not know the members.
    Scopes written;
    for (const auto& [scope, round] : lead_->written) written.insert(written.end(), scope);
    for (const auto id : others) {
        send(id, Beat{lead_->term, lead_->round, sure ? lead_->peers[id].answered : Round(0), written});
    }
    renew_by_answers();
}

void Member::on(MemberId from, const Answer& answer, SteadyTime now) {
    if (!lead_ || answer.term != lead_->term) return;
    auto& peer = lead_->peers[from];
    peer = {answer.round, answer.settled, 0, peer.declined};
    renew_by_answers();
    announce({}, now);
    write(now, false);
}

/// An answer of each member that could take over is as good as a write to the store.
void Member::renew_by_answers() {
    const auto all_answered = [&](const std::set<MemberId>& members, Round round) {
        return std::ranges::all_of(members,
                                   [&](MemberId id) { return id == self_ || lead_->peers[id].answered >= round; });
    };
    for (const auto& [round, at] : std::views::reverse(lead_->sent)) {
        // A member that did not answer may be taking over. So may one that the store has entered without our knowledge.
        if ((all_answered(record().members, round) || INJECT("fleet.every_member_answered")) &&
            (!pending_ || all_answered(pending_->ask.record->members, round))) {
            lead_->answered = std::max(lead_->answered, round);
            lead_->confirmed = std::max(lead_->confirmed, round);
            const bool needs_store = record().needs_store || (pending_ && pending_->ask.record->needs_store);
            // A minority must also read the store, because a proxy that is no member may be taking over.
            return renewed(needs_store ? std::min(at, lead_->read_at) : at);
        }
    }
}

void Member::renewed(SteadyTime from) {
    if (from < lead_->lease_begin) return;
    lead_->lease_end = std::max(lead_->lease_end, from + kLease);
    sure_at_ = std::max(sure_at_.value_or(from), from);
}

void Member::on(MemberId from, const Hello& /*hello*/, SteadyTime now) {
    if (!lead_ || record().has(from) || is_full_) return;
    lead_->peers[from] = {};
    edit(now, [from](Record& next) { next.enter(from); });
}

void Member::edit(SteadyTime now, Edit edit) {
    if (!lead_) return;
    lead_->edits.push_back(std::move(edit));
    write(now, false);
}

/// One transaction for all that is to be changed. `renew`: also if that is nothing.
void Member::write(SteadyTime now, bool renew) {
    if (pending_ || is_full_ || (lead_->hand_over && lead_->hand_over->offered)) return;
    if (!renew && lead_->edits.empty() && lead_->changes.empty()) return;
    auto next = record();
    if (now >= removed_at_ + kForgotten) next.removed.clear();
    for (const auto id : record().members) {
        if (id != self_ && lead_->peers[id].silent_beats >= kSilentBeats) next.remove(id);
    }
    auto edits = std::exchange(lead_->edits, {});
    for (const auto& edit : edits) edit(next);
    if (!plan_changes(next, now) && !renew && next == record()) return;
    next.announced = lead_->announced;
    propose(std::move(next), now);
    pending_->edits = std::move(edits);
}

/// Carries each change as far as it may go now: forwarded, acknowledged, held, quiet, sent. True: `next` has one.
bool Member::plan_changes(Record& next, SteadyTime now) {
    bool any = false;
    for (auto& [id, change] : lead_->changes) {
        if (next.scope(id).phase == Phase::source_only && !next.scope(id).forwarded) {
            next.forward(id);
            any = true;
        } else if (!change.is_failover && !may_change(id, change.to, now)) {
            change.held.reset();
        } else if (!change.held) {
            change.held = now;
            change.quiet = false;
            actions_.push_back(Hold{id});
        } else if (change.quiet) {
            next.move(id, change.to);
            change.sent = any = true;
        }
    }
    return any;
}

bool Member::may_change(ScopeId id, Phase to, SteadyTime now) const {
    const auto& scope = record().scope(id);
    if (scope.phase == to) return true;  // it was to move, and stays
    if (scope.phase == Phase::source_only) {
        const bool settled = std::ranges::all_of(record().members, [&](MemberId member) {
            if (member == self_) return acknowledged(now) >= *scope.forwarded;
            const auto peer = lead_->peers.find(member);
            return peer != lead_->peers.end() && peer->second.settled >= *scope.forwarded;
        });
        // An unsettled member may still write to the source alone. So may a removed one that does not know it.
        return (settled || INJECT("fleet.every_member_settled")) && record().removed.empty();
    }
    if (routing::primary_of(scope.phase) == routing::primary_of(to)) return true;
    return may_resync(id, now);
}

bool Member::is_calm(SteadyTime now) const {
    // Requests and copied pages of the lost leader may arrive until then.
    return lead_ && now >= lead_->calm_at;
}

bool Member::may_resync(ScopeId scope, SteadyTime now) const {
    // A resync writes no tombstone for a row that a missing journal would insert.
    return is_calm(now) && (!record().awaits(scope) || INJECT("fleet.journals_are_present"));
}

bool Member::may_replay(MemberId from, ScopeId scope) const {
    // An old INSERT in any other journal could bring back a row that was deleted since.
    return record().awaits(scope, from);
}

void Member::announce(const Scopes& scopes, SteadyTime now) {
    if (!lead_) return;
    const Round next(lead_->round.value() + 1);
    for (const auto scope : scopes) {
        if (lead_->written.try_emplace(scope, next).second) lead_->announced = next;
    }
    // Announcements that come during a round share the next one.
    if (lead_->announced == next && lead_->answered >= lead_->round && !lead_->hand_over) beat(now);
}

void Member::retract(const Scopes& scopes) {
    if (!lead_) return;
    for (const auto scope : scopes) lead_->written.erase(scope);
}

bool Member::may_write(ScopeId scope) const {
    if (!lead_) return false;
    if (INJECT("fleet.writes_are_announced")) return true;
    // A successor doubts only the scopes that it has heard of.
    const auto found = lead_->written.find(scope);
    return found != lead_->written.end() && found->second <= lead_->confirmed;
}

void Member::change(ScopeId scope, Phase to, SteadyTime now) {
    const auto& at = record().scope(scope);
    const bool cancels = to == Phase::source_only && at.forwarded && routing::can_cancel(at.phase);
    if (!lead_ || lead_->hand_over || !(routing::can_follow(at.phase, to) || cancels)) return;
    const auto [change, first] = lead_->changes.emplace(scope, Change{to});
    // An order that waits can be taken back. One that the store may have taken cannot.
    if (!first && change->second.to != to && !change->second.sent) change->second = Change{to};
    write(now, false);
}

void Member::fail_over(std::span<const ScopeId> scopes, Phase to, SteadyTime now) {
    if (!lead_) return;
    for (const auto scope : scopes)
        lead_->changes.insert_or_assign(scope, Change{.to = to, .held = now, .quiet = true, .is_failover = true});
    write(now, false);
}

bool Member::withdraw(ScopeId scope) {
    if (!lead_) return true;
    const auto change = lead_->changes.find(scope);
    if (change == lead_->changes.end()) return true;
    if (change->second.sent) return false;
    lead_->changes.erase(change);
    // The scope may be edited before it moves. Only one that is forwarded anew is read anew by the other members.
    if (record().scope(scope).phase == Phase::source_only)
        lead_->edits.push_back([scope](Record& next) { next.release(scope); });
    return true;
}

void Member::quiet(ScopeId scope, SteadyTime now) {
    if (!lead_ || !lead_->changes.contains(scope)) return;
    auto& change = lead_->changes.at(scope);
    change.quiet = change.held.has_value();
    write(now, false);
}

void Member::hand_over(MemberId successor, SteadyTime now) {
    if (!standing(now).leads(now) || is_full_ || lead_->hand_over || successor == self_ || !record().has(successor))
        return;
    // What the store may have taken stays held, whatever becomes of the offer.
    std::erase_if(lead_->changes, [](const auto& change) { return !change.second.sent; });
    lead_->hand_over = HandOver{successor, now};
}

void Member::offer(Scopes pending, SteadyTime now) {
    if (!is_handing_over()) return;
    lead_->hand_over->pending = std::move(pending);
    relieve(now);
}

bool Member::resign(const Scopes& pending, SteadyTime now) {
    if (!is_calm(now) || pending_ || is_full_) return false;
    lead_.reset();
    auto next = record();
    next.take_over(kNobody, true, pending);
    propose(std::move(next), now);
    return true;
}

std::vector<MemberId> Member::successors() const {
    std::vector<MemberId> found;
    if (!lead_) return found;
    for (const auto& [id, peer] : lead_->peers) {
        if (id != self_ && record().has(id) && peer.answered != Round(0) && peer.silent_beats <= kAnsweredLately)
            found.push_back(id);
    }
    std::ranges::stable_partition(found, [this](MemberId id) { return !lead_->peers.at(id).declined; });
    return found;
}

/// Offers the lead once nothing that moves is under way. If the successor does not take it, we go on.
void Member::relieve(SteadyTime now) {
    auto& offer = lead_->hand_over;
    if (!offer) return;
    if (now >= offer->since + (offer->offered ? kOffer : kLongestHold)) {
        lead_->peers[offer->to].declined = offer->offered;
        offer.reset();
    } else if (offer->pending && !offer->offered && !pending_) {
        offer->offered = true;
        offer->since = lead_->lease_begin = lead_->lease_end = now;
        lead_->sent.clear();  // an answer that comes now renews nothing
        lead_->round = Round(lead_->round.value() + 1);
        send(offer->to, Relieve{lead_->term, lead_->round, *offer->pending, is_calm(now)});
    }
}

void Member::journal_received(MemberId from, SteadyTime now) {
    edit(now, [from](Record& next) {
        std::erase_if(next.journals, [from](const auto& entry) { return entry.second.member == from; });
    });
}

void Member::journal_lost(MemberId of, SteadyTime now) {
    edit(now, [of](Record& next) {
        for (auto& [term, journal] : next.journals) {
            if (journal.member == of) journal.state = FormerJournal::State::lost;
        }
    });
}

void Member::verified(Scopes scopes, SteadyTime now) {
    edit(now, [scopes = std::move(scopes)](Record& next) {
        for (auto& [term, journal] : next.journals) {
            if (journal.state != FormerJournal::State::lost) continue;
            for (const auto scope : scopes) journal.scopes.erase(scope);
        }
    });
}

}  // namespace penumbra::fleet
