// A user gets no more through Penumbra than its authority gives it.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::AllOf;
using testing::HasSubstr;

/// The story begins with the roles on both clusters, and acme's plain table filled.
void play_with_roles(Words features, Phase phase, const std::function<void(Scenario&)>& story) {
    features.emplace_back("logins");
    Scenario::play(std::move(features), [&](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        scenario.begin("acme", phase);
        fill(scenario.world(), scenario.partition("acme"));
        story(scenario);
    });
}

void await_nothing_pending(Scenario& scenario) {
    Scenario::await("nothing is pending", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
}

/// The reader's deletion of a partition gets no response from the source.
void send_forbidden_write_into_a_stall(Scenario& scenario) {
    auto& world = scenario.world();
    const auto& partition = scenario.partition("acme");
    Client reader(scenario.deployment().contact_points(), world.application.login_of(kReader));
    ASSERT_TRUE(reader.execute({partition.select()}));
    scenario.set_links(Side::source, network::blackhole);
    const auto result = reader.execute({forbidden(partition.bind(partition_deletion(partition.table()).text))});
    ASSERT_FALSE(result);
    ASSERT_FALSE(had_no_effect(result.error())) << result.error().what;
}

TEST(Rights, AForbiddenWriteWithoutAVerdictIsNotReplayed) {
    for (const bool restarts : {false, true}) {
        play_with_roles({}, Phase::shadow_sync, [restarts](Scenario& scenario) {
            send_forbidden_write_into_a_stall(scenario);
            if (restarts) scenario.deployment().kill(scenario.deployment().proxies().front());
            scenario.set_links(Side::source, network::open);
            scenario.deployment().start_all();
            await_nothing_pending(scenario);
            scenario.expect_nothing_lost("acme");
        });
    }
}

TEST(Rights, AFailoverAppliesNoForbiddenWrite) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        send_forbidden_write_into_a_stall(scenario);
        succeed(scenario.world(), {"failover", "acme", "--to", "target"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Rights, NoPartOfABatchIsAppliedIfOnePrimaryForbidsIt) {
    for (const auto strict : routing::kSides) {
        play_with_roles({}, Phase::target_primary, [strict](Scenario& scenario) {
            auto& world = scenario.world();
            auto& table = scenario.partition("acme").table();
            for (auto& partition : table.partitions) fill(world, partition);
            const auto batch_of = [&](const std::string& statement) {
                std::string text = "BEGIN BATCH ";
                for (const auto& partition : table.partitions) text += partition.bind(statement) + "; ";
                return text + "APPLY BATCH";
            };
            EXPECT_EQ(outcome_for(world, kWriter, batch_of(void_deletion(table).text)), "ok");
            world.site(strict).execute("REVOKE MODIFY ON ALL KEYSPACES FROM " + kWriter);
            EXPECT_THAT(outcome_for(world, kWriter, batch_of(forbidden(partition_deletion(table).text))),
                        HasSubstr("has no MODIFY permission"));
            std::this_thread::sleep_for(Seconds(30));
            scenario.expect_right_or_refused();
        });
    }
}

TEST(Rights, EachPrimaryOfATableDecidesAboutItsSchemaAndItsTruncation) {
    play_with_roles({}, Phase::target_primary, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto table = scenario.partition("acme").table().full_name();
        for (const auto generous : routing::kSides) {
            world.site(generous).execute("GRANT ALL PERMISSIONS ON KEYSPACE shop TO " + kReader);
            for (const auto& statement :
                 {"TRUNCATE " + table, "ALTER TABLE " + table + " DROP n", "DROP TABLE " + table})
                EXPECT_THAT(outcome_for(world, kReader, statement), HasSubstr("unauthorized")) << statement;
            world.site(generous).execute("REVOKE ALL PERMISSIONS ON KEYSPACE shop FROM " + kReader);
        }
        std::this_thread::sleep_for(Seconds(30));
        scenario.expect_nothing_lost("acme");

        for (const auto side : routing::kSides) world.site(side).execute("GRANT CREATE ON KEYSPACE shop TO " + kReader);
        EXPECT_EQ(outcome_for(world, kReader, "CREATE TABLE shop.coupons (code text PRIMARY KEY)"), "ok");
        EXPECT_TRUE(world.site(Side::target).cluster().catalog().table("shop", "coupons"));
    });
}

TEST(Rights, TheCreatorOfATableHasItsRightsOnBothClusters) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto may_write_on_target = [&world](const std::string& table) {
            Client direct(world.site(Side::target).responsive_nodes(), world.application.login_of(kReader));
            return direct.execute({"DELETE FROM shop." + table + " WHERE code = 'spring'"}).has_value();
        };
        world.site(Side::source).execute("GRANT CREATE ON KEYSPACE shop TO " + kReader);
        EXPECT_EQ(outcome_for(world, kReader, "CREATE TABLE shop.vouchers (code text PRIMARY KEY)"), "ok");
        EXPECT_TRUE(world.site(Side::target).cluster().catalog().table("shop", "vouchers"));

        world.site(Side::target).execute("GRANT CREATE ON KEYSPACE shop TO " + kReader);
        EXPECT_EQ(outcome_for(world, kReader, "CREATE TABLE shop.coupons (code text PRIMARY KEY)"), "ok");
        EXPECT_TRUE(may_write_on_target("coupons"));

        // The source has this table from another creator, so it gives the user nothing.
        world.site(Side::source).execute("CREATE TABLE shop.prizes (code text PRIMARY KEY)");
        EXPECT_EQ(outcome_for(world, kReader, "CREATE TABLE IF NOT EXISTS shop.prizes (code text PRIMARY KEY)"), "ok");
        EXPECT_TRUE(world.site(Side::target).cluster().catalog().table("shop", "prizes"));
        EXPECT_FALSE(may_write_on_target("prizes"));
    });
}

TEST(Rights, TheCreatorOfAKeyspaceHasItsRightsOnBothClusters) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides) world.site(side).execute("GRANT CREATE ON ALL KEYSPACES TO " + kReader);
        const std::string replication = "{'class': 'NetworkTopologyStrategy', 'datacenter1': 1}";
        EXPECT_EQ(outcome_for(world, kReader, "CREATE KEYSPACE mine WITH replication = " + replication), "ok");
        EXPECT_EQ(outcome_for(world, kAdmin, "CREATE TABLE mine.notes (id int PRIMARY KEY)"), "ok");
        EXPECT_TRUE(world.site(Side::target).cluster().allows(kReader, Right::modify, "mine", "notes"));
    });
}

TEST(Rights, ARightOnTheSourceDropsNothingThatOnlyTheTargetHas) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        target.execute("CREATE TABLE shop.salaries (tenant_id text PRIMARY KEY)");
        world.site(Side::source).execute("GRANT DROP ON ALL KEYSPACES TO " + kReader);
        std::this_thread::sleep_for(Seconds(5));
        for (const auto* statement : {"DROP TABLE IF EXISTS shop.salaries", "DROP KEYSPACE shop"})
            EXPECT_THAT(outcome_for(world, kReader, statement), HasSubstr("unauthorized"));

        // The next process does not know the target's schema.
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.set_links(Side::target, network::cut);
        scenario.deployment().start_all();
        EXPECT_EQ(outcome_for(world, kReader, "DROP TABLE IF EXISTS shop.salaries"), "ok");
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_TRUE(target.cluster().catalog().table("shop", "salaries"));
    });
}

TEST(Rights, ASchemaScriptRunsAgainWhileTheShadowIsDown) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        target.execute("CREATE TABLE shop.salaries (tenant_id text PRIMARY KEY)");
        EXPECT_EQ(outcome_for(world, kAdmin, "CREATE TABLE shop.coupons (code text PRIMARY KEY)"), "ok");
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(5));
        for (const auto* table : {"coupons", "coupons", "salaries"})
            EXPECT_EQ(outcome_for(world, kAdmin, fmt::format("DROP TABLE IF EXISTS shop.{}", table)), "ok") << table;
        scenario.set_links(Side::target, network::open);
        Scenario::await("the target has the DROP", Seconds(60),
                        [&] { return !target.cluster().catalog().table("shop", "coupons"); });
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_TRUE(target.cluster().catalog().table("shop", "salaries"));
    });
}

TEST(Rights, EachClusterDecidesAboutItsOwnRoles) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("ALTER ROLE " + kReader + " WITH SUPERUSER = true");
        const auto creation = [](std::string_view user) {
            return fmt::format("CREATE ROLE {} WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'secret'", user);
        };
        outcome_for(world, kReader, creation("intruder"));
        EXPECT_EQ(outcome_for(world, kAdmin, creation("colleague")), "ok");
        EXPECT_TRUE(world.site(Side::source).cluster().accepts_login("intruder", "secret"));
        EXPECT_FALSE(world.site(Side::target).cluster().accepts_login("intruder", "secret"));
        EXPECT_TRUE(world.site(Side::target).cluster().accepts_login("colleague", "secret"));
    });
}

TEST(Rights, ASwitchWaitsUntilNewRightsAreRevokedOrAccepted) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        succeed(world, {"verify", "acme"});
        for (const auto side : routing::kSides)
            world.site(side).execute("CREATE ROLE " + kAcceptedUser + " WITH LOGIN = true AND PASSWORD = 'secret'");
        target.execute("ALTER ROLE " + kAcceptedUser + " WITH SUPERUSER = true");
        target.execute("GRANT MODIFY ON KEYSPACE shop TO " + kReader);
        const std::string remedy = "REVOKE MODIFY ON KEYSPACE shop FROM " + kReader;
        const auto refusal = world.command({"switch", "acme", "--to", "target_primary", "-o", "json"});
        EXPECT_FALSE(refusal.succeeded());
        EXPECT_THAT(refusal.output, AllOf(HasSubstr(remedy), testing::Not(HasSubstr(kAcceptedUser))));
        target.execute(remedy);
        scenario.change_primary("acme");
    });
}

TEST(Rights, AFailoverThatGivesRightsIsNotAutomaticAlsoAfterARestart) {
    play_with_roles({"automatic_failover"}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("REVOKE MODIFY ON ALL KEYSPACES FROM " + kWriter);
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.set_links(Side::source, network::cut);
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        const auto report = world.command({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}).output;
        EXPECT_THAT(report, AllOf(HasSubstr("unknown"), HasSubstr("REVOKE MODIFY ON ALL KEYSPACES FROM " + kWriter)));
    });
}

TEST(Rights, ATargetWithoutPasswordsClosesTheGateAndGetsNoForbiddenRequest) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        EXPECT_THAT(world.command({"check"}).output, HasSubstr("PasswordAuthenticator"));
        scenario.begin("acme", Phase::shadow_sync);
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        const auto refusal = world.command({"run", "acme", "--wait"});
        EXPECT_EQ(refusal.status, 1);
        EXPECT_THAT(refusal.output + refusal.errors, HasSubstr(kReader + " would gain MODIFY"));
        EXPECT_THAT(outcome_for(world, kReader, forbidden(partition.bind(partition_deletion(partition.table()).text))),
                    HasSubstr("has no MODIFY permission"));
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Rights, APagingStateReadsNoShadowThatChecksNoPermissions) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("GRANT MODIFY ON ALL KEYSPACES TO " + kReader);
        scenario.begin("acme", Phase::target_primary);
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        Client reader(scenario.deployment().contact_points(), world.application.login_of(kReader));
        Request page{.text = partition.select(), .page_size = 1};
        page.paging_state = reader.execute(page).value().paging_state;
        scenario.change_primary("acme");
        EXPECT_TRUE(reader.execute(page));
        world.site(Side::source).execute("REVOKE SELECT ON ALL KEYSPACES FROM " + kReader);
        EXPECT_FALSE(reader.execute(page));
    });
}

TEST(Rights, AReadThatTheSourceServesRequiresThePermissionOfEachPrimary) {
    play_with_roles({}, Phase::target_primary, [](Scenario& scenario) {
        const auto read = "SELECT sum(n) FROM " + scenario.partition("acme").table().full_name();
        EXPECT_EQ(outcome_for(scenario.world(), kReader, read), "ok");
        scenario.world().site(Side::target).execute("REVOKE SELECT ON ALL KEYSPACES FROM " + kReader);
        EXPECT_THAT(outcome_for(scenario.world(), kReader, read), HasSubstr("has no SELECT permission"));
    });
}

TEST(Rights, ASchemaChangeThatBothClustersHaveRequiresNothingOfTheShadow) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("GRANT ALTER ON KEYSPACE shop TO " + kReader);
        EXPECT_THAT(outcome_for(world, kReader, "ALTER TABLE shop.orders ADD n int"), HasSubstr("invalid"));
    });
}

TEST(Rights, ASurvivorThatChecksNothingGivesNoAccessToRoles) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("GRANT MODIFY ON ALL KEYSPACES TO " + kReader);
        scenario.begin("acme", Phase::target_primary);
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(10));
        for (const auto* statement : {"CREATE ROLE intruder", "SELECT * FROM system_auth.roles"})
            EXPECT_THAT(outcome_for(world, kReader, statement), HasSubstr("which is down")) << statement;
    });
}

std::string verdict_after_restart(Scenario& scenario, const std::function<void()>& after_start) {
    std::this_thread::sleep_for(Seconds(15));
    EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
    scenario.deployment().start_all();
    after_start();
    std::this_thread::sleep_for(Seconds(30));
    return scenario.world().command({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}).output;
}

TEST(Rights, AUserThatHasNotConnectedAgainKeepsItsFinding) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides) {
            for (const auto* right : {"SELECT", "MODIFY"}) {
                for (const auto& keyspace : kKeyspaces)
                    world.site(side).execute(fmt::format("GRANT {} ON KEYSPACE {} TO {}", right, keyspace, kOwnUser));
            }
            world.site(side).execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        }
        world.site(Side::target).execute("GRANT MODIFY ON KEYSPACE shop TO " + kReader);
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
        EXPECT_THAT(verdict_after_restart(scenario, [] {}), HasSubstr(kReader + " would gain MODIFY"));
    });
}

TEST(Rights, AReverseBringsNoPasswordBackThatOnlyTheTargetHasChanged) {
    play_with_roles({}, Phase::target_primary, [](Scenario& scenario) {
        auto& world = scenario.world();
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
        world.site(Side::target).execute("ALTER ROLE " + kReader + " WITH PASSWORD = 'rotated'");
        std::this_thread::sleep_for(Seconds(25));
        EXPECT_THAT(world.command({"reverse", "acme", "-o", "json"}).output,
                    HasSubstr("the source has another password of " + kReader));
    });
}

TEST(Rights, APasswordIsComparedAgainWhenItsRoleMayLogInAgain) {
    play_with_roles({}, Phase::target_primary, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto allow_login = [&](bool may) {
            for (const auto side : routing::kSides)
                world.site(side).execute(fmt::format("ALTER ROLE {} WITH LOGIN = {}", kReader, may));
        };
        const auto gates_after_a_while = [&] {
            std::this_thread::sleep_for(Seconds(25));
            return world.command({"reverse", "acme", "--dry-run", "-o", "json"}).output;
        };
        const auto names_password = HasSubstr("the source has another password of " + kReader);
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
        allow_login(false);
        world.site(Side::target).execute("ALTER ROLE " + kReader + " WITH PASSWORD = 'rotated'");
        for (int i = 0; i < 2; ++i) EXPECT_THAT(gates_after_a_while(), ::testing::Not(names_password));
        allow_login(true);
        EXPECT_THAT(gates_after_a_while(), names_password);
    });
}

TEST(Rights, APasswordThatOnlyTheSourceHasChangedIsNamedAlsoAfterARestart) {
    play_with_roles({}, Phase::shadow_sync, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("ALTER ROLE " + kReader + " WITH PASSWORD = 'rotated'");
        world.application.logins.at(kReader).password = "rotated";
        const auto connect = [&] { EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok"); };
        EXPECT_THAT(verdict_after_restart(scenario, connect), HasSubstr("has another password of " + kReader));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
