// One cluster is far from the proxy. Each story runs for both clusters, at several distances.

#include <future>
#include <thread>
#include <tuple>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

class Distance : public testing::TestWithParam<std::tuple<Side, int>> {
  protected:
    static Side far_side() { return std::get<Side>(GetParam()); }
    static Millis round_trip() { return Millis(std::get<int>(GetParam())); }

    static void play(const std::function<void(Scenario&)>& story) {
        Scenario::play({}, [&story](Scenario& scenario) {
            scenario.world().set_distance(far_side(), round_trip());
            std::this_thread::sleep_for(Seconds(4));
            story(scenario);
        });
    }
};

void run_command(World& world, const Words& words) {
    EXPECT_TRUE(world.command(words).succeeded()) << fmt::format("{}", fmt::join(words, " "));
}

/// The proxy, its disk and the primary go at the moment of the last acknowledgement.
void lose_site_and_recover(Scenario& scenario, Side lost) {
    auto& world = scenario.world();
    auto& deployment = scenario.deployment();
    auto& proxy = deployment.proxies().front();
    const std::string backup = Host::current().directory() / "state.backup";
    scenario.begin("acme", lost == Side::source ? Phase::shadow_sync : Phase::target_primary);
    scenario.begin("birch", lost == Side::source ? Phase::target_primary : Phase::shadow_sync);
    run_command(world, {"state", "backup", "--state", Deployment::directory_of(proxy), "--to", backup});
    scenario.write("acme");
    // No resync has the time to bring this one.
    const auto carts = scenario.partition("acme", Columns::collections).table().full_name();
    const std::string insert = "INSERT INTO " + carts + " (tenant_id, bucket, id, tags) VALUES ('acme', 100, 0, {1})";
    EXPECT_TRUE(Client(deployment.contact_points()).execute({insert + " IF NOT EXISTS"}));

    scenario.set_links(other(lost), network::reset);  // what is on the link is lost, too
    deployment.kill(proxy);
    proxy.host.lose_disk();
    world.site(lost).abandon();

    run_command(world, {"state", "restore", "--state", Deployment::directory_of(proxy), "--from", backup});
    deployment.start_all();
    std::this_thread::sleep_for(Seconds(5));
    run_command(world, {"failover", "--all", "--to", std::string(to_string(other(lost))), "--force"});
    for (auto* partition : world.partitions_of("acme")) {
        Dice dice(1);
        EXPECT_TRUE(world.session.read(*partition, dice)) << partition->name();
    }
    EXPECT_TRUE(scenario.migration("birch").is_served);
    const auto again = Client(deployment.contact_points()).execute({insert + " IF NOT EXISTS"});
    ASSERT_TRUE(again);
    EXPECT_FALSE(again.value().applied());
}

TEST_P(Distance, TheSiteOfTheSourceIsLostWithItsProxy) {
    play([](Scenario& scenario) { lose_site_and_recover(scenario, Side::source); });
}

TEST_P(Distance, TheSiteOfTheTargetIsLostWithItsProxy) {
    play([](Scenario& scenario) { lose_site_and_recover(scenario, Side::target); });
}

TEST_P(Distance, ATenantMovesThereAndBackWhileItWrites) {
    play([](Scenario& scenario) {
        run_command(scenario.world(), {"migration", "create", "acme", "--tenant", "acme"});
        scenario.world().refresh();
        scenario.write("acme");
        std::jthread writer([&](const std::stop_token& stop) {
            while (!stop.stop_requested()) scenario.write("acme");
        });
        // The writer keeps every row moving, so the verify has to read them again and again.
        EXPECT_TRUE(scenario.world().command({"run", "acme", "--until", "shadow_sync"}, Seconds(90)).succeeded());
        run_command(scenario.world(), {"verify", "acme"});
        scenario.change_primary("acme");
        scenario.change_primary("acme");
        writer.request_stop();
        writer.join();
        scenario.expect_nothing_lost("acme");
    });
}

TEST_P(Distance, AThousandAppendsASecondStayInStep) {
    play([](Scenario& scenario) {
        constexpr int kClients = 200, kAppends = 15;
        scenario.begin("acme", Phase::shadow_sync);
        const auto& carts = scenario.partition("acme", Columns::collections).table();
        ASSERT_THAT(carts.key_columns, testing::ElementsAre("tenant_id", "bucket"));
        const auto table = carts.full_name();
        int acknowledged = 0, finished = 0;
        const auto append = [&, began = elapsed()](int number) {
            Client client(scenario.deployment().contact_points());
            for (int i = number; i < kClients * kAppends; i += kClients) {
                std::this_thread::sleep_for(began + Millis(i) - elapsed());
                const auto row = fmt::format("tenant_id = 'acme' AND bucket = {} AND id = 0", 100 + i);
                if (client.execute({fmt::format("UPDATE {} SET events = events + [1] WHERE {}", table, row)}))
                    ++acknowledged;
            }
            ++finished;
        };
        std::vector<std::future<void>> clients(kClients);
        for (int number = 0; number < kClients; ++number)
            clients[number] = std::async(std::launch::async, append, number);
        double longest_lag = 0;
        for (; finished < kClients; std::this_thread::sleep_for(Millis(20)))
            longest_lag = std::max(longest_lag, cli::number(scenario.get("/v1/migrations/acme"), "health/rpo_seconds"));
        EXPECT_EQ(acknowledged, kClients * kAppends);
        EXPECT_GT(longest_lag, 0);
        EXPECT_LT(longest_lag, 1);
    });
}

TEST_P(Distance, ARowWithSteadyConditionalWritesIsResynced) {
    play([](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_async);
        Client client(scenario.deployment().contact_points());
        for (const auto end = elapsed() + Seconds(20); elapsed() < end; std::this_thread::sleep_for(Millis(20))) {
            ASSERT_TRUE(
                client.execute({"INSERT INTO shop.orders (tenant_id, id, n) VALUES ('acme', 99, 1) IF NOT EXISTS"}));
            ASSERT_TRUE(client.execute({"DELETE FROM shop.orders WHERE tenant_id = 'acme' AND id = 99 IF EXISTS"}));
        }
        EXPECT_LT(cli::number(scenario.get("/v1/journal"), "oldest_owed_seconds"), 10);
    });
}

TEST_P(Distance, ForgottenConnectionsAreReplacedWithinFiveSeconds) {
    play([](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", far_side() == Side::source ? Phase::shadow_sync : Phase::target_primary);
        scenario.expect_nothing_lost("acme");
        scenario.set_links(far_side(), network::forget);
        const auto began = elapsed();
        Dice dice(1);
        Scenario::await("a read", Seconds(30), [&] { return world.session.read(scenario.partition("acme"), dice); });
        EXPECT_LT(elapsed() - began, Seconds(5));
    });
}

TEST_P(Distance, CheckTellsTheRoundTrip) {
    play([](Scenario& scenario) {
        const auto document = scenario.get("/v1/check");
        const auto& checks = cli::list(document, "checks");
        const auto found =
            std::ranges::find(checks, "distance", [](const auto& one) { return cli::text(one, "check"); });
        ASSERT_NE(found, checks.end());
        const auto detail = cli::text(*found, "detail");
        const auto side = fmt::format("{} ", to_string(far_side()));
        const auto told = std::stod(detail.substr(detail.find(side) + side.size()));
        EXPECT_NEAR(told, static_cast<double>(round_trip().count()), 1 + 0.1 * told) << detail;
    });
}

// The writes take turns, so the last one is still being read back at its deadline.
TEST(SiteLoss, ASlowReadBackAcknowledgesNothingThatTheShadowLacks) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr Millis kReadBack{900};
        constexpr int kWrites = kRequestTimeout / kReadBack + 1;
        auto& target = scenario.world().site(Side::target).cluster();
        scenario.begin("acme", Phase::shadow_sync);
        scenario.world().site(Side::source).cluster().delay_reads_with("WRITETIME(", kReadBack);
        int acknowledged = 0;
        const auto insert = [&](int id) {
            const auto text =
                fmt::format("INSERT INTO shop.orders (tenant_id, id, n) VALUES ('acme', {}, 1) IF NOT EXISTS", id);
            if (!Client(scenario.deployment().contact_points()).execute({text})) return;
            ++acknowledged;
            const auto read = fmt::format("SELECT n FROM shop.orders WHERE tenant_id = 'acme' AND id = {}", id);
            EXPECT_EQ(target.read(read).value().print(), "(1)") << text;
        };
        std::vector<std::future<void>> clients(kWrites);
        for (int number = 0; number < kWrites; ++number)
            clients[number] = std::async(std::launch::async, insert, 100 + number);
        for (auto& client : clients) client.get();
        EXPECT_EQ(acknowledged, kWrites - 1);
    });
}

INSTANTIATE_TEST_SUITE_P(Far, Distance,
                         testing::Combine(testing::Values(Side::source, Side::target), testing::Values(0, 80, 150)),
                         [](const auto& test) {
                             return fmt::format("{}_{}ms", to_string(std::get<Side>(test.param)),
                                                std::get<int>(test.param));
                         });

}  // namespace
}  // namespace penumbra::sim::rounds
