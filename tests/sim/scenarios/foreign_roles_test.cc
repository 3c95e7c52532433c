// Other people's roles on the target are theirs, and no grant of ours reaches their data.

#include <fstream>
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
using testing::AllOf;
using testing::HasSubstr;

void add_payroll(World& world) {
    auto& target = world.site(Side::target);
    target.execute("CREATE KEYSPACE payroll WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    target.execute("CREATE TABLE payroll.wages (id int PRIMARY KEY)");
    target.execute("CREATE TABLE shop.salaries (id int PRIMARY KEY)");
    std::this_thread::sleep_for(Seconds(5));
}

void expect_no_access_to_payroll(World& world, const std::string& user) {
    const auto& target = world.site(Side::target).cluster();
    for (const auto right : {Right::select, Right::modify}) {
        EXPECT_FALSE(target.allows(user, right, "payroll", "wages")) << user;
        EXPECT_FALSE(target.allows(user, right, "shop", "salaries")) << user;
    }
}

TEST(ForeignRoles, ANamesakeStopsTheCopyUntilItIsMappedOrAdopted) {
    for (const bool is_ours : {false, true}) {
        Scenario::play({"logins"}, [is_ours](Scenario& scenario) {
            auto& world = scenario.world();
            auto& target = world.site(Side::target);
            target.execute("CREATE ROLE reader WITH LOGIN = true AND PASSWORD = 'theirs'");
            for (const auto& command :
                 {Words{"roles", "copy", "--dry-run"}, Words{"roles", "copy", "--overwrite-passwords"},
                  Words{"run", "--all", "--create", "--prepare"}}) {
                const auto refusal = world.command(command);
                EXPECT_EQ(refusal.status, 1);
                EXPECT_THAT(refusal.errors, AllOf(HasSubstr("login-map"), HasSubstr("--adopt reader")));
            }
            EXPECT_FALSE(target.cluster().accepts_login(kWriter, kFirstPassword)) << "nothing is copied";
            if (!is_ours) {
                const std::string file = Host::current().directory() / "login-map.yaml";
                std::ofstream(file) << "target: {reader: {username: viewer, password: mapped}}";
                target.execute("CREATE ROLE viewer WITH LOGIN = true AND PASSWORD = 'mapped'");
                auto& proxy = scenario.deployment().proxies().front();
                EXPECT_TRUE(scenario.deployment().stop(proxy));
                scenario.deployment().launch(proxy, {"--login-map", file});
                std::this_thread::sleep_for(Seconds(5));
            }
            succeed(world, is_ours ? Words{"roles", "copy", "--adopt", kReader} : Words{"roles", "copy"});
            EXPECT_EQ(target.cluster().accepts_login(kReader, "theirs"), !is_ours);
            EXPECT_EQ(target.cluster().allows(kReader, Right::select, "shop", "orders"), is_ours);
            scenario.begin("acme", Phase::target_primary);
        });
    }
}

TEST(ForeignRoles, NoStatementOfAClientReachesOne) {
    enum class Down : std::uint8_t { none, target, source };
    for (const auto down : {Down::none, Down::target, Down::source}) {
        Scenario::play({"logins"}, [down](Scenario& scenario) {
            auto& world = scenario.world();
            auto& target = world.site(Side::target);
            succeed(world, {"roles", "copy"});
            scenario.begin("acme", Phase::target_primary);
            add_payroll(world);
            world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'ours'");
            target.execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'theirs'");
            target.execute("GRANT MODIFY ON ALL KEYSPACES TO billing");
            if (down != Down::none)
                scenario.set_links(down == Down::source ? Side::source : Side::target, network::cut);
            std::this_thread::sleep_for(Seconds(10));
            for (const auto* statement : {"GRANT SELECT ON shop.orders TO billing", "GRANT app TO billing",
                                          "GRANT billing TO reader", "REVOKE MODIFY ON ALL KEYSPACES FROM billing",
                                          "ALTER ROLE billing WITH PASSWORD = 'rotated'", "DROP ROLE billing"}) {
                EXPECT_THAT(outcome_for(world, kAdmin, statement),
                            HasSubstr(down == Down::target ? "ok" : "somebody else"));
            }
            scenario.set_links(Side::target, network::open);
            std::this_thread::sleep_for(Seconds(45));
            EXPECT_TRUE(target.cluster().accepts_login("billing", "theirs"));
            EXPECT_TRUE(target.cluster().allows("billing", Right::modify, "payroll", "wages"));
            EXPECT_FALSE(target.cluster().allows("billing", Right::select, "shop", "orders"));
            EXPECT_FALSE(target.cluster().allows(kReader, Right::modify, "payroll", "wages"));
        });
    }
}

TEST(ForeignRoles, ACopiedGrantEndsWithOurTables) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::target).execute("CREATE TABLE shop.staff (id int PRIMARY KEY, wage int)");
        world.site(Side::source).execute("CREATE TABLE shop.staff (name text PRIMARY KEY)");
        add_payroll(world);
        succeed(world, {"roles", "copy"});
        EXPECT_FALSE(world.site(Side::target).cluster().allows(kWriter, Right::select, "shop", "staff"));
        world.site(Side::source).execute("DROP TABLE shop.staff");
        std::this_thread::sleep_for(Seconds(5));
        for (const auto& user : {kAdmin, kWriter, kReader}) expect_no_access_to_payroll(world, user);
        EXPECT_TRUE(world.site(Side::target).cluster().allows(kWriter, Right::modify, "shop", "orders"));
        for (const auto* side : {"target", "source"}) succeed(world, {"roles", "diff", "--to", side});
        EXPECT_EQ(outcome_for(world, kWriter, scenario.partition("acme").select()), "ok");
        scenario.begin("acme", Phase::target_primary);
        EXPECT_EQ(outcome_for(world, kWriter, scenario.partition("acme").select()), "ok");
    });
}

TEST(ForeignRoles, NoGrantReachesAnEqualTableWithOtherPeoplesRows) {
    for (const bool is_copied : {false, true}) {
        Scenario::play({"logins"}, [is_copied](Scenario& scenario) {
            auto& world = scenario.world();
            auto& target = world.site(Side::target);
            succeed(world, {"roles", "copy"});
            EXPECT_EQ(outcome_for(world, kAdmin, "CREATE ROLE analyst WITH LOGIN = true AND PASSWORD = 'x'"), "ok");
            for (const auto side : routing::kSides)
                world.site(side).execute("CREATE TABLE shop.staff (id int PRIMARY KEY, wage int)");
            target.execute("INSERT INTO shop.staff (id, wage) VALUES (1, 9900)");
            std::this_thread::sleep_for(Seconds(5));
            const auto* const grant = "GRANT SELECT ON KEYSPACE shop TO analyst";
            if (is_copied) {
                world.site(Side::source).execute(grant);
                succeed(world, {"roles", "copy"});
            } else {
                EXPECT_EQ(outcome_for(world, kAdmin, grant), "ok");
            }
            EXPECT_TRUE(target.cluster().allows("analyst", Right::select, "shop", "orders"));
            EXPECT_FALSE(target.cluster().allows("analyst", Right::select, "shop", "staff"));
        });
    }
}

TEST(ForeignRoles, OneCanBeAdoptedAfterTheSourceIsLost) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        world.site(Side::target).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'old'");
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(30));
        const auto* const rotation = "ALTER ROLE billing WITH PASSWORD = 'new'";
        EXPECT_THAT(outcome_for(world, kAdmin, rotation), HasSubstr("--adopt billing"));
        succeed(world, {"roles", "copy", "--adopt", "billing"});
        EXPECT_EQ(outcome_for(world, kAdmin, rotation), "ok");
        EXPECT_TRUE(world.site(Side::target).cluster().accepts_login("billing", "new"));
    });
}

TEST(ForeignRoles, AMirroredGrantEndsWithOurTablesAndSoDoesItsRevoke) {
    for (const bool is_pending : {false, true}) {
        Scenario::play({"logins"}, [is_pending](Scenario& scenario) {
            auto& world = scenario.world();
            const auto may = [&world](Right right) {
                return world.site(Side::target).cluster().allows("analyst", right, "shop", "orders");
            };
            const auto send = [&](const Words& statements) {
                if (is_pending) scenario.set_links(Side::target, network::cut);
                std::this_thread::sleep_for(Seconds(10));
                for (const auto& statement : statements) EXPECT_EQ(outcome_for(world, kAdmin, statement), "ok");
                scenario.set_links(Side::target, network::open);
                std::this_thread::sleep_for(Seconds(45));
            };
            succeed(world, {"roles", "copy"});
            add_payroll(world);
            send({"CREATE ROLE analyst WITH LOGIN = true AND PASSWORD = 'secret'",
                  "GRANT ALL PERMISSIONS ON ALL KEYSPACES TO analyst", "GRANT SELECT ON KEYSPACE shop TO analyst",
                  "GRANT " + kAdmin + " TO analyst", "GRANT app TO analyst",
                  "ALTER ROLE analyst WITH SUPERUSER = true"});
            expect_no_access_to_payroll(world, "analyst");
            EXPECT_TRUE(may(Right::modify));
            send({"REVOKE ALL PERMISSIONS ON ALL KEYSPACES FROM analyst"});
            EXPECT_FALSE(may(Right::modify));
            EXPECT_TRUE(may(Right::select)) << "the grant on the keyspace stays";
        });
    }
}

TEST(ForeignRoles, TheyAreNotCopiedToTheSource) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        add_payroll(world);
        world.site(Side::target).execute("CREATE ROLE clerk WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'x'");
        EXPECT_THAT(world.command({"roles", "copy", "--to", "source"}).output, HasSubstr("--adopt clerk"));
        EXPECT_FALSE(world.site(Side::source).cluster().accepts_login("clerk", "x"));
    });
}

TEST(RoleCopy, ItGivesNothingBackThatTheTargetHasRemoved) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'");
        world.site(Side::source).execute("GRANT app TO reader");
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        EXPECT_EQ(outcome_for(world, kAdmin, "GRANT MODIFY ON shop.orders TO reader"), "ok");
        for (const auto* statement : {"REVOKE MODIFY ON shop.orders FROM reader", "REVOKE app FROM reader",
                                      "REVOKE SELECT ON ALL KEYSPACES FROM reader", "DROP ROLE billing"})
            target.execute(statement);
        scenario.deployment().kill(scenario.deployment().proxies().front());
        scenario.deployment().start_all();
        for (int copy = 0; copy < 2; ++copy) {
            EXPECT_THAT(world.command({"roles", "copy"}).output,
                        AllOf(HasSubstr("has revoked app from reader"), HasSubstr("has dropped the role billing")));
        }
        for (const auto right : {Right::select, Right::modify})
            EXPECT_FALSE(target.cluster().allows(kReader, right, "shop", "orders"));
        EXPECT_FALSE(target.cluster().accepts_login("billing", "secret"));

        succeed(world, {"roles", "copy", "--adopt", kReader, "--adopt", "billing"});
        EXPECT_TRUE(target.cluster().allows(kReader, Right::modify, "shop", "orders"));
        EXPECT_TRUE(target.cluster().accepts_login("billing", "secret"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
