#include "sync/replay/scheduler.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

class SchedulerTest : public ::testing::Test {
  protected:
    using Lane = Scheduler::Lane;
    using Ids = std::vector<std::uint64_t>;

    QueuedPtr add(routing::ScopeId scope, std::uint64_t id, Lane lane = Lane::fresh) {
        Item item;
        item.entry.id = journal::EntryId(id);
        item.entry.scope = scope.value();
        auto queued = std::make_shared<QueuedItem>(QueuedItem{.item = std::make_shared<const Item>(item)});
        scheduler.add(queued, lane);
        return queued;
    }
    Ids take_all() {
        Ids ids;
        while (const auto queued = scheduler.next(now, 1)) ids.push_back(queued->item->id().value());
        return ids;
    }

    const routing::ScopeId first{1}, second{2};
    const RetryPolicy policy{Seconds(1), Seconds(4)};
    Scheduler scheduler{policy};
    SteadyTime now{Seconds(100)};
};

TEST_F(SchedulerTest, ScopesTakeTurnsWithTheirOldestItems) {
    for (const std::uint64_t id : {3, 1, 2}) add(first, id);
    add(second, 8);
    add(second, 9);
    add(second, 10)->state = QueuedItem::State::removed;
    EXPECT_EQ(take_all(), (Ids{1, 8, 2, 9, 3}));
}

TEST_F(SchedulerTest, AFailurePausesOnlyItsScope) {
    add(first, 1);
    add(second, 2);
    EXPECT_TRUE(scheduler.failed(first, Lane::fresh, now));
    EXPECT_FALSE(scheduler.failed(first, Lane::fresh, now)) << "steps that were in flight together";
    EXPECT_EQ(take_all(), Ids{2});
    now = scheduler.next_due();
    EXPECT_EQ(take_all(), Ids{1});
    EXPECT_EQ(scheduler.next_due(), SteadyTime::max());
}

TEST_F(SchedulerTest, PausesDoubleUntilAStepSucceeds) {
    for (const int seconds : {1, 2, 4, 4}) {
        EXPECT_TRUE(scheduler.failed(first, Lane::retry, now));
        EXPECT_EQ(scheduler.next_due(), now + Seconds(seconds));
        now += Seconds(seconds);
        take_all();
    }
    scheduler.failed(first, Lane::retry, now);
    add(first, 1, Lane::retry);
    add(first, 2);
    EXPECT_EQ(take_all(), Ids{2}) << "a retry delays no fresh item";
    scheduler.succeeded(first, now);
    EXPECT_EQ(take_all(), Ids{1});
    EXPECT_FALSE(scheduler.failed(first, Lane::fresh, now)) << "other steps succeed";
}

TEST_F(SchedulerTest, ARangeWaitsForAnotherOfItsScope) {
    scheduler.range_began(first);
    add(first, 1, Lane::range);
    add(first, 2);
    add(second, 3, Lane::range);
    EXPECT_EQ(take_all(), (Ids{2, 3}));
    scheduler.range_ended(first);
    EXPECT_EQ(take_all(), Ids{1});
}

}  // namespace
}  // namespace penumbra::sync
