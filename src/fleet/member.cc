// What every member does, whether it leads or not. follower.cc and leader.cc have the rest.
#include "fleet/member.h"

#include <algorithm>

namespace penumbra::fleet {

Member::Member(MemberId self, std::uint64_t random, SteadyTime now)
    : self_(self), started_(now), ticked_at_(now), write_(random), removed_at_(now), renewed_at_(now) {}

void Member::tick(SteadyTime now) {
    if (now >= std::exchange(ticked_at_, now) + kStopped) actions_.push_back(HangUp{});
    if (lead_) {
        lead(now);
    } else {
        follow(now);
    }
}

void Member::receive(MemberId from, const Message& message, SteadyTime now) {
    learn(message.stored, now);
    std::visit([&](const auto& what) { on(from, what, now); }, message.what);
}

void Member::answered(SteadyTime asked, const Stored& stored, SteadyTime now) {
    learn(stored, now);
    // What the store has now was surely so when we asked, or is newer.
    if (stored.revision == stored_.revision && record().has(self_)) {
        sure_at_ = std::max(sure_at_.value_or(asked), asked);
    }
    if (!lead_) return;
    relieve(now);
    write(now, false);
}

void Member::learn(const Stored& stored, SteadyTime now) {
    if (stored.revision <= stored_.revision) return;
    const auto before = std::exchange(stored_, stored);
    renewed_at_ = now;
    if (record().removed != before.record->removed) removed_at_ = now;
    if (record().term != before.record->term) {
        heard_ = unechoed_ = Round(0);
        lead_.reset();
        // If we led, requests may be under way that no other member would have served.
        settled_ = Epoch(0);
    }
    // The store has changed since our write was made, so it has taken that write by now or never will.
    if (const auto write = std::exchange(pending_, std::nullopt)) decided(*write, now);
    if (record().epoch != before.record->epoch || record().term != before.record->term) {
        actions_.push_back(Settle{record().epoch, record().term});
        if (lead_) beat(now);
    }
}

void Member::decided(const Pending& write, SteadyTime now) {
    if (record().write != write.ask.record->write) return;
    if (write.takes_over) {
        if (!holds(Rule::candidacy_stands, !write.withdrawn)) return;
        const auto term = record().term;
        const bool calm = write.relieved || term == Term(1);
        lead_ = Lead{term, now, calm ? now : now + kRequestLife, write.relieved};
    }
    std::erase_if(lead_->changes, [](const auto& change) { return change.second.sent; });
    // Others count from when they saw this write, and it may have been taken the first time that we sent it.
    renewed(write.ask.asked);
}

void Member::settled(const Settle& settle, SteadyTime now) {
    if (settle.term != record().term) return;
    settled_ = std::max(settled_, settle.epoch);
    if (lead_) {
        write(now, false);
    } else if (heard_ != Round(0)) {
        send(record().leader, Answer{record().term, heard_, acknowledged(now)});
    }
}

/// The epoch whose routes all our requests follow.
Epoch Member::acknowledged(SteadyTime now) const {
    return holds(Rule::former_life_is_over, now >= started_ + kRequestLife) ? settled_ : Epoch(0);
}

void Member::ask(SteadyTime now, std::shared_ptr<const Record> record) {
    actions_.push_back(Ask{now, stored_.revision, std::move(record)});
}

void Member::send(MemberId to, decltype(Message::what) what) {
    actions_.push_back(Send{to, {stored_, what}});
}

bool Member::serves_by_itself(const Request& request, SteadyTime now) const {
    if (request.everything || request.scopes.empty()) return false;
    const auto phase = record().scope(request.scopes.front()).phase;
    const bool still = std::ranges::all_of(request.scopes, [&](ScopeId id) {
        const auto& scope = record().scope(id);
        return scope.phase == phase && !scope.forwarded && !routing::is_shadowed(phase);
    });
    if (!holds(Rule::scope_stands_still, still)) return false;
    // target_only has no way back, so even a member that is cut off knows all there is to know.
    if (phase == Phase::target_only) return true;
    return holds(Rule::membership_is_sure, record().has(self_) && sure_at_ && now < *sure_at_ + kCutOff);
}

Permit Member::plan(const Request& request, SteadyTime now) const {
    if (!holds(Rule::was_not_stopped, now < ticked_at_ + kStopped)) return {Way::refuse, now};
    if (serves_by_itself(request, now)) return {Way::here, now};
    if (lead_) {
        const bool held = lead_->hand_over || std::ranges::any_of(request.scopes, [&](ScopeId id) {
                              const auto change = lead_->changes.find(id);
                              return change != lead_->changes.end() && change->second.held;
                          });
        if (leads(now) && holds(Rule::change_is_decided, !held)) return {Way::here, now, lead_->term};
    } else if (heard_ != Round(0) && now < heard_at_ + kLease) {
        return {Way::forward, now, record().term, heard_};
    }
    return {now < request.arrived + kPatience ? Way::wait : Way::refuse, now};
}

bool Member::may_answer(const Permit& permit, SteadyTime now) const {
    if (permit.term != Term(0) && !(leads(now) && permit.term == lead_->term)) return false;
    return holds(Rule::request_is_young, now < permit.planned + kRequestLife);
}

Standing Member::standing(SteadyTime now) const {
    Standing standing;
    standing.term = record().term;
    if (record().has(self_) && sure_at_) standing.member_until = std::min(*sure_at_ + kCutOff, ticked_at_ + kStopped);
    if (!lead_) {
        standing.hears_leader = heard_ != Round(0) && now < heard_at_ + kLease;
        standing.round = heard_;
        return standing;
    }
    standing.is_leader = true;
    standing.leads_until = lead_->lease_end;
    const auto oldest = std::ranges::find_if(lead_->sent, [now](const Sent& sent) { return now - sent.at < kLease; });
    standing.round = oldest == lead_->sent.end() ? Round(lead_->round.value() + 1) : oldest->round;
    return standing;
}

bool Member::leads(SteadyTime now) const {
    return lead_ && holds(Rule::lease_holds, now < lead_->lease_end);
}

}  // namespace penumbra::fleet
