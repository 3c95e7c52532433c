// Requests and commands that no random round sends, or sends at the right moment.

#include <algorithm>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cql/types/elements.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

bool write_conditionally(World& world, Partition& partition) {
    Dice dice(1);
    auto mutation = insertion(partition.table(), 0, dice);
    mutation.condition = " IF NOT EXISTS";
    return world.session.write(partition, mutation, dice);
}

Partition& empty_partition_in_shadow_sync(Scenario& scenario) {
    scenario.begin("acme", Phase::shadow_sync);
    succeed(scenario.world(), {"verify", "acme"});
    auto& partition = scenario.partition("acme");
    Dice dice(1);
    EXPECT_TRUE(scenario.world().session.write(partition, partition_deletion(partition.table()), dice));
    return partition;
}

TEST(RarePaths, ASwitchWaitsForTheResyncOfAConditionalWrite) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        // The sample before the switch is slow too, and would outlast the resync.
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--verify.sample-period", "0s"});
        scenario.deployment().start_all();
        auto& partition = empty_partition_in_shadow_sync(scenario);
        scenario.set_links(Side::target, network::cut);
        EXPECT_TRUE(write_conditionally(world, partition));
        world.site(Side::source).cluster().delay_reads_with("orders", Millis(900));
        scenario.set_links(Side::target, network::open);
        scenario.change_primary("acme");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(RarePaths, AFailoverEndsTheCopyOfAConditionalWrite) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& partition = empty_partition_in_shadow_sync(scenario);
        world.disturbances.mark();
        world.site(Side::source).cluster().delay_reads_with("orders", Seconds(3));
        std::thread writer([&] { EXPECT_TRUE(write_conditionally(world, partition)); });
        std::this_thread::sleep_for(Millis(100));
        succeed(world, {"failover", "acme", "--to", "target"});
        writer.join();
        scenario.expect_nothing_lost("acme");
    });
}

TEST(RarePaths, ACopyComparesAgainWhenTombstonesDoNotLast) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto side : routing::kSides)
            world.site(side).execute("ALTER TABLE shop.orders WITH gc_grace_seconds = 0");
        std::this_thread::sleep_for(Seconds(5));
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        auto& partition = scenario.partition("acme");
        fill(world, partition);
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        world.site(Side::source).cluster().delay_reads_with("orders", Seconds(2));
        std::thread copy([&] { EXPECT_TRUE(world.deployment.run({"copy", "acme"}, Seconds(120)).succeeded()); });
        // Each deletion meets another stage of the copy, and its tombstone is gone before a late write arrives.
        Dice dice(1);
        for (int row = 0; row < kRows; ++row) {
            std::this_thread::sleep_for(Millis(500));
            EXPECT_TRUE(world.session.write(partition, deletion(partition.table(), row), dice));
            std::this_thread::sleep_for(Millis(1100));
            world.site(Side::target).cluster().purge();
        }
        copy.join();
        EXPECT_THAT(world.rows_on(Side::target, partition), testing::IsEmpty());
    });
}

TEST(RarePaths, ATableThatWasDroppedAMomentAgoIsCreatedOnBothClusters) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        const std::string creation = "CREATE TABLE IF NOT EXISTS shop.coupons (code text PRIMARY KEY)";
        EXPECT_EQ(world.session.send_ddl(creation), Outcome::applied);
        std::this_thread::sleep_for(Seconds(5));
        for (const auto side : routing::kSides) world.site(side).execute("DROP TABLE shop.coupons");
        EXPECT_EQ(world.session.send_ddl(creation), Outcome::applied);
        for (const auto side : routing::kSides)
            EXPECT_TRUE(world.site(side).cluster().catalog().table("shop", "coupons")) << to_string(side);
    });
}

TEST(RarePaths, AFollowersClientLearnsWhyTheLeaderCannotPrepare) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        const auto& leader = scenario.leader();
        auto followers = scenario.deployment().contact_points();
        followers.erase(followers.begin() + (&leader - scenario.deployment().proxies().data()));
        Client client({followers.front()});
        Request read{"SELECT id AS rare FROM shop.orders WHERE tenant_id = ?", {"'birch'"}, true};
        EXPECT_TRUE(client.execute(read));
        for (const auto side : routing::kSides) world.site(side).cluster().refuse_statements_with("rare");
        read.values = {"'acme'"};
        const auto refused = client.execute(read);
        ASSERT_FALSE(refused);
        EXPECT_TRUE(is_refusal(refused.error())) << refused.error().what;
    });
}

TEST(RarePaths, TheRowsOfOtherProxiesHaveTimesAndTakeBoundLists) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        Client client({scenario.deployment().contact_points().front()});
        const auto result =
            client.execute({"SELECT writetime(rack), ttl(rack), token(peer) FROM system.peers WHERE peer IN ?",
                            {"['10.0.0.2']"},
                            true});
        ASSERT_TRUE(result) << result.error().what;
        ASSERT_EQ(result.value().rows.size(), 1U);
        const auto& row = result.value().rows.front();
        EXPECT_TRUE(row.at(0) && !row.at(1) && row.at(2));
    });
}

TEST(RarePaths, CommandsPastTheQueueAreRefused) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.world().site(Side::source).cluster().delay_reads_with("DISTINCT", Millis(300));
        std::vector<CommandResult> results(6);
        std::vector<std::thread> operators;
        operators.reserve(results.size());
        for (auto& result : results)
            operators.emplace_back([&] { result = scenario.deployment().run({"tenant", "discover"}, Seconds(120)); });
        for (auto& thread : operators) thread.join();
        EXPECT_EQ(std::ranges::count_if(results, &CommandResult::succeeded), 5);
        EXPECT_THAT(results, testing::Contains(testing::Field(&CommandResult::errors, HasSubstr("too many commands"))));
    });
}

TEST(RarePaths, TheRowsOfOtherProxiesAreFoundByTuplesAndExpressions) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        Client client({scenario.deployment().contact_points().front()});
        const auto count = [&](const std::string& relation, const Words& values) {
            const auto result = client.execute(
                {"SELECT rack FROM system.peers_v2 WHERE peer = '10.0.0.2' AND " + relation, values, true});
            EXPECT_TRUE(result) << relation << ": " << result.error().what;
            return result ? result.value().rows.size() : 0;
        };
        for (const std::string port : {"9042", "9043"}) {
            const std::size_t rows = port == "9042" ? 1 : 0;
            EXPECT_EQ(count("(peer_port) = (?)", {port}), rows);
            EXPECT_EQ(count("(peer_port) >= ?", {"(" + port + ")"}), rows);
            EXPECT_EQ(count("(peer_port) IN ?", {"[(1), (" + port + ")]"}), rows);
            EXPECT_EQ(count("peer_port = (int)?", {port}), rows);
        }
    });
}

TEST(RarePaths, ACollectionOfAnotherProxyHasATimeForEachElement) {
    Scenario::play({"fleet", "from_5_0"}, [](Scenario& scenario) {
        Client client({scenario.deployment().contact_points().front()});
        const auto result = client.execute({"SELECT tokens, writetime(tokens), ttl(tokens) FROM system.peers LIMIT 1"});
        ASSERT_TRUE(result) << result.error().what;
        const auto& row = result.value().rows.at(0);
        const auto list = cql::list_of(cql::scalar(cql::TypeKind::blob));
        const auto size = [&](std::size_t column) { return cql::element_count(*list, row.at(column).value()).value(); };
        EXPECT_GT(size(0), 0U);
        EXPECT_EQ(size(1), size(0));
        EXPECT_EQ(size(2), size(0));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
