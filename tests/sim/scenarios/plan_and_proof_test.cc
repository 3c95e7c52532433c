// What an operator learns before a move, and an auditor after it.

#include <fstream>
#include <thread>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::ElementsAre;

/// Returns when the proxy has read the file.
void write_live_rules(std::string_view yaml) {
    std::ofstream(Host::current().directory() / "live-config.yaml") << yaml;
    std::this_thread::sleep_for(Seconds(3));
}

/// The values that the entries give this setting, in their order.
Words audited_values(const boost::json::array& entries, const std::string& setting) {
    Words values;
    for (const auto& entry : entries) {
        if (cli::text(entry, "command") == "set " + setting) values.push_back(cli::text(entry, "reason"));
    }
    return values;
}

void restart_only_proxy(Scenario& scenario, const std::function<void()>& meanwhile) {
    scenario.world().disturbances.mark();
    scenario.deployment().kill(scenario.deployment().proxies().front());
    meanwhile();
    scenario.deployment().start_all();
    std::this_thread::sleep_for(Seconds(3));
}

TEST(PlanAndProof, ADryRunScalesItsSampleToTheWholeTable) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides)
            world.site(side).execute("CREATE TABLE shop.stock (item int, n int, PRIMARY KEY (item, n))");
        for (int row = 0; row < 2000; ++row)
            world.site(Side::source)
                .execute(fmt::format("INSERT INTO shop.stock (item, n) VALUES ({}, {})", row / 2, row));
        std::this_thread::sleep_for(Seconds(5));
        succeed(world, {"migration", "create", "stock", "--table", "shop.stock"});
        const auto planned = world.command({"run", "stock", "--dry-run", "--rate", "10", "-o", "json"});
        ASSERT_TRUE(planned.succeeded()) << planned.errors;
        const auto estimate = boost::json::parse(planned.output).at("estimate");
        const auto rows = cli::number(estimate, "rows");
        EXPECT_NEAR(rows, 2000, 400);
        EXPECT_NEAR(cli::number(estimate, "bytes"), 8 * rows, 8);
        EXPECT_NEAR(cli::number(estimate, "hours") * 3600, 2 * rows / 10, 1);
        EXPECT_EQ(scenario.migration("stock").phase, Phase::source_only);
    });
}

TEST(PlanAndProof, TheAuditLogHasEachChangeOfARuleOnce) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        write_live_rules("collection-ttl: [shop.a=none]\n");
        write_live_rules("collection-ttl: [shop.a=none]\nhold-timeout: 3s\n");
        restart_only_proxy(scenario, [] {});
        restart_only_proxy(scenario, [] { write_live_rules("collection-ttl: [shop.a=1h]\n"); });
        write_live_rules("hold-timeout: 3s\n");
        const auto log = scenario.get("/v1/audit");
        EXPECT_THAT(audited_values(cli::list(log, "audit"), "collection-ttl"),
                    ElementsAre("the default", "shop.a=1h", "shop.a=none"));
    });
}

TEST(PlanAndProof, TheReportOutlastsARestartAndLaterRules) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        write_live_rules("accept-schema-loss: [shop.a=masks]\n");
        scenario.begin("acme", Phase::target_primary);
        write_live_rules("collection-ttl: [shop.a=none]\n");
        succeed(world, {"complete", "acme"});
        const auto report = scenario.get("/v1/migrations/acme/report");
        EXPECT_EQ(cli::text(report, "verdict"), "equal");
        EXPECT_EQ(cli::text(report, "rules/collection-ttl"), "shop.a=none");
        EXPECT_THAT(audited_values(cli::list(report, "rule_changes"), "accept-schema-loss"),
                    ElementsAre("shop.a=masks", "the default"));
        EXPECT_THAT(cli::text(report, "build"), testing::StartsWith(cli::text(scenario.get("/v1/status"), "version")));

        write_live_rules("collection-ttl: [shop.a=1h]\n");
        restart_only_proxy(scenario, [] {});
        EXPECT_EQ(scenario.get("/v1/migrations/acme/report"), report);
        EXPECT_THAT(world.command({"report", "acme"}).output, testing::HasSubstr("collection-ttl: shop.a=none"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
