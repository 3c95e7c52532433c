// What drivers send beside the application's rows: queries of system tables, and values that a server computes.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

/// The rows or the error, which must not depend on whether the statement is prepared.
std::string answer_to(Client& client, const std::string& text, const Words& values = {}) {
    const auto ask = [&](bool is_prepared) {
        const auto result = client.execute({text, values, is_prepared});
        return result ? result.value().print() : "error: " + result.error().what;
    };
    auto answer = ask(false);
    EXPECT_EQ(answer, ask(true)) << text;
    return answer;
}

/// What a driver or a tool learns about the cluster from one proxy.
Words topology_seen(Client& client) {
    Words answers;
    for (const auto* text : {
             "SELECT cluster_name, data_center, rack, host_id, tokens FROM system.local WHERE key = 'local'",
             "SELECT JSON key, rpc_port, tokens, host_id AS id FROM system.local",
             "SELECT count(*) FROM system.peers",
             "SELECT count(rack) AS racks, min(peer), max(peer) FROM system.peers",
             "SELECT DISTINCT peer FROM system.peers LIMIT 1",
             "SELECT peer, peer_port, native_address, native_port, toJson(rack) FROM system.peers_v2",
             "SELECT rpc_address FROM system.peers WHERE data_center = 'datacenter1' ALLOW FILTERING",
             "SELECT peer FROM system.peers_v2 WHERE peer_port >= 1 AND peer_port < 65536 ALLOW FILTERING",
             "SELECT rpc_port FROM system.local WHERE key IN ('local', 'other')",
         }) {
        answers.push_back(answer_to(client, text));
        EXPECT_THAT(answers.back(), testing::Not(testing::AnyOf("", HasSubstr("error: ")))) << text;
    }
    answers.push_back(answer_to(client, "SELECT rack FROM system.local WHERE key = ? LIMIT ?", {"'local'", "1"}));
    return answers;
}

TEST(Driver, SeesTheSameProxiesAndNoNodeInEveryPhase) {
    Scenario::play({"fleet", "replicas"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Client client(scenario.deployment().contact_points());
        const auto at_first = topology_seen(client);
        EXPECT_EQ(answer_to(client, "SELECT count(*) FROM system.peers"), "(2)");
        succeed(world, {"run", "--all", "--create"});
        EXPECT_EQ(topology_seen(client), at_first);
        succeed(world, {"complete", "--all"});
        EXPECT_EQ(topology_seen(client), at_first);

        std::string everything;
        for (const auto* table : {"local", "peers", "peers_v2"})
            everything += answer_to(client, fmt::format("SELECT * FROM system.{}", table));
        for (const auto side : routing::kSides) {
            for (const auto& node : world.site(side).cluster().options().nodes)
                EXPECT_THAT(everything, testing::Not(HasSubstr(node.host())));
        }
    });
}

TEST(Driver, PagesThroughThePeers) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        Client client(scenario.deployment().contact_points());
        Request request{.text = "SELECT peer FROM system.peers", .page_size = 1};
        std::string paged;
        for (bool has_more = true; has_more; has_more = request.paging_state.has_value()) {
            const auto page = client.execute(request).value();
            paged += (paged.empty() || page.rows.empty() ? "" : " ") + page.print();
            request.paging_state = page.paging_state;
        }
        EXPECT_EQ(paged, answer_to(client, request.text));
    });
}

TEST(Driver, GetsErrorsForWrongQueriesOfSystemTables) {
    Scenario::play({}, [](Scenario& scenario) {
        Client client(scenario.deployment().contact_points());
        for (const auto* text :
             {"SELECT nothing FROM system.local", "SELECT * FROM system.local WHERE nothing = 1",
              "SELECT * FROM system.peers WHERE rack = 'rack1'", "SELECT * FROM system.local LIMIT 0",
              "SELECT * FROM system.local WHERE key = 1", "SELECT DISTINCT rack FROM system.local"})
            EXPECT_THAT(answer_to(client, text), HasSubstr("error: invalid")) << text;
    });
}

TEST(Driver, BothClustersStoreTheSameComputedValues) {
    Scenario::play({"distance"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Client client(scenario.deployment().contact_points());
        const auto send = [&](const Request& request) {
            const auto result = client.execute(request);
            EXPECT_TRUE(result) << request.text << ": " << result.error().what;
        };
        send(
            {"CREATE TABLE shop.log (tenant_id text, id int, at timestamp, event timeuuid, request uuid, "
             "marks set<timeuuid>, PRIMARY KEY (tenant_id, id))"});
        scenario.begin("acme", Phase::shadow_sync);
        send({"USE shop"});
        int id = 0;
        for (const bool is_prepared : {false, true}) {
            for (const auto* form : {
                     "INSERT INTO log (tenant_id, id, event, request) VALUES (?, {0}, now(), uuid())",
                     "INSERT INTO log (tenant_id, id, at) VALUES (?, {0}, toTimestamp(now()))",
                     "UPDATE log SET at = currentTimestamp(), marks = marks + {{now()}} WHERE tenant_id = ? AND id = "
                     "{0}",
                     "INSERT INTO log (tenant_id, id, at) VALUES (?, {0}, 'now')",
                     "INSERT INTO log (tenant_id, id, at) VALUES (?, {0}, '2030-01-01 12:00')",
                     "BEGIN BATCH UPDATE log SET event = now() WHERE tenant_id = ? AND id = {0}; "
                     "UPDATE log SET request = uuid() WHERE tenant_id = 'birch' AND id = {0}; APPLY BATCH",
                 })
                send({fmt::format(fmt::runtime(form), ++id), {"'acme'"}, is_prepared});
            const auto row = fmt::format(R"('{{"tenant_id": "acme", "id": {}, "at": "2030-01-01 12:00"}}')", ++id);
            send({"INSERT INTO log JSON ?", {row}, is_prepared});
        }
        succeed(world, {"verify", "acme"});
        scenario.change_primary("acme");
        const auto stored = [&](Side side) {
            return world.site(side).cluster().read("SELECT * FROM shop.log WHERE tenant_id = 'acme'").value();
        };
        EXPECT_EQ(std::ssize(stored(Side::source).rows), id);
        EXPECT_EQ(stored(Side::target).print(), stored(Side::source).print());
    });
}

TEST(Driver, SeesATableThatOnlyTheTargetHasAfterTheMove) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "shop", "--table", "shop.*"});
        succeed(world, {"run", "shop"});
        succeed(world, {"complete", "shop"});
        Client client(scenario.deployment().contact_points());
        ASSERT_TRUE(client.execute({"CREATE TABLE shop.later (id int PRIMARY KEY, note text)"}));
        EXPECT_THAT(answer_to(client, "SELECT * FROM system_schema.tables"), HasSubstr("'later'"));
        EXPECT_THAT(
            answer_to(client, "SELECT column_name FROM system_schema.columns WHERE keyspace_name = ?", {"'shop'"}),
            HasSubstr("'note'"));
    });
}

/// The proxy prepares each statement again. It drops the old schema's plans half a second after it has the new one, so
/// some of these slow requests lose their statement's plan.
TEST(Driver, GetsTheServersErrorForAPreparedStatementOfADroppedTable) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.set_distance(Side::source, Millis(500));
        std::vector<std::thread> drivers;
        constexpr int kDrivers = 50;
        drivers.reserve(kDrivers);
        const auto dropped_at = elapsed() + Seconds(20);
        for (int id = 0; id < kDrivers; ++id) {
            drivers.emplace_back([&, id] {
                Client client(scenario.deployment().contact_points());
                const Request read{
                    fmt::format("SELECT n AS n{} FROM shop.orders WHERE tenant_id = 'acme'", id), {}, true};
                EXPECT_TRUE(client.execute(read));
                std::this_thread::sleep_for(dropped_at + Millis(1 + 150 * id) - elapsed());
                const auto result = client.execute(read);
                EXPECT_THAT(result ? "rows" : result.error().what, HasSubstr("orders does not exist"));
            });
        }
        std::this_thread::sleep_for(dropped_at - elapsed());
        world.site(Side::source).execute("DROP TABLE shop.orders");
        for (auto& driver : drivers) driver.join();
    });
}

/// A server answers UNPREPARED, and drivers report the failure of the next PREPARE.
TEST(Driver, PreparesAShadowedWriteAgainAfterItsTableIsDropped) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::shadow_sync);
        Client client(scenario.deployment().contact_points());
        const Request write{"UPDATE shop.orders SET n = 1 WHERE tenant_id = 'acme' AND id = 1", {}, true};
        ASSERT_TRUE(client.execute(write));
        ASSERT_TRUE(client.execute({"DROP TABLE shop.orders"}));
        const auto result = client.execute(write);
        ASSERT_FALSE(result);
        EXPECT_FALSE(client.has_prepared(write.text));
        EXPECT_THAT(result.error().what, HasSubstr("orders does not exist"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
