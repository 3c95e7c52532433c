// What every member does, whether it leads or not. follower.cc and leader.cc have the rest.
#include "fleet/member.h"

#include <algorithm>

#include "base/inject.h"

namespace penumbra::fleet {

Member::Member(MemberId self, std::size_t fleet_size, std::uint64_t random, SteadyTime now)
    : self_(self),
      fleet_size_(fleet_size),
      started_(now),
      ticked_at_(now),
      write_(random),
      removed_at_(now),
      renewed_at_(now) {}

void Member::tick(SteadyTime now) {
    // A process that stood still has not listened, so the silence says nothing about the leader.
    if (now >= ticked_at_ + kLease) renewed_at_ = now;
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

void Member::answered(SteadyTime asked, const Stored& stored, Room room, SteadyTime now) {
    see_room(asked, room, now);
    learn(stored, now);
    if (asked >= renewed_at_ + kBeat && silence_read_at_ <= renewed_at_) silence_read_at_ = now;
    if (room == Room::refused && pending_ && pending_->ask.asked == asked) {
        if (lead_) {
            lead_->edits.insert(lead_->edits.begin(), pending_->edits.begin(), pending_->edits.end());
            for (auto& [id, change] : lead_->changes) change.sent = false;
        }
        pending_.reset();
    }
    // What the store has now was surely so when we asked, or is newer.
    if (stored.revision == stored_.revision && record().has(self_)) {
        sure_at_ = std::max(sure_at_.value_or(asked), asked);
    }
    if (!lead_) return;
    if (stored.record->term == lead_->term && !is_handing_over()) {
        lead_->read_at = std::max(lead_->read_at, asked);
        if (room != Room::free && asked >= room_since_ + kFullFor) {
            renewed(asked);
            lead_->confirmed = lead_->round;  // a successor doubts every scope after this
        }
        renew_by_answers();
    }
    relieve(now);
    write(now, false);
}

void Member::see_room(SteadyTime asked, Room room, SteadyTime now) {
    const bool was_full = std::exchange(is_full_, room != Room::free);
    if (!room_until_ || was_full != is_full_ || now >= *room_until_ + kStoreGap) room_since_ = now;
    room_until_ = std::max(room_until_.value_or(asked), asked);
}

void Member::learn(const Stored& stored, SteadyTime now) {
    if (stored.revision <= stored_.revision) return;
    const auto before = std::exchange(stored_, stored);
    renewed_at_ = now;
    if (!std::ranges::includes(before.record->removed, record().removed)) removed_at_ = now;
    if (record().term != before.record->term) {
        heard_ = unechoed_ = Round(0);
        heard_written_.reset();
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
    if (record().write != write.ask.record->write || record().leader != self_) return;
    if (write.takes_over) {
        if (write.withdrawn) return;  // Our answer to the leader promised not to take over.
        // The former leader may have a lease from reading the store: as a minority, or because the store was full.
        const bool saw_room = !is_full_ && room_until_ && now < *room_until_ + kStoreGap;
        auto begin = (saw_room && !write.is_claim ? room_since_ : now) + kSilence;
        if (write.is_calm) begin = {};
        lead_ = Lead{record().term, now, write.is_calm ? now : std::max(now, begin) + kRequestLife, begin};
    }
    lead_->confirmed = std::max(lead_->confirmed, record().announced);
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
    // Requests of the process before this one may still arrive.
    return now >= started_ + kRequestLife ? settled_ : Epoch(0);
}

void Member::propose(Record next, SteadyTime now) {
    next.needs_store = next.leader == kNobody || 2 * next.members.size() <= fleet_size_;
    next.stamp(++write_);
    pending_ = Pending{Ask{now, stored_.revision, std::make_shared<const Record>(std::move(next))}};
    actions_.emplace_back(pending_->ask);
}

void Member::send(MemberId to, decltype(Message::what) what) {
    actions_.push_back(Send{to, {stored_, std::move(what)}});
}

Standing Member::standing(SteadyTime now) const {
    // A member that is cut off may have been removed, and its scopes may have moved.
    const auto sure_until = record().has(self_) && sure_at_ ? *sure_at_ + kCutOff : SteadyTime{};
    const auto awake_until = ticked_at_ + kStopped;
    Standing standing{{}, sure_until, record().term.value(), heard_.value(), awake_until};
    if (!lead_) return standing;
    standing.leads_until = INJECT("fleet.lease_holds") ? SteadyTime::max() : lead_->lease_end;
    // A leader that was stopped finds forwarded requests of older rounds, whose clients have gone on.
    const auto oldest = std::ranges::find_if(lead_->sent, [now](const Sent& sent) { return now - sent.at < kLease; });
    standing.round = oldest == lead_->sent.end() ? lead_->round.value() + 1 : oldest->round.value();
    return standing;
}

}  // namespace penumbra::fleet
