// Requests that name no tenant, on a table whose tenants stand in different phases.
#include <set>

#include <gtest/gtest.h>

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

/// Every mix of phases: a write that the shadow lacks is owed by scopes whose debts are kept, and by all of these that
/// have rows there.
TEST(MixedPhases, AWriteWithoutATenantIsOwedWhereItIsKept) {
    World world;
    auto client = world.client();
    std::uint64_t epoch = 100;
    const std::string plain = "DELETE FROM app.rows WHERE tenant IN ('acme', 'zeta') AND id = 1";
    const std::string conditional =
        R"(INSERT INTO app.rows JSON '{"tenant": "acme", "id": 1, "v": "x"}' IF NOT EXISTS)";
    for (const auto acme : routing::kPhases) {
        for (const auto zeta : routing::kPhases) {
            for (const auto rest : routing::kPhases) {
                const Mix mix{acme, zeta, rest};
                SCOPED_TRACE(fmt::format("acme {}, zeta {}, the rest {}", routing::to_string(acme),
                                         routing::to_string(zeta), routing::to_string(rest)));
                world.loop.run_void([&] { return world.proxy->publish(router(mix, world.schema(), ++epoch)); });
                const auto phase = routing::meet({acme, zeta, rest});
                const auto primary = routing::primary_of(phase);
                const auto shadow = routing::other(primary);
                std::set<std::uint32_t> expected;
                for (const auto& [scope, its] :
                     {std::pair(kAcme, acme), std::pair(kZeta, zeta), std::pair(routing::kDefaultScope, rest)}) {
                    if (!routing::is_shadowed(phase)) continue;
                    if (routing::primary_of(its) != primary) expected.insert(routing::kDefaultScope.value());
                    if (routing::primary_of(its) == primary && routing::is_shadowed(its))
                        expected.insert(scope.value());
                }
                world.server(shadow).on_request = [](const auto& asked) {
                    asked.server->error(asked, cql::ErrorCode::overloaded);
                };
                world.server(primary).on_request = [](const auto& asked) { asked.server->obey(asked); };
                for (const auto& text : {plain, conditional}) {
                    SCOPED_TRACE(text);
                    EXPECT_TRUE(Client::is_result(client->run(text)));
                    world.settle();
                    EXPECT_EQ(owing(world, shadow), expected);
                    EXPECT_TRUE(owing(world, primary).empty());
                }
            }
        }
    }
}

}  // namespace
}  // namespace penumbra::proxy::testing
