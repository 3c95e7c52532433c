#include "cli/render/verify_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/render/standing.h"

namespace penumbra::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::string page_of(std::string_view job) {
    return verify_report_page(verify_report(boost::json::parse({job.data(), job.size()}), nullptr, nullptr));
}

TEST(VerifyReport, BeginsWithItsVerdictInWords) {
    EXPECT_THAT(page_of(R"({"state": "done", "result": {"rows": 1200}})"),
                HasSubstr("<b>The clusters are equal</b>Penumbra compared 1,200 rows"));
    EXPECT_THAT(page_of(R"({"state": "done", "result": {"differences": 2, "repaired": 1}})"),
                HasSubstr("<b>The clusters differ</b>"));
    EXPECT_THAT(page_of(R"({"state": "done", "sample_percent": 5})"), HasSubstr("proves nothing about the others"));
    EXPECT_THAT(page_of(R"({"state": "failed"})"), HasSubstr("<b>The comparison is incomplete</b>"));
}

TEST(VerifyReport, ShowsRangesAsAShareOfTheRing) {
    const auto page = page_of(R"({"tables": [{"ranges": ["(-9223372036854775808,0]", "(0,9223372036854775807]"]},
        {"ranges": ["(0,9223372036854775807]"]}, {"ranges": ["(-9223372036854775808,9223372036854775806]"]}]})");
    for (const auto* share : {"<td>all</td></tr>\n<tr><td>-</td>", "<td>50.0 %</td>", "<td>99.9 %</td>"})
        EXPECT_THAT(page, HasSubstr(share));
    EXPECT_THAT(page, Not(HasSubstr("9223372036854775807")));
}

TEST(VerifyReport, ShowsWriteTimesAsDates) {
    EXPECT_THAT(
        page_of(R"({"result": {"samples": [{"source": "ink written 1795363200000042", "target": "written 7 x"}]}})"),
        HasSubstr("<td>ink written 2026-11-22 16:00:00.000042 UTC</td><td>written 7 x</td>"));
    EXPECT_EQ(readable_cell("'a long value' written 1795363200000042 expires 1795363260", 8),
              "'a ..ue' written 2026-11-22 16:00:00.000042 UTC expires 2026-11-22 16:01:00 UTC");
    EXPECT_EQ(readable_cell("1 written 9223372036854775807"), "1 written 9223372036854775807");
}

TEST(VerifyReport, ShowsTheDifferencesBeforeItsMetadata) {
    const auto page = page_of(R"({"result": {"differences": 1, "samples": [{"source": "'ink'"}]}})");
    EXPECT_LT(page.find("First differences"), page.find("Summary"));
}

}  // namespace
}  // namespace penumbra::cli
