#include "control/checks/server_versions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

using ::testing::HasSubstr;

Finding of(bool is_scylla, const std::vector<std::string>& versions) {
    return about_versions("target_version", is_scylla, versions);
}

TEST(ServerVersions, EachIsJudgedByItsReleaseLine) {
    const struct {
        bool is_scylla;
        std::vector<std::string> versions;
        Verdict verdict;
        const char* detail;
    } cases[] = {
        {false, {"4.1.9"}, Verdict::good, "Cassandra 4.1.9, which Penumbra is tested with"},
        {false, {"5.0-beta1"}, Verdict::good, "Cassandra 5.0-beta1, which"},
        {true, {"5.2.18"}, Verdict::good, "ScyllaDB 5.2.18, which"},
        {true, {"5.2.0-rc1"}, Verdict::good, "ScyllaDB 5.2.0-rc1, which"},
        {false, {"3.11.19"}, Verdict::advice, "Cassandra 3.11.19 is supported but not tested"},
        {false, {"4.0.13"}, Verdict::advice, "is supported but not tested (tested: 4.1 and 5.0)"},
        {true, {"2026.2.5"}, Verdict::good, "ScyllaDB 2026.2.5, which"},
        {true, {"2026.1.10"}, Verdict::advice, "ScyllaDB 2026.1.10 is supported but not"},
        {true, {"2023.1.0"}, Verdict::advice, "ScyllaDB 2023.1.0 is supported"},
        {false, {"3.0.29"}, Verdict::advice, "Cassandra 3.0.29 is older than 3.11"},
        {true, {"5.1.4"}, Verdict::advice, "ScyllaDB 5.1.4 is older than 5.2"},
        {true, {"2022.2.5"}, Verdict::advice, "ScyllaDB 2022.2.5 is older than 5.2"},
        {false, {"5.1.0"}, Verdict::advice, "Cassandra 5.1.0 is newer than 5.0"},
        {false, {"10.0.1"}, Verdict::advice, "Cassandra 10.0.1 is newer than 5.0"},
        {true, {}, Verdict::advice, "no node reports its ScyllaDB version"},
        {false, {"4.1.8", "4.1.9"}, Verdict::good, "Cassandra 4.1.8, 4.1.9, which"},
        {false, {"3.11.19", "4.1.9"}, Verdict::problem, "Cassandra 3.11.19, 4.1.9 in one cluster"},
        {true, {"5.2.18", "5.4.0"}, Verdict::problem, "ScyllaDB 5.2.18, 5.4.0 in one cluster"},
    };
    for (const auto& one : cases) {
        const auto finding = of(one.is_scylla, one.versions);
        EXPECT_EQ(finding.verdict, one.verdict) << finding.detail;
        EXPECT_THAT(finding.detail, HasSubstr(one.detail));
    }
}

TEST(ServerVersions, Cassandra3IsTestedAsTheSource) {
    for (const auto* version : {"3.0.30", "3.11.19"})
        EXPECT_EQ(about_versions("source_version", false, {version}).verdict, Verdict::good) << version;
}

TEST(ServerVersions, WhatFollowsIsSaid) {
    EXPECT_THAT(of(false, {"3.0.29"}).detail, HasSubstr("it may reject statements of a copy or a schema change."));
    EXPECT_THAT(of(false, {"6.0.0"}).detail, HasSubstr("untranslated, and the other cluster may reject them."));
    EXPECT_THAT(of(false, {"4.0.1", "4.1.9"}).detail, HasSubstr("Finish the upgrade first"));
}

}  // namespace
}  // namespace penumbra::control
