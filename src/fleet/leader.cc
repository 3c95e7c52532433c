#include <algorithm>
#include <ranges>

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
    beat(now);
    write(now, true);
}

/// Tells every member of the newest record, and asks for an answer.
void Member::beat(SteadyTime now) {
    lead_->round = Round(lead_->round.value() + 1);
    while (!lead_->sent.empty() && now - lead_->sent.front().at >= kLease) lead_->sent.pop_front();
    lead_->sent.push_back({lead_->round, now});
    auto others = record().members;
    if (pending_) others.insert(pending_->ask.record->members.begin(), pending_->ask.record->members.end());
    others.erase(self_);
    const bool sure = holds(Rule::echo_has_lease, now < lead_->lease_end);
    for (const auto id : others) {
        send(id, Beat{lead_->term, lead_->round, sure ? lead_->peers[id].answered : Round(0)});
    }
    renew_by_answers();
}

void Member::on(MemberId from, const Answer& answer, SteadyTime now) {
    if (!lead_ || answer.term != lead_->term) return;
    auto& peer = lead_->peers[from];
    peer = {answer.round, answer.settled, 0, peer.declined};
    renew_by_answers();
    write(now, false);
}

/// The store may be away. An answer of each member that could take over is as good as a write to it.
void Member::renew_by_answers() {
    const auto all_answered = [&](const std::set<MemberId>& members, Round round) {
        return std::ranges::all_of(members,
                                   [&](MemberId id) { return id == self_ || lead_->peers[id].answered >= round; });
    };
    for (const auto& [round, at] : std::views::reverse(lead_->sent)) {
        if (holds(Rule::every_member_answered, all_answered(record().members, round)) &&
            holds(Rule::undecided_members_count, !pending_ || all_answered(pending_->ask.record->members, round))) {
            return renewed(at);
        }
    }
}

void Member::renewed(SteadyTime from) {
    lead_->lease_end = std::max(lead_->lease_end, from + kLease);
}

void Member::on(MemberId from, const Hello& /*hello*/, SteadyTime now) {
    if (!lead_ || record().has(from)) return;
    lead_->peers[from] = {};
    edit(now, [from](Record& next) { next.enter(from); });
}

void Member::edit(SteadyTime now, std::function<void(Record&)> edit) {
    lead_->edits.push_back(std::move(edit));
    write(now, false);
}

/// One transaction for all that is to be changed. `renew`: also if that is nothing.
void Member::write(SteadyTime now, bool renew) {
    if (lead_->hand_over && lead_->hand_over->offered) return;
    if (pending_) {
        if (renew) actions_.push_back(pending_->ask);
        return;
    }
    if (!renew && lead_->edits.empty() && lead_->changes.empty()) return;
    auto next = std::make_shared<Record>(record());
    if (now >= removed_at_ + kForgotten) next->removed.clear();
    for (const auto id : record().members) {
        if (id != self_ && lead_->peers[id].silent_beats >= kSilentBeats) next->remove(id);
    }
    for (const auto& edit : lead_->edits) edit(*next);
    if (!plan_changes(*next, now) && lead_->edits.empty() && !renew) return;
    lead_->edits.clear();
    if (next->all_verified()) next->journals.clear();
    next->write = ++write_;
    ask(now, next);
    pending_ = Pending{std::get<Ask>(actions_.back())};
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
        return holds(Rule::every_member_settled, settled) &&
               holds(Rule::removed_have_stopped, record().removed.empty());
    }
    if (routing::primary_of(scope.phase) == routing::primary_of(to)) return true;
    return may_resync(now) && holds(Rule::scope_is_verified, scope.verified);
}

bool Member::may_resync(SteadyTime now) const {
    return leads(now) && holds(Rule::old_requests_arrived, now >= lead_->calm_at);
}

bool Member::may_replay(Term journal, SteadyTime now) const {
    return holds(Rule::journal_is_of_this_term, leads(now) && journal == lead_->term);
}

bool Member::accepts(const Permit& forwarded, SteadyTime now) const {
    if (!leads(now) || forwarded.term != lead_->term) return false;
    const auto sent = std::ranges::find(lead_->sent, forwarded.round, &Sent::round);
    return holds(Rule::forwarded_lately, sent != lead_->sent.end() && now - sent->at < kLease);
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

void Member::withdraw(ScopeId scope) {
    if (!lead_) return;
    const auto change = lead_->changes.find(scope);
    if (change == lead_->changes.end() || change->second.sent) return;
    lead_->changes.erase(change);
    // The scope may be edited before it moves. Only one that is forwarded anew is read anew by the other members.
    if (record().scope(scope).phase == Phase::source_only)
        lead_->edits.push_back([scope](Record& next) { next.release(scope); });
}

void Member::quiet(std::optional<ScopeId> scope, SteadyTime now) {
    if (!lead_) return;
    if (!scope && lead_->hand_over) {
        lead_->hand_over->quiet = true;
        relieve(now);
    } else if (scope && lead_->changes.contains(*scope)) {
        lead_->changes.at(*scope).quiet = lead_->changes.at(*scope).held.has_value();
        write(now, false);
    }
}

void Member::hand_over(MemberId successor, SteadyTime now) {
    if (!may_resync(now) || lead_->hand_over || successor == self_ || !record().has(successor)) return;
    // What the store may have taken stays held, whatever becomes of the offer.
    std::erase_if(lead_->changes, [](const auto& change) { return !change.second.sent; });
    lead_->hand_over = HandOver{successor, now};
    actions_.push_back(Hold{});
}

std::optional<MemberId> Member::successor() const {
    if (!lead_) return std::nullopt;
    std::optional<MemberId> declined;
    for (const auto id : record().members) {
        const auto peer = lead_->peers.find(id);
        if (id == self_ || peer == lead_->peers.end() || peer->second.silent_beats > kAnsweredLately) continue;
        if (!peer->second.declined) return id;
        declined = id;
    }
    return declined;
}

/// Offers the lead once nothing that moves is under way. If the successor does not take it, we go on.
void Member::relieve(SteadyTime now) {
    auto& offer = lead_->hand_over;
    if (!offer) return;
    if (now >= offer->since + (offer->offered ? kOffer : kLongestHold)) {
        lead_->peers[offer->to].declined = offer->offered;
        offer.reset();
    } else if (offer->quiet && !offer->offered && !pending_) {
        offer->offered = true;
        offer->since = lead_->lease_end = now;
        lead_->sent.clear();  // an answer that comes now renews nothing
        lead_->round = Round(lead_->round.value() + 1);
        send(offer->to, Relieve{lead_->term, lead_->round});
    }
}

void Member::paid(Term journal, SteadyTime now) {
    if (lead_) edit(now, [journal](Record& next) { next.journals.erase(journal); });
}

void Member::verified(ScopeId scope, Term term, Epoch epoch, SteadyTime now) {
    if (!lead_ || term != lead_->term) return;
    edit(now, [scope, epoch](Record& next) {
        const auto& at = next.scope(scope);
        // Otherwise that was another shadowing.
        if (routing::is_shadowed(at.phase) && epoch >= *at.forwarded) next.scopes[scope].verified = true;
    });
}

}  // namespace penumbra::fleet
