#include <gmock/gmock.h>

#include "cql/types/scalars.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

/// Adds a static column to app.rows, and the table system.size_estimates.
World world_with(std::optional<Side> scylla) {
    return World(Seconds(5), Seconds(5), {}, {}, [scylla](World& made, ProxyContext&) {
        made.loop.on([&] {
            if (scylla) made.server(*scylla).shards = LyingServer::Shards{2, false, 0};
            for (const auto side : routing::kSides) {
                for (const auto* table : {"FROM system.versions", "FROM system.size_estimates"}) {
                    auto& answer = made.server(side).recorded.emplace_back(table, Bytes()).second;
                    cql::encode_rows(answer, {}, cluster::testing::SchemaRows::no_rows().view());
                }
                auto& columns = made.server(side).schema.columns;
                std::erase_if(columns, [](const auto& column) { return column.name == "tags"; });
                columns.push_back({"app", "rows", "s", "static", "int", -1, "none"});
                columns.push_back({"system", "size_estimates", "keyspace_name", "partition_key", "text", 0, "none"});
            }
        });
    });
}

constexpr auto kClearsStatic = R"(INSERT INTO app.rows JSON '{"tenant": "acme", "id": 1}')";

TEST(JsonWithStatics, IsResyncedAndClosesTheGateIfOnlyOneClusterIsAScylla) {
    for (const auto scylla : {std::optional<Side>(), std::optional(Side::source), std::optional(Side::target)}) {
        auto world = world_with(scylla);
        world.set_phase(Phase::shadow_sync);
        EXPECT_TRUE(Client::is_result(world.client()->run(kClearsStatic)));
        world.settle();
        EXPECT_EQ(world.target->applied.size(), scylla ? 0U : 1U);
        const auto owed = world.owed(Side::target);
        ASSERT_EQ(owed.size(), scylla ? 1U : 0U);
        EXPECT_TRUE(!scylla || std::holds_alternative<sync::OwedResync>(owed[0]));
        EXPECT_EQ(world.context().usage->of({{"app", "rows"}}, SteadyTime::min()).incidents.size(), owed.size());
    }
}

TEST(JsonWithStatics, IsRefusedWhereTheNewPrimaryWouldLoseThem) {
    auto world = world_with(Side::target);
    const auto client = world.client();
    const auto id = client->prepare("INSERT INTO app.rows JSON ? DEFAULT UNSET");
    const auto insert = [&](std::string_view document) {
        const auto value = cql::encode_text(document);
        return client->wait(client->execute(id, {value}));
    };
    for (const auto phase : {Phase::target_primary, Phase::target_only}) {
        world.set_phase(phase);
        const auto before = world.target->applied.size();
        EXPECT_EQ(Client::error(client->run(kClearsStatic)), cql::ErrorCode::invalid);
        EXPECT_EQ(Client::error(insert(R"({"tenant": "acme", "id": 1, "s": 2})")), cql::ErrorCode::invalid);
        EXPECT_EQ(world.target->applied.size(), before);
        EXPECT_TRUE(Client::is_result(insert(R"({"tenant": "acme", "id": 1})")));
        EXPECT_TRUE(Client::is_result(insert(R"({"tenant": "stays", "id": 1, "s": 2})")));
    }
}

TEST(Transactions, AreRefusedOnlyForTablesThatAreOnBothClusters) {
    auto world = world_with(std::nullopt);
    const auto client = world.client();
    const auto run = [&](const std::string& table) {
        return client->run(
            "BEGIN TRANSACTION LET a = (SELECT v FROM other.rows WHERE tenant = 'a' AND id = 1); UPDATE " + table +
            " SET v = 'x' WHERE tenant = 'acme' AND id = 1; COMMIT TRANSACTION");
    };
    EXPECT_TRUE(Client::is_result(run("app.rows")));
    for (const auto phase : {Phase::shadow_async, Phase::target_primary, Phase::target_only}) {
        world.set_phase(phase);
        EXPECT_EQ(Client::error(run("app.rows")), cql::ErrorCode::invalid);
        EXPECT_TRUE(Client::is_result(run("other.rows")));
    }
    EXPECT_TRUE(world.target->asked.empty());
}

TEST(SizeEstimates, ComeFromThePrimaryOfTheirTable) {
    auto world = world_with(std::nullopt);
    world.scope.tenants.clear();
    const auto client = world.client();
    const auto asks_target = [&](const std::string& where) {
        const auto before = world.target->system_reads;
        client->run("SELECT * FROM system.size_estimates WHERE " + where);
        return world.target->system_reads > before;
    };
    world.set_phase(Phase::shadow_sync);
    EXPECT_FALSE(asks_target("keyspace_name = 'app' AND table_name = 'rows'"));
    world.set_phase(Phase::target_primary);
    EXPECT_TRUE(asks_target("keyspace_name = 'app' AND table_name = 'rows'"));
    EXPECT_TRUE(asks_target("keyspace_name = 'app'"));
    EXPECT_FALSE(asks_target("keyspace_name = 'other' AND table_name = 'rows'"));
}

TEST(SampledWrites, TheFirstOfAShapeAreComparedAndAShapeThatDiffersIsResynced) {
    auto world = world_with(std::nullopt);
    world.set_phase(Phase::shadow_sync);
    auto& samples = *world.context().write_samples;
    samples.set_open(true);
    const auto client = world.client();
    EXPECT_TRUE(Client::is_result(client->run("DELETE FROM app.rows WHERE tenant = 'acme' AND id = 1")));
    world.context().whole_shadows->set(kAcme, true);
    const auto update = [&](int id) {
        EXPECT_TRUE(Client::is_result(
            client->run(fmt::format("UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = {}", id))));
    };
    for (int id = 0; id < 20; ++id) update(id);
    std::optional<StopSignal> stop;
    const auto first = world.loop.run<std::optional<sync::WriteSample>>([&] { return samples.take(&stop.emplace()); });
    world.loop.on([&] { stop.reset(); });
    EXPECT_THAT(first->columns, ::testing::ElementsAre("v")) << "the DELETE came before the proof";
    EXPECT_THAT(first->row.clustering, ::testing::ElementsAre(cql::encode_int(0)));
    samples.set_open(false);
    EXPECT_EQ(samples.dropped(), WriteSampler::kFirstWrites - 1U);

    samples.mark_differing(first->shape);
    const auto before = world.target->applied.size();
    update(1);
    world.settle();
    EXPECT_EQ(world.target->applied.size(), before);
    EXPECT_EQ(world.owed(Side::target).size(), 1U);
}

}  // namespace
}  // namespace penumbra::proxy::testing
