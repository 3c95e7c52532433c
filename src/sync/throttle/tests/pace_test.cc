#include "sync/throttle/pace.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/rows/report.h"

namespace penumbra::sync {
namespace {

using ::testing::ElementsAre;

/// One coroutine takes rows, and another one gives a new order after it began to wait.
struct Story {
    JobPace live;
    Pace pace{0, nullptr, &live};
    std::uint64_t rows = 1;
    std::vector<std::string> told;

    static Task<Unit> work(Story* self) {
        co_await self->pace.take(self->rows, nullptr);
        self->told.emplace_back("worked");
        co_return Unit{};
    }
    static Task<Unit> order(Story* self) {
        for (int i = 0; i < 10; ++i) co_await yield();
        self->told.emplace_back("ordered");
        self->live.set({});
        co_return Unit{};
    }
    static Task<Unit> both(Story* self) {
        std::vector<Task<Unit>> tasks;
        tasks.push_back(work(self));
        tasks.push_back(order(self));
        co_await when_all(std::move(tasks));
        co_return Unit{};
    }
};

TEST(Pace, APausedJobWaitsUntilItIsResumed) {
    cluster::testing::Loop loop;
    Story story;
    story.live.set({.paused = true, .rows_per_second = {}, .parallelism = {}});
    loop.run<Unit>([&] { return Story::both(&story); });
    EXPECT_THAT(story.told, ElementsAre("ordered", "worked"));
}

TEST(Pace, ANewRateHoldsForThoseThatWaitAlready) {
    cluster::testing::Loop loop;
    Story story;
    story.live.set({.paused = false, .rows_per_second = 1, .parallelism = {}});
    story.rows = 100'000;  // more than a day
    loop.run<Unit>([&] { return Story::both(&story); });
    EXPECT_THAT(story.told, ElementsAre("ordered", "worked"));
}

TEST(ProgressMeter, ATableIsReckonedByItsOwnRows) {
    const SteadyTime start{Seconds(1000)};
    ProgressMeter meter;
    meter.start(start);
    meter.plan(100, 0);
    auto& large = meter.table("shop.orders");
    auto& empty = meter.table("shop.notes");
    large.waiting = 8;
    large.ended = 2;
    empty.waiting = 10;
    empty.ended = 80;
    meter.rows(large, 2000);
    for (int i = 0; i < 82; ++i) meter.portion_done();
    const auto progress = meter.snapshot(start + Seconds(10));
    EXPECT_EQ(progress.rows_expected, 10'000U);
    // By portions alone it would be two seconds, and a third of the rows takes longer than that.
    EXPECT_GT(progress.seconds_left.value_or(0), 10);
    EXPECT_LT(progress.seconds_left.value_or(0), 20);
}

TEST(ProgressMeter, TimeLeftFollowsTheLatestPace) {
    const SteadyTime start{Seconds(1000)};
    ProgressMeter meter;
    meter.start(start);
    meter.plan(100, 0);
    auto& table = meter.table("shop.orders");
    table.waiting = 99;
    table.ended = 1;
    meter.portion_done();
    auto now = start;
    const auto run = [&](int seconds, std::uint64_t rows, bool paused) {
        for (int i = 0; i < seconds; ++i) {
            now += Seconds(1);
            meter.rows(table, rows);
            meter.look(now, paused);
        }
    };
    run(60, 1000, false);
    EXPECT_NEAR(meter.snapshot(now).rows_per_second, 1000, 1);
    run(60, 0, true);
    EXPECT_NEAR(meter.snapshot(now).rows_per_second, 1000, 1) << "a pause is not slowness";
    run(60, 100, false);
    EXPECT_NEAR(meter.snapshot(now).rows_per_second, 100, 10);
}

}  // namespace
}  // namespace penumbra::sync
