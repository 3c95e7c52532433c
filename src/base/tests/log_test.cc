#include "base/log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log_format.h"

namespace penumbra {
namespace {

using ::testing::EndsWith;
using ::testing::MatchesRegex;

/// The line as it goes to standard error.
std::string logged(LogFormat format) {
    set_log_format(format);
    ::testing::internal::CaptureStderr();
    Log("control").warn("a \"word\"", {kv("owed", 11204), kv("error", std::string("a\n\x1b[2J\xff é"))});
    set_log_format(LogFormat::text);
    return ::testing::internal::GetCapturedStderr();
}

TEST(Log, TextIsALineThatCannotSteerATerminal) {
    EXPECT_THAT(logged(LogFormat::text),
                EndsWith(" W control: a \"word\" owed=11204 error=\"a\\n\\u001b[2J\\ufffd é\"\n"));
}

TEST(Log, JsonIsAnObjectALine) {
    const auto line = logged(LogFormat::json);
    EXPECT_THAT(line, MatchesRegex(R"re(\{"time":"[-0-9]+T[0-9:.]+Z","level":"warning",.*)re"
                                   "\n"));
    EXPECT_THAT(
        line, EndsWith(R"("component":"control","message":"a \"word\"","owed":"11204","error":"a\n\u001b[2J\ufffd é"})"
                       "\n"));
}

TEST(LogLimit, CountsWhatItHeldBack) {
    ManualClock clock;
    LogLimit limit(Seconds(1));
    const Log log("test");
    const auto line = [&] {
        ::testing::internal::CaptureStderr();
        log.limited(limit, clock.now()).warn("late", {kv("by", 3)});
        return ::testing::internal::GetCapturedStderr();
    };
    EXPECT_TRUE(line().ends_with("test: late by=3 more=0\n"));
    EXPECT_EQ(line(), "");
    EXPECT_FALSE(log.limited(limit, clock.now()));
    clock.advance(Seconds(1));
    EXPECT_TRUE(line().ends_with("test: late by=3 more=2\n"));
    EXPECT_EQ(line(), "");
    limit.reopen();
    EXPECT_TRUE(line().ends_with("test: late by=3 more=1\n"));
}

}  // namespace
}  // namespace penumbra
