// A password changes, or takes long to check, and the applications go on.

#include <csignal>
#include <fstream>
#include <list>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

void end_connections(Scenario& scenario, Side side) {
    scenario.set_links(side, network::cut);
    std::this_thread::sleep_for(Millis(500));
    scenario.set_links(side, network::open);
    std::this_thread::sleep_for(Seconds(15));
}

/// One client of the reader on each proxy. Each has sent a request.
std::list<Client> connect_readers(Scenario& scenario) {
    std::list<Client> readers;
    for (const auto& proxy : scenario.deployment().contact_points()) {
        readers.emplace_back(std::vector{proxy}, scenario.world().application.login_of(kReader));
        EXPECT_TRUE(readers.back().execute({scenario.partition("acme").select()}));
    }
    return readers;
}

void expect_all_read(Scenario& scenario, std::list<Client>& readers) {
    for (auto& reader : readers) {
        const auto result = reader.execute({scenario.partition("acme").select()});
        EXPECT_TRUE(result) << result.error().what;
    }
}

void change_readers_password(World& world) {
    for (const auto side : routing::kSides) world.site(side).execute("ALTER ROLE reader WITH PASSWORD = 'second'");
}

void restart_with(Scenario& scenario, const Words& flags) {
    auto& proxy = scenario.deployment().proxies().front();
    EXPECT_TRUE(scenario.deployment().stop(proxy));
    scenario.deployment().launch(proxy, flags);
    std::this_thread::sleep_for(Seconds(5));
}

TEST(Rotation, AClientLogsInAgainWhenAConnectionToItsPrimaryEnds) {
    for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) {
        Scenario::play({"logins", "fleet"}, [phase](Scenario& scenario) {
            auto& world = scenario.world();
            succeed(world, {"roles", "copy"});
            scenario.begin("acme", phase);
            auto readers = connect_readers(scenario);
            change_readers_password(world);
            expect_all_read(scenario, readers);
            world.application.logins.at(kReader).password = "second";
            end_connections(scenario, routing::primary_of(phase));
            expect_all_read(scenario, readers);
            const auto change = phase == Phase::shadow_sync ? Words{"switch", "acme", "--to", "target_primary"}
                                                            : Words{"reverse", "acme"};
            succeed(world, change);
        });
    }
}

TEST(Rotation, AnOldConnectionDelaysASwitchAndNoFailover) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        auto readers = connect_readers(scenario);
        EXPECT_EQ(outcome_for(world, kAdmin, "ALTER ROLE reader WITH PASSWORD = 'second'"), "ok");
        world.application.logins.at(kReader).password = "second";
        for (int turn = 0; turn < 15; ++turn) {
            expect_all_read(scenario, readers);
            std::this_thread::sleep_for(Seconds(5));
        }
        const auto refused = world.command({"switch", "acme", "--to", "target_primary"});
        EXPECT_THAT(refused.output + refused.errors, testing::HasSubstr("so they must reconnect"));
        EXPECT_THAT(refused.output + refused.errors, testing::Not(testing::HasSubstr("roles copy")));

        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(4));
        EXPECT_THAT(world.command({"failover", "acme", "--to", "target"}).output, testing::HasSubstr("1 safe"));
        expect_all_read(scenario, readers);
    });
}

TEST(Rotation, ASchemaChangeWithAnOldPasswordIsRetriedLikeAnyRequest) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        const auto run_on_both = [&world](const std::string& statement) {
            for (const auto side : routing::kSides) world.site(side).execute(statement);
        };
        run_on_both("CREATE ROLE builder WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'first'");
        Login login{"builder", "first"};
        Client client(scenario.deployment().contact_points(), &login);
        ASSERT_TRUE(client.execute({scenario.partition("birch").select()}));
        run_on_both("ALTER ROLE builder WITH PASSWORD = 'second'");
        login.password = "second";
        std::this_thread::sleep_for(Seconds(3));
        const auto result = client.execute({"ALTER TABLE shop.orders WITH comment = 'rotated'"});
        EXPECT_TRUE(result) << result.error().what;
    });
}

TEST(Rotation, AnIdleClientKeepsItsConnections) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        restart_with(scenario, {"--pool-idle", "2s"});
        auto readers = connect_readers(scenario);
        change_readers_password(scenario.world());
        std::this_thread::sleep_for(Seconds(10));
        expect_all_read(scenario, readers);
    });
}

TEST(Rotation, AReloadGivesOpenClientsTheNewPasswordOfTheLoginMap) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const std::string file = Host::current().directory() / "login-map.yaml";
        const auto set_mapped_password = [&](std::string_view password) {
            world.site(Side::target).execute(fmt::format("ALTER ROLE viewer WITH PASSWORD = '{}'", password));
            std::ofstream(file) << fmt::format("target: {{reader: {{username: viewer, password: {}}}}}", password);
        };
        world.site(Side::target).execute("CREATE ROLE viewer WITH LOGIN = true");
        set_mapped_password("one");
        restart_with(scenario, {"--login-map", file});
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        auto readers = connect_readers(scenario);

        set_mapped_password("two");
        scenario.deployment().proxies().front().process->signal(SIGHUP);
        end_connections(scenario, Side::target);
        expect_all_read(scenario, readers);
        scenario.change_primary("acme");
        scenario.change_primary("acme");
    });
}

TEST(SlowLogin, ItDelaysARequestThroughAFollowerAndIsNotRepeated) {
    Scenario::play({"logins", "fleet"}, [](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        auto& source = scenario.world().site(Side::source).cluster();
        source.set_login_time(Millis(1500));
        const auto before = source.logins();
        auto readers = connect_readers(scenario);
        std::this_thread::sleep_for(Seconds(20));
        expect_all_read(scenario, readers);
        // Three clients, two followers, and the gates.
        EXPECT_LE(source.logins() - before, 12U);
    });
}

TEST(SlowLogin, APoolWaitsForItLongerThanForAConnection) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        restart_with(scenario, {"--connect-timeout", "1s"});
        auto& source = scenario.world().site(Side::source).cluster();
        source.set_login_time(Millis(1500));
        Client client(scenario.deployment().contact_points(), scenario.world().application.login_of(kReader));
        // The keyspace requires a pool of its own.
        EXPECT_TRUE(client.execute({"USE shop"}));
        EXPECT_TRUE(client.execute({"SELECT id FROM orders LIMIT 1"}));
    });
}

TEST(SlowLogin, AFirstLoginOutlastsTheLossOfTheSource) {
    for (auto* const loss : {network::cut, network::blackhole}) {
        Scenario::play({"logins"}, [loss](Scenario& scenario) {
            succeed(scenario.world(), {"roles", "copy"});
            scenario.begin("acme", Phase::target_primary);
            scenario.set_links(Side::source, loss);
            EXPECT_EQ(outcome_for(scenario.world(), kReader, scenario.partition("acme").select()), "ok");
        });
    }
}

TEST(Rotation, TheOtherPrimaryChecksLoginsWhileTheSourceHasNoQuorum) {
    Scenario::play({"logins", "replicas"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        world.disturbances.mark();
        const auto logins_on = [&](Side side) {
            const auto before = world.site(side).cluster().logins();
            const Login unknown{"nobody", "secret"};
            EXPECT_FALSE(Client(scenario.deployment().contact_points(), &unknown).execute({"USE shop"}));
            return world.site(side).cluster().logins() - before;
        };
        for (const std::size_t node : {0, 1}) world.site(Side::source).freeze(node);
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_GT(logins_on(Side::target), 0U);
        world.site(Side::source).start();
        std::this_thread::sleep_for(Seconds(40));
        EXPECT_GT(logins_on(Side::source), 0U);
    });
}

/// The target becomes the primary of everything. It gets the statement directly while the source is down.
void change_target_alone(Scenario& scenario, const std::string& statement) {
    auto& world = scenario.world();
    succeed(world, {"roles", "copy"});
    succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(10));
    succeed(world, {"failover", "--all", "--to", "target"});
    world.site(Side::target).execute(statement);
    scenario.set_links(Side::source, network::open);
    std::this_thread::sleep_for(Seconds(45));
}

TEST(Rotation, AReturningSourceThatIsThePrimaryOfNothingChecksNoLogin) {
    for (const auto& features : {Words{"logins"}, Words{"logins", "fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            change_target_alone(scenario, "ALTER ROLE reader WITH PASSWORD = 'second'");
            const auto proxies = scenario.deployment().proxies().size();
            if (proxies == 1) restart_with(scenario, {});
            for (std::size_t proxy = 0; proxy < proxies; ++proxy)
                EXPECT_THAT(outcome_for(world, kReader, "USE shop", proxy), testing::HasSubstr("bad_credentials"));
            world.application.logins.at(kReader).password = "second";
            for (std::size_t proxy = 0; proxy < proxies; ++proxy) {
                EXPECT_EQ(outcome_for(world, kReader, "USE shop", proxy), "ok");
                EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select(), proxy), "ok");
            }

            EXPECT_EQ(outcome_for(world, kAdmin, "ALTER ROLE reader WITH PASSWORD = 'second'"), "ok");
            scenario.change_primary("everyone");
            std::this_thread::sleep_for(Seconds(5));
            world.site(Side::source).execute("ALTER ROLE reader WITH PASSWORD = 'third'");
            world.application.logins.at(kReader).password = "third";
            EXPECT_EQ(outcome_for(world, kReader, "USE shop"), "ok") << "the source checks the logins again";
        });
    }
}

TEST(Rotation, APlainCopyOfRolesBringsNoUserBackToTheSurvivor) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        change_target_alone(scenario, "DROP ROLE reader");
        EXPECT_THAT(world.command({"roles", "diff"}).output, testing::Not(testing::HasSubstr("CREATE ROLE")));
        EXPECT_THAT(world.command({"roles", "copy"}).output, testing::HasSubstr("`--to source`"));
        EXPECT_FALSE(world.site(Side::target).cluster().accepts_login(kReader, kFirstPassword));
        succeed(world, {"roles", "copy", "--to", "target"});
        EXPECT_TRUE(world.site(Side::target).cluster().accepts_login(kReader, kFirstPassword));
    });
}

TEST(Rotation, StatusNamesAClusterThatRefusesOnlyPenumbrasLogin) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        // The gates log in to the source as the reader, so its node stays up.
        const auto readers = connect_readers(scenario);
        std::this_thread::sleep_for(Seconds(25));
        world.site(Side::source).execute("ALTER ROLE " + kOwnUser + " WITH PASSWORD = 'second'");
        scenario.set_links(Side::source, network::reset);
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(world.command({"status"}).output,
                    testing::ContainsRegex("source control connection is down: .*password are incorrect"));
    });
}

TEST(Rotation, PendingWritesWaitForPenumbrasNewPassword) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        scenario.set_links(Side::target, network::cut);
        fill(world, scenario.partition("acme"));
        world.site(Side::target).execute("ALTER ROLE " + kOwnUser + " WITH PASSWORD = 'second'");
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_GT(scenario.migration("acme").pending, 0U);
        EXPECT_EQ(scenario.migration("acme").rejected, 0U);

        scenario.deployment().set_password(Side::target, "second");
        Scenario::await("the replay", Seconds(60), [&] { return scenario.migration("acme").pending == 0; });
        EXPECT_TRUE(world.is_right_on(Side::target, scenario.partition("acme")));
    });
}

TEST(Rotation, ARoleThatWasCopiedJustBeforeTheSwitchWorksAtOnce) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", routing::Phase::shadow_sync);
        const Login login{"billing", "secret"};
        world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'");
        world.site(Side::source).execute("GRANT app TO billing");
        Client client(scenario.deployment().contact_points(), &login);
        for (int i = 0; i < 30; ++i) {
            ASSERT_TRUE(client.execute({"DELETE FROM shop.orders WHERE tenant_id = 'acme' AND id = 99"}));
            std::this_thread::sleep_for(Seconds(1));
        }
        succeed(world, {"roles", "copy"});
        scenario.change_primary("acme");
        EXPECT_TRUE(client.execute({scenario.partition("acme").select()}));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
