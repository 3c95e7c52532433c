// Requests to a table whose tenants stand in different phases.
#include <map>
#include <set>

#include <gtest/gtest.h>

#include "cql/language/parser.h"
#include "proxy/plan/mergeable.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

constexpr ScopeId kZeta{8};

struct Mix {
    Phase acme, zeta, rest;
};

routing::RouterPtr router(const Mix& mix, cql::SchemaPtr schema, std::uint64_t epoch) {
    routing::Router::Input input;
    input.epoch = routing::Epoch(epoch);
    input.default_phase = mix.rest;
    input.tenant_column = "tenant";
    for (const auto& [id, tenant, phase] : {std::tuple(kAcme, "acme", mix.acme), std::tuple(kZeta, "zeta", mix.zeta)}) {
        routing::Scope scope;
        scope.tenants = {tenant};
        input.migrations.push_back({id, tenant, phase, std::move(scope)});
    }
    input.schema = std::move(schema);
    return routing::Router::build(std::move(input));
}

/// Whose debts the journal has for that side, and forgets.
std::set<std::uint32_t> owing(World& world, Side side) {
    std::set<std::uint32_t> scopes;
    for (const auto& entry : world.journal->owed(static_cast<std::uint8_t>(side), 1000)) {
        scopes.insert(entry.scope);
        world.journal->settle(entry.id);
    }
    return scopes;
}

constexpr auto kThreeTenants = "DELETE FROM app.rows WHERE tenant IN ('acme', 'zeta', 'rest') AND id = 1";
constexpr auto kLoggedBatch =
    "BEGIN BATCH DELETE FROM app.rows WHERE tenant = 'acme'; DELETE FROM app.rows WHERE tenant = 'rest'; APPLY BATCH";

void refuse_all(LyingServer& server, cql::ErrorCode code) {
    server.on_request = [code](const auto& asked) { asked.server->error(asked, code); };
}

std::ptrdiff_t writes_of(const LyingServer& server, std::string_view tenant) {
    return std::ranges::count_if(
        server.applied, [&](const auto& one) { return text_of(one.frame).find(tenant) != std::string_view::npos; });
}

TEST(MixedPhases, AWriteOverSeveralTenantsReachesTheClustersOfEach) {
    World world(Seconds(5), Seconds(5));
    auto client = world.client();
    std::uint64_t epoch = 100;
    for (const auto acme : routing::kPhases) {
        for (const auto zeta : routing::kPhases) {
            for (const auto rest : routing::kPhases) {
                SCOPED_TRACE(fmt::format("acme {}, zeta {}, the rest {}", routing::to_string(acme),
                                         routing::to_string(zeta), routing::to_string(rest)));
                world.loop.run_void(
                    [&] { return world.proxy->publish(router({acme, zeta, rest}, world.schema(), ++epoch)); });
                world.source->applied.clear();
                world.target->applied.clear();
                const std::map<std::string_view, Phase> phases{{"acme", acme}, {"zeta", zeta}, {"rest", rest}};
                EXPECT_TRUE(Client::is_result(client->run(kThreeTenants)));
                for (const auto& [tenant, phase] : phases)
                    EXPECT_EQ(writes_of(world.server(routing::primary_of(phase)), tenant), 1) << tenant;
                world.settle();
                for (const auto& [tenant, phase] : phases) {
                    EXPECT_EQ(writes_of(*world.target, tenant), phase == Phase::source_only ? 0 : 1) << tenant;
                    EXPECT_TRUE(phase == Phase::target_only || writes_of(*world.source, tenant) == 1) << tenant;
                }
            }
        }
    }
}

TEST(MixedPhases, AMissedWriteIsPendingForItsOwnTenantsOnly) {
    World world(Seconds(5));
    world.loop.run_void([&] {
        return world.proxy->publish(
            router({Phase::shadow_sync, Phase::shadow_async, Phase::source_only}, world.schema(), 100));
    });
    refuse_all(*world.target, cql::ErrorCode::overloaded);
    const auto pending_after = [&](const std::string& text) {
        EXPECT_TRUE(Client::is_result(world.client()->run(text)));
        world.settle();
        return owing(world, Side::target);
    };
    EXPECT_EQ(pending_after(kThreeTenants), (std::set{kAcme.value(), kZeta.value()}));
    EXPECT_EQ(pending_after(R"(INSERT INTO app.rows JSON '{"tenant": "acme", "id": 1}' IF NOT EXISTS)"),
              std::set{kAcme.value()});
    EXPECT_TRUE(pending_after(R"(INSERT INTO app.rows JSON '{"tenant": "rest", "id": 1}')").empty());
}

TEST(MixedPhases, ALoggedBatchStaysInTheJournalUntilBothPrimariesHaveIt) {
    World world(Seconds(5));
    world.set_phase(Phase::target_only);
    auto client = world.client();
    EXPECT_TRUE(Client::is_result(client->run(kLoggedBatch)));
    world.settle();
    EXPECT_EQ(world.journal->owed_total().entries, 0U);

    refuse_all(*world.target, cql::ErrorCode::overloaded);
    EXPECT_FALSE(Client::is_result(client->run(kLoggedBatch)));
    world.settle();
    const auto pending = world.owed(Side::target);
    ASSERT_EQ(pending.size(), 1U);
    const auto& batch = std::get<sync::OwedStatement>(pending.front());
    EXPECT_NE(text_of(batch.frame).find("'acme'"), std::string_view::npos);
    EXPECT_EQ(text_of(batch.frame).find("'rest'"), std::string_view::npos);
    EXPECT_NE(text_of(batch.source_frame).find("'rest'"), std::string_view::npos);
}

TEST(MixedPhases, ABatchThatOnePrimaryMayHaveAppliedEndsWithAWriteTimeout) {
    World world(Seconds(5));
    world.set_phase(Phase::target_only);
    auto client = world.client();
    EXPECT_TRUE(Client::is_result(client->run(kLoggedBatch)));
    world.target->applied.clear();

    refuse_all(*world.source, cql::ErrorCode::overloaded);
    EXPECT_EQ(Client::error(client->run(kLoggedBatch)), cql::ErrorCode::write_timeout);
    EXPECT_EQ(writes_of(*world.target, "acme"), 1);
}

TEST(MixedPhases, ASilentSourceDoesNotFailAPrepareForAMovedTenant) {
    World world(Seconds(5));
    world.set_phase(Phase::target_only);
    auto client = world.client();
    world.source->on_request = [](const auto&) {};
    EXPECT_FALSE(client->prepare("SELECT v FROM app.rows WHERE tenant = ? AND id = 1").empty());
}

TEST(MixedPhases, ABatchThatTheSourceRefusesHasNoEffect) {
    World world(Seconds(5));
    world.set_phase(Phase::target_only);
    refuse_all(*world.source, cql::ErrorCode::unauthorized);
    EXPECT_FALSE(Client::is_result(world.client()->run(kLoggedBatch)));
    world.settle();
    EXPECT_TRUE(world.target->asked.empty());
    EXPECT_EQ(world.journal->owed_total().entries, 0U);
}

TEST(MixedPhases, AWriteWithAnUnknownTenantRequiresOnePrimary) {
    World world(Seconds(5), Seconds(5));
    for (const auto side : routing::kSides) {
        auto& refusal = world.server(side).recorded.emplace_back("app.pick('a')) FROM", Bytes()).second;
        cql::encode_error(refusal, {}, {cql::ErrorCode::invalid, "cannot select this", {}});
    }
    constexpr auto kWrite = "UPDATE app.rows SET v = 'x' WHERE tenant = app.pick('a') AND id = 1";
    const auto client = world.client();
    world.set_phase(Phase::target_only);
    EXPECT_EQ(Client::error(client->run(kWrite)), cql::ErrorCode::invalid);
    EXPECT_TRUE(world.source->applied.empty());

    world.set_phase(Phase::shadow_sync);
    EXPECT_TRUE(Client::is_result(client->run(kWrite)));
    world.settle();
    EXPECT_EQ(world.source->applied.size(), 1U);
    EXPECT_TRUE(world.target->applied.empty()) << "the row may be of an unmoved tenant";
    EXPECT_EQ(owing(world, Side::target), std::set{kAcme.value()});
}

TEST(MixedPhases, AWriteFindsATenantOutsideTheKeyInItsRow) {
    World world(Seconds(5), Seconds(5), {}, {}, [](World& made, ProxyContext&) {
        for (const auto side : routing::kSides)
            made.server(side).schema.columns.push_back({"app", "settings", "tenant", "regular", "text"});
    });
    world.scope.splits_partitions = true;
    world.set_phase(Phase::target_only);
    const auto client = world.client();
    // Returns the clusters that get the write if the row has these tenants there.
    const auto receivers = [&](const std::string& on_source, const std::string& on_target) {
        for (const auto side : routing::kSides) {
            world.server(side).applied.clear();
            world.server(side).on_request = [tenant = side == Side::source ? on_source : on_target](const auto& one) {
                if (one.opcode == cql::Opcode::prepare || one.is_write()) return one.server->obey(one);
                one.server->rows(one, tenant);
            };
        }
        EXPECT_TRUE(Client::is_result(client->run("UPDATE app.settings SET value = 'x' WHERE name = 'n'")));
        world.settle();
        return std::pair(world.source->applied.size(), world.target->applied.size());
    };
    using Counts = std::pair<std::size_t, std::size_t>;
    EXPECT_EQ(receivers("rest", "acme"), Counts(1, 1));
    EXPECT_EQ(receivers("acme", "acme"), Counts(0, 1));
    EXPECT_EQ(receivers("rest", "rest"), Counts(1, 0));
    EXPECT_EQ(receivers("", ""), Counts(1, 1)) << "the row may get its tenant on either cluster";
}

TEST(MixedPhases, TheTargetPreparesAStatementWithAColumnThatTheSourceLacks) {
    World world(Seconds(5), Seconds(5), {}, {}, [](World& made, ProxyContext&) {
        made.target->schema.columns.push_back({"app", "rows", "more", "regular", "text"});
    });
    world.set_phase(Phase::target_only);
    refuse_all(*world.source, cql::ErrorCode::invalid);
    const auto client = world.client();
    EXPECT_FALSE(client->prepare("SELECT more FROM app.rows WHERE tenant = ?").empty());
    EXPECT_TRUE(client->prepare("SELECT more FROM app.hits WHERE tenant = ?").empty());
}

TEST(MixedPhases, TheNextPageOfAnUnmergeableReadFollowsTheRuleOfItsFirst) {
    World world(Seconds(5), Seconds(5));
    world.set_phase(Phase::target_only);
    world.context().allows_stale_reads = true;
    world.source->on_request = [](const auto& one) {
        if (one.opcode == cql::Opcode::prepare) return one.server->obey(one);
        one.server->rows(one, "source", Bytes{1, 2, 3});
    };
    constexpr auto kRead = "SELECT JSON v FROM app.rows";
    const auto client = world.client();
    const auto first = client->run(kRead);
    ASSERT_TRUE(Client::is_result(first));
    auto next = Client::usual();
    next.paging_state = cql::decode_rows(Client::view(first)).value().metadata.paging_state;
    EXPECT_TRUE(Client::is_result(client->run(kRead, next)));
    EXPECT_EQ(world.source->asked.back().paging_state, (Bytes{1, 2, 3}));
    world.context().allows_stale_reads = false;
    EXPECT_EQ(Client::error(client->run(kRead, next)), cql::ErrorCode::invalid);
}

TEST(MixedPhases, AMergedReadThatExceedsTheMemoryIsRefused) {
    World world(Seconds(5), Seconds(5));
    world.set_phase(Phase::target_only);
    auto& memory = world.loop.shard().memory();
    const auto limit = memory.limit();
    for (const auto side : routing::kSides) {
        world.server(side).on_request = [&memory](const auto& one) {
            cql::RowsBuilder rows("app", "rows");
            rows.add_column("tenant", cql::scalar(cql::TypeKind::text));
            rows.add_column("id", cql::scalar(cql::TypeKind::int_));
            rows.add_column("tenant", cql::scalar(cql::TypeKind::text));
            for (const auto& cell : {cql::encode_text("rest"), cql::encode_int(1), cql::encode_text("rest")})
                rows.add(cell);
            one.server->respond(one, [&](Bytes& out, const auto& head) { cql::encode_rows(out, head, rows.view()); });
            memory.set_limit(0);
        };
    }
    const auto response = world.client()->run("SELECT count(*) FROM app.rows");
    memory.set_limit(limit);
    ASSERT_EQ(Client::error(response), cql::ErrorCode::overloaded);
    EXPECT_TRUE(cql::decode_error(Client::view(response)).value().message.ends_with("use a smaller page size"));
}

TEST(MixedPhases, AUserDefinedAggregateCannotBeMerged) {
    const World world(Seconds(5));
    auto schema = *world.schema();
    schema.add_function({"app", "own(text)", "text"});
    schema.add_function({"app", "total(text)", "text", true});
    schema.add_function({"app", "\"Latest\"(text)", "text", true});
    const auto is_mergeable = [&](const std::string& selector) {
        const auto text = "SELECT " + selector + " FROM app.rows";
        return merge_obstacle(cql::parse(text), *schema.table("app", "rows"), schema, "tenant").empty();
    };
    EXPECT_TRUE(is_mergeable("own(v)"));
    for (const auto* selector : {"total(v)", "app.TOTAL(v)", "own(total(v))", "\"Latest\"(v)"})
        EXPECT_FALSE(is_mergeable(selector)) << selector;
}

}  // namespace
}  // namespace penumbra::proxy::testing
