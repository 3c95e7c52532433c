#include "proxy/stats/recent_answers.h"

#include <gtest/gtest.h>

namespace penumbra::proxy {
namespace {

using namespace std::chrono_literals;
using routing::Side;

TEST(RecentAnswers, TellOfTheLastSecondsAlone) {
    ManualClock clock;
    Shard shard("test", clock);
    const auto times = std::make_shared<AnswerTimes>();
    auto& recorded = times->add_shard();
    recorded.record(Side::source, 5s);  // before anybody looked
    std::unique_ptr<RecentAnswers> recent;
    int seconds = 0;
    shard.run([&] {
        if (!recent) {
            recent = std::make_unique<RecentAnswers>(times);
            EXPECT_EQ(recent->of(Side::source).count, 0u);
            for (int i = 0; i < 99; ++i) recorded.record(Side::source, 1ms);
            recorded.record(Side::source, 1s);
        }
        if (seconds == 8) {
            EXPECT_EQ(recent->of(Side::source).count, 100u);
            EXPECT_LE(recent->of(Side::source).quantile(0.99), 1125us);
            EXPECT_GE(recent->of(Side::source).quantile(1.0), 1s);
            EXPECT_EQ(recent->of(Side::target).count, 0u);
        }
        if (seconds == 20) {
            EXPECT_EQ(recent->of(Side::source).count, 0u) << "long ago";
            recent.reset();
            return true;
        }
        clock.advance(2s);
        seconds += 2;
        return false;
    });
}

}  // namespace
}  // namespace penumbra::proxy
