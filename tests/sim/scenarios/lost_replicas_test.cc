// Replicas lack writes of any age: they are new, or they had them only in memory.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "cql/types/scalars.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;
using ::testing::HasSubstr;

/// The standby of acme has the tables shop.prices and shop.clicks. No sample runs, so only events raise doubts.
class Prices {
  public:
    static constexpr int kCount = 12;

    explicit Prices(Scenario& scenario, std::string_view options = "") : scenario_(scenario) {
        auto& proxy = scenario.deployment().proxies().front();
        EXPECT_TRUE(scenario.deployment().stop(proxy));
        for (const auto* name : {"prices", "clicks"}) {
            on_both(fmt::format(
                "CREATE TABLE shop.{} (tenant_id text, id int, price int, note text, PRIMARY KEY ((tenant_id, id))){}",
                name, options));
        }
        scenario.deployment().launch(proxy, {"--verify.sample-period", "0s"});
        std::this_thread::sleep_for(Seconds(5));
    }

    void on_both(const std::string& statement) {
        for (const auto side : routing::kSides) world_.site(side).execute(statement);
    }
    void set_replicas(int count) {
        world_.site(Side::source)
            .execute(fmt::format(
                "ALTER KEYSPACE shop WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {}}}",
                count));
        world_.site(Side::source).cluster().cleanup();
    }
    void prove() {
        write("prices", "price = 1, note = 'kept'");
        succeed(world_, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
        succeed(world_, {"run", "acme"});
        std::this_thread::sleep_for(Seconds(70));
        EXPECT_EQ(health("sync"), "in_step");
    }
    void write(std::string_view table, std::string_view change, std::string_view condition = "", int rows = kCount) {
        Client client(world_.deployment.contact_points());
        for (int id = 0; id < rows; ++id) {
            EXPECT_TRUE(client.execute({fmt::format("UPDATE shop.{} SET {} WHERE tenant_id = 'acme' AND id = {} {}",
                                                    table, change, id, condition)}));
        }
    }
    /// The lost updates are older than the recent writes, and later writes have replaced them as witnesses.
    void lose_older_updates(Side side) {
        write("prices", "price = 2");
        std::this_thread::sleep_for(Seconds(5));
        for (int round = 0; round < 2; ++round) {
            write("clicks", "price = 1", "", 40);
            std::this_thread::sleep_for(Seconds(20));
        }
        auto& site = world_.site(side);
        site.kill_all();
        const auto clicks = site.cluster().read("SELECT id, WRITETIME(price) FROM shop.clicks").value().rows;
        site.cluster().lose_last_writes(Seconds(60));
        std::this_thread::sleep_for(Seconds(2));
        site.start();
        // The server has flushed the busy table.
        for (const auto& row : clicks) {
            site.execute(
                fmt::format("UPDATE shop.clicks USING TIMESTAMP {} SET price = 1 WHERE tenant_id = 'acme' AND id = {}",
                            cql::decode_bigint(*row[1]).value(), cql::decode_int(*row[0]).value()));
        }
        EXPECT_EQ(count(side, "price = 2"), 0);
        std::this_thread::sleep_for(Seconds(60));
    }
    int count(Side side, std::string_view condition) {
        const auto select = fmt::format("SELECT id FROM shop.prices WHERE {} ALLOW FILTERING", condition);
        return static_cast<int>(world_.site(side).cluster().read(select).value().rows.size());
    }
    std::string health(const std::string& member) {
        return cli::text(scenario_.get("/v1/migrations/acme"), "health/" + member);
    }
    void expect_repaired_shadow() {
        EXPECT_EQ(health("sync"), "in_step");
        EXPECT_EQ(count(Side::target, "price = 2"), kCount);
    }

  private:
    Scenario& scenario_;
    World& world_ = scenario_.world();
};

TEST(LostReplicas, AShadowWithoutDurableWritesIsRepairedAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        Prices prices(scenario);
        prices.on_both("ALTER KEYSPACE shop WITH durable_writes = false");
        prices.prove();
        prices.lose_older_updates(Side::target);
        prices.expect_repaired_shadow();
    });
}

TEST(LostReplicas, DurableWritesCountOnlyFromTheNextRestart) {
    Scenario::play({}, [](Scenario& scenario) {
        Prices prices(scenario);
        prices.on_both("ALTER KEYSPACE shop WITH durable_writes = false");
        prices.prove();
        prices.on_both("ALTER KEYSPACE shop WITH durable_writes = true");
        prices.lose_older_updates(Side::target);
        prices.expect_repaired_shadow();

        auto& target = scenario.world().site(Side::target);
        target.kill_all();
        std::this_thread::sleep_for(Seconds(2));
        target.start();
        std::this_thread::sleep_for(Seconds(60));
        const auto verified = cli::text(scenario.get("/v1/migrations/acme"), "verify/rows");
        EXPECT_LT(std::stoi(verified), 40) << "only the witnesses";
    });
}

TEST(LostReplicas, ALongSyncPeriodCountsLikewise) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.world().site(Side::target).cluster().set_sync_period("2m");
        Prices prices(scenario);
        prices.prove();
        prices.lose_older_updates(Side::target);
        prices.expect_repaired_shadow();
    });
}

TEST(LostReplicas, APrimaryWithoutDurableWritesOverwritesNothingAfterARestart) {
    Scenario::play({}, [](Scenario& scenario) {
        Prices prices(scenario);
        prices.on_both("ALTER KEYSPACE shop WITH durable_writes = false");
        prices.prove();
        prices.lose_older_updates(Side::source);
        prices.write("prices", "note = 'new'", "IF EXISTS");
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_EQ(prices.health("next_action"), "failover");
        EXPECT_EQ(prices.count(Side::target, "price = 2"), Prices::kCount);
    });
}

/// Conditional writes follow the ALTER at once. Their resyncs may read two empty replicas.
void raise_replication_under_resyncs(Prices& prices) {
    prices.set_replicas(1);
    prices.prove();
    prices.set_replicas(3);
    prices.write("prices", "price = 2", "IF price != 2");
    std::this_thread::sleep_for(Seconds(60));
    EXPECT_EQ(prices.count(Side::target, "note = 'kept'"), Prices::kCount);
}

TEST(LostReplicas, NewReplicasOfThePrimaryDeleteNothing) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Prices prices(scenario);
        raise_replication_under_resyncs(prices);
        EXPECT_EQ(prices.health("sync"), "in_step");
        EXPECT_EQ(prices.count(Side::target, "price = 2"), Prices::kCount);
    });
}

TEST(LostReplicas, APrimaryThatNoReadRepairsWaitsForNodetool) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Prices prices(scenario, " WITH read_repair = 'NONE'");
        raise_replication_under_resyncs(prices);
        EXPECT_THAT(prices.health("summary"), HasSubstr("nodetool repair -full"));
        scenario.world().site(Side::source).cluster().repair();
        succeed(scenario.world(), {"verify", "acme"});
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_EQ(prices.health("sync"), "in_step");
        EXPECT_EQ(prices.count(Side::target, "price = 2"), Prices::kCount);
    });
}

TEST(LostReplicas, AnEmptyNodeOfThePrimaryDeletesNothing) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Prices prices(scenario);
        prices.set_replicas(1);
        prices.prove();
        auto& source = scenario.world().site(Side::source);
        source.cluster().join(3, Streaming::no);
        source.start();
        ASSERT_LT(prices.count(Side::source, "note = 'kept'"), Prices::kCount);
        std::this_thread::sleep_for(Seconds(5));
        prices.write("prices", "price = 2", "IF price != 2");
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(prices.count(Side::target, "note = 'kept'"), Prices::kCount);
        EXPECT_EQ(prices.health("next_action"), "failover");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
