#include "cli/commands/waves.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;

OneMigration called(std::string name, std::string phase = "source_only", std::string switched_at = "") {
    OneMigration one;
    one.name = std::move(name);
    one.phase = std::move(phase);
    one.switched_at = std::move(switched_at);
    return one;
}

boost::json::array documents(const std::vector<OneMigration>& all) {
    boost::json::array documents;
    for (const auto& one : all) documents.push_back(boost::json::parse(one.document()));
    return documents;
}

std::vector<std::string> names_of(const boost::json::array& migrations) {
    std::vector<std::string> names;
    for (const auto& one : migrations) names.push_back(boost::json::value_to<std::string>(one.at("name")));
    return names;
}

TEST(Waves, APatternStandsForAnyRun) {
    for (const auto* fits : {"*", "shop-*", "*-17", "sh*-*7", "shop-17", "s**7", "shop-?7", "shop-[0-4]*"})
        EXPECT_TRUE(matches(fits, "shop-17")) << fits;
    for (const auto* other : {"", "shop", "shop-1", "*-8", "hop*", "shop-17*7"})
        EXPECT_FALSE(matches(other, "shop-17")) << other;
}

TEST(Waves, AreChosenByNameTenantAndPattern) {
    const auto all = documents({called("acme"), called("shop-1"), called("shop-2"), called("bolt")});
    EXPECT_THAT(names_of(choose(all, {"bolt-id", "shop-*", "shop-1"}).migrations),
                ElementsAre("bolt", "shop-1", "shop-2"));
    EXPECT_THAT(choose(all, {"nobody", "x*"}).unknown, ElementsAre("nobody", "x*"));
    EXPECT_EQ(choose(all, {}).migrations.size(), 4u);
}

}  // namespace
}  // namespace penumbra::cli
