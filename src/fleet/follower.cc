#include <algorithm>

#include "base/inject.h"
#include "fleet/member.h"

namespace penumbra::fleet {

void Member::follow(SteadyTime now) {
    if (pending_ && !pending_->withdrawn) {
        actions_.push_back(pending_->ask);
        return;
    }
    const bool member = record().has(self_) || record().members.empty();
    // The leader asks only members, so it would not know of another candidate. A renewed lease may still hold.
    const bool is_silent = now >= renewed_at_ + kSilence || INJECT("fleet.silence_before_take_over");
    // A leader that has resigned has no lease.
    const bool has_resigned = record().leader == kNobody && record().has(self_);
    if (member && (is_silent || has_resigned)) return take_over(now, nullptr);
    if (!member && record().leader != kNobody) send(record().leader, Hello{});
    read(now);
}

void Member::claim(bool one_is_gone, SteadyTime now) {
    // Without one member's answers a leader has to renew by writes, and we would see those.
    if (pending_ || record().has(self_) || now < renewed_at_ + kSilence) return;
    if (record().needs_store || one_is_gone) take_over(now, nullptr);
}

void Member::take_over(SteadyTime now, const Relieve* offer) {
    if (declines_lead_ || is_full_) return read(now);
    // A leader that lacks our answers renews by writes, so it needs two beats in which the store is up.
    const bool has_watched = silence_read_at_ > renewed_at_ && now >= silence_read_at_ + 2 * kBeat;
    if (!offer && !has_watched && record().leader != kNobody) return read(now);
    const bool saw_room = room_until_ && room_since_ <= heard_at_ && now < *room_until_ + kStoreGap;
    // The store may have confirmed an announcement that this member missed.
    const bool has_heard = record().has(self_) && heard_ >= record().announced && saw_room;
    // A successor that has not heard what the leader wrote must doubt every row, so the other members go first.
    const auto is_other = [this](const auto& id) { return id != self_ && id != record().leader; };
    if (!offer && !has_heard && record().leader != kNobody && std::ranges::any_of(record().members, is_other) &&
        now < renewed_at_ + kSilence + 2 * kBeat)
        return read(now);
    auto next = record();
    next.take_over(self_, offer != nullptr, offer ? offer->pending : has_heard ? heard_written_ : std::nullopt);
    propose(std::move(next), now);
    pending_->takes_over = true;
    pending_->is_calm = offer ? offer->is_calm : record().leader == kNobody;
    pending_->is_claim = !record().has(self_);
}

void Member::on(MemberId from, const Beat& beat, SteadyTime now) {
    if (beat.term != record().term || from != record().leader || lead_ || !record().has(self_)) {
        // It does not know that it leads no more, or that we are no member.
        return send(from, Hello{});
    }
    if (beat.round < heard_) return;  // it was overtaken
    // A restarted process reads the store first. It has forgotten the later leaders, and would renew an old lease.
    if (!sure_at_) return;
    // The answer promises that we do not take over. The store may still take a try of ours, so we will not use it: that
    // term has no leader then, and ends like one whose leader was lost.
    if (pending_) pending_->withdrawn = true;
    renewed_at_ = heard_at_ = now;
    heard_ = beat.round;
    heard_written_ = beat.written;
    if (sure_at_ && unechoed_ != Round(0) && beat.echo >= unechoed_) {
        sure_at_ = std::max(*sure_at_, unechoed_at_);
        unechoed_ = Round(0);
    }
    if (unechoed_ == Round(0)) {
        unechoed_ = beat.round;
        unechoed_at_ = now;
    }
    send(from, Answer{beat.term, beat.round, acknowledged(now)});
}

void Member::on(MemberId from, const Relieve& offer, SteadyTime now) {
    if (lead_ || offer.term != record().term || from != record().leader || !record().has(self_)) return;
    if (offer.round <= heard_) return;  // A leader whose offer was not taken goes on.
    heard_ = offer.round;
    heard_written_.reset();
    take_over(now, &offer);
}

}  // namespace penumbra::fleet
