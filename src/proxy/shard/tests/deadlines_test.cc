#include "proxy/shard/deadlines.h"

#include <deque>
#include <string>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"

namespace penumbra::proxy::testing {
namespace {

class DeadlineQueues : public ::testing::Test, Deadlines::Listener {
  protected:
    Deadlines::Timer& timer() { return timers.emplace_back(static_cast<Deadlines::Listener*>(this)); }
    bool expire_after(Nanos time) { return deadlines.expire(loop.shard().now() + time); }

    cluster::testing::Loop loop;
    Deadlines deadlines{loop.shard()};
    std::deque<Deadlines::Timer> timers;
    std::string events;

  private:
    void on_request_deadline() override { events += 'r'; }
    void on_shadow_deadline() override { events += 's'; }
    void on_grace_end() override { events += 'g'; }
    void on_memory_shortage() override { events += 'm'; }
};

TEST_F(DeadlineQueues, FireOnceWhenDueAndRequestsFirst) {
    deadlines.watch_shadow(timer(), Seconds(1));
    deadlines.watch_request(timer(), Seconds(2));
    deadlines.watch_request(timer(), Seconds(2));
    timers.back().cancel();
    expire_after(Millis(999));
    EXPECT_EQ(events, "");
    expire_after(Seconds(2));
    expire_after(Seconds(3));
    EXPECT_EQ(events, "rs");
    EXPECT_FALSE(timers.front().is_armed());
}

TEST_F(DeadlineQueues, FireASharedDeadlineBeforeLaterOnes) {
    for (const int seconds : {1, 2, 3}) deadlines.watch_request(timer(), Seconds(seconds));
    deadlines.share_deadline(timers.back(), timers.front());
    expire_after(Seconds(1));
    EXPECT_EQ(events, "rr");
    EXPECT_TRUE(timers[1].is_armed());
}

TEST_F(DeadlineQueues, FireABoundedNumberInOneTurn) {
    for (int i = 0; i < 100; ++i) deadlines.watch_request(timer(), Seconds(1));
    EXPECT_TRUE(expire_after(Seconds(1)));
    EXPECT_EQ(events.size(), 64U);
    EXPECT_FALSE(expire_after(Seconds(1)));
    EXPECT_EQ(events.size(), 100U);
}

TEST_F(DeadlineQueues, EndAGraceAfterTheTurn) {
    loop.on([this] {
        deadlines.begin_grace(timer());
        EXPECT_EQ(events, "");
    });
    loop.until([this] { return events == "g"; });
}

TEST_F(DeadlineQueues, ReportAShortageOnlyWhileMemoryIsTight) {
    deadlines.watch_shadow(timer(), Seconds(1));
    loop.on([this] { deadlines.shed_shadows(); });
    loop.turn();
    EXPECT_EQ(events, "");
    loop.shard().memory().set_limit(0);
    loop.on([this] { deadlines.shed_shadows(); });
    loop.until([this] { return events == "m"; });
}

}  // namespace
}  // namespace penumbra::proxy::testing
