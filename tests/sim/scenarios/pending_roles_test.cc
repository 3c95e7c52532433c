// A change of roles or grants reaches a cluster that was away, and gives nobody a right on the way.

#include <filesystem>
#include <future>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"
#include "storage/whole_file.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;
using testing::Not;

const std::string kNewPassword = "the-new-password";
const std::string kRotation = "ALTER ROLE reader WITH PASSWORD = '" + kNewPassword + "'";

void begin_without(Scenario& scenario, Side lost) {
    succeed(scenario.world(), {"roles", "copy"});
    scenario.begin("acme", lost == Side::source ? Phase::target_primary : Phase::shadow_sync);
    scenario.set_links(lost, network::cut);
    std::this_thread::sleep_for(Seconds(10));
}

void send_as(Scenario& scenario, const std::string& user, const Words& statements) {
    for (const auto& statement : statements) EXPECT_EQ(outcome_for(scenario.world(), user, statement), "ok");
}

void regain(Scenario& scenario, Side lost) {
    scenario.set_links(lost, network::open);
    std::this_thread::sleep_for(Seconds(45));
}

void crash_and_restart(Scenario& scenario) {
    scenario.deployment().kill(scenario.deployment().proxies().front());
    scenario.deployment().start_all();
}

void lose_leader(Scenario& scenario) {
    auto& leader = scenario.leader();
    leader.is_wanted = false;
    leader.host.lose_disk();
    scenario.avoid(leader);
}

std::string verdict_of_failover(Scenario& scenario, Side to) {
    const std::string side(to_string(to));
    return scenario.world().command({"failover", "acme", "--to", side, "--dry-run", "-o", "json"}).output;
}

void expect_no_stored_password(Scenario& scenario) {
    for (const auto& proxy : scenario.deployment().proxies()) {
        for (const auto& file : std::filesystem::recursive_directory_iterator(Deployment::directory_of(proxy))) {
            if (!file.is_regular_file() || file.path().extension() == ".reserve") continue;
            EXPECT_EQ(storage::read_whole(file.path()).value().find(kNewPassword), std::string::npos) << file.path();
        }
    }
    const auto report = scenario.world().command({"schema", "report", "-o", "json"}).output;
    EXPECT_THAT(report,
                testing::AllOf(HasSubstr("ALTER ROLE reader"), Not(HasSubstr(kNewPassword)), Not(HasSubstr("$2a$"))));
}

TEST(PendingRoles, TheyReachAReturningShadowInOrder) {
    enum class Event : std::uint8_t { none, restart, new_leader };
    for (const auto event : {Event::none, Event::restart, Event::new_leader}) {
        const auto features = event == Event::new_leader ? Words{"logins", "fleet"} : Words{"logins"};
        Scenario::play(features, [event](Scenario& scenario) {
            begin_without(scenario, Side::target);
            send_as(scenario, kAdmin,
                    {"CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'first'", "GRANT app TO billing",
                     "ALTER ROLE billing WITH PASSWORD = 'second'", "REVOKE MODIFY ON ALL KEYSPACES FROM app",
                     "CREATE TABLE shop.bills (tenant_id text PRIMARY KEY)", "GRANT MODIFY ON shop.bills TO billing",
                     kRotation});
            Request prepared{kRotation};
            prepared.is_prepared = true;
            Client admin(scenario.deployment().contact_points(), scenario.world().application.login_of(kAdmin));
            EXPECT_TRUE(admin.execute(prepared));
            EXPECT_EQ(scenario.migration("acme").sync, "behind");
            expect_no_stored_password(scenario);
            if (event == Event::restart) crash_and_restart(scenario);
            if (event == Event::new_leader) lose_leader(scenario);
            regain(scenario, Side::target);
            const auto& target = scenario.world().site(Side::target).cluster();
            EXPECT_TRUE(target.accepts_login("billing", "second"));
            EXPECT_TRUE(target.accepts_login(kReader, kNewPassword));
            EXPECT_TRUE(target.allows("billing", Right::select, "shop", "orders"));
            EXPECT_FALSE(target.allows("billing", Right::modify, "shop", "orders"));
            EXPECT_TRUE(target.allows("billing", Right::modify, "shop", "bills"));
        });
    }
}

TEST(PendingRoles, TheyDoNotRequireTheClusterThatHasThem) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        begin_without(scenario, Side::target);
        send_as(scenario, kAdmin, {kRotation});
        crash_and_restart(scenario);
        scenario.set_links(Side::source, network::cut);
        regain(scenario, Side::target);
        EXPECT_TRUE(scenario.world().site(Side::target).cluster().accepts_login(kReader, kNewPassword));
    });
}

TEST(PendingRoles, ASenderGetsNoRightFromAnOutage) {
    for (const bool restarts : {false, true}) {
        Scenario::play({"logins"}, [restarts](Scenario& scenario) {
            auto& world = scenario.world();
            begin_without(scenario, Side::target);
            world.site(Side::source).execute("ALTER ROLE reader WITH SUPERUSER = true");
            for (const auto* right : {"AUTHORIZE", "ALTER"})
                world.site(Side::target).execute(fmt::format("GRANT {} ON KEYSPACE shop TO reader", right));
            world.site(Side::target).execute("REVOKE SELECT ON ALL KEYSPACES FROM app");
            send_as(scenario, kReader,
                    {"CREATE ROLE intruder WITH LOGIN = true AND SUPERUSER = true AND PASSWORD = 'secret'",
                     "GRANT MODIFY ON shop.orders TO reader", "GRANT SELECT ON shop.orders TO app", kRotation});
            if (restarts) crash_and_restart(scenario);
            regain(scenario, Side::target);
            const auto& target = world.site(Side::target).cluster();
            EXPECT_FALSE(target.accepts_login("intruder", "secret"));
            EXPECT_FALSE(target.allows(kReader, Right::modify, "shop", "orders"));
            EXPECT_TRUE(target.allows(kWriter, Right::select, "shop", "orders")) << "the sender may grant that there";
            EXPECT_TRUE(target.accepts_login(kReader, kNewPassword));
            EXPECT_NE(scenario.migration("acme").sync, "in_step");
            EXPECT_THAT(verdict_of_failover(scenario, Side::target), HasSubstr("unknown"));

            send_as(scenario, kAdmin, {"DROP ROLE intruder"});
            Scenario::await("it is in step", Seconds(60), [&] { return scenario.migration("acme").sync == "in_step"; });
        });
    }
}

TEST(PendingRoles, ACreatorKeepsItsRoleAcrossARestart) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& target = scenario.world().site(Side::target);
        scenario.world().site(Side::source).execute("GRANT CREATE ON ALL ROLES TO app");
        begin_without(scenario, Side::target);
        target.execute("CREATE ROLE theirs WITH LOGIN = true AND PASSWORD = 'first'");
        send_as(scenario, kWriter,
                {"CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'first'",
                 "ALTER ROLE billing WITH PASSWORD = 'second'", "CREATE ROLE IF NOT EXISTS theirs",
                 "ALTER ROLE theirs WITH PASSWORD = 'second'"});
        crash_and_restart(scenario);
        regain(scenario, Side::target);
        EXPECT_TRUE(target.cluster().accepts_login("billing", "second"));
        EXPECT_TRUE(target.cluster().accepts_login("theirs", "first")) << "the sender has not created it there";
    });
}

TEST(PendingRoles, ACreatorGetsItsRightsOnAClusterThatWasDown) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& target = scenario.world().site(Side::target);
        scenario.world().site(Side::source).execute("GRANT CREATE ON ALL KEYSPACES TO " + kReader);
        scenario.world().site(Side::source).execute("CREATE ROLE billing");
        begin_without(scenario, Side::target);
        target.execute("CREATE TABLE shop.theirs (code text PRIMARY KEY)");
        send_as(scenario, kReader,
                {"CREATE KEYSPACE mine WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}",
                 "CREATE TABLE shop.coupons (code text PRIMARY KEY)", "GRANT MODIFY ON shop.coupons TO billing",
                 "CREATE TABLE IF NOT EXISTS shop.theirs (code text PRIMARY KEY)"});
        send_as(scenario, kAdmin, {"CREATE TABLE mine.notes (id int PRIMARY KEY)"});
        regain(scenario, Side::target);
        EXPECT_TRUE(target.cluster().allows(kReader, Right::modify, "mine", "notes"));
        EXPECT_TRUE(target.cluster().allows(kReader, Right::modify, "shop", "coupons"));
        EXPECT_TRUE(target.cluster().allows("billing", Right::modify, "shop", "coupons"));
        EXPECT_FALSE(target.cluster().allows(kReader, Right::modify, "shop", "theirs"));
    });
}

TEST(PendingRoles, ACreatorKeepsItsTablesAcrossARestart) {
    for (const bool is_fleet : {false, true}) {
        Scenario::play(is_fleet ? Words{"logins", "fleet"} : Words{"logins"}, [is_fleet](Scenario& scenario) {
            auto& target = scenario.world().site(Side::target);
            scenario.world().site(Side::source).execute("GRANT CREATE ON ALL KEYSPACES TO " + kReader);
            scenario.world().site(Side::source).execute("CREATE ROLE billing");
            begin_without(scenario, Side::target);
            target.execute("CREATE TABLE shop.theirs (code text PRIMARY KEY)");
            send_as(scenario, kReader,
                    {"CREATE KEYSPACE mine WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}",
                     "CREATE TABLE shop.coupons (code text PRIMARY KEY)", "GRANT MODIFY ON shop.coupons TO billing",
                     "CREATE TABLE IF NOT EXISTS shop.theirs (code text PRIMARY KEY)"});
            send_as(scenario, kAdmin, {"CREATE TABLE mine.notes (id int PRIMARY KEY)"});
            (is_fleet ? lose_leader : crash_and_restart)(scenario);
            regain(scenario, Side::target);
            EXPECT_TRUE(target.cluster().allows(kReader, Right::modify, "mine", "notes"));
            EXPECT_TRUE(target.cluster().allows(kReader, Right::modify, "shop", "coupons"));
            EXPECT_TRUE(target.cluster().allows("billing", Right::modify, "shop", "coupons"));
            EXPECT_FALSE(target.cluster().allows(kReader, Right::modify, "shop", "theirs"));
        });
    }
}

TEST(PendingRoles, ARestartGivesNoTableToANamesakeOrToAUserThatMayNotCreateIt) {
    for (const std::string change :
         {"REVOKE CREATE ON ALL KEYSPACES FROM reader", "ALTER ROLE reader WITH LOGIN = false",
          "ALTER ROLE reader WITH PASSWORD = 'of somebody else'"}) {
        Scenario::play({"logins"}, [&change](Scenario& scenario) {
            auto& target = scenario.world().site(Side::target);
            scenario.world().site(Side::source).execute("GRANT CREATE ON ALL KEYSPACES TO " + kReader);
            begin_without(scenario, Side::target);
            target.execute(change);
            send_as(scenario, kReader, {"CREATE TABLE shop.coupons (code text PRIMARY KEY)"});
            crash_and_restart(scenario);
            regain(scenario, Side::target);
            EXPECT_TRUE(target.cluster().catalog().table("shop", "coupons")) << change;
            EXPECT_FALSE(target.cluster().allows(kReader, Right::modify, "shop", "coupons")) << change;
        });
    }
}

TEST(PendingRoles, AClusterGetsAPendingTableFromAClientThatItRefuses) {
    for (const std::string refusal :
         {"REVOKE CREATE ON ALL KEYSPACES FROM reader", "ALTER ROLE reader WITH LOGIN = false"}) {
        Scenario::play({"logins"}, [&refusal](Scenario& scenario) {
            auto& target = scenario.world().site(Side::target);
            scenario.world().site(Side::source).execute("GRANT CREATE ON ALL KEYSPACES TO " + kReader);
            begin_without(scenario, Side::target);
            target.execute(refusal);
            send_as(scenario, kReader, {"CREATE TABLE shop.coupons (code text PRIMARY KEY)"});
            regain(scenario, Side::target);
            EXPECT_TRUE(target.cluster().catalog().table("shop", "coupons")) << refusal;
            EXPECT_FALSE(target.cluster().allows(kReader, Right::modify, "shop", "coupons")) << refusal;
        });
    }
}

TEST(PendingRoles, ALongBacklogKeepsNoClientOut) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        const Words changes{"REVOKE MODIFY ON shop.orders FROM reader", "GRANT MODIFY ON shop.orders TO reader"};
        begin_without(scenario, Side::target);
        for (int i = 0; i < 100; ++i) send_as(scenario, kAdmin, changes);
        // The backlog takes 40 s at this distance.
        scenario.set_links(Side::target, [](Host proxy, Host node) { network::set_delay(proxy, node, Millis(100)); });
        scenario.set_links(Side::target, network::open);
        for (int i = 0; i < 20; ++i) {
            std::this_thread::sleep_for(Seconds(2));
            send_as(scenario, kAdmin, changes);
        }
        Scenario::await("it is in step", Seconds(90), [&] { return scenario.migration("acme").sync == "in_step"; });
        EXPECT_TRUE(scenario.world().site(Side::target).cluster().allows(kReader, Right::modify, "shop", "orders"));
    });
}

TEST(PendingRoles, ANamesakeGetsNoRightFromARestart) {
    // The target's reader is another user, or is locked out.
    for (const auto* option : {"PASSWORD = 'another'", "LOGIN = false"}) {
        Scenario::play({"logins"}, [option](Scenario& scenario) {
            auto& world = scenario.world();
            begin_without(scenario, Side::target);
            for (const auto side : routing::kSides) world.site(side).execute("ALTER ROLE reader WITH SUPERUSER = true");
            world.site(Side::target).execute(fmt::format("ALTER ROLE reader WITH {}", option));
            send_as(scenario, kReader, {"CREATE ROLE intruder WITH LOGIN = true AND PASSWORD = 'secret'", kRotation});
            crash_and_restart(scenario);
            regain(scenario, Side::target);
            EXPECT_FALSE(world.site(Side::target).cluster().accepts_login("intruder", "secret"));
            EXPECT_FALSE(world.site(Side::target).cluster().accepts_login(kReader, kNewPassword));
            EXPECT_THAT(world.command({"schema", "report", "-o", "json"}).output, HasSubstr("has the same password"));
            EXPECT_NE(scenario.migration("acme").sync, "in_step");
        });
    }
}

TEST(PendingRoles, ARefusedLoginIsNotOverruledByARestart) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& target = scenario.world().site(Side::target);
        begin_without(scenario, Side::target);
        send_as(scenario, kAdmin, {kRotation});
        target.execute(fmt::format("ALTER ROLE {} WITH LOGIN = false", kAdmin));
        regain(scenario, Side::target);
        scenario.deployment().kill(scenario.deployment().proxies().front());
        target.execute(fmt::format("ALTER ROLE {} WITH LOGIN = true", kAdmin));
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(45));
        EXPECT_FALSE(target.cluster().accepts_login(kReader, kNewPassword));

        send_as(scenario, kAdmin, {kRotation});
        Scenario::await("it is in step", Seconds(90), [&] { return scenario.migration("acme").sync == "in_step"; });
        EXPECT_TRUE(target.cluster().accepts_login(kReader, kNewPassword));
    });
}

TEST(PendingRoles, TheAdviceFitsEachChangeThatFailed) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        begin_without(scenario, Side::target);
        succeed(world, {"migration", "edit", "acme", "--purpose", "standby"});
        const std::string role = " billing WITH LOGIN = true AND PASSWORD = 'secret'";
        send_as(scenario, kAdmin, {"CREATE ROLE" + role, "GRANT app TO billing"});
        // The password stays, and its hash changes.
        world.site(Side::target).execute(fmt::format("ALTER ROLE {} WITH PASSWORD = '{}'", kAdmin, kFirstPassword));
        crash_and_restart(scenario);
        regain(scenario, Side::target);
        EXPECT_THAT(world.command({"status"}).output,
                    testing::AllOf(HasSubstr("as a superuser, with IF NOT EXISTS"),
                                   HasSubstr("settle that change first"), Not(HasSubstr("the target refused"))));
        send_as(scenario, kAdmin, {"CREATE ROLE IF NOT EXISTS" + role});
        Scenario::await("it is in step", Seconds(90), [&] { return scenario.migration("acme").sync == "in_step"; });
        EXPECT_TRUE(world.site(Side::target).cluster().accepts_login("billing", "secret"));
    });
}

TEST(PendingRoles, AGrantThatTheSecondClusterHasAlreadyIsNoError) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        scenario.world().site(Side::target).execute("GRANT app TO reader");
        send_as(scenario, kAdmin, {"GRANT app TO reader"});
        scenario.world().site(Side::target).execute("CREATE ROLE billing");
        EXPECT_THAT(outcome_for(scenario.world(), kAdmin, "CREATE ROLE billing"), HasSubstr("--adopt billing"));
    });
}

TEST(PendingRoles, AStatementOutlastsAStalledOrDyingNode) {
    // All nodes stall and one dies. In one of the runs, that is the statement's coordinator.
    for (std::size_t dying = 0; dying < 3; ++dying) {
        Scenario::play({"logins", "replicas"}, [dying](Scenario& scenario) {
            auto& world = scenario.world();
            auto& source = world.site(Side::source);
            succeed(world, {"roles", "copy"});
            Client admin(scenario.deployment().contact_points(), world.application.login_of(kAdmin));
            for (int i = 0; i < 10; ++i) ASSERT_TRUE(admin.execute({scenario.partition("acme").select()}));
            source.freeze_all();
            auto ends = std::async(std::launch::async, [&source, dying] {
                std::this_thread::sleep_for(kRequestTimeout + Seconds(1));
                source.kill(dying);
                source.start();
            });
            EXPECT_TRUE(admin.execute({"CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'"}));
            EXPECT_TRUE(world.site(Side::target).cluster().accepts_login("billing", "secret"));
            ends.get();
        });
    }
}

TEST(PendingRoles, ALaterDirectPasswordIsNotUndone) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        begin_without(scenario, Side::target);
        send_as(scenario, kAdmin, {kRotation});
        for (const auto side : routing::kSides)
            scenario.world().site(side).execute("ALTER ROLE reader WITH PASSWORD = 'third'");
        regain(scenario, Side::target);
        EXPECT_TRUE(scenario.world().site(Side::target).cluster().accepts_login(kReader, "third"));
    });
}

TEST(PendingRoles, AReturningSourceChecksNoLoginWithoutItsNewPassword) {
    for (const auto& features : {Words{"logins"}, Words{"logins", "fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            begin_without(scenario, Side::source);
            world.site(Side::target).execute("GRANT ALTER ON ROLE reader TO app");
            send_as(scenario, kWriter, {kRotation});
            world.application.logins.at(kReader).password = kNewPassword;
            regain(scenario, Side::source);
            const auto& source = world.site(Side::source).cluster();
            EXPECT_FALSE(source.accepts_login(kReader, kNewPassword)) << "the sender lacks the permission there";
            for (std::size_t proxy = 0; proxy < scenario.deployment().proxies().size(); ++proxy)
                EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select(), proxy), "ok");
            EXPECT_THAT(verdict_of_failover(scenario, Side::source), HasSubstr("unknown"));

            world.site(Side::source).execute("GRANT ALTER ON ROLE reader TO app");
            Scenario::await("it is in step", Seconds(90), [&] { return scenario.migration("acme").sync == "in_step"; });
            EXPECT_TRUE(source.accepts_login(kReader, kNewPassword));
        });
    }
}

}  // namespace
}  // namespace penumbra::sim::rounds
