// A standby says what a failover would break, while its primary can still be asked.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

void stand_by(Scenario& scenario, const std::string& tenant) {
    succeed(scenario.world(), {"migration", "create", tenant, "--tenant", tenant, "--purpose", "standby"});
    succeed(scenario.world(), {"run", tenant});
}

std::string status_soon(Scenario& scenario) {
    std::this_thread::sleep_for(Seconds(15));
    return scenario.world().command({"status"}).output;
}

std::string failover_verdict(Scenario& scenario, const std::string& name, const std::string& to = "target") {
    const auto result = scenario.world().command({"failover", name, "--to", to, "--dry-run", "-o", "json"});
    const auto report = boost::json::parse(result.output);
    const auto& item = cli::list(report, "migrations").at(0);
    return cli::text(item, "verdict") + ": " + cli::text(item, "detail");
}

TEST(Standby, ARoleThatOnlyThePrimaryHasIsNamedAndStopsTheAutomaticFailover) {
    Scenario::play({"logins", "automatic_failover"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        stand_by(scenario, "acme");
        EXPECT_THAT(status_soon(scenario),
                    AllOf(HasSubstr("is armed for 1 migration"), Not(HasSubstr("fewer rights"))));

        world.application.logins["billing"] = {"billing", "secret"};
        world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'");
        world.site(Side::source).execute("GRANT SELECT ON ALL KEYSPACES TO billing");
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr("billing has fewer rights on the target"),
                                                 HasSubstr("`penumbra roles copy`"), HasSubstr("is armed")));
        EXPECT_EQ(outcome_for(world, "billing", scenario.partition("acme").select()), "ok");
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr("died now: acme: users_ready: billing cannot log in"),
                                                 HasSubstr("not armed for 1 of 1")));
        EXPECT_EQ(scenario.metric(R"(penumbra_migration_ready{migration="acme"})"), 0);
        EXPECT_THAT(world.command({"run", "acme"}).errors, HasSubstr("NOT READY for a failover: acme: users_ready"));

        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.set_links(Side::source, network::cut);
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        EXPECT_THAT(failover_verdict(scenario, "acme"), AllOf(HasSubstr("unknown: "), HasSubstr("billing cannot")));
        succeed(world, {"failover", "acme", "--to", "target", "--force"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary);
    });
}

TEST(Standby, ANewLeaderKnowsWhatWasReadyWithoutThePrimary) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto table = scenario.partition("acme").table().full_name();
        succeed(world, {"migration", "create", "one", "--table", table, "--purpose", "standby"});
        succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
        world.site(Side::target).execute("ALTER TABLE " + table + " WITH default_time_to_live = 600");
        EXPECT_THAT(status_soon(scenario),
                    AllOf(HasSubstr("died now: one: schemas_agree"), HasSubstr("`penumbra schema copy`")));

        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        auto& former = scenario.leader();
        scenario.avoid(former);
        EXPECT_TRUE(scenario.deployment().stop(former));
        std::this_thread::sleep_for(Seconds(30));
        scenario.leader();
        EXPECT_THAT(failover_verdict(scenario, "one"), AllOf(HasSubstr("unknown: "), HasSubstr("default_time_to")));
        EXPECT_THAT(failover_verdict(scenario, "others"), HasSubstr("safe: "));
    });
}

TEST(Standby, AColumnThatOnlyThePrimaryHasIsNamedWithItsRemedy) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        stand_by(scenario, "acme");
        const auto table = scenario.partition("acme").table().full_name();
        world.site(Side::source).execute("ALTER TABLE " + table + " ADD coupon text");
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr("no column coupon"), HasSubstr("`penumbra schema copy`")));
        const auto shadow = cli::list(scenario.get("/v1/status"), "serving/shadows").at(0);
        EXPECT_EQ(cli::text(cli::list(shadow, "obstacles").at(0), "gate"), "schemas_agree");
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        succeed(world, {"schema", "copy"});
        EXPECT_THAT(failover_verdict(scenario, "acme"), HasSubstr("safe: "));

        succeed(world, {"run", "acme", "--until", "target_primary"});
        const auto change = "ALTER TABLE " + table + " ADD gift text";
        world.site(Side::target).execute(change);
        EXPECT_THAT(status_soon(scenario), HasSubstr("on the source, `" + change + "` must be run directly"));
    });
}

TEST(Standby, ATriggerThatOnlyThePrimaryHasStopsASwitchButNotTheCopy) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const std::string trigger = "CREATE TRIGGER audit ON shop.orders USING 'shop.Audit'";
        world.site(Side::source).execute(trigger);
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(world.command({"check"}).output, HasSubstr("the trigger audit"));
        succeed(world, {"schema", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        EXPECT_THAT(status_soon(scenario), HasSubstr("schemas_agree: shop.orders: the trigger audit"));
        EXPECT_THAT(failover_verdict(scenario, "acme"), HasSubstr("unknown: "));
        const auto refused = world.command({"switch", "acme", "--to", "target_primary"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("shop.orders=trigger"));

        world.site(Side::target).execute(trigger);
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_THAT(failover_verdict(scenario, "acme"), HasSubstr("safe: "));
        succeed(world, {"run", "acme", "--until", "target_primary"});
    });
}

TEST(Standby, CassandrasCdcRequiresTheOperatorsWord) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        for (const auto side : routing::kSides) world.site(side).execute("ALTER TABLE shop.orders WITH cdc = true");
        EXPECT_THAT(status_soon(scenario), HasSubstr("schemas_agree: shop.orders: the readers of its CDC"));
        const auto refused = world.command({"complete", "acme"});
        EXPECT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("shop.orders=cdc"));

        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--accept-schema-loss", "shop.orders=cdc"});
        EXPECT_THAT(status_soon(scenario), Not(HasSubstr("CDC")));
        succeed(world, {"complete", "acme"});
    });
}

TEST(Standby, APrimaryThatFailsBeforeItIsDownStillFailsOver) {
    Scenario::play({"logins", "automatic_failover"}, [](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        stand_by(scenario, "acme");
        scenario.write("acme");
        scenario.world().site(Side::source).cluster().delay_reads_with("system_auth", Seconds(600));
        std::this_thread::sleep_for(Seconds(150));
        EXPECT_THAT(status_soon(scenario),
                    AllOf(HasSubstr("statements on the source timed out"), HasSubstr("is armed")));
        scenario.set_links(Side::source, network::cut);
        Scenario::await("the failover", Seconds(30),
                        [&] { return scenario.migration("acme").phase == Phase::target_primary; });
    });
}

void await_health(Scenario& scenario, const std::string& member, bool value) {
    Scenario::await(fmt::format("{} is {}", member, value), Seconds(90),
                    [&] { return cli::truth(scenario.get("/v1/migrations/acme"), "health/" + member) == value; });
}

TEST(Standby, AFailoverToTheSourceEndsWhenTheTargetIsReadyAgain) {
    Scenario::play({"automatic_failover"}, [](Scenario& scenario) {
        const auto await_phase = [&](Phase phase) {
            Scenario::await("the failover", Seconds(30), [&] { return scenario.migration("acme").phase == phase; });
        };
        stand_by(scenario, "acme");
        succeed(scenario.world(), {"run", "acme", "--until", "target_primary"});
        await_health(scenario, "armed", true);
        scenario.set_links(Side::target, network::cut);
        await_phase(Phase::shadow_sync);
        scenario.write("acme");
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr("Failed over"), HasSubstr("not armed")));

        scenario.set_links(Side::target, network::open);
        await_health(scenario, "armed", true);
        EXPECT_THAT(status_soon(scenario), Not(HasSubstr("Failed over")));
        EXPECT_EQ(scenario.migration("acme").next_command, "");
        scenario.set_links(Side::source, network::cut);
        await_phase(Phase::target_primary);
        scenario.expect_nothing_lost("acme");

        // The target stays only by an operator's choice, so the primary cannot flap.
        scenario.set_links(Side::source, network::open);
        await_health(scenario, "failover/ready", true);
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr("Failed over"), HasSubstr("not armed")));
    });
}

TEST(Standby, ReadySinceStartsAgainAfterAShortOutage) {
    Scenario::play({}, [](Scenario& scenario) {
        const auto since = [&] { return cli::text(scenario.get("/v1/migrations/acme"), "health/failover/since"); };
        stand_by(scenario, "acme");
        for (int outage = 0; outage < 3; ++outage) {
            await_health(scenario, "failover/ready", true);
            std::this_thread::sleep_for(Seconds(11));
            const auto before = since();
            scenario.set_links(Side::target, network::cut);
            await_health(scenario, "failover/ready", false);
            std::this_thread::sleep_for(Seconds(1));
            scenario.set_links(Side::target, network::open);
            await_health(scenario, "failover/ready", true);
            EXPECT_GT(since(), before);
        }
    });
}

TEST(Standby, FewerReplicasCloseAGateOnlyIfALevelRequiresThem) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        constexpr auto kFewer = "keyspace shop has 2 replicas instead of 3";
        auto& world = scenario.world();
        stand_by(scenario, "acme");
        EXPECT_THAT(status_soon(scenario), Not(HasSubstr("instead of")));
        world.site(Side::target)
            .execute("ALTER KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 2}");
        EXPECT_THAT(status_soon(scenario), AllOf(HasSubstr(kFewer), Not(HasSubstr("died now"))));
        EXPECT_THAT(world.command({"schema", "diff"}).output, HasSubstr(kFewer));

        Request read{scenario.partition("acme").select()};
        read.consistency = cql::Consistency::three;
        EXPECT_TRUE(Client(scenario.deployment().contact_points()).execute(read));
        EXPECT_THAT(status_soon(scenario), HasSubstr("acme: statements_ready: the target refuses reads at THREE"));
    });
}

TEST(Standby, AProxyStopsAtOnceWhileAClusterIsSilent) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::target_primary);
        scenario.set_links(Side::source, network::blackhole);
        std::this_thread::sleep_for(Seconds(90));
        auto& proxy = scenario.deployment().proxies().front();
        const auto began = elapsed();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        EXPECT_LT(elapsed() - began, Seconds(2));
        EXPECT_EQ(proxy.process->exit_status()->code, 0);
    });
}

TEST(Standby, RunFollowsThePurposeOfEachMigration) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        stand_by(scenario, "acme");
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        succeed(world, {"migration", "create", "birch", "--tenant", "birch", "--purpose", "standby"});
        succeed(world, {"migration", "create", "cedar", "--tenant", "cedar"});
        succeed(world, {"run", "--all", "--soak", "2s"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        EXPECT_EQ(scenario.migration("birch").phase, Phase::shadow_sync);
        EXPECT_EQ(scenario.migration("cedar").phase, Phase::target_primary);
        succeed(world, {"run", "acme", "--until", "target_primary"});
        succeed(world, {"run", "acme"});
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary);
    });
}

/// Two appends to one list overlap, and the source is lost before the list is compared.
void lose_source_after_overlapping_appends(Scenario& scenario) {
    stand_by(scenario, "acme");
    auto& partition = scenario.partition("acme", Columns::collections);
    partition.is_excused = true;  // The model does not follow these writes.
    const auto& table = partition.table();
    auto& source = scenario.world().site(Side::source).cluster();
    source.delay_reads_with(table.name, Seconds(600));
    scenario.world().site(Side::target).cluster().delay_responses_to_writes_with("events", Millis(50));
    const auto append = [&] {
        const auto text =
            fmt::format("UPDATE {} SET events = events + [1] WHERE {} AND id = 1", table.full_name(), table.where());
        EXPECT_TRUE(Client(scenario.deployment().contact_points(), nullptr).execute({partition.bind(text)}));
    };
    std::thread second(append);
    append();
    second.join();
    std::this_thread::sleep_for(Seconds(1));
    EXPECT_GT(cli::count(scenario.get("/v1/migrations/acme"), "health/at_risk"), 0U);
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(30));
}

TEST(Standby, ListsThatMayBeReorderedStopTheAutomaticFailover) {
    Scenario::play({"automatic_failover"}, [](Scenario& scenario) {
        lose_source_after_overlapping_appends(scenario);
        EXPECT_THAT(status_soon(scenario), HasSubstr("failover.accept-reordering allows that"));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
    });
}

TEST(Standby, AnOperatorCanAcceptReorderedLists) {
    Scenario::play({"automatic_failover", "concurrent_clients"}, [](Scenario& scenario) {
        lose_source_after_overlapping_appends(scenario);
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_primary);
        EXPECT_GT(scenario.migration("acme").at_risk_listed, 0U);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
