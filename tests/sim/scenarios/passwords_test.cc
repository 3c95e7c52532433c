// No password starts to work through a switch or a failover.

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
using testing::Not;

/// What the next pass of the gates says about a failover of acme.
std::string next_failover_report(Scenario& scenario) {
    std::this_thread::sleep_for(Seconds(25));
    return scenario.world().command({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}).output;
}

bool admits(Scenario& scenario, const Login& login) {
    return Client(scenario.deployment().contact_points(), &login).execute({"USE shop"}).has_value();
}

void forget_logins(Scenario& scenario) {
    scenario.deployment().kill(scenario.deployment().proxies().front());
    scenario.deployment().start_all();
}

void play_with_standby(const std::function<void(Scenario&, World&)>& story) {
    Scenario::play({"logins"}, [&story](Scenario& scenario) {
        succeed(scenario.world(), {"roles", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        story(scenario, scenario.world());
    });
}

TEST(Passwords, OneThatOnlyTheSourceHasChangedClosesTheGateUntilItIsCopied) {
    for (const std::string user : {"cassandra", "reader"}) {
        play_with_standby([&user](Scenario& scenario, World& world) {
            EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
            world.site(Side::source).execute("ALTER ROLE " + user + " WITH PASSWORD = 'long-and-secret'");
            EXPECT_THAT(next_failover_report(scenario),
                        AllOf(HasSubstr("unknown"), HasSubstr(user + " may have another password on the target")));
            succeed(world, {"roles", "copy"});
            EXPECT_TRUE(world.site(Side::target).cluster().accepts_login(user, "long-and-secret"));
            EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
        });
    }
}

TEST(Passwords, TheFactoryPasswordIsReplacedOnlyOnATargetThatNobodyElseUses) {
    for (const bool is_shared : {false, true}) {
        Scenario::play({"logins"}, [is_shared](Scenario& scenario) {
            auto& world = scenario.world();
            world.site(Side::source).execute("ALTER ROLE cassandra WITH PASSWORD = 'long-and-secret'");
            if (is_shared) world.site(Side::target).execute("CREATE ROLE payroll WITH LOGIN = true AND PASSWORD = 'x'");
            succeed(world, {"roles", "copy"});
            scenario.begin("acme", Phase::shadow_sync);
            EXPECT_EQ(world.site(Side::target).cluster().accepts_login("cassandra", "cassandra"), is_shared);
            EXPECT_EQ(next_failover_report(scenario).contains("cassandra may have another password"), is_shared);
        });
    }
}

TEST(Passwords, ALoginThatOnlyTheTargetHasClosesTheGate) {
    play_with_standby([](Scenario& scenario, World& world) {
        world.site(Side::target).execute("CREATE ROLE payroll WITH LOGIN = true AND PASSWORD = 'theirs'");
        EXPECT_THAT(next_failover_report(scenario),
                    AllOf(HasSubstr("unknown"), HasSubstr("payroll can log in only on the target")));
        world.site(Side::target).execute("ALTER ROLE payroll WITH LOGIN = false");
        EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
    });
}

TEST(Passwords, OneThatWasSetThroughTheProxyStaysProvenAfterACrash) {
    for (const bool is_pending : {false, true}) {
        play_with_standby([is_pending](Scenario& scenario, World& world) {
            if (is_pending) scenario.set_links(Side::target, network::cut);
            std::this_thread::sleep_for(Seconds(10));
            for (const auto* statement : {"ALTER ROLE reader WITH PASSWORD = 'second'",
                                          "ALTER ROLE cassandra WITH PASSWORD = 'long-and-secret'",
                                          "CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'",
                                          "CREATE ROLE IF NOT EXISTS audit WITH LOGIN = true AND PASSWORD = 'secret'"})
                EXPECT_EQ(outcome_for(world, kAdmin, statement), "ok");
            scenario.set_links(Side::target, network::open);
            if (is_pending) std::this_thread::sleep_for(Seconds(45));
            forget_logins(scenario);
            EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
        });
    }
}

TEST(Passwords, ACreateThatFindsItsRoleOnTheSourceProvesNothing) {
    play_with_standby([](Scenario& scenario, World& world) {
        world.site(Side::source).execute("CREATE ROLE billing WITH LOGIN = true AND PASSWORD = 'secret'");
        EXPECT_EQ(outcome_for(world, kAdmin, "CREATE ROLE IF NOT EXISTS billing WITH LOGIN = true AND PASSWORD = 'x'"),
                  "ok");
        EXPECT_THAT(next_failover_report(scenario), HasSubstr("billing may have another password"));
    });
}

TEST(Passwords, ALoginProvesTwoHashesAlsoForTheNextProcess) {
    play_with_standby([](Scenario& scenario, World& world) {
        for (const auto side : routing::kSides) world.site(side).execute("ALTER ROLE reader WITH PASSWORD = 'second'");
        EXPECT_THAT(next_failover_report(scenario), HasSubstr("reader may have another password"));
        EXPECT_TRUE(admits(scenario, {kReader, "second"}));
        EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
        forget_logins(scenario);
        EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
    });
}

TEST(Passwords, ARotationJustBeforeTheLossLeavesTheFailoverSafe) {
    play_with_standby([](Scenario& scenario, World& world) {
        std::this_thread::sleep_for(Seconds(25));
        EXPECT_EQ(outcome_for(world, kAdmin, "ALTER ROLE reader WITH PASSWORD = 'second'"), "ok");
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(world.command({"failover", "acme", "--to", "target"}).output, HasSubstr("1 safe"));
    });
}

TEST(Passwords, RolesThatCannotBeReadCloseTheGate) {
    play_with_standby([](Scenario& scenario, World& world) {
        auto& target = world.site(Side::target);
        for (const auto& keyspace : kKeyspaces)
            target.execute(fmt::format("GRANT ALL PERMISSIONS ON KEYSPACE {} TO {}", keyspace, kOwnUser));
        target.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        EXPECT_THAT(next_failover_report(scenario), HasSubstr("cannot read the roles of the target"));
    });
}

TEST(Passwords, PenumbrasOwnPasswordOnTheTargetLetsNoClientIn) {
    for (const bool differs : {false, true}) {
        play_with_standby([differs](Scenario& scenario, World& world) {
            const Login own{kOwnUser, differs ? "second" : kFirstPassword};
            world.site(Side::target).execute("ALTER ROLE " + kOwnUser + " WITH PASSWORD = '" + own.password + "'");
            scenario.deployment().set_password(Side::target, own.password);
            succeed(world, {"roles", "copy"});
            EXPECT_THAT(next_failover_report(scenario), Not(HasSubstr("users_ready")));
            scenario.set_links(Side::source, network::cut);
            std::this_thread::sleep_for(Seconds(10));
            succeed(world, {"failover", "acme", "--to", "target"});
            EXPECT_TRUE(admits(scenario, {kReader, kFirstPassword}));
            EXPECT_EQ(admits(scenario, own), !differs);
        });
    }
}

TEST(Passwords, ACopyBringsNoneBackThatAPrimaryHasReplaced) {
    play_with_standby([](Scenario& scenario, World& world) {
        succeed(world, {"run", "acme"});
        world.site(Side::target).execute("ALTER ROLE reader WITH PASSWORD = 'second'");
        EXPECT_THAT(world.command({"roles", "copy"}).output, HasSubstr("may have a newer password on the target"));
        succeed(world, {"roles", "copy", "--to", "source"});
        for (const auto side : routing::kSides)
            EXPECT_TRUE(world.site(side).cluster().accepts_login(kReader, "second"));
        scenario.change_primary("acme");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
