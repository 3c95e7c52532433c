#include "fleet/member.h"

#include <algorithm>

#include <gtest/gtest.h>

namespace penumbra::fleet {
namespace {

constexpr ScopeId kScope{4};
constexpr MemberId kOther{2};
constexpr MemberId kThird{3};

/// A leader with one follower that answers at once, and a store that can fall silent.
class Leader : public testing::Test {
  protected:
    Leader() {
        pass(kSilence + 2 * kBeat);  // a proxy listens for a leader before it takes over
        member_.receive(kOther, {store_, Hello{}}, now_);
        carry_out();
    }

    void carry_out() {
        for (auto actions = member_.take(); !actions.empty(); actions = member_.take()) {
            for (const auto& action : actions) std::visit([&](const auto& what) { carry_out(what); }, action);
        }
    }
    void carry_out(const Send& send) {
        const auto* beat = std::get_if<Beat>(&send.message.what);
        if (beat != nullptr && send.to != deaf_)
            member_.receive(send.to, {{}, Answer{beat->term, beat->round, member_.record().epoch}}, now_);
    }
    void carry_out(const Ask& ask) {
        if (ask.record && ask.record->scope(kScope).phase == silent_from_) silent_ = true;
        if (silent_) return;
        if (ask.record && ask.compared == store_.revision) store_ = {Revision(store_.revision.value() + 1), ask.record};
        member_.answered(ask.asked, store_, Room::free, now_);
    }
    void carry_out(const Settle& settle) { member_.settled(settle, now_); }
    void carry_out(const Hold& hold) { member_.quiet(hold.scope, now_); }
    void carry_out(const HangUp& /*hang_up*/) {}

    void pass(Nanos time) {
        for (const auto end = now_ + time; now_ < end;) {
            now_ += kBeat;
            member_.tick(now_);
            carry_out();
        }
    }

    SteadyTime now_{Seconds(100)};
    Member member_{MemberId(1), 3, 7, now_ - kRequestLife};
    Stored store_;
    std::optional<Phase> silent_from_;  ///< the store takes no answer back once it is asked for this phase
    bool silent_ = false;
    std::optional<MemberId> deaf_;  ///< a member that answers no beat
};

TEST_F(Leader, CarriesAChangeThrough) {
    ASSERT_TRUE(member_.standing(now_).leads(now_));
    ASSERT_TRUE(member_.record().has(kOther));
    member_.change(kScope, Phase::shadow_async, now_);
    carry_out();
    EXPECT_EQ(store_.record->scope(kScope).phase, Phase::shadow_async);
}

TEST_F(Leader, ItsSuccessorWaitsForNoLeaseAfterItHasResigned) {
    ASSERT_TRUE(member_.resign({}, now_));
    carry_out();
    Member next(kOther, 3, 9, now_);
    next.answered(now_, store_, Room::free, now_);
    next.take();
    next.tick(now_);
    const auto ask = std::get<Ask>(next.take().at(0));
    ASSERT_TRUE(ask.record);
    next.answered(ask.asked, {Revision(store_.revision.value() + 1), ask.record}, Room::free, now_);
    EXPECT_TRUE(next.standing(now_).leads(now_));
}

TEST_F(Leader, ReleasesNoScopeWhoseChangeIsUndecidedAlsoAfterAFailedHandOver) {
    silent_from_ = Phase::shadow_async;
    member_.change(kScope, Phase::shadow_async, now_);
    carry_out();
    ASSERT_TRUE(silent_);
    member_.hand_over(kOther, now_);
    member_.offer({}, now_);
    carry_out();
    for (int i = 0; i < 20; ++i) {
        pass(kBeat);
        ASSERT_TRUE(member_.standing(now_).leads(now_)) << "the follower's answers renew the lease";
        EXPECT_FALSE(member_.withdraw(kScope));
    }
    silent_ = false;
    silent_from_.reset();
    pass(kBeat);
    EXPECT_EQ(member_.record().scope(kScope).phase, Phase::shadow_async);
}

TEST_F(Leader, ForwardsAScopeAnewWhoseFirstChangeWasWithdrawn) {
    member_.receive(kThird, {store_, Hello{}}, now_);
    carry_out();
    deaf_ = kThird;
    member_.change(kScope, Phase::shadow_async, now_);
    carry_out();
    const auto first = member_.record().scope(kScope).forwarded;
    ASSERT_TRUE(first);
    member_.withdraw(kScope);
    pass(kBeat);
    EXPECT_FALSE(member_.record().scope(kScope).forwarded);
    member_.change(kScope, Phase::shadow_async, now_);
    carry_out();
    EXPECT_GT(member_.record().scope(kScope).forwarded, first);
    deaf_.reset();
    pass(kBeat);
    EXPECT_EQ(member_.record().scope(kScope).phase, Phase::shadow_async);
}

TEST_F(Leader, IsFollowedByAMemberThatIsThere) {
    pass(kBeat);
    EXPECT_EQ(member_.successors().front(), kOther);
    member_.receive(kThird, {store_, Hello{}}, now_);
    carry_out();
    pass(kBeat);
    EXPECT_EQ(member_.successors().front(), kOther);
    deaf_ = kOther;
    pass(Seconds(1));
    EXPECT_TRUE(member_.record().has(kOther));
    EXPECT_EQ(member_.successors().front(), kThird);
}

TEST_F(Leader, OffersTheLeadToAnotherOneAfterItWasDeclined) {
    member_.receive(kThird, {store_, Hello{}}, now_);
    carry_out();
    pass(kBeat);
    ASSERT_EQ(member_.successors().front(), kOther);
    member_.hand_over(kOther, now_);
    member_.offer({}, now_);
    carry_out();
    pass(kBeat);
    EXPECT_EQ(member_.successors().front(), kOther) << "it may still take it";
    pass(kOffer + kBeat);
    EXPECT_EQ(member_.successors().front(), kThird);
    deaf_ = kThird;
    pass(Seconds(1));
    EXPECT_EQ(member_.successors().front(), kOther) << "it may have been a lost message";
}

TEST_F(Leader, AMemberThatEndsSoonTakesNoLead) {
    Member leaving(kOther, 3, 8, now_ - kRequestLife);
    leaving.decline_lead();
    leaving.answered(now_, store_, Room::free, now_);
    for (int i = 0; i < 20; ++i) {
        leaving.tick(now_ += kBeat);
        for (const auto& action : leaving.take()) {
            const auto* ask = std::get_if<Ask>(&action);
            if (ask == nullptr) continue;
            EXPECT_EQ(ask->record, nullptr);
            leaving.answered(ask->asked, store_, Room::free, now_);
        }
    }
}

TEST_F(Leader, HasTimeToRenewAfterAnOutageOfTheStore) {
    Member cut_off(kOther, 3, 8, now_);
    cut_off.answered(now_, store_, Room::free, now_);
    const auto tries_takeover = [&](bool is_store_up) {
        cut_off.tick(now_ += kBeat);
        bool has_tried = false;
        for (const auto& action : cut_off.take()) {
            const auto* ask = std::get_if<Ask>(&action);
            has_tried |= ask != nullptr && ask->record != nullptr;
            if (ask != nullptr && is_store_up) cut_off.answered(ask->asked, store_, Room::free, now_);
        }
        return has_tried;
    };
    for (int beat = 0; beat < 40; ++beat) ASSERT_FALSE(tries_takeover(false));
    for (int beat = 0; beat < 2; ++beat) ASSERT_FALSE(tries_takeover(true));
    EXPECT_TRUE(tries_takeover(true)) << "the leader has not renewed";
}

TEST_F(Leader, IsReplacedThroughASlowStore) {
    Member other(kOther, 3, 8, now_);
    other.answered(now_, store_, Room::free, now_);
    const auto asked = now_ + kBeat;
    while (now_ < asked + 2 * kStoreGap) other.tick(now_ += kBeat);
    other.answered(asked, store_, Room::free, now_);
    for (int beat = 0; beat < 2; ++beat) other.tick(now_ += kBeat);
    EXPECT_NE(std::get<Ask>(other.take().back()).record, nullptr);
}

TEST_F(Leader, GetsNoAnswerFromARestartedMemberThatHasNotReadTheStore) {
    Member restarted(kOther, 3, 8, now_);
    const auto answers_beat = [&](Round round) {
        restarted.receive(member_.self(), {store_, Beat{member_.record().term, round, Round(0)}}, now_);
        return std::ranges::any_of(restarted.take(), [](const Action& action) {
            const auto* send = std::get_if<Send>(&action);
            return send != nullptr && std::holds_alternative<Answer>(send->message.what);
        });
    };
    EXPECT_FALSE(answers_beat(Round(1)));
    restarted.answered(now_, store_, Room::free, now_);
    EXPECT_TRUE(answers_beat(Round(2)));
}

TEST_F(Leader, WritesNothingWhileEveryMemberAnswers) {
    const auto before = store_.revision;
    member_.announce({kScope}, now_);
    EXPECT_FALSE(member_.may_write(kScope));
    carry_out();
    EXPECT_TRUE(member_.may_write(kScope));
    pass(Seconds(600));
    EXPECT_EQ(store_.revision, before);
    EXPECT_TRUE(member_.standing(now_).leads(now_));
}

TEST_F(Leader, ServesWhatStandsStillWithoutTheStore) {
    silent_ = true;
    pass(2 * kCutOff);
    EXPECT_TRUE(member_.standing(now_).is_member(now_));
}

TEST_F(Leader, TakesBackAChangeThatAFullStoreHasRefused) {
    silent_from_ = Phase::shadow_async;
    member_.change(kScope, Phase::shadow_async, now_);
    carry_out();
    member_.answered(now_, store_, Room::full, now_);
    EXPECT_FALSE(member_.withdraw(kScope));
    member_.answered(now_, store_, Room::refused, now_);
    EXPECT_TRUE(member_.withdraw(kScope));
}

}  // namespace
}  // namespace penumbra::fleet
