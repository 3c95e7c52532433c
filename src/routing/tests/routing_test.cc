#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/types/value.h"
#include "routing/router.h"

namespace penumbra::routing {
namespace {

using cql::ColumnKind;

const std::string kAcme = "5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10";
const std::string kZeta = "00000000-0000-4000-8000-00000000000a";

cql::Table table(std::string keyspace, std::string name, bool with_tenant = true) {
    cql::Table made;
    made.keyspace = std::move(keyspace);
    made.name = std::move(name);
    if (with_tenant)
        made.columns.push_back(
            {"system_domain_id", cql::scalar(cql::TypeKind::uuid), ColumnKind::partition_key, 0, false});
    made.columns.push_back({"v", cql::scalar(cql::TypeKind::text), ColumnKind::regular, -1, false});
    return made;
}

cql::SchemaPtr schema() {
    auto made = std::make_shared<cql::Schema>();
    made->add_table(table("shop", "orders"));
    made->add_table(table("shop", "migrations"));
    made->add_table(table("shop", "settings", false));
    made->add_table(table("system", "local", false));
    return made;
}

Bytes uuid_bytes(const std::string& text) {
    return cql::from_text(*cql::scalar(cql::TypeKind::uuid), text).value();
}

Router::Input input(std::vector<ScopeRoute> migrations, Phase default_phase = Phase::source_only) {
    Router::Input in;
    in.epoch = Epoch(3);
    in.default_phase = default_phase;
    in.tenant_column = "system_domain_id";
    in.migrations = std::move(migrations);
    in.schema = schema();
    return in;
}

ScopeRoute migration(std::uint32_t id, Phase phase, std::vector<std::string> tenants,
                     std::vector<std::string> allow = {}, std::vector<std::string> deny = {}) {
    ScopeRoute made{ScopeId(id), "m" + std::to_string(id), phase, {}};
    made.scope.tenants = std::move(tenants);
    for (const auto& text : allow) made.scope.allow.push_back(TablePattern::parse(text).value());
    for (const auto& text : deny) made.scope.deny.push_back(TablePattern::parse(text).value());
    return made;
}

TEST(Phase, MovesOneStepAtATime) {
    std::string moves;
    for (const auto from : kPhases) {
        for (const auto to : kPhases) {
            if (can_follow(from, to)) moves += std::string(to_string(from)) + ">" + std::string(to_string(to)) + " ";
        }
    }
    EXPECT_EQ(moves,
              "source_only>shadow_async shadow_async>source_only shadow_async>shadow_sync shadow_sync>shadow_async "
              "shadow_sync>target_primary target_primary>shadow_sync target_primary>target_only ");
    EXPECT_FALSE(can_cancel(Phase::target_only));
    EXPECT_EQ(next(Phase::target_primary), Phase::target_only);
    EXPECT_EQ(next(Phase::target_only), std::nullopt);
    EXPECT_EQ(parse_phase("shadow_sync").value(), Phase::shadow_sync);
    EXPECT_FALSE(parse_phase("shadow"));
}

TEST(TablePattern, StarsStandForAnythingWithinAPart) {
    const auto matches = [](std::string_view pattern, std::string_view keyspace, std::string_view name) {
        return TablePattern::parse(pattern).value().matches(keyspace, name);
    };
    EXPECT_TRUE(matches("media.*", "media", "files"));
    EXPECT_FALSE(matches("media.*", "media2", "files"));
    EXPECT_TRUE(matches("*.migrations", "any", "migrations"));
    EXPECT_TRUE(matches("m*a.f*s", "media", "files"));
    EXPECT_FALSE(matches("m*a.f*s", "media", "file"));
    EXPECT_FALSE(TablePattern::parse("media"));
    EXPECT_FALSE(TablePattern::parse("a.b.c"));
}

TEST(Scope, OverlapsWhereARowCouldBelongToBoth) {
    const auto scope = [](std::vector<std::string> tenants, std::vector<std::string> allow,
                          std::vector<std::string> deny = {}) {
        return migration(1, Phase::source_only, std::move(tenants), std::move(allow), std::move(deny)).scope;
    };
    EXPECT_FALSE(scope({kAcme}, {}).overlaps(scope({kZeta}, {})));
    EXPECT_TRUE(scope({kAcme}, {}).overlaps(scope({}, {})));
    EXPECT_FALSE(scope({}, {"a.*"}).overlaps(scope({}, {"b.*"})));
    EXPECT_TRUE(scope({}, {"a.*"}).overlaps(scope({}, {"*.t"})));
    EXPECT_TRUE(scope({}, {"a.x*y"}).overlaps(scope({}, {"a.*z*"})));
    EXPECT_FALSE(scope({}, {"a.********x"}).overlaps(scope({}, {"a.*" + std::string(200, 'y')})));
    EXPECT_TRUE(scope({"1", "2"}, {}).overlaps(scope({"3", "2"}, {})));
    EXPECT_FALSE(scope({}, {}, {"a.*"}).overlaps(scope({}, {"a.*"})));
}

TEST(Router, SendsEachTenantItsOwnWay) {
    const auto router = Router::build(input({migration(1, Phase::shadow_sync, {kAcme})}));
    const auto& orders = router->table("shop", "orders");
    EXPECT_TRUE(orders.depends_on_tenant());
    EXPECT_EQ(orders.of_tenant(uuid_bytes(kAcme)).phase, Phase::shadow_sync);
    EXPECT_EQ(orders.of_tenant(uuid_bytes(kAcme)).scope, ScopeId(1));
    EXPECT_EQ(orders.of_tenant(uuid_bytes(kZeta)).phase, Phase::source_only);
    EXPECT_THAT(orders.phases(), testing::UnorderedElementsAre(Phase::source_only, Phase::shadow_sync));
    EXPECT_EQ(router->epoch(), Epoch(3));
}

TEST(Router, OneTenantCanMoveItsTablesInSeveralMigrations) {
    auto more = std::make_shared<cql::Schema>(*schema());
    more->add_table(table("shop", "carts"));
    more->add_table(table("shop", "wishes"));
    auto in = input({migration(1, Phase::target_only, {kAcme}, {"shop.orders"}),
                     migration(2, Phase::shadow_async, {kAcme, kZeta}, {"shop.carts"})});
    in.schema = more;
    const auto router = Router::build(in);
    const auto route = [&](std::string_view name, const std::string& tenant) {
        return router->table("shop", name).of_tenant(uuid_bytes(tenant));
    };
    const Route first{ScopeId(1), Phase::target_only}, second{ScopeId(2), Phase::shadow_async}, rest;
    EXPECT_EQ(route("orders", kAcme), first);
    EXPECT_EQ(route("orders", kZeta), rest);
    EXPECT_EQ(route("carts", kAcme), second);
    EXPECT_EQ(route("wishes", kAcme), rest);
    EXPECT_THAT(router->table("shop", "orders").all(), testing::ElementsAre(first, rest));
    EXPECT_THAT(router->table("shop", "carts").phases(), testing::ElementsAre(Phase::shadow_async, Phase::source_only));
    EXPECT_EQ(router->of_scope(ScopeId(2)).route, second);
    EXPECT_EQ(router->of_scope(ScopeId(3)).route, rest);
}

TEST(Router, TablesWithoutTheTenantColumnBelongToNoNamedTenant) {
    const auto router = Router::build(input({migration(1, Phase::target_primary, {kAcme})}));
    const auto& settings = router->table("shop", "settings");
    EXPECT_FALSE(settings.depends_on_tenant());
    EXPECT_EQ(settings.others().phase, Phase::source_only);
    EXPECT_EQ(settings.others().scope, kDefaultScope);
}

TEST(Router, AViewIsWhereItsTableIs) {
    auto with_views = std::make_shared<cql::Schema>(*schema());
    for (const auto& [name, base, has_tenant] :
         {std::tuple("orders_by_v", "orders", true), std::tuple("totals", "orders", false),
          std::tuple("settings_by_v", "settings", false)}) {
        auto view = table("shop", name, has_tenant);
        view.is_view = true;
        view.base = base;
        with_views->add_table(std::move(view));
    }
    const auto route = [&](Router::Input in, std::string_view name, const std::string& tenant) {
        in.schema = with_views;
        const auto router = Router::build(std::move(in));
        const auto& routes = router->table("shop", name);
        return routes.depends_on_tenant() ? routes.of_tenant(uuid_bytes(tenant)).phase : routes.others().phase;
    };
    const auto tables = input({migration(1, Phase::target_only, {}, {"shop.orders"})});
    EXPECT_EQ(route(tables, "orders_by_v", kAcme), Phase::target_only);
    EXPECT_EQ(route(tables, "totals", kAcme), Phase::target_only);
    EXPECT_EQ(route(tables, "settings_by_v", kAcme), Phase::source_only);
    const auto tenants = input({migration(1, Phase::target_only, {kAcme}), migration(2, Phase::shadow_async, {kZeta})});
    EXPECT_EQ(route(tenants, "orders_by_v", kAcme), Phase::target_only);
    EXPECT_EQ(route(tenants, "orders_by_v", kZeta), Phase::shadow_async);
    auto in = tenants;
    in.schema = with_views;
    EXPECT_FALSE(share_primary(Router::build(in)->table("shop", "totals").phases())) << "it holds the rows of all";
}

TEST(Router, AMigrationOfEverythingCoversThemToo) {
    const auto router = Router::build(input({migration(1, Phase::target_primary, {}, {"shop.*"}, {"*.migrations"})}));
    EXPECT_EQ(router->table("shop", "settings").others().phase, Phase::target_primary);
    EXPECT_EQ(router->table("shop", "orders").of_tenant(uuid_bytes(kZeta)).phase, Phase::target_primary);
    EXPECT_EQ(router->table("shop", "migrations").others().phase, Phase::source_only);
    EXPECT_EQ(router->table("elsewhere", "x").others().phase, Phase::source_only);
}

TEST(Router, SystemTablesGoToOneClusterOnly) {
    const auto router = Router::build(input({migration(1, Phase::shadow_sync, {})}, Phase::shadow_sync));
    EXPECT_EQ(router->table("system", "local").others().phase, Phase::source_only);
    EXPECT_EQ(router->table("system_schema", "tables").others().phase, Phase::source_only);
    const auto moved = Router::build(input({}, Phase::target_primary));
    EXPECT_EQ(moved->table("system", "local").others().phase, Phase::target_only);
}

TEST(Router, ASharedPartitionMovesWithItsTableUnlessTheScopeSplitsIt) {
    auto shared = std::make_shared<cql::Schema>();
    auto leases = table("shop", "leases");
    leases.columns.front().kind = ColumnKind::clustering;
    shared->add_table(leases);
    auto in = input({migration(1, Phase::target_primary, {kAcme})});
    in.schema = shared;
    const auto phase = [&] { return Router::build(in)->table("shop", "leases").of_tenant(uuid_bytes(kAcme)).phase; };
    EXPECT_EQ(phase(), Phase::source_only);
    in.migrations.front().scope.splits_partitions = true;
    EXPECT_EQ(phase(), Phase::target_primary);
}

TEST(Router, PhasesMeetWhereEveryClusterInUseIsReached) {
    const auto phase = [](Phase one, Phase two, Phase rest) { return meet({one, two, rest}); };
    EXPECT_EQ(phase(Phase::source_only, Phase::source_only, Phase::source_only), Phase::source_only);
    EXPECT_EQ(phase(Phase::shadow_async, Phase::source_only, Phase::source_only), Phase::shadow_async);
    EXPECT_EQ(phase(Phase::target_only, Phase::source_only, Phase::source_only), Phase::shadow_sync);
    EXPECT_EQ(phase(Phase::target_only, Phase::target_primary, Phase::target_only), Phase::target_primary);
    EXPECT_EQ(phase(Phase::target_only, Phase::target_only, Phase::target_only), Phase::target_only);
}

TEST(Router, TheSourceIsDoneWhenNobodyComesBackToIt) {
    const auto done = [](std::vector<ScopeRoute> migrations, Phase default_phase) {
        return Router::build(input(std::move(migrations), default_phase))->source_is_done();
    };
    for (const auto phase : kPhases) EXPECT_EQ(done({}, phase), phase == Phase::target_only) << to_string(phase);
    EXPECT_FALSE(done({migration(1, Phase::target_only, {kAcme})}, Phase::source_only)) << "others are still there";
    EXPECT_FALSE(done({migration(1, Phase::target_primary, {kAcme})}, Phase::target_only));
    EXPECT_TRUE(done({migration(1, Phase::target_only, {kAcme})}, Phase::target_only));
}

TEST(Router, ATenantKeyIsPinnedByABegunMigrationOfNamedTenants) {
    const auto pins = [](ScopeRoute one, std::string_view name) {
        return Router::build(input({std::move(one)}))->pins_tenant_key("shop", name);
    };
    EXPECT_TRUE(pins(migration(1, Phase::shadow_async, {kAcme}), "orders"));
    EXPECT_TRUE(pins(migration(1, Phase::target_only, {kAcme}), "settings")) << "it could get a tenant column";
    EXPECT_FALSE(pins(migration(1, Phase::source_only, {kAcme}), "orders"));
    EXPECT_FALSE(pins(migration(1, Phase::target_only, {kAcme}, {"shop.orders"}), "settings"));
    EXPECT_FALSE(pins(migration(1, Phase::target_only, {}), "orders"));
}

TEST(Router, TablesAndKeyspacesAreCompleteByWholeMigrations) {
    const auto whole =
        Router::build(input({migration(1, Phase::target_only, {}, {"shop.*", "logs.*"}, {"logs.kept"})}));
    EXPECT_TRUE(whole->is_complete("shop"));
    EXPECT_TRUE(whole->is_complete("shop", "orders"));
    EXPECT_TRUE(whole->is_complete("logs", "future"));
    EXPECT_FALSE(whole->is_complete("logs", "kept"));
    EXPECT_FALSE(whole->is_complete("logs"));
    EXPECT_FALSE(Router::build(input({migration(1, Phase::target_only, {kAcme})}))->is_complete("shop", "orders"));

    auto rest = migration(2, Phase::target_only, {});
    rest.scope.is_rest = true;
    const auto mixed = Router::build(input({migration(1, Phase::shadow_sync, {kAcme}, {"shop.*"}), rest}));
    EXPECT_TRUE(mixed->is_complete("shop", "settings"));
    EXPECT_TRUE(mixed->is_complete("logs"));
    EXPECT_FALSE(mixed->is_complete("shop", "orders"));
    EXPECT_FALSE(mixed->is_complete("shop", "future"));
    EXPECT_FALSE(mixed->is_complete("system"));
}

TEST(Closures, CloseRowsByTableSideScopeAndIndex) {
    using Rows = ClosedTable::Rows;
    const Closures closures{{{"shop", "orders", Rows::on_target, "behind"},
                             {"logs", "", Rows::of_no_migration, "unowned"},
                             {"shop", "carts", Rows::all, "building", "v"}},
                            {ScopeId(9)}};
    const Route moved{ScopeId(1), Phase::target_primary}, unmoved;
    EXPECT_EQ(closures.refusal("shop", "orders", moved), "behind");
    EXPECT_EQ(closures.refusal("shop", "orders", unmoved), "");
    EXPECT_EQ(closures.refusal("logs", "any", unmoved), "unowned");
    EXPECT_EQ(closures.refusal("logs", "any", moved), "");
    EXPECT_EQ(closures.refusal("shop", "carts", moved, {"v"}), "building");
    EXPECT_EQ(closures.refusal("shop", "carts", moved), "");
    EXPECT_NE(closures.refusal("any", "any", {ScopeId(9), Phase::source_only}), "");
    EXPECT_EQ(closures.refusal("system", "local", {ScopeId(9), Phase::source_only}), "");
}

TEST(Router, ATenantThatIsNoValueOfTheColumnIsNamed) {
    std::vector<std::string> warnings;
    const auto router = Router::build(input({migration(1, Phase::shadow_sync, {"acme"}, {"shop.orders"})}), &warnings);
    ASSERT_EQ(warnings.size(), 1u);
    EXPECT_THAT(
        warnings[0],
        testing::HasSubstr("migration m1: tenant 'acme' is not a valid value for shop.orders.system_domain_id (uuid)"));
    EXPECT_EQ(router->table("shop", "orders").others().phase, Phase::source_only);
}

}  // namespace
}  // namespace penumbra::routing
