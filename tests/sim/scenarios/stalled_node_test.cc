// One node of three stalls or dies. Plain requests go to another one, and nothing else is sent twice.

#include <algorithm>
#include <future>
#include <set>
#include <thread>

#include <gmock/gmock.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

constexpr Millis kStall{2500};
constexpr auto* kAttempts = "penumbra_speculative_attempts_total";

void play_on_replicas(Phase phase, Words features, const std::function<void(Scenario&)>& story) {
    features.emplace_back("replicas");
    Scenario::play(std::move(features), [&](Scenario& scenario) {
        if (phase == Phase::source_only) {
            succeed(scenario.world(), {"migration", "create", "acme", "--tenant", "acme"});
            ASSERT_TRUE(scenario.world().refresh());
        } else {
            scenario.begin("acme", phase);
        }
        scenario.write("acme");
        story(scenario);
    });
}

/// Writes and reads for that long. Returns the longest time that one request took.
Nanos slowest_plain_request(Scenario& scenario, Nanos duration) {
    auto& partition = scenario.partition("acme");
    Dice dice(1);
    Nanos slowest{0};
    for (const auto end = elapsed() + duration; elapsed() < end; std::this_thread::sleep_for(Millis(20))) {
        const auto began = elapsed();
        EXPECT_TRUE(scenario.world().session.write(partition, insertion(partition.table(), 1, dice), dice));
        const auto written = elapsed();
        EXPECT_TRUE(scenario.world().session.read(partition, dice));
        slowest = std::max<Nanos>({slowest, written - began, elapsed() - written});
    }
    return slowest;
}

TEST(StalledNode, ANewTableIsAcknowledgedOnlyWhenEveryNodeHasIt) {
    play_on_replicas(Phase::shadow_sync, {}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (std::size_t node = 0; node < 3; ++node) world.site(Side::source).cluster().delay_schema(node, kStall);
        // The nodes take turns. If the control connection's node coordinates a change, it shows the disagreement.
        for (const auto* name : {"notes1", "notes2", "notes3", "notes4", "notes5"}) {
            auto& table = world.application.tables.add("shop", name, Columns::plain, KeyForm::tenant);
            ASSERT_EQ(world.session.send_ddl(table.definition), Outcome::applied);
            for (auto& partition : table.partitions) fill(world, partition);
        }
        scenario.expect_nothing_lost("acme");
    });
}

TEST(StalledNode, ALoginMovesFromANodeThatStallsDuringThePasswordCheck) {
    play_on_replicas(Phase::source_only, {"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).cluster().set_login_time(Millis(500));
        const auto select = scenario.partition("acme").select();
        const auto began = elapsed();
        std::vector<std::future<std::string>> reads(6);
        for (auto& read : reads) {
            read = std::async(std::launch::async, [&] {
                Client client(world.deployment.contact_points(), world.application.login_of(kReader));
                const auto rows = client.execute({select});
                return rows ? std::string() : rows.error().what;
            });
        }
        std::this_thread::sleep_for(Millis(200));  // Every node is checking a password.
        world.site(Side::source).freeze(0);
        for (auto& read : reads) EXPECT_EQ(read.get(), "");
        EXPECT_LT(elapsed() - began, Seconds(7));
    });
}

TEST(StalledNode, PlainRequestsTakeUnder100Milliseconds) {
    for (const auto side : routing::kSides) {
        play_on_replicas(Phase::shadow_sync, {}, [side](Scenario& scenario) {
            for (std::size_t node = 0; node < 3; ++node) {
                scenario.world().site(side).freeze(node);
                EXPECT_LT(slowest_plain_request(scenario, kStall), Millis(100)) << "node " << node;
                scenario.world().site(side).start();
                std::this_thread::sleep_for(Seconds(1));
            }
            EXPECT_EQ(scenario.metric("penumbra_shadow_failures_total"), 0);
            EXPECT_GE(scenario.metric("penumbra_speculative_wins_total"), 3);
            EXPECT_GE(scenario.metric("penumbra_node_stalls_total"), 3) << "each node is chosen again after its stall";
            EXPECT_LE(scenario.metric(kAttempts), 12) << "a stalled node is not chosen";
            scenario.expect_nothing_lost("acme");
        });
    }
}

TEST(StalledNode, ASlowReadAlternatesBetweenTheHealthyNodesAndEnds) {
    play_on_replicas(Phase::source_only, {}, [](Scenario& scenario) {
        auto& site = scenario.world().site(Side::source);
        const Request read{scenario.partition("acme").select()};
        Client client(scenario.deployment().contact_points());
        for (int i = 0; i < 10; ++i) ASSERT_TRUE(client.execute(read));
        site.cluster().delay_reads_with("tenant_id", Millis(500));
        std::set<double> further_attempts;
        for (int i = 0; i < 12; ++i) {
            const auto before = scenario.metric(kAttempts).value();
            site.freeze(1);
            EXPECT_TRUE(client.execute(read));
            site.start();
            std::this_thread::sleep_for(Seconds(1));
            further_attempts.insert(scenario.metric(kAttempts).value() - before);
        }
        EXPECT_THAT(further_attempts, testing::ElementsAre(1, 4))
            << "four, if one of the first went to the stalled node";
    });
}

TEST(StalledNode, ALargeWriteGetsMoreTimeBeforeItIsSentAgain) {
    play_on_replicas(Phase::source_only, {}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source).cluster();
        source.execute("CREATE TABLE shop.files (id int PRIMARY KEY, content text)").value();
        std::this_thread::sleep_for(Seconds(3));
        Client client(scenario.deployment().contact_points());
        for (int i = 0; i < 10; ++i) ASSERT_TRUE(client.execute({"SELECT * FROM shop.files WHERE id = 1"}));
        source.delay_responses_to_writes_with("shop.files", Millis(200));
        const auto repeats_of = [&](std::size_t bytes) {
            const auto before = scenario.metric(kAttempts).value();
            EXPECT_TRUE(
                client.execute({"UPDATE shop.files SET content = '" + std::string(bytes, 'x') + "' WHERE id = 1"}));
            return scenario.metric(kAttempts).value() - before;
        };
        EXPECT_EQ(repeats_of(1 << 20), 0);
        EXPECT_GT(repeats_of(10), 0);
    });
}

/// Sends thirty writes. One of them goes to a frozen node, which is killed after `killed_after`. Returns the errors.
std::vector<Error> write_beside_a_dying_node(Scenario& scenario, Nanos killed_after) {
    auto& site = scenario.world().site(Side::source);
    const auto& partition = scenario.partition("acme");
    Client client(scenario.deployment().contact_points());
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(client.execute({partition.select()}));
    site.freeze(1);
    auto dies = std::async(std::launch::async, [&site, killed_after] {
        std::this_thread::sleep_for(killed_after);
        site.kill(1);
    });
    std::vector<Error> errors;
    for (int i = 0; i < 30; ++i) {
        const auto result = client.execute({partition.bind(partition_deletion(partition.table()).text)});
        if (!result) errors.push_back(result.error());
    }
    dies.get();
    return errors;
}

TEST(StalledNode, AWriteSurvivesTheLossOfItsConnection) {
    play_on_replicas(Phase::source_only, {}, [](Scenario& scenario) {
        EXPECT_EQ(write_beside_a_dying_node(scenario, Millis(20)).size(), 0U);
        EXPECT_EQ(scenario.metric(kAttempts), 1);
    });
}

TEST(StalledNode, ACounterUpdateIsNeverSentTwice) {
    play_on_replicas(Phase::source_only, {}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::source).execute("CREATE TABLE shop.clicks (id int PRIMARY KEY, n counter)");
        Client client(scenario.deployment().contact_points());
        const Request count{"UPDATE shop.clicks SET n = n + 1 WHERE id = 1"};
        for (int i = 0; i < 10; ++i) ASSERT_TRUE(client.execute(count));
        world.site(Side::source).freeze(1);
        auto thaws = std::async(std::launch::async, [&world] {
            std::this_thread::sleep_for(kStall);
            world.site(Side::source).start();
        });
        const auto began = elapsed();
        for (int i = 0; i < 30; ++i) EXPECT_TRUE(client.execute(count));
        EXPECT_GT(elapsed() - began, Seconds(2)) << "one of them went to the stalled node";
        thaws.get();
        std::this_thread::sleep_for(Seconds(1));
        EXPECT_EQ(client.execute({"SELECT id FROM shop.clicks WHERE n = 40 ALLOW FILTERING"}).value().rows.size(), 1U);
    });
}

TEST(StalledNode, ASecondNodesRefusalIsNoVerdictOnTheFirstAttempt) {
    // The first attempt ends before the second one begins, or after it has ended.
    for (const auto killed_after : {Millis(20), Millis(1000)}) {
        play_on_replicas(Phase::source_only, {}, [killed_after](Scenario& scenario) {
            scenario.world().site(Side::source).cluster().refuse_writes(Seconds(20));
            const auto errors = write_beside_a_dying_node(scenario, killed_after);
            EXPECT_EQ(errors.size(), 30U);
            EXPECT_EQ(std::ranges::count_if(errors, [](const Error& one) { return had_no_effect(one); }), 29);
        });
    }
}

/// The link to one node holds the copy of an acknowledged INSERT for `held`, while the client truncates the table.
void truncate_over_a_held_copy(Scenario& scenario, Side side, Nanos held, std::size_t proxy) {
    auto& world = scenario.world();
    const auto writer_host = scenario.deployment().proxies().at(proxy).host;
    const auto node = world.site(side).hosts().at(1);
    Client writer({scenario.deployment().contact_points().at(proxy)});
    ASSERT_TRUE(writer.execute({"CREATE TABLE shop.notes (tenant_id text, id int, PRIMARY KEY (tenant_id, id))"}));
    std::this_thread::sleep_for(Seconds(5));
    const Request insert{"INSERT INTO shop.notes (tenant_id, id) VALUES ('acme', 1)"};
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(writer.execute(insert));
    network::blackhole(writer_host, node);
    for (int i = 0; i < 30; ++i) ASSERT_TRUE(writer.execute(insert));
    std::this_thread::sleep_for(Millis(200));
    auto opens = std::async(std::launch::async, [=] {
        std::this_thread::sleep_for(held);
        network::open(writer_host, node);
    });
    EXPECT_TRUE(writer.execute({"TRUNCATE shop.notes"}));
    opens.get();
    std::this_thread::sleep_for(Seconds(45));
    for (const auto each : routing::kSides)
        EXPECT_THAT(world.site(each).cluster().read("SELECT id FROM shop.notes").value().rows, testing::IsEmpty());
}

TEST(StalledNode, AnAbandonedCopyDoesNotOutliveATruncate) {
    for (const auto side : routing::kSides) {
        for (const auto held : {Millis(1000), Millis(3500)}) {
            play_on_replicas(Phase::shadow_sync, {},
                             [=](Scenario& scenario) { truncate_over_a_held_copy(scenario, side, held, 0); });
        }
    }
}

TEST(StalledNode, ATruncateWaitsForTheCopiesOfAFollower) {
    play_on_replicas(Phase::source_only, {"fleet"}, [](Scenario& scenario) {
        const std::size_t follower = &scenario.leader() == &scenario.deployment().proxies().front() ? 1 : 0;
        truncate_over_a_held_copy(scenario, Side::source, Millis(700), follower);
    });
}

TEST(StalledNode, SpeculationCanBeTurnedOff) {
    play_on_replicas(Phase::source_only, {}, [](Scenario& scenario) {
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--speculate-after", "0s"});
        std::this_thread::sleep_for(Seconds(3));
        scenario.write("acme");
        scenario.world().site(Side::source).freeze(1);
        auto thaws = std::async(std::launch::async, [&scenario] {
            std::this_thread::sleep_for(kStall);
            scenario.world().site(Side::source).start();
        });
        EXPECT_GT(slowest_plain_request(scenario, kStall), Seconds(1));
        thaws.get();
        EXPECT_EQ(scenario.metric(kAttempts), 0);
    });
}

TEST(StalledNode, ARestartFindsAClusterWhoseContactPointsAreGone) {
    play_on_replicas(Phase::source_only, {"spare_nodes"}, [](Scenario& scenario) {
        auto& site = scenario.world().site(Side::source);
        auto& proxy = scenario.deployment().proxies().front();
        site.cluster().join(3, Streaming::yes);
        site.start();
        std::this_thread::sleep_for(Seconds(10));
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        for (std::size_t node = 0; node < 3; ++node) network::cut(proxy.host, site.hosts().at(node));
        scenario.deployment().start_all();
        EXPECT_TRUE(Client(scenario.deployment().contact_points()).execute({scenario.partition("acme").select()}));
    });
}

TEST(StalledNode, ALinkThatReturnsDeliversNoWriteOfAClosedConnection) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source);
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"CREATE TABLE shop.notes (tenant_id text PRIMARY KEY, n int)"}));
        ASSERT_TRUE(client.execute({"INSERT INTO shop.notes (tenant_id, n) VALUES ('acme', 1)"}));
        scenario.set_links(Side::source, network::blackhole);
        EXPECT_FALSE(client.execute({"INSERT INTO shop.notes (tenant_id, n) VALUES ('acme', 2)"}));
        std::this_thread::sleep_for(Seconds(40));
        scenario.set_links(Side::source, network::open);
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_EQ(source.cluster().read("SELECT n FROM shop.notes").value().print(), "(1)");
    });
}

TEST(StalledNode, ANewNodeIsFoundAfterAReadOfThePeersHasTimedOut) {
    play_on_replicas(Phase::source_only, {"spare_nodes"}, [](Scenario& scenario) {
        auto& site = scenario.world().site(Side::source);
        site.cluster().delay_reads_with("system.peers", Seconds(15));
        site.cluster().join(3, Streaming::yes);
        site.start();
        std::this_thread::sleep_for(Seconds(5));  // The proxy gets the event, and begins its read.
        site.cluster().delay_reads_with("", Nanos(0));
        std::this_thread::sleep_for(Seconds(15));  // That read times out, and the next one succeeds.
        EXPECT_EQ(scenario.get("/v1/status").at_pointer("/clusters/source/nodes"), 4);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
