// Clients reach a cluster without Penumbra.

#include <fstream>
#include <memory>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr auto kBlockAccount = "UPDATE shop.accounts SET blocked = 1 WHERE tenant_id = 'acme' AND id = 0";

/// The standby of acme, with the table shop.accounts and the default settings. Requires the feature live_config.
class Accounts {
  public:
    explicit Accounts(Scenario& scenario, const std::string& purpose = "standby") : scenario_(scenario) {
        create("accounts", 10);
        expect_clients("");
        succeed(world_, {"migration", "create", "acme", "--tenant", "acme", "--purpose", purpose});
    }

    void create(std::string_view table, int rows) {
        for (const auto side : routing::kSides) {
            world_.site(side).execute(fmt::format(
                "CREATE TABLE shop.{} (tenant_id text, id int, blocked int, PRIMARY KEY (tenant_id, id))", table));
        }
        for (int id = 0; id < rows; ++id) {
            world_.site(Side::source)
                .execute(fmt::format("INSERT INTO shop.{} (tenant_id, id, blocked) VALUES ('acme', {}, 0)", table, id));
        }
    }
    /// Returns when the proxies have read the file.
    static void expect_clients(std::string_view patterns, std::string_view more = "") {
        std::ofstream(Host::current().directory() / "live-config.yaml")
            << fmt::format("expected-clients: [{}]\nverify.standby-rows-per-second: 100\n{}", patterns, more);
        std::this_thread::sleep_for(Seconds(3));
    }
    void prove() {
        succeed(world_, {"run", "acme", "--until", "shadow_sync"});
        await_verdict("safe");
    }
    /// A client of the cluster's last node. It has sent the statement, and Penumbra has had the time to see it.
    std::unique_ptr<Client> connect(Side side, const std::string& statement = "SELECT * FROM shop.accounts") {
        auto client = std::make_unique<Client>(std::vector{world_.site(side).responsive_nodes().back()});
        EXPECT_TRUE(client->execute({statement}));
        std::this_thread::sleep_for(Seconds(3));
        return client;
    }
    std::string verdict() {
        const auto result =
            world_.deployment.run({"failover", "acme", "--to", "target", "--dry-run", "-o", "json"}, Seconds(40));
        const auto report = boost::json::parse(result.output);
        const auto& item = cli::list(report, "migrations").at(0);
        return cli::text(item, "verdict") + ": " + cli::text(item, "detail");
    }
    void await_verdict(const std::string& start) {
        Scenario::await("the verdict " + start, Seconds(30), [&] { return verdict().starts_with(start); });
    }
    /// Empty if the command has succeeded.
    std::string refusal_of(const Words& words) {
        const auto result = world_.command(words);
        return result.succeeded() ? "" : result.errors;
    }
    std::string refusal_of_switch() { return refusal_of({"switch", "acme", "--to", "target_primary"}); }
    std::string blocked_on(Side side) {
        const auto rows =
            world_.site(side).cluster().read("SELECT blocked FROM shop.accounts WHERE tenant_id = 'acme' AND id = 0");
        return rows.value().print();
    }
    std::string sync() { return scenario_.migration("acme").sync; }
    std::uint64_t last_job() { return JobView::last_id(world_.deployment).value(); }
    double rows_compared() {
        return scenario_.metric(R"(penumbra_background_idle_rows_read_total{cluster="source"})").value();
    }

  private:
    Scenario& scenario_;
    World& world_ = scenario_.world();
};

TEST(Bypass, AClientOfThePrimaryStopsASwitchUntilPenumbraHasBroughtItsWriteToTheShadow) {
    Scenario::play({"live_config", "replicas"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        auto client = accounts.connect(Side::source, kBlockAccount);
        EXPECT_THAT(accounts.verdict(), AllOf(StartsWith("unknown"), HasSubstr("bypass Penumbra on the source")));
        EXPECT_THAT(accounts.refusal_of_switch(), AllOf(HasSubstr("other_clients"), HasSubstr("expected-clients")));
        client.reset();
        accounts.await_verdict("safe");
        EXPECT_EQ(accounts.blocked_on(Side::target), "(1)");
        EXPECT_EQ(accounts.refusal_of_switch(), "");

        client = accounts.connect(Side::source);
        EXPECT_THAT(accounts.refusal_of({"reverse", "acme"}), HasSubstr("other_clients"));
        succeed(scenario.world(), {"migration", "edit", "acme", "--purpose", "move"});
        EXPECT_THAT(accounts.refusal_of({"complete", "acme"}), HasSubstr("other_clients"));
    });
}

TEST(Bypass, RowsThatAClientDeletedOnThePrimaryStayOnTheShadowUntilTheOperatorRepairs) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        std::this_thread::sleep_for(Seconds(10));
        accounts.prove();
        accounts.connect(Side::source, "DELETE FROM shop.accounts WHERE tenant_id = 'acme'").reset();
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(accounts.blocked_on(Side::target), "(0)");
        EXPECT_THAT(accounts.verdict(), StartsWith("unknown"));
    });
}

TEST(Bypass, TheWriteOfAClientOfTheShadowOutlastsTheRepairAfterACrash) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        auto client = accounts.connect(Side::target, kBlockAccount);
        scenario.world().site(Side::target).kill_all();
        client.reset();
        scenario.deployment().kill(scenario.deployment().proxies().front());
        scenario.world().site(Side::target).start();
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(90));
        EXPECT_EQ(accounts.blocked_on(Side::target), "(1)");
        EXPECT_EQ(accounts.blocked_on(Side::source), "(0)");
        EXPECT_THAT(accounts.verdict(), StartsWith("unknown"));
    });
}

TEST(Bypass, ListingAClientEndsTheDoubtAtOnceAlsoAfterItHasLeft) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.create("ledger", 200);
        accounts.prove();
        const auto before = accounts.last_job();
        auto client = accounts.connect(Side::target);
        Accounts::expect_clients("nobody");
        EXPECT_THAT(accounts.verdict(), StartsWith("unknown"));
        Accounts::expect_clients("anonymous@*");
        EXPECT_THAT(accounts.verdict(), StartsWith("safe"));
        EXPECT_EQ(accounts.last_job(), before);
        EXPECT_THAT(scenario.world().command({"audit"}).output, HasSubstr("expected-clients"));

        constexpr auto kSlowVerify = "background.rows-per-second: 2\n";
        Accounts::expect_clients("", kSlowVerify);
        client.reset();
        Scenario::await("the verify", Seconds(10), [&] { return scenario.migration("acme").has_job; });
        EXPECT_EQ(accounts.sync(), "unknown");
        Accounts::expect_clients("anonymous", kSlowVerify);
        EXPECT_EQ(accounts.sync(), "in_step");
        EXPECT_EQ(accounts.refusal_of_switch(), "");
    });
}

TEST(Bypass, TheDoubtOutlastsThePrimaryAndARestart) {
    Scenario::play({"live_config", "automatic_failover"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        const auto client = accounts.connect(Side::source, kBlockAccount);
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(20));
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        scenario.deployment().start_all();
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::shadow_sync);
        EXPECT_THAT(accounts.verdict(), AllOf(StartsWith("unknown"), HasSubstr("bypass Penumbra on the source")));
    });
}

TEST(Bypass, AFleetKnowsItsOwnConnectionsAndANewLeaderKnowsTheClient) {
    Scenario::play({"live_config", "fleet"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        const auto client = accounts.connect(Side::source);
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(15));
        auto& former = scenario.leader();
        scenario.avoid(former);
        EXPECT_TRUE(scenario.deployment().stop(former));
        std::this_thread::sleep_for(Seconds(30));
        scenario.leader();
        EXPECT_THAT(accounts.verdict(), AllOf(StartsWith("unknown"), HasSubstr("bypass Penumbra on the source")));
    });
}

TEST(Bypass, AFailoverSeesAClientThatHasJustConnected) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        Client client(scenario.world().site(Side::source).responsive_nodes());
        ASSERT_TRUE(client.execute({kBlockAccount}));
        const auto result = scenario.world().command({"failover", "acme", "--to", "target"});
        EXPECT_FALSE(result.succeeded());
        EXPECT_THAT(result.output, HasSubstr("other_clients"));
    });
}

TEST(Bypass, ALostNodeOrPrimaryIsNoBypass) {
    Scenario::play({"live_config", "replicas"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        scenario.world().site(Side::target).freeze(2);
        std::this_thread::sleep_for(Seconds(45));
        EXPECT_THAT(accounts.verdict(), StartsWith("safe"));
        scenario.world().site(Side::target).start();
        scenario.world().site(Side::source).freeze(2);
        std::this_thread::sleep_for(Seconds(45));
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(90));
        EXPECT_THAT(accounts.verdict(), StartsWith("safe"));
    });
}

TEST(Bypass, AProxyOfAnotherStateIsSuchAClientUntilItsHostIsLost) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.prove();
        scenario.deployment().start(scenario.deployment().second());
        std::this_thread::sleep_for(Seconds(25));
        EXPECT_THAT(accounts.verdict(), AllOf(StartsWith("unknown"), HasSubstr("(Penumbra)")));
        // The nodes go on listing its connections.
        scenario.deployment().second().host.lose_disk();
        accounts.await_verdict("safe");
    });
}

TEST(Bypass, AClusterThatHidesItsClientsRequiresTheOperatorsWord) {
    Scenario::play({"live_config", "logins"}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source);
        Accounts accounts(scenario);
        succeed(scenario.world(), {"roles", "copy"});
        accounts.prove();
        for (const auto* right : {"SELECT", "MODIFY"}) {
            for (const auto* keyspace : {"shop", "ref", "system_auth", "penumbra"})
                source.try_execute(fmt::format("GRANT {} ON KEYSPACE {} TO penumbra", right, keyspace));
        }
        source.execute("ALTER ROLE penumbra WITH SUPERUSER = false");
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_THAT(accounts.verdict(), ::testing::Not(HasSubstr("other_clients"))) << "a short refusal is no client";
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(accounts.verdict(), AllOf(StartsWith("unknown"), HasSubstr("unknown@source")));
        Accounts::expect_clients("unknown@target");
        EXPECT_THAT(accounts.verdict(), HasSubstr("unknown@source"));
        Accounts::expect_clients("unknown@source");
        EXPECT_THAT(accounts.verdict(), ::testing::Not(HasSubstr("other_clients")));
    });
}

TEST(Bypass, AStandbyFindsAnUnseenWriteInASmallTableBesideALargeOneWithinItsBudget) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario);
        accounts.create("ledger", 700);
        accounts.prove();
        Accounts::expect_clients("", "background.idle-rows-per-second: 4\n");
        std::this_thread::sleep_for(Seconds(90));
        const auto before = accounts.rows_compared();
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(accounts.rows_compared() - before, AllOf(::testing::Gt(30), ::testing::Le(135)));
        EXPECT_EQ(accounts.sync(), "in_step");

        scenario.world().site(Side::source).execute(kBlockAccount);
        Scenario::await("the difference", Seconds(60), [&] { return accounts.sync() == "unknown"; });
    });
}

TEST(Bypass, AMoveIsNotComparedContinuously) {
    Scenario::play({"live_config"}, [](Scenario& scenario) {
        Accounts accounts(scenario, "move");
        accounts.prove();
        scenario.world().site(Side::source).execute(kBlockAccount);
        std::this_thread::sleep_for(Seconds(120));
        EXPECT_EQ(accounts.sync(), "in_step");
        succeed(scenario.world(), {"migration", "edit", "acme", "--purpose", "standby"});
        Scenario::await("the difference", Seconds(60), [&] { return accounts.sync() == "unknown"; });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
