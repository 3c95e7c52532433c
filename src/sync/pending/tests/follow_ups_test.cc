#include "sync/pending/follow_ups.h"

#include <filesystem>

#include <gtest/gtest.h>
#include <unistd.h>

#include "runtime/shard.h"
#include "sync/tests/accepted.h"

namespace penumbra::sync {
namespace {

/// The window is 32 seconds of a clock that the test advances.
class FollowUpsTest : public ::testing::Test {
  protected:
    FollowUpsTest() {
        std::filesystem::remove_all(directory);
        reopen();
    }
    ~FollowUpsTest() override {
        follow_ups->stop();
        on_shard([this] { journal.reset(); });
        std::filesystem::remove_all(directory);
    }
    void reopen(std::uint64_t max_journal_bytes = UINT64_MAX) {
        journal.reset();
        journal::Options options{directory};
        tag_entries(options);
        options.window = 1;
        options.uncounted_window = window;
        journal = journal::Journal::open(options, clock).value();
        follow_ups.emplace(*journal, Seconds(32), max_journal_bytes);
    }
    void on_shard(const std::function<void()>& body) {
        shard.run([&] { return body(), true; });
    }
    /// Returns whether the journal has stored the follow-up.
    bool add(const std::function<void(FollowUpTerms&)>& change = [](FollowUpTerms&) {}) {
        std::optional<bool> is_stored;
        on_shard([&] {
            auto terms = follow_ups->terms();
            change(terms);
            follow_ups->append(kShadow, scope, terms, row, [&](bool stored) { is_stored = stored; });
        });
        shard.run([&] { return is_stored.has_value(); });
        return *is_stored;
    }
    template <class Question>
    auto ask(Question question) {
        decltype(question()) response{};
        on_shard([&] { response = question(); });
        return response;
    }
    std::optional<Nanos> uncertain_for(routing::ScopeId id) {
        return ask([&] { return follow_ups->uncertain_for(id); });
    }
    std::optional<Nanos> unshadowed_for() {
        return ask([&] { return follow_ups->unshadowed_for(); });
    }
    bool is_due() {
        return ask([&] { return follow_ups->rows().awaits_resync(kShadow, scope, row); });
    }

    static constexpr auto kShadow = routing::Side::target;
    const routing::ScopeId scope{7}, other_scope{8};
    const Rows row{"app", "rows", Bytes{1}};
    std::size_t window = SIZE_MAX;
    ManualClock clock;
    Shard shard{"test", clock};
    std::filesystem::path directory =
        std::filesystem::path(::testing::TempDir()) / ("follow_ups_test" + std::to_string(::getpid()));
    std::unique_ptr<journal::Journal> journal;
    std::optional<FollowUps> follow_ups;
};

TEST_F(FollowUpsTest, AScopeIsUncertainUntilItsLastFollowUpHasEnded) {
    EXPECT_EQ(uncertain_for(scope), std::nullopt);
    ASSERT_TRUE(add());
    clock.advance(Seconds(10));
    EXPECT_EQ(uncertain_for(scope), Seconds(22));
    ASSERT_TRUE(add());
    EXPECT_EQ(uncertain_for(scope), Seconds(32));
    EXPECT_EQ(uncertain_for(other_scope), std::nullopt);
    EXPECT_EQ(journal->owed_total().entries, 0U) << "follow-ups are no pending writes";
    clock.advance(Seconds(40));
    EXPECT_EQ(uncertain_for(scope), Nanos(0)) << "a switch waits for the resync";
    for (const auto& entry : journal->owed(follow_up_stream(kShadow), 10)) journal->settle(entry.id);
    EXPECT_EQ(uncertain_for(scope), std::nullopt);
}

TEST_F(FollowUpsTest, OnlyATimeoutOnTheFormerPrimaryExplainsItsHigherCounter) {
    const auto drift_on = [this](routing::Side shadow) {
        return ask([this, shadow] {
            return follow_ups->rows().drift_of(shadow, scope, row, kAllColumns, Drift::either_behind);
        });
    };
    ASSERT_TRUE(add([](FollowUpTerms& terms) { terms.is_confirmed = true; }));
    EXPECT_EQ(drift_on(routing::other(kShadow)), Drift::form);
    ASSERT_TRUE(add());
    EXPECT_EQ(drift_on(kShadow), Drift::either_behind);
    EXPECT_EQ(drift_on(routing::other(kShadow)), Drift::counter_ahead);
}

TEST_F(FollowUpsTest, ARestartKeepsAFollowUpAndItsTime) {
    ASSERT_TRUE(add());
    clock.advance(Seconds(31));
    reopen();
    EXPECT_EQ(uncertain_for(scope), Seconds(1));
    EXPECT_FALSE(is_due());
    clock.advance(Seconds(1));
    EXPECT_TRUE(is_due());
}

TEST_F(FollowUpsTest, AClockThatIsSetBackDoesNotLengthenTheWait) {
    ASSERT_TRUE(add());
    clock.set_wall(clock.wall_micros() - 3'600'000'000);
    EXPECT_EQ(uncertain_for(scope), Seconds(32));
}

TEST_F(FollowUpsTest, OneThatOnlyAwaitsAReplicaDelaysNoSwitch) {
    ASSERT_TRUE(add([](FollowUpTerms& terms) { terms.is_unawaited = true; }));
    EXPECT_EQ(uncertain_for(scope), std::nullopt);
}

TEST_F(FollowUpsTest, OnlyARefusedWriteDelaysASwitch) {
    const auto delay = [this] { return ask([this] { return follow_ups->delays_switch_for(scope); }); };
    ASSERT_TRUE(add());
    clock.advance(Seconds(10));
    on_shard([this] {
        for (std::size_t i = 0; i < 2000; ++i) follow_ups->append(kShadow, scope, follow_ups->terms(), row);
    });
    ASSERT_TRUE(add());
    EXPECT_EQ(delay(), std::nullopt);
    ASSERT_TRUE(add([](FollowUpTerms& terms) { terms.is_refused = true; }));
    EXPECT_EQ(delay(), Seconds(32));
}

TEST_F(FollowUpsTest, AScopeKeepsHalfOfTheWindowInMemory) {
    window = 100;
    reopen();
    const auto delay = [this] { return ask([this] { return follow_ups->delays_switch_for(scope); }); };
    for (int i = 0; i < 50; ++i) ASSERT_TRUE(add());
    EXPECT_EQ(delay(), std::nullopt);
    ASSERT_TRUE(add());
    EXPECT_EQ(delay(), Seconds(32));
}

TEST_F(FollowUpsTest, TheyEndWithTheirScope) {
    ASSERT_TRUE(add());
    EXPECT_TRUE(uncertain_for(scope));
    on_shard([&] { journal->forget_scope(scope.value()); });
    EXPECT_EQ(uncertain_for(scope), std::nullopt);
}

TEST_F(FollowUpsTest, TheNewestListTimestampOfARowIsKnown) {
    for (const int timestamp : {5, 9, 7})
        ASSERT_TRUE(add([=](FollowUpTerms& terms) { terms.list_timestamp = timestamp; }));
    EXPECT_EQ(ask([&] { return follow_ups->rows().late_list_write(kShadow, scope, row); }), 9);
    const Rows other_row{"app", "rows", Bytes{2}};
    EXPECT_EQ(ask([&] { return follow_ups->rows().late_list_write(kShadow, scope, other_row); }), std::nullopt);
}

TEST_F(FollowUpsTest, ALostOneKeepsItsScopeUncertainUntilItIsTaken) {
    reopen(0);
    EXPECT_FALSE(add());
    clock.advance(Seconds(100));
    EXPECT_EQ(uncertain_for(scope), Seconds(32));
    EXPECT_EQ(follow_ups->take_lost(), std::set{scope});
    EXPECT_EQ(uncertain_for(scope), std::nullopt);
}

TEST_F(FollowUpsTest, UnshadowedTimeoutsShareAnEntryThatSurvivesARestart) {
    EXPECT_EQ(unshadowed_for(), std::nullopt);
    on_shard([&] { follow_ups->expect_unshadowed(); });
    shard.run([&] { return !journal->owed(follow_up_stream(kShadow), 1).empty(); });
    clock.advance(Seconds(1));
    on_shard([&] { follow_ups->expect_unshadowed(); });
    EXPECT_EQ(journal->owed_entries(), 1U);
    EXPECT_EQ(unshadowed_for(), Seconds(33));
    reopen();
    EXPECT_EQ(unshadowed_for(), Seconds(33));
    clock.advance(Seconds(33));
    EXPECT_EQ(unshadowed_for(), std::nullopt);
}

TEST_F(FollowUpsTest, ARowIsNotLateWhileOneOfItsFollowUpsAwaitsABatch) {
    const Rows other_row{"app", "rows", Bytes{2}};
    const Bytes frame{1};
    Bytes batch;
    encode_owed_batch(*testing::kAccepted, {row}, frame, frame, {{false, {frame}, frame}}, batch);
    bool is_pending = false;
    on_shard([&] {
        follow_ups->append(kShadow, scope, follow_ups->terms(), other_row);
        follow_ups->append(kShadow, scope, follow_ups->terms(), row);
        journal->append(write_stream(kShadow), routing::kDefaultScope.value(), batch, [&](auto id) {
            journal->release(id.value());
            is_pending = true;
        });
    });
    shard.run([&] { return is_pending; });
    const auto late_rows = [this] { return ask([this] { return follow_ups->late_rows(kShadow, scope); }); };
    EXPECT_EQ(late_rows(), (std::set{row, other_row})) << "a resync of the target does not harm a waiting batch";
    ASSERT_TRUE(add([](FollowUpTerms& terms) { terms.list_timestamp = 5; }));
    EXPECT_EQ(late_rows(), std::set{other_row});
}

}  // namespace
}  // namespace penumbra::sync
