// Penumbra has to choose timestamps that the primary hides or lacks. A client's older write must not lose to them.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

void create_docs(Scenario& scenario) {
    for (const auto side : routing::kSides) {
        scenario.world().site(side).execute(
            "CREATE TABLE shop.docs (tenant_id text PRIMARY KEY, v int, s set<int>, l list<int>)");
    }
    std::this_thread::sleep_for(Seconds(4));
}

/// The client's clock is that far behind.
bool update_doc(Scenario& scenario, std::string_view change, Seconds lag,
                cql::Consistency level = cql::Consistency::local_quorum) {
    Request request{fmt::format("UPDATE shop.docs SET {} WHERE tenant_id = 'acme'", change)};
    request.timestamp = Clock::system().wall_micros() - Micros(lag).count();
    request.consistency = level;
    const bool is_applied = Client(scenario.deployment().contact_points()).execute(request).has_value();
    std::this_thread::sleep_for(Seconds(1));
    return is_applied;
}

std::string doc_on(Scenario& scenario, Side side) {
    return scenario.world().site(side).cluster().read("SELECT v, s, l FROM shop.docs").value().print();
}

void stand_by_with_docs(Scenario& scenario) {
    create_docs(scenario);
    scenario.begin("acme", Phase::shadow_sync);
    std::this_thread::sleep_for(Seconds(60));
}

TEST(Timestamps, ARefusedWriteDoesNotOutlastThatOfASlowClock) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_docs(scenario);
        // The refused write leaves only a tombstone. Its resync finds nothing to repair, and so raises no floor.
        auto& source = scenario.world().site(Side::source).cluster();
        source.refuse_statements_with("v = null");
        ASSERT_FALSE(update_doc(scenario, "v = null", Seconds(0)));
        source.refuse_statements_with("");
        // The write audit would repair a sampled write, and it samples none at ANY.
        ASSERT_TRUE(update_doc(scenario, "v = 1", Seconds(20), cql::Consistency::any));
        EXPECT_EQ(doc_on(scenario, Side::target), doc_on(scenario, Side::source));
    });
}

TEST(Timestamps, ADeletionThatTheShadowRefusedHidesTheWriteOfASlowClock) {
    for (const bool is_replayed : {false, true}) {
        Scenario::play({}, [is_replayed](Scenario& scenario) {
            stand_by_with_docs(scenario);
            if (is_replayed) scenario.set_links(Side::target, network::cut);
            scenario.world().site(Side::target).cluster().refuse_statements_with("v = null");
            ASSERT_TRUE(update_doc(scenario, "v = null", Seconds(0)));
            scenario.set_links(Side::target, network::open);
            std::this_thread::sleep_for(Seconds(10));
            ASSERT_TRUE(update_doc(scenario, "v = 1", Seconds(20), cql::Consistency::any));
            EXPECT_EQ(doc_on(scenario, Side::target), doc_on(scenario, Side::source));
        });
    }
}

TEST(Timestamps, ARepairDoesNotOutlastTheWriteOfASlowClock) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_docs(scenario);
        ASSERT_TRUE(update_doc(scenario, "v = 1", Seconds(30)));
        scenario.world().site(Side::target).execute("UPDATE shop.docs SET v = 9 WHERE tenant_id = 'acme'");
        succeed(scenario.world(), {"verify", "acme", "--repair", "--discard-newer"});
        ASSERT_TRUE(update_doc(scenario, "v = 2", Seconds(30)));
        EXPECT_EQ(doc_on(scenario, Side::target), doc_on(scenario, Side::source));
    });
}

TEST(Timestamps, AWriterThatIsAnHourBehindClosesAGate) {
    Scenario::play({}, [](Scenario& scenario) {
        create_docs(scenario);
        ASSERT_TRUE(update_doc(scenario, "s = {1, 2}", Seconds(3600)));
        scenario.begin("acme", Phase::shadow_sync);
        const Words change{"switch", "acme", "--to", "target_primary", "-o", "json"};
        EXPECT_THAT(scenario.world().command(change).output, testing::HasSubstr("collections of shop.docs"));
    });
}

TEST(Timestamps, OnlyATtlAboveZeroClosesAGate) {
    Scenario::play({}, [](Scenario& scenario) {
        create_docs(scenario);
        Client client(scenario.deployment().contact_points());
        const std::string insert = "INSERT INTO shop.docs (tenant_id, s) VALUES (?, {1}) USING TTL ?";
        const Words change{"switch", "acme", "--to", "target_primary", "--dry-run"};
        ASSERT_TRUE(client.execute({insert, {"'acme'", "0"}, true}));
        scenario.begin("acme", Phase::shadow_sync);
        succeed(scenario.world(), change);
        ASSERT_TRUE(client.execute({insert, {"'birch'", "60"}, true}));
        EXPECT_FALSE(scenario.world().command(change).succeeded());
    });
}

TEST(Timestamps, CopiedElementsLoseToASlowClockRightAfterTheSwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        create_docs(scenario);
        ASSERT_TRUE(update_doc(scenario, "s = {1}, l = [1]", Seconds(30)));
        scenario.begin("acme", Phase::target_primary);
        ASSERT_TRUE(update_doc(scenario, "s = {2}, l = [2]", Seconds(30)));
        EXPECT_THAT(doc_on(scenario, Side::target), testing::Not(testing::HasSubstr("1")));
    });
}

TEST(Timestamps, AQuickMoveRefusesNoWriteOfASlowClock) {
    Scenario::play({}, [](Scenario& scenario) {
        create_docs(scenario);
        ASSERT_TRUE(update_doc(scenario, "s = {1, 2}", Seconds(0)));
        scenario.begin("acme", Phase::shadow_sync);
        // This removal wins only on the shadow, so a resync writes the element again at a guessed time.
        ASSERT_TRUE(update_doc(scenario, "s = s - {1}", Seconds(25)));
        succeed(scenario.world(), {"run", "acme"});
        EXPECT_TRUE(update_doc(scenario, "v = 1", Seconds(25)));
        EXPECT_EQ(doc_on(scenario, Side::target), doc_on(scenario, Side::source));
    });
}

TEST(Timestamps, AResyncDuringTheSwitchRefusesNoWriteOfASlowClock) {
    // Some of the removals arrive between the gates and the hold.
    for (Millis delay(0); delay < Seconds(3); delay += Millis(250)) {
        Scenario::play({"distance"}, [delay](Scenario& scenario) {
            create_docs(scenario);
            ASSERT_TRUE(update_doc(scenario, "s = {1, 2}", Seconds(0)));
            scenario.begin("acme", Phase::shadow_sync);
            std::jthread remover([&scenario, delay] {
                std::this_thread::sleep_for(delay);
                EXPECT_TRUE(update_doc(scenario, "s = s - {1}", Seconds(25)));
            });
            succeed(scenario.world(), {"run", "acme"});
            remover.join();
            EXPECT_TRUE(update_doc(scenario, "v = 1", Seconds(25))) << delay.count();
            EXPECT_EQ(doc_on(scenario, Side::target), doc_on(scenario, Side::source));
        });
    }
}

TEST(Timestamps, AFailedWriteHidesNoWriteAfterASwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_docs(scenario);
        Client client(scenario.deployment().contact_points());
        const auto set = [&client](int value, std::string_view tenants, Seconds lag) {
            Request request{fmt::format("UPDATE shop.docs SET v = {} WHERE tenant_id {}", value, tenants)};
            request.timestamp = Clock::system().wall_micros() - Micros(lag).count();
            return client.execute(request).has_value();
        };
        ASSERT_TRUE(set(1, "= 'acme'", Seconds(45)));
        auto& source = scenario.world().site(Side::source).cluster();
        source.refuse_writes(Seconds(1));
        ASSERT_FALSE(set(1, "= 'acme'", Seconds(0)));
        std::this_thread::sleep_for(Seconds(2));
        scenario.change_primary("acme");
        for (const auto* tenants : {"= 'acme'", "IN ('acme')"}) EXPECT_FALSE(set(2, tenants, Seconds(30))) << tenants;
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_TRUE(set(3, "= 'acme'", Seconds(30)));
        EXPECT_THAT(doc_on(scenario, Side::target), testing::HasSubstr("3"));
    });
}

TEST(Timestamps, AFailedWriteHidesNoWriteAfterAResyncAndAReverse) {
    Scenario::play({"old_timestamps"}, [](Scenario& scenario) {
        stand_by_with_docs(scenario);
        const auto written_on = [&scenario](Side side) {
            return scenario.world().site(side).cluster().read("SELECT writetime(v) FROM shop.docs").value().print();
        };
        ASSERT_TRUE(update_doc(scenario, "v = 1", Seconds(55)));
        scenario.world().site(Side::source).cluster().refuse_writes(Seconds(1));
        ASSERT_FALSE(update_doc(scenario, "v = 1", Seconds(0)));
        scenario.change_primary("acme");
        ASSERT_NE(written_on(Side::source), written_on(Side::target));
        // This write loses on both clusters. Its resync gives the source the timestamp of the failed write.
        ASSERT_TRUE(update_doc(scenario, "v = 0", Seconds(3600)));
        scenario.change_primary("acme");
        ASSERT_EQ(written_on(Side::source), written_on(Side::target));
        EXPECT_FALSE(update_doc(scenario, "v = 2", Seconds(45)));
        EXPECT_TRUE(update_doc(scenario, "v = 3", Seconds(0)));
    });
}

TEST(Timestamps, AFailedWriteHidesNoWriteAfterASwitchAndACrash) {
    Scenario::play({}, [](Scenario& scenario) {
        stand_by_with_docs(scenario);
        ASSERT_TRUE(update_doc(scenario, "v = 1", Seconds(55)));
        scenario.world().site(Side::source).cluster().refuse_writes(Seconds(1));
        ASSERT_FALSE(update_doc(scenario, "v = 1", Seconds(0)));
        scenario.change_primary("acme");
        std::this_thread::sleep_for(Seconds(1));  // The next turn of the coordinator stores the timestamp.
        scenario.deployment().kill(scenario.deployment().proxies().front());
        scenario.deployment().start_all();
        EXPECT_FALSE(update_doc(scenario, "v = 2", Seconds(40)));
        EXPECT_TRUE(update_doc(scenario, "v = 3", Seconds(0)));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
