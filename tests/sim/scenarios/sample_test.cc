// A proven shadow loses rows without any event that Penumbra is told of.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "cql/types/scalars.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::HasSubstr;

constexpr Seconds kMinute{60};
/// So many leave a sample no points for a second row of each.
constexpr std::size_t kPartitionsForAllPoints = 70;

/// The table shop.stock, in which acme has `partitions` of two rows. It is proven in shadow_sync.
class Stock {
  public:
    Stock(Scenario& scenario, int partitions, std::string_view options = "") : scenario_(scenario) {
        for (const auto side : routing::kSides) {
            world_.site(side).execute(fmt::format(
                "CREATE TABLE shop.stock (tenant_id text, bucket int, id int, n int, PRIMARY KEY ((tenant_id, bucket), "
                "id)) WITH CLUSTERING ORDER BY (id DESC){}",
                options));
        }
        for (int row = 0; row < 2 * partitions; ++row) put(Side::source, row / 2, row % 2);
        std::this_thread::sleep_for(Seconds(3));
    }

    void prove() {
        scenario_.begin("acme", Phase::shadow_sync);
        succeed(world_, {"verify", "acme"});
        EXPECT_EQ(sync(), "in_step");
    }
    void put(Side side, int bucket, int id, std::string_view tenant = "acme") {
        world_.site(side).execute(fmt::format(
            "INSERT INTO shop.stock (tenant_id, bucket, id, n) VALUES ('{}', {}, {}, 1) USING TIMESTAMP 1000", tenant,
            bucket, id));
    }
    void truncate(Side side) { world_.site(side).execute("TRUNCATE shop.stock"); }
    /// Empties the target so that only the sampled rows show it. A TRUNCATE of both clusters raises no doubt.
    void lose_files() {
        const auto keys = world_.site(Side::source).cluster().read("SELECT tenant_id, bucket, id FROM shop.stock");
        for (const auto side : routing::kSides) truncate(side);
        for (const auto& key : keys.value().rows) {
            put(Side::source, cql::decode_int(*key[1]).value(), cql::decode_int(*key[2]).value(),
                cql::decode_text(*key[0]).value());
        }
    }
    std::size_t rows_on(Side side) { return world_.site(side).cluster().read(kSelect).value().rows.size(); }
    /// The fewest rows that a read at ONE through any node of the target returns.
    std::size_t rows_at_one(const char* select = kSelect) {
        std::size_t fewest = SIZE_MAX;
        for (const auto node : target().members())
            fewest =
                std::min(fewest, target().cluster().request(node, select, cql::Consistency::one).value().rows.size());
        return fewest;
    }
    void set_replicas(int count, Side side = Side::target) {
        world_.site(side).execute(fmt::format(
            "ALTER KEYSPACE shop WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': {}}}", count));
        world_.site(side).cluster().cleanup();
        std::this_thread::sleep_for(Seconds(3));
    }
    void join_empty_node() {
        target().cluster().join(3, Streaming::no);
        target().start();
    }
    Site& target() { return world_.site(Side::target); }
    std::string sync() { return scenario_.migration("acme").sync; }
    std::string shown() { return world_.command({"migration", "show", "acme"}).output; }
    bool switches() { return world_.command({"switch", "acme", "--to", "target_primary"}).succeeded(); }
    void await_doubt() {
        Scenario::await("the end of the proof", kMinute, [this] { return sync() == "unknown"; });
    }
    /// No job begins in the next two minutes.
    void expect_rest() {
        Scenario::await("the end of the jobs", kMinute, [this] { return !scenario_.migration("acme").has_job; });
        const auto last = JobView::last_id(world_.deployment);
        std::this_thread::sleep_for(2 * kMinute);
        EXPECT_EQ(JobView::last_id(world_.deployment), last);
    }

  private:
    static constexpr auto kSelect = "SELECT * FROM shop.stock";
    Scenario& scenario_;
    World& world_ = scenario_.world();
};

TEST(Sample, ATruncatedShadowLosesItsProofAndWaitsForTheOperator) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.truncate(Side::target);
        // Clients go on writing, so every partition is there again.
        for (int bucket = 0; bucket < 10; ++bucket) {
            for (const auto side : routing::kSides) stock.put(side, bucket, 7);
        }
        stock.await_doubt();
        std::this_thread::sleep_for(Seconds(5));
        stock.expect_rest();
        EXPECT_EQ(stock.rows_on(Side::target), 10U);
        succeed(scenario.world(), {"verify", "acme", "--repair", "--in-doubt"});
        EXPECT_EQ(stock.rows_on(Side::target), 30U);
        EXPECT_TRUE(stock.switches());
    });
}

TEST(Sample, ATruncateThatNoSampledRowShowsCostsOneVerify) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 1);
        stock.put(Side::source, 0, 2);
        stock.prove();
        std::this_thread::sleep_for(Seconds(1));
        stock.truncate(Side::target);
        for (const int id : {0, 2}) stock.put(Side::target, 0, id);
        stock.await_doubt();
        std::this_thread::sleep_for(Seconds(5));
        succeed(scenario.world(), {"verify", "acme", "--repair", "--in-doubt"});
        EXPECT_EQ(stock.rows_on(Side::target), 3U);
        stock.expect_rest();
        EXPECT_TRUE(stock.switches());
    });
}

/// Both clusters truncate the table. `change` then gives the primary a node that has no record of that.
void expect_only_a_real_truncate_to_count(void (*change)(Scenario&, Site& primary)) {
    Scenario::play({"spare_nodes", "replicas"}, [change](Scenario& scenario) {
        Stock stock(scenario, 1);
        stock.prove();
        std::this_thread::sleep_for(Seconds(1));
        for (const auto side : routing::kSides) stock.truncate(side);
        const auto last_job = JobView::last_id(scenario.deployment());
        change(scenario, scenario.world().site(Side::source));
        std::this_thread::sleep_for(4 * kMinute);
        EXPECT_EQ(stock.sync(), "in_step");
        EXPECT_EQ(JobView::last_id(scenario.deployment()), last_job);

        // The table is empty, so only the record shows this one.
        stock.truncate(Side::target);
        Scenario::await("a verify", kMinute, [&] { return JobView::last_id(scenario.deployment()) != last_job; });
    });
}

TEST(Sample, ANewNodeOfThePrimaryMakesNoTruncateOneSided) {
    expect_only_a_real_truncate_to_count([](Scenario&, Site& primary) {
        primary.cluster().join(3, Streaming::yes);
        primary.start();
    });
}

TEST(Sample, ARejectedWriteHidesOnlyItsOwnPartition) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.target().cluster().refuse_writes(Seconds(5));
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"INSERT INTO shop.stock (tenant_id, bucket, id, n) VALUES ('acme', 77, 0, 1)"}));
        Scenario::await("the rejection", Seconds(5), [&] { return scenario.migration("acme").rejected == 1; });
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.sync(), "behind");
        stock.truncate(Side::target);
        stock.await_doubt();
    });
}

TEST(Sample, AMigrationWithTooManyRejectedWritesIsCounted) {
    Scenario::play({}, [](Scenario& scenario) {
        set_capacities({.sampled_rejections = 0});
        Stock stock(scenario, 10);
        stock.prove();
        stock.target().cluster().refuse_writes(Seconds(5));
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"INSERT INTO shop.stock (tenant_id, bucket, id, n) VALUES ('acme', 77, 0, 1)"}));
        Scenario::await("the count", 2 * kMinute, [&] {
            return scenario.metric(R"(penumbra_capacity_exceeded_total{capacity="sampled_rejections"})") > 0;
        });
    });
}

TEST(Sample, ASwitchDoesNotWaitForTheNextSample) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.truncate(Side::target);
        EXPECT_FALSE(stock.switches());
    });
}

TEST(Sample, AFailoverFromAPrimaryThatAnswersIsNotSafeAfterALoss) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.truncate(Side::target);
        EXPECT_THAT(scenario.world().command({"failover", "acme", "--to", "target", "--dry-run"}).output,
                    HasSubstr("shop.stock"));
    });
}

TEST(Sample, ATruncatedPrimaryIsNoticedAndTheShadowKeepsItsRows) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.truncate(Side::source);
        stock.await_doubt();
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.rows_on(Side::target), 20U);
    });
}

TEST(Sample, ALostPerCentOfTheRingIsFoundWhole) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 1000);
        stock.prove();
        const auto lost = stock.target().cluster().read(
            "SELECT DISTINCT tenant_id, bucket FROM shop.stock WHERE token(tenant_id, bucket) > 0 AND "
            "token(tenant_id, bucket) <= 184467440737095516");
        ASSERT_GT(lost.value().rows.size(), 3U);
        // Without tombstones, as after the loss of files.
        const auto kept = stock.target().cluster().read("SELECT DISTINCT tenant_id, bucket FROM shop.stock");
        stock.lose_files();
        for (const auto& key : kept.value().rows) {
            if (std::ranges::count(lost.value().rows, key) > 0) continue;
            for (const int id : {0, 1}) stock.put(Side::target, cql::decode_int(*key[1]).value(), id);
        }
        stock.await_doubt();
        std::this_thread::sleep_for(Seconds(10));
        succeed(scenario.world(), {"verify", "acme", "--repair", "--in-doubt"});
        EXPECT_EQ(stock.rows_on(Side::target), 2000U);
    });
}

TEST(Sample, ATenantThatIsRareOnTheSourceIsSampledByRememberedKeys) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 1);
        for (int bucket = 0; bucket < 5000; ++bucket) stock.put(Side::source, bucket, 0, "birch");
        stock.prove();
        std::this_thread::sleep_for(Seconds(25));
        stock.lose_files();
        stock.await_doubt();
    });
}

TEST(Sample, NewReplicasGetTheirRowsWithoutAnySample) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Stock stock(scenario, 20);
        stock.set_replicas(1);
        stock.prove();
        auto& proxy = scenario.deployment().proxies().front();
        // The change happens while Penumbra is away.
        EXPECT_TRUE(scenario.deployment().stop(proxy));
        stock.set_replicas(3);
        EXPECT_LT(stock.rows_at_one(), 40U);
        scenario.deployment().launch(proxy, {"--verify.sample-period", "0s"});
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.sync(), "in_step");
        EXPECT_EQ(stock.rows_at_one(), 40U);
    });
}

TEST(Sample, NewReplicasAreNotProvenWhileOneIsDown) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Stock stock(scenario, 20);
        stock.set_replicas(2);
        stock.prove();
        stock.target().kill(2);
        stock.set_replicas(3);
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.sync(), "unknown");
        stock.target().start();
        Scenario::await("the proof", kMinute, [&] { return stock.sync() == "in_step"; });
        EXPECT_EQ(stock.rows_at_one(), 40U);
    });
}

TEST(Sample, MoreReplicasThanNodesAreProvenOnEveryNode) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Stock stock(scenario, 20);
        stock.set_replicas(1);
        stock.prove();
        stock.set_replicas(4);
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.sync(), "in_step");
        EXPECT_EQ(stock.rows_at_one(), 40U);
    });
}

TEST(Sample, ANodeThatJoinedWithoutRowsGetsThem) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 200);
        stock.prove();
        stock.join_empty_node();
        EXPECT_LT(stock.rows_at_one(), 400U);
        Scenario::await("the rows", kMinute, [&] { return stock.rows_at_one() == 400; });
        std::this_thread::sleep_for(Seconds(30));
        stock.expect_rest();
        EXPECT_TRUE(stock.switches());
    });
}

TEST(Sample, ANodeThatJoinsWhileItsTableIsInDoubtGetsTheRows) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 200);
        stock.prove();
        // The paused job keeps Penumbra's own verify from narrowing the doubt.
        succeed(scenario.world(), {"verify", "acme", "--rate", "1", "--detach"});
        succeed(scenario.world(), {"job", "pause", "acme"});
        stock.target().cluster().refuse_writes(Seconds(5));
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"INSERT INTO shop.stock (tenant_id, bucket, id, n) VALUES ('acme', 0, 0, 2)"}));
        std::this_thread::sleep_for(Seconds(5));
        succeed(scenario.world(), {"rejected", "drop", "acme", "--all", "--confirm", "acme"});
        stock.await_doubt();
        stock.join_empty_node();
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_LT(stock.rows_at_one(), 400U);
        succeed(scenario.world(), {"job", "stop", "acme"});
        succeed(scenario.world(), {"verify", "acme", "--repair", "--in-doubt"});
        EXPECT_EQ(stock.rows_at_one(), 400U);
    });
}

/// A node joins without rows, and clients give it the rows `rewritten` of each partition. It must get the others.
void rewrite_rows_of_empty_node(std::size_t partitions, std::size_t rows, const std::vector<int>& rewritten) {
    Scenario::play({"replicas", "spare_nodes"}, [&](Scenario& scenario) {
        Stock stock(scenario, 0);
        for (std::size_t row = 0; row < partitions * rows; ++row)
            stock.put(Side::source, static_cast<int>(row / rows), static_cast<int>(row % rows));
        succeed(scenario.world(), {"migration", "create", "acme", "--tenant", "acme", "--table", "shop.stock"});
        succeed(scenario.world(), {"run", "acme", "--until", "shadow_sync"});
        std::this_thread::sleep_for(Seconds(25));  // The next regular sample comes after the writes.
        stock.join_empty_node();
        Client client(scenario.deployment().contact_points());
        for (std::size_t bucket = 0; bucket < partitions; ++bucket) {
            for (const int id : rewritten) {
                ASSERT_TRUE(client.execute({fmt::format(
                    "UPDATE shop.stock SET n = 2 WHERE tenant_id = 'acme' AND bucket = {} AND id = {}", bucket, id)}));
            }
        }
        EXPECT_LT(stock.rows_at_one(), partitions * rows);
        Scenario::await("the rows", kMinute, [&] { return stock.rows_at_one() == partitions * rows; });
    });
}

TEST(Sample, RowsThatClientsKeepWritingHideNoEmptyNode) {
    rewrite_rows_of_empty_node(kPartitionsForAllPoints, 2, {0});
}

TEST(Sample, UnusedPointsFindTheRowsThatAnEmptyNodeLacks) {
    rewrite_rows_of_empty_node(20, 4, {0, 1, 3});
}

TEST(Sample, AnEmptyNodeGetsTheTablesWhoseSampledRowsItHas) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        constexpr auto kPartitions = kPartitionsForAllPoints;
        constexpr auto kSelect = "SELECT * FROM shop.queues";
        Client client(scenario.deployment().contact_points());
        const auto write_rows = [&client](int id) {
            for (std::size_t bucket = 0; bucket < kPartitions; ++bucket) {
                EXPECT_TRUE(client.execute({fmt::format(
                    "UPDATE shop.queues SET n = 1 WHERE tenant_id = 'acme' AND bucket = {} AND id = {}", bucket, id)}));
            }
        };
        ASSERT_TRUE(
            client.execute({"CREATE TABLE shop.queues (tenant_id text, bucket int, id int, n int, PRIMARY KEY "
                            "((tenant_id, bucket), id))"}));
        for (const int id : {0, 1, 2}) write_rows(id);
        Stock stock(scenario, 200);
        stock.prove();
        std::this_thread::sleep_for(Seconds(25));  // The next regular sample comes after the writes.
        stock.join_empty_node();
        std::this_thread::sleep_for(Seconds(1));
        for (const int id : {0, 2}) write_rows(id);
        EXPECT_LT(stock.rows_at_one(kSelect), 3 * kPartitions);
        Scenario::await("the rows", kMinute, [&] { return stock.rows_at_one(kSelect) == 3 * kPartitions; });
    });
}

TEST(Sample, ReplicasThatNoReadRepairsWaitForNodetool) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 20, " AND read_repair = 'NONE'");
        stock.prove();
        stock.join_empty_node();
        std::this_thread::sleep_for(kMinute);
        stock.expect_rest();
        EXPECT_THAT(stock.shown(), HasSubstr("nodetool repair"));
        scenario.world().command({"verify", "acme"});
        EXPECT_FALSE(stock.switches());
        stock.target().cluster().repair();
        succeed(scenario.world(), {"verify", "acme"});
        EXPECT_TRUE(stock.switches());
    });
}

TEST(Sample, TheSampleBeforeASwitchAsksEachReplica) {
    for (std::size_t stale = 0; stale < 3; ++stale) {
        Scenario::play({"replicas"}, [stale](Scenario& scenario) {
            Stock stock(scenario, 0, " AND read_repair = 'NONE'");
            stock.prove();
            stock.target().cluster().set_hint_delay(std::nullopt);
            stock.target().cluster().miss_writes(stale, Seconds(1));
            Client client(scenario.deployment().contact_points());
            ASSERT_TRUE(client.execute({"INSERT INTO shop.stock (tenant_id, bucket, id, n) VALUES ('acme', 0, 0, 1)"}));
            std::this_thread::sleep_for(Seconds(2));
            ASSERT_EQ(stock.rows_at_one(), 0U);
            EXPECT_FALSE(stock.switches()) << "node " << stale;
        });
    }
}

TEST(Sample, AReplicaThatWaitsForItsHintsKeepsTheProof) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_sync);
        succeed(scenario.world(), {"verify", "acme"});
        const auto last = JobView::last_id(scenario.deployment());
        scenario.world().site(Side::target).cluster().miss_writes(1, kMinute);
        for (int turn = 0; turn < 12; ++turn) {
            scenario.write("acme");
            std::this_thread::sleep_for(Seconds(5));
        }
        EXPECT_EQ(JobView::last_id(scenario.deployment()), last);
    });
}

TEST(Sample, ADeletedRowOnAStaleReplicaOfThePrimaryKeepsTheProof) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Stock stock(scenario, 30, " AND read_repair = 'NONE'");
        stock.prove();
        auto& source = scenario.world().site(Side::source).cluster();
        source.set_hint_delay(std::nullopt);
        source.miss_writes(0, Seconds(1));
        for (int bucket = 0; bucket < 30; ++bucket) {
            const auto deletion = fmt::format(
                "DELETE FROM shop.stock USING TIMESTAMP 2000 WHERE tenant_id = 'acme' AND bucket = {} AND id = 0",
                bucket);
            ASSERT_TRUE(source.request(1, deletion, cql::Consistency::local_quorum));
            stock.target().execute(deletion);
        }
        stock.expect_rest();
        EXPECT_TRUE(stock.switches());
    });
}

TEST(Sample, TheContinuousVerifyFindsAChangedValue) {
    Scenario::play({"continuous_verify"}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.target().execute("UPDATE shop.stock SET n = 2 WHERE tenant_id = 'acme' AND bucket = 3 AND id = 1");
        stock.await_doubt();
        EXPECT_GT(scenario.metric("penumbra_continuous_verify_differences_total"), 0);
    });
}

TEST(Sample, ANodeThatJoinsWithItsRowsCostsNoVerify) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 200);
        stock.set_replicas(1);
        stock.prove();
        const auto last = JobView::last_id(scenario.deployment());
        stock.target().cluster().join(3, Streaming::yes);
        stock.target().start();
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(JobView::last_id(scenario.deployment()), last);
    });
}

TEST(Sample, APrimaryWhoseNewNodeLacksRowsIsSuspect) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 200);
        stock.set_replicas(1, Side::source);
        stock.prove();
        auto& source = scenario.world().site(Side::source);
        source.cluster().join(3, Streaming::no);
        source.start();
        Scenario::await("the suspicion", kMinute, [&] { return scenario.migration("acme").is_primary_suspect; });
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.rows_on(Side::target), 400U);
    });
}

TEST(Sample, ANodeThatJoinsThePrimaryDuringARestartMakesItSuspect) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 200);
        stock.set_replicas(1, Side::source);
        stock.prove();
        auto& deployment = scenario.deployment();
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        auto& source = scenario.world().site(Side::source);
        source.cluster().join(3, Streaming::no);
        source.start();
        deployment.start_all();
        Scenario::await("the suspicion", kMinute, [&] { return scenario.migration("acme").is_primary_suspect; });
        std::this_thread::sleep_for(kMinute);
        EXPECT_EQ(stock.rows_on(Side::target), 400U);
    });
}

TEST(Sample, ARestartKeepsTheHourAfterANewRing) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.target().cluster().join(3, Streaming::yes);
        stock.target().start();
        std::this_thread::sleep_for(kMinute);
        auto& deployment = scenario.deployment();
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        deployment.start_all();
        stock.lose_files();
        Scenario::await("the repair", 2 * kMinute, [&] { return stock.rows_on(Side::target) == 20; });
    });
}

TEST(Sample, ARangeThatManyTablesLoseEndsTheProofOfEach) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr int kTables = 60;
        auto& world = scenario.world();
        const auto on_each = [&](Side side, const std::string& before, const std::string& after) {
            for (int table = 0; table < kTables; ++table)
                world.site(side).execute(fmt::format("{} shop.t{} {}", before, table, after));
        };
        for (const auto side : routing::kSides)
            on_each(side, "CREATE TABLE", "(tenant_id text, id int, n int, PRIMARY KEY ((tenant_id, id)))");
        for (int id = 0; id < 200; ++id)
            on_each(Side::source, "INSERT INTO", fmt::format("(tenant_id, id, n) VALUES ('acme', {}, 1)", id));
        Stock stock(scenario, 1);
        stock.prove();
        const auto lost = stock.target().cluster().read(
            "SELECT id FROM shop.t0 WHERE token(tenant_id, id) > 0 AND token(tenant_id, id) <= 276701161105643274");
        ASSERT_FALSE(lost.value().rows.empty());
        for (const auto& key : lost.value().rows) {
            on_each(Side::target, "DELETE FROM",
                    fmt::format("WHERE tenant_id = 'acme' AND id = {}", cql::decode_int(*key[0]).value()));
        }
        Scenario::await("the doubt of all tables", kMinute,
                        [&] { return stock.shown().find(fmt::format("{} tables", kTables)) != std::string::npos; });
    });
}

TEST(Sample, ALargeTableAmongManyIsSampledDensely) {
    Scenario::play({}, [](Scenario& scenario) {
        constexpr int kTables = 120;
        auto& world = scenario.world();
        for (int table = 0; table < kTables; ++table) {
            for (const auto side : routing::kSides) {
                world.site(side).execute(fmt::format(
                    "CREATE TABLE shop.t{} (tenant_id text, id int, PRIMARY KEY ((tenant_id, id)))", table));
            }
            for (int id = 0; id < 20; ++id) {
                world.site(Side::source)
                    .execute(fmt::format("INSERT INTO shop.t{} (tenant_id, id) VALUES ('acme', {})", table, id));
            }
        }
        Stock stock(scenario, 1000);
        stock.prove();
        std::this_thread::sleep_for(kMinute);
        EXPECT_LT(scenario.metric("penumbra_sample_seconds"), 50);
        EXPECT_GT(scenario.metric("penumbra_sample_thin_tables"), kTables / 2);
        EXPECT_GT(scenario.metric("penumbra_sample_thin_seconds"), 60);
        const auto lost = stock.target().cluster().read(
            "SELECT DISTINCT tenant_id, bucket FROM shop.stock WHERE token(tenant_id, bucket) > 0 AND "
            "token(tenant_id, bucket) <= 184467440737095516");
        for (const auto& key : lost.value().rows) {
            stock.target().execute(fmt::format("DELETE FROM shop.stock WHERE tenant_id = 'acme' AND bucket = {}",
                                               cql::decode_int(*key[1]).value()));
        }
        stock.await_doubt();
    });
}

TEST(Sample, ADrillToAShadowThatRefusesTheSampleRequiresForce) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        for (const auto node : stock.target().members()) stock.target().cluster().overload(node, Seconds(30));
        EXPECT_THAT(scenario.world().command({"failover", "acme", "--to", "target"}).output,
                    HasSubstr("could not be compared"));
        EXPECT_EQ(scenario.migration("acme").phase, routing::Phase::shadow_sync);
    });
}

TEST(Sample, AFailoverSaysThatItsSampleIsIncomplete) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        stock.target().cluster().delay_reads_with("DISTINCT", Seconds(2));
        EXPECT_THAT(scenario.world().command({"failover", "acme", "--to", "target", "--dry-run"}).output,
                    HasSubstr("incomplete"));
    });
}

TEST(Sample, ATableThatAClientDropsDuringTheSampleClosesNoGate) {
    Scenario::play({}, [](Scenario& scenario) {
        // The sample lists these partitions with several requests, and the DROP follows the first.
        Stock stock(scenario, 40);
        stock.prove();
        stock.target().cluster().delay_reads_with("DISTINCT", Seconds(1));
        const std::jthread client([&] {
            std::this_thread::sleep_for(Millis(500));
            stock.target().cluster().delay_reads_with("", Nanos(0));
            EXPECT_TRUE(Client(scenario.deployment().contact_points()).execute({"DROP TABLE shop.stock"}).has_value());
        });
        EXPECT_TRUE(stock.switches());
    });
}

TEST(Sample, AnIncompleteSampleCostsARolloutNoVerify) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        const auto last_job = JobView::last_id(scenario.deployment());
        stock.target().cluster().refuse_statements_with("DISTINCT");
        const auto result = scenario.world().command({"run", "acme"});
        EXPECT_THAT(result.output + result.errors, HasSubstr("a sample of the rows cannot be checked"));
        EXPECT_EQ(JobView::last_id(scenario.deployment()), last_job);
    });
}

TEST(Sample, AShadowReadHasItsRowsComparedAndResynced) {
    Scenario::play({}, [](Scenario& scenario) {
        Stock stock(scenario, 10);
        stock.prove();
        auto& deployment = scenario.deployment();
        EXPECT_TRUE(deployment.stop(deployment.proxies().front()));
        deployment.launch(deployment.proxies().front(), {"--shadow-reads", "100%"});
        deployment.start_all();
        std::this_thread::sleep_for(Seconds(3));
        const std::string where = " WHERE tenant_id = 'acme' AND bucket = 3 AND id = 1";
        stock.target().execute("UPDATE shop.stock SET n = 2" + where);
        EXPECT_TRUE(Client(deployment.contact_points()).execute({"SELECT n FROM shop.stock" + where}));
        Scenario::await("the verdict", kMinute,
                        [&] { return scenario.metric("penumbra_shadow_reads_total{result=\"different\"}") == 1; });
        EXPECT_EQ(stock.target().cluster().read("SELECT n FROM shop.stock" + where).value().print(), "(1)");
        Scenario::await("the proof", kMinute, [&] { return stock.sync() == "in_step"; });
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
