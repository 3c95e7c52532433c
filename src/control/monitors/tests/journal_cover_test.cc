#include "control/monitors/journal_cover.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

class JournalCoverTest : public ::testing::Test {
  protected:
    JournalCoverTest() { cover_.see(demand_, now_); }

    /// The coordinator looks four times a second.
    void write_for(int seconds, std::uint64_t bytes_per_second) {
        for (int look = 0; look < 4 * seconds; ++look) {
            demand_ += bytes_per_second / 4;
            now_ += Millis(250);
            cover_.see(demand_, now_);
        }
    }

    JournalCover cover_;
    std::uint64_t demand_ = 0;
    SteadyTime now_{};
};

TEST_F(JournalCoverTest, KnowsTheRateTwoSecondsAfterAnIdleTime) {
    write_for(100, 0);
    EXPECT_FALSE(cover_.seconds(1000, 0, {.free = 1000}));
    write_for(1, 1000);
    EXPECT_FALSE(cover_.bytes_per_second());
    write_for(1, 1000);
    EXPECT_EQ(cover_.bytes_per_second(), 1000.0);
}

TEST_F(JournalCoverTest, AveragesTheLastMinute) {
    write_for(100, 1000);
    write_for(30, 3000);
    EXPECT_EQ(cover_.bytes_per_second(), 2000.0);
    write_for(30, 3000);
    EXPECT_EQ(cover_.bytes_per_second(), 3000.0);
    write_for(59, 0);
    EXPECT_EQ(cover_.bytes_per_second(), 50.0);
    write_for(1, 0);
    EXPECT_FALSE(cover_.bytes_per_second());
}

TEST_F(JournalCoverTest, TheQuotaOrTheDiskEndsTheCover) {
    write_for(5, 1000);
    EXPECT_EQ(cover_.seconds(100'000, 40'000, {.free = 900'000}), 60.0);
    EXPECT_EQ(cover_.seconds(100'000, 40'000, {.free = 20'500}), 20.0);
    EXPECT_EQ(cover_.seconds(0, 40'000, {.free = 900'000}), 900.0) << "the quota is not known";
    EXPECT_EQ(cover_.seconds(100'000, 110'000, {.free = 900'000}), 0.0) << "token ranges are stored past the quota";
    EXPECT_EQ(cover_.seconds(100'000, 0, {.free = 900'000, .low = true}), 0.0);
}

}  // namespace
}  // namespace penumbra::control
