// An option goes to the cluster that has it, and no cluster's defaults make the two differ.

#include <string>
#include <thread>

#include <gmock/gmock.h>

#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

void give_release(Scenario& scenario, Side side, Release release) {
    auto& site = scenario.world().site(side);
    for (const auto node : site.members()) {
        site.kill(node);
        site.cluster().set_release(node, release);
    }
    site.start();
    std::this_thread::sleep_for(Seconds(60));
}

std::string printed_by(Scenario& scenario, const Words& words) {
    const auto result = scenario.world().command(words);
    return result.output + result.errors;
}

void run_through_proxy(Scenario& scenario, const std::string& statement) {
    EXPECT_EQ(outcome_for(scenario.world(), kWriter, statement), "ok") << statement;
}

void expect_no_difference(Scenario& scenario) {
    const auto diff = scenario.world().command({"schema", "diff"});
    EXPECT_TRUE(diff.succeeded()) << diff.output;
    EXPECT_THAT(diff.output, Not(HasSubstr("Not carried")));
}

TEST(UnknownOptions, TheDefaultsOfOneClusterMakeNoDifference) {
    for (const auto latest : routing::kSides) {
        Scenario::play({}, [latest](Scenario& scenario) {
            auto& world = scenario.world();
            for (const auto side : routing::kSides) give_release(scenario, side, Release::v5_0);
            world.site(latest).cluster().use_latest_defaults();
            world.site(Side::source).execute("CREATE TABLE shop.copied (tenant_id text PRIMARY KEY, item text)");
            world.site(Side::source).execute("CREATE INDEX ON shop.copied (item)");
            succeed(world, {"schema", "copy"});
            expect_no_difference(scenario);

            run_through_proxy(scenario, "CREATE TABLE shop.direct (tenant_id text PRIMARY KEY, item text)");
            run_through_proxy(scenario, "CREATE INDEX ON shop.direct (item)");
            expect_no_difference(scenario);

            const auto target = world.site(Side::target).members();
            for (const auto node : target) world.site(Side::target).kill(node);
            std::this_thread::sleep_for(Seconds(30));
            run_through_proxy(scenario, "CREATE TABLE shop.late (tenant_id text PRIMARY KEY, item text)");
            run_through_proxy(scenario, "CREATE INDEX ON shop.late (item)");
            world.site(Side::target).start();
            std::this_thread::sleep_for(Seconds(90));
            expect_no_difference(scenario);
            scenario.begin("acme", Phase::target_primary);
        });
    }
}

TEST(UnknownOptions, AServerThatHasTheOptionGetsIt) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides) give_release(scenario, side, Release::v5_0);
        world.site(Side::source)
            .execute("CREATE TABLE shop.a (tenant_id text PRIMARY KEY) WITH future_option = {'n': '1'}");
        world.site(Side::source).execute("ALTER TABLE shop.orders WITH future_option = {'n': '2'}");
        EXPECT_THAT(printed_by(scenario, {"schema", "diff"}), HasSubstr("shop.orders=options"));
        succeed(world, {"schema", "copy"});
        run_through_proxy(scenario, "ALTER TABLE shop.a WITH future_option = {'n': '3'}");
        expect_no_difference(scenario);
    });
}

TEST(UnknownOptions, ALostOptionClosesAGateUntilItIsAccepted) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        give_release(scenario, Side::source, Release::v5_0);
        give_release(scenario, Side::target, Release::v4_1);
        scenario.begin("acme", Phase::shadow_sync);
        run_through_proxy(scenario,
                          "CREATE TABLE shop.a (tenant_id text PRIMARY KEY) WITH allow_auto_snapshot = false");
        EXPECT_THAT(printed_by(scenario, {"schema", "diff"}),
                    AllOf(HasSubstr("allow_auto_snapshot"), Not(HasSubstr("=options"))));

        run_through_proxy(scenario, "CREATE TABLE shop.b (tenant_id text PRIMARY KEY) WITH future_option = {'n': '1'}");
        run_through_proxy(scenario, "INSERT INTO shop.b (tenant_id) VALUES ('acme')");
        EXPECT_THAT(printed_by(scenario, {"schema", "report"}), HasSubstr("Unknown property 'future_option'"));
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_THAT(printed_by(scenario, {"status"}), HasSubstr("schemas_agree: shop.b: the option future_option"));
        const auto refused = world.command({"run", "acme", "--until", "target_primary"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, AllOf(HasSubstr("future_option"), HasSubstr("shop.b=options")));

        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--accept-schema-loss", "shop.b=options"});
        std::this_thread::sleep_for(Seconds(15));
        succeed(world, {"run", "acme", "--until", "target_primary"});
    });
}

TEST(UnknownOptions, AClientSeesThePrimarysRefusalAfterTheSwitchToo) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        give_release(scenario, Side::source, Release::v5_0);
        give_release(scenario, Side::target, Release::v4_1);
        EXPECT_THAT(outcome_for(world, kWriter, "ALTER TABLE shop.orders WITH coment = 'x'"),
                    HasSubstr("Unknown property 'coment'"));
        succeed(world, {"migration", "create", "all", "--table", "shop.*"});
        succeed(world, {"run", "all"});
        succeed(world, {"complete", "all"});
        EXPECT_THAT(outcome_for(world, kWriter, "ALTER TABLE shop.orders WITH future_option = {'n': '1'}"),
                    HasSubstr("Unknown property 'future_option'"));
        run_through_proxy(scenario, "ALTER TABLE shop.orders WITH allow_auto_snapshot = false AND comment = 'x'");
    });
}

TEST(UnknownOptions, AnOptionThatTheSourceLacksClosesTheWayBack) {
    Scenario::play({}, [](Scenario& scenario) {
        give_release(scenario, Side::source, Release::v4_1);
        give_release(scenario, Side::target, Release::v5_0);
        scenario.begin("acme", Phase::target_primary);
        scenario.world().site(Side::target).execute("ALTER TABLE shop.orders WITH future_option = {'n': '1'}");
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_THAT(printed_by(scenario, {"status"}), HasSubstr("future_option"));
        const auto refused = scenario.world().command({"reverse", "acme"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("shop.orders=options"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
