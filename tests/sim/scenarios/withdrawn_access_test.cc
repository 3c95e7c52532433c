// A password or a role that was withdrawn lets nobody in.

#include <filesystem>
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
using testing::Each;
using testing::HasSubstr;

/// What a new connection of the user gets for a read of acme, on each proxy.
Words reads_of(Scenario& scenario, const std::string& user) {
    Words outcomes;
    for (std::size_t proxy = 0; proxy < scenario.deployment().proxies().size(); ++proxy)
        outcomes.push_back(outcome_for(scenario.world(), user, scenario.partition("acme").select(), proxy));
    return outcomes;
}

/// Only the source checks passwords, so the proxies cache the logins for its outage.
void begin_with_cached_logins(Scenario& scenario) {
    scenario.world().site(Side::source).execute("GRANT MODIFY ON ALL KEYSPACES TO " + kReader);
    scenario.begin("acme", Phase::target_primary);
    for (const auto& user : {kReader, kWriter}) EXPECT_THAT(reads_of(scenario, user), Each("ok"));
}

void lose_source(Scenario& scenario) {
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(10));
}

void stop_proxies(Scenario& scenario) {
    for (auto& proxy : scenario.deployment().proxies()) EXPECT_TRUE(scenario.deployment().stop(proxy));
}

void expect_only_the_writer_logs_in(Scenario& scenario) {
    Scenario::await("the writer reads", Seconds(60),
                    [&] { return testing::Value(reads_of(scenario, kWriter), Each("ok")); });
    EXPECT_THAT(reads_of(scenario, kReader), Each(HasSubstr("bad_credentials")));
}

TEST(WithdrawnAccess, ARoleThatIsDroppedThroughTheProxyIsForgottenAtOnce) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        begin_with_cached_logins(scenario);
        EXPECT_EQ(outcome_for(scenario.world(), kAdmin, "DROP ROLE " + kReader), "ok");
        lose_source(scenario);
        expect_only_the_writer_logs_in(scenario);
    });
}

TEST(WithdrawnAccess, EveryProxyNoticesAChangeOnTheCluster) {
    for (const auto* const change :
         {"DROP ROLE reader", "ALTER ROLE reader WITH LOGIN = false", "ALTER ROLE reader WITH PASSWORD = 'other'"}) {
        Scenario::play({"logins", "open_target", "fleet"}, [change](Scenario& scenario) {
            begin_with_cached_logins(scenario);
            std::this_thread::sleep_for(Seconds(20));
            scenario.world().site(Side::source).execute(change);
            std::this_thread::sleep_for(Seconds(6));
            lose_source(scenario);
            expect_only_the_writer_logs_in(scenario);
            stop_proxies(scenario);
            scenario.deployment().start_all();
            expect_only_the_writer_logs_in(scenario);
        });
    }
}

TEST(WithdrawnAccess, ALoginThatOnlyTheServersCacheAcceptsIsNotCached) {
    for (const auto* const change : {"DROP ROLE reader", "ALTER ROLE reader WITH PASSWORD = 'other'"}) {
        for (const auto pause : {Seconds(0), Seconds(60)}) {
            Scenario::play({"logins", "open_target"}, [change, pause](Scenario& scenario) {
                begin_with_cached_logins(scenario);
                scenario.world().site(Side::source).cluster().begin_login_cache();
                EXPECT_EQ(outcome_for(scenario.world(), kAdmin, change), "ok");
                EXPECT_THAT(reads_of(scenario, kReader), Each("ok")) << "the source still accepts it";
                std::this_thread::sleep_for(pause);
                lose_source(scenario);
                expect_only_the_writer_logs_in(scenario);
            });
        }
    }
}

TEST(WithdrawnAccess, AnOldPasswordIsNotCachedWhereItIsSeenFirstAfterTheChange) {
    Scenario::play({"logins", "open_target", "fleet"}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source);
        source.execute("GRANT MODIFY ON ALL KEYSPACES TO " + kReader);
        scenario.begin("acme", Phase::target_primary);
        source.cluster().begin_login_cache();
        source.execute("ALTER ROLE reader WITH PASSWORD = 'other'");
        for (const auto& user : {kWriter, kReader}) EXPECT_THAT(reads_of(scenario, user), Each("ok"));
        std::this_thread::sleep_for(Seconds(30));
        lose_source(scenario);
        expect_only_the_writer_logs_in(scenario);
    });
}

TEST(WithdrawnAccess, WithoutTheRolesAPasswordThatWasChangedThroughTheProxyIsNotCachedAgain) {
    for (const bool is_set_again : {false, true}) {
        Scenario::play({"logins", "open_target"}, [is_set_again](Scenario& scenario) {
            auto& source = scenario.world().site(Side::source);
            source.execute("GRANT MODIFY ON ALL KEYSPACES TO " + kReader);
            scenario.begin("acme", Phase::target_primary);
            for (const auto& keyspace : kKeyspaces)
                source.execute(fmt::format("GRANT ALL PERMISSIONS ON KEYSPACE {} TO {}", keyspace, kOwnUser));
            source.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
            for (const auto& user : {kWriter, kReader}) EXPECT_THAT(reads_of(scenario, user), Each("ok"));
            source.cluster().begin_login_cache();
            EXPECT_EQ(outcome_for(scenario.world(), kAdmin, "ALTER ROLE reader WITH PASSWORD = 'other'"), "ok");
            EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));
            if (is_set_again) {
                source.cluster().end_login_cache();
                std::this_thread::sleep_for(Seconds(6));
                source.execute(fmt::format("ALTER ROLE reader WITH PASSWORD = '{}'", kFirstPassword));
                EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));
            }
            std::this_thread::sleep_for(Seconds(20));
            lose_source(scenario);
            EXPECT_THAT(reads_of(scenario, kWriter), Each("ok"));
            EXPECT_THAT(reads_of(scenario, kReader), Each(HasSubstr(is_set_again ? "ok" : "bad_credentials")));
        });
    }
}

TEST(WithdrawnAccess, CidrRulesThatCannotBeReadLetNobodyIn) {
    Scenario::play({"logins", "open_target", "from_5_0"}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source);
        const auto* const grant = "GRANT SELECT ON TABLE system_auth.cidr_permissions TO penumbra";
        source.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        std::this_thread::sleep_for(Seconds(6));
        EXPECT_THAT(reads_of(scenario, kReader), Each(HasSubstr(grant)));
        for (const auto* const verb : {"status", "check"})
            EXPECT_THAT(scenario.deployment().run({verb}, Seconds(60)).output,
                        HasSubstr("system_auth.cidr_permissions"))
                << verb;

        source.execute(grant);
        std::this_thread::sleep_for(Seconds(6));
        EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));

        source.execute("GRANT SELECT ON TABLE system_views.settings TO penumbra");
        source.execute("REVOKE SELECT ON TABLE system_auth.cidr_permissions FROM penumbra");
        std::this_thread::sleep_for(Seconds(6));
        EXPECT_THAT(reads_of(scenario, kReader), Each("ok")) << "the settings show that it enforces no rules";
    });
}

TEST(WithdrawnAccess, AFailedReadOfCidrRulesLocksNobodyOutOfAClusterThatEnforcesNone) {
    Scenario::play({"logins", "open_target", "from_5_0"}, [](Scenario& scenario) {
        stop_proxies(scenario);
        const auto& proxy = scenario.deployment().proxies().front();
        ASSERT_GT(std::filesystem::remove_all(Deployment::directory_of(proxy) + "/logins"), 0U);
        scenario.world().site(Side::source).cluster().refuse_statements_with("system_auth.cidr_permissions");
        scenario.deployment().start_all();
        EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));
    });
}

TEST(WithdrawnAccess, AnOutageAndARestartChangeNothingAboutCidrRules) {
    for (const bool is_denied : {false, true}) {
        Scenario::play({"logins", "open_target", "from_5_0"}, [is_denied](Scenario& scenario) {
            begin_with_cached_logins(scenario);
            if (is_denied) scenario.world().site(Side::source).execute("ALTER ROLE penumbra WITH SUPERUSER = false");
            std::this_thread::sleep_for(Seconds(6));
            lose_source(scenario);
            const auto* const outcome = is_denied ? "cannot read the CIDR rules" : "ok";
            EXPECT_THAT(reads_of(scenario, kWriter), Each(HasSubstr(outcome)));
            stop_proxies(scenario);
            scenario.deployment().start_all();
            Scenario::await(outcome, Seconds(60),
                            [&] { return testing::Value(reads_of(scenario, kWriter), Each(HasSubstr(outcome))); });
        });
    }
}

TEST(WithdrawnAccess, TheClientsOfADroppedRoleLoseATargetWithoutPasswords) {
    for (const bool is_direct : {false, true}) {
        Scenario::play({"logins", "open_target"}, [is_direct](Scenario& scenario) {
            auto& world = scenario.world();
            begin_with_cached_logins(scenario);
            const Request read{scenario.partition("acme").select()};
            Client reader(scenario.deployment().contact_points(), world.application.login_of(kReader));
            EXPECT_TRUE(reader.execute(read));
            EXPECT_EQ(outcome_for(world, kAdmin, "ALTER ROLE reader WITH PASSWORD = 'other'"), "ok");
            std::this_thread::sleep_for(Seconds(12));
            EXPECT_TRUE(reader.execute(read)) << "a new password ends no connection";

            if (is_direct) world.site(Side::source).execute("DROP ROLE reader");
            if (!is_direct) outcome_for(world, kAdmin, "DROP ROLE reader");
            std::this_thread::sleep_for(is_direct ? Millis(5500) : Millis(100));
            EXPECT_FALSE(reader.execute(read));
        });
    }
}

TEST(WithdrawnAccess, AForbiddenDropWithoutAVerdictLocksNobodyOut) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        begin_with_cached_logins(scenario);
        Client reader(scenario.deployment().contact_points(), scenario.world().application.login_of(kReader));
        EXPECT_TRUE(reader.execute({"LIST ROLES OF " + kReader}));
        scenario.set_links(Side::source, network::blackhole);
        EXPECT_FALSE(reader.execute({"DROP ROLE " + kWriter}));
        lose_source(scenario);
        EXPECT_THAT(reads_of(scenario, kWriter), Each("ok"));
    });
}

TEST(WithdrawnAccess, AProxyThatWasStoppedTrustsNoCachedLogin) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        begin_with_cached_logins(scenario);
        stop_proxies(scenario);
        scenario.world().site(Side::source).execute("DROP ROLE " + kReader);
        lose_source(scenario);
        scenario.deployment().start_all();
        EXPECT_THAT(reads_of(scenario, kReader), Each(HasSubstr("bad_credentials")));
    });
}

TEST(WithdrawnAccess, AProxyThatCrashedKeepsItsCachedLogins) {
    Scenario::play({"logins", "open_target"}, [](Scenario& scenario) {
        begin_with_cached_logins(scenario);
        std::this_thread::sleep_for(Seconds(20));
        scenario.deployment().kill(scenario.deployment().proxies().front());
        lose_source(scenario);
        scenario.deployment().start_all();
        EXPECT_THAT(reads_of(scenario, kWriter), Each("ok"));
    });
}

TEST(WithdrawnAccess, ANewClientDoesNotGetTheConnectionsOfAnEarlierOne) {
    for (const auto& features : {Words{"logins"}, Words{"logins", "fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            succeed(world, {"roles", "copy"});
            scenario.begin("acme", Phase::target_primary);
            const Request read{scenario.partition("acme").select()};
            Client earlier(scenario.deployment().contact_points(), world.application.login_of(kReader));
            EXPECT_TRUE(earlier.execute(read));
            for (int shard = 0; shard < 4; ++shard) EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));

            world.site(Side::target).execute("ALTER ROLE " + kReader + " WITH PASSWORD = 'withdrawn'");
            std::this_thread::sleep_for(Seconds(3));
            EXPECT_THAT(reads_of(scenario, kReader), Each(HasSubstr("bad_credentials")));
            EXPECT_TRUE(earlier.execute(read)) << "a direct connection would stay open too";

            world.site(Side::target)
                .execute(fmt::format("ALTER ROLE {} WITH PASSWORD = '{}'", kReader, kFirstPassword));
            std::this_thread::sleep_for(Seconds(10));
            EXPECT_THAT(reads_of(scenario, kReader), Each("ok"));
        });
    }
}

TEST(WithdrawnAccess, ARefusalCountsThatComesAfterTheClientsLogin) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"roles", "copy"});
        scenario.begin("acme", Phase::target_primary);
        world.site(Side::target).cluster().set_login_time(Seconds(2));
        const auto expect_reads = [&](const auto& outcome) {
            for (int client = 0; client < 8; ++client) EXPECT_THAT(reads_of(scenario, kReader), Each(outcome));
        };
        expect_reads("ok");

        world.site(Side::target).execute("ALTER ROLE " + kReader + " WITH PASSWORD = 'withdrawn'");
        // These clients may come before the target's first verdict.
        for (int client = 0; client < 8; ++client) {
            reads_of(scenario, kReader);
            std::this_thread::sleep_for(Seconds(1));
        }
        expect_reads(HasSubstr("bad_credentials"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
