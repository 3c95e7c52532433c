// A cluster goes from Cassandra 4.1 to 5.0, one node after the other, under a standby.

#include <string>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/scenarios/scenario.h"
#include "sim/scenarios/users.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

/// acme has a row of shop.badges whose elements were written in every way that hides their times.
class RollingUpgrade {
  public:
    RollingUpgrade(Scenario& scenario, Side upgraded) : scenario_(scenario), side_(upgraded) {
        for (const auto side : routing::kSides)
            site(side).execute(
                "CREATE TABLE shop.badges (tenant_id text PRIMARY KEY, s set<int>, m map<int, int>, l list<int>)");
        site(Side::source).execute(change("s = s + {1}", "USING TIMESTAMP 1500000000000000"));
        site(Side::source).execute(change("s = s + {2}, m[1] = 1, l = l + [1]"));
    }

    static std::string change(const std::string& assignments, const std::string& options = {}) {
        return fmt::format("UPDATE shop.badges {} SET {} WHERE tenant_id = 'acme'", options, assignments);
    }

    Site& site(Side side) { return scenario_.world().site(side); }

    void begin_standby() {
        succeed(scenario_.world(), {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
        succeed(scenario_.world(), {"run", "acme"});
    }

    /// Restarts the node with that release, and waits as the manual asks.
    void install(std::size_t node, Release release) {
        site(side_).kill(node);
        site(side_).cluster().set_release(node, release);
        std::this_thread::sleep_for(Seconds(5));
        site(side_).start();
        std::this_thread::sleep_for(Seconds(30));
    }

    void install_everywhere() {
        for (const auto node : site(side_).members()) {
            SCOPED_TRACE(node);
            EXPECT_EQ(outcome_for(scenario_.world(), kWriter, change(fmt::format("m[{}] = 2", node)) + " IF EXISTS"),
                      "ok");
            install(node, Release::v5_0);
            expect_ready();
        }
    }

    void expect_ready() {
        const auto* const to = scenario_.migration("acme").phase == Phase::target_primary ? "source" : "target";
        const auto plan = scenario_.world().command({"failover", "acme", "--to", to, "--dry-run", "-o", "json"}).output;
        const auto parsed = boost::json::parse(plan);
        EXPECT_EQ(cli::text(cli::list(parsed, "migrations").at(0), "verdict"), "safe") << plan;
        EXPECT_EQ(findings(), "");
    }

    /// The report of a verify that fails.
    std::string findings() {
        const auto verify = scenario_.world().command({"verify", "acme"});
        return verify.succeeded() ? "" : verify.output + verify.errors;
    }

  private:
    Scenario& scenario_;
    Side side_;
};

TEST(Upgrade, TheStandbyStaysReadyWhicheverClusterIsUpgradedInWhicheverRole) {
    for (const auto side : routing::kSides) {
        for (const bool is_switched : {false, true}) {
            SCOPED_TRACE(fmt::format("the {}, switched: {}", routing::to_string(side), is_switched));
            Words features{"replicas"};
            if (side == Side::target) features.emplace_back("from_5_0");
            Scenario::play(features, [=](Scenario& scenario) {
                RollingUpgrade upgrade(scenario, side);
                scenario.write("acme");
                upgrade.begin_standby();
                scenario.write("acme");
                if (is_switched) scenario.change_primary("acme");
                upgrade.install_everywhere();
                scenario.write("acme");
                scenario.change_primary("acme");
                upgrade.expect_ready();
                scenario.expect_nothing_lost("acme");
            });
        }
    }
}

TEST(Upgrade, ANodeIsRolledBackAndTheProxyRestarts) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        RollingUpgrade upgrade(scenario, Side::source);
        upgrade.begin_standby();
        upgrade.install_everywhere();
        upgrade.install(1, Release::v4_1);
        upgrade.expect_ready();
        EXPECT_EQ(outcome_for(scenario.world(), kWriter, RollingUpgrade::change("s = s + {3}") + " IF EXISTS"), "ok");
        EXPECT_EQ(upgrade.findings(), "");

        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        upgrade.install(1, Release::v5_0);
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(60));
        upgrade.expect_ready();
    });
}

TEST(Upgrade, AVerifyFindsWhatNoGuessExplains) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        RollingUpgrade upgrade(scenario, Side::source);
        upgrade.begin_standby();
        upgrade.install_everywhere();
        upgrade.site(Side::source).execute(RollingUpgrade::change("s = s + {2}"));
        EXPECT_THAT(upgrade.findings(), HasSubstr("write_time"));
        upgrade.site(Side::target).execute(RollingUpgrade::change("s = s + {1}", "USING TTL 3600"));
        EXPECT_THAT(upgrade.findings(), HasSubstr("expiry"));
    });
}

TEST(Upgrade, TheTtlThatARuleHasGivenIsNoDifference) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        RollingUpgrade upgrade(scenario, Side::source);
        upgrade.site(Side::source).execute(RollingUpgrade::change("s = {1}, m = {1: 1}, l = [1]", "USING TTL 3600"));
        auto& deployment = scenario.deployment();
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        deployment.launch(deployment.proxies().front(), {"--collection-ttl", "shop.badges=2h"});
        std::this_thread::sleep_for(Seconds(4));
        upgrade.begin_standby();
        upgrade.install_everywhere();
    });
}

TEST(Upgrade, GrantsFromBeforeItSuffice) {
    Scenario::play({"replicas", "logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        RollingUpgrade upgrade(scenario, Side::source);
        succeed(world, {"roles", "copy"});
        // Only the target's ALL includes UNMASK.
        for (const auto side : routing::kSides) upgrade.site(side).execute("GRANT ALL ON KEYSPACE shop TO " + kWriter);
        upgrade.begin_standby();

        auto& source = upgrade.site(Side::source);
        for (const auto& keyspace : kKeyspaces)
            source.execute(fmt::format("GRANT ALL ON KEYSPACE {} TO {}", keyspace, kOwnUser));
        for (const auto* grant : {"ALL ON KEYSPACE penumbra", "DESCRIBE ON ALL ROLES", "SELECT ON KEYSPACE system",
                                  "SELECT ON KEYSPACE system_views", "SELECT ON TABLE system_auth.roles",
                                  "SELECT ON TABLE system_auth.network_permissions"})
            source.execute(fmt::format("GRANT {} TO {}", grant, kOwnUser));
        source.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        upgrade.install_everywhere();
        EXPECT_EQ(outcome_for(world, kReader, scenario.partition("acme").select()), "ok");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
