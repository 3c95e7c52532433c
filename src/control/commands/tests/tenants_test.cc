#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "control/tenants/column_advice.h"
#include "control/tenants/tenant_census.h"
#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using ::testing::HasSubstr;
using testing::routed_phase;
using testing::with_two_tenants;
using testing::World;

TEST(Rest, LeavesOutOtherMigrationsAndFixesThem) {
    with_two_tenants([](World& w) -> Task<void> {
        NewMigration order{"common", {}};
        order.scope.allow.push_back(routing::TablePattern::parse("shop.settings").value());
        auto made = co_await w.coordinator->create(order);
        EXPECT_TRUE(made);
        order = {"rest", {}};
        order.scope.is_rest = true;
        made = co_await w.coordinator->create(order);
        EXPECT_TRUE(made);
        made = co_await w.coordinator->remove("other");
        EXPECT_TRUE(made);
        const auto moved = co_await w.take_to("rest", Phase::shadow_sync);
        EXPECT_TRUE(moved);
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::source_only);
        EXPECT_EQ(routed_phase(w, "other-id"), Phase::shadow_sync);
        EXPECT_EQ(w.data_plane.router->table("shop", "settings").others().phase, Phase::source_only);
        const auto replayed = w.coordinator->replay_scope(w.migration("rest").id);
        EXPECT_THAT(replayed->scope.except.at(0).tenants, ::testing::ElementsAre("acme-id"));

        made = co_await w.coordinator->remove("acme");
        EXPECT_THAT(made.error().what, HasSubstr("has started without the rows of 'acme'"));
        made = co_await w.create("late", "late-id");
        EXPECT_THAT(made.error().what, HasSubstr("'rest' is a --rest migration"));
    });
}

TEST(CleanupPlan, KeepsCountersWithSeveralReplicasAndOnlyCopies) {
    const auto schema_with = [](const std::string& replicas) {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("shop", "{'class': 'NetworkTopologyStrategy', " + replicas + "}");
        auto table = *testing::shop_schema()->table("shop", "orders");
        table.is_counter = true;
        schema->add_table(table);
        return schema;
    };
    Migration acme;
    acme.id = routing::ScopeId(1);
    acme.scope.tenants = {"acme"};
    const auto one = schema_with("'a': '1'");
    const auto router = routing::Router::build(
        {routing::Epoch(1), Phase::source_only, "system_domain_id", {{acme.id, "acme", acme.phase, acme.scope}}, one});
    const auto why_kept = [&](const cql::Schema& left, const cql::Schema& authority, Counters counters) {
        return plan_cleanup(acme, *router, left, authority, counters).at(0).why_kept;
    };
    EXPECT_EQ(why_kept(*one, *one, Counters::where_safe), "");
    for (const auto* replicas : {"'a': '3'", "'a': '1', 'b': '1'"}) {
        EXPECT_THAT(why_kept(*schema_with(replicas), *one, Counters::where_safe), HasSubstr("--delete-counters"));
        EXPECT_EQ(why_kept(*schema_with(replicas), *one, Counters::everywhere), "");
    }
    EXPECT_THAT(why_kept(*one, cql::Schema(), Counters::everywhere), HasSubstr("only copy"));
    acme.id = routing::ScopeId(2);
    EXPECT_THAT(why_kept(*one, *one, Counters::everywhere), HasSubstr("do not belong"));
}

TEST(CleanupPlan, AViewThatOtherTenantsStillReadThereIsAnObstacle) {
    const auto schema = std::make_shared<cql::Schema>(*testing::shop_schema());
    auto view = *schema->table("shop", "orders");
    view.name = "by_total";
    view.is_view = true;
    view.base = "orders";
    view.columns = {{"total", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::partition_key, 0},
                    {"system_domain_id", cql::scalar(cql::TypeKind::text), cql::ColumnKind::clustering, 0}};
    schema->add_table(view);
    Migration acme;
    acme.id = routing::ScopeId(1);
    acme.scope.tenants = {"acme"};
    const auto obstacles = [&](Phase others) {
        const routing::ScopeRoute route{acme.id, "acme", Phase::target_only, acme.scope};
        const auto router = routing::Router::build({routing::Epoch(1), others, "system_domain_id", {route}, schema});
        CleanupPlan plan{"acme", routing::Side::source, {{"shop", "orders"}}};
        judge_cleanup(plan, acme, *router, *schema);
        return plan.obstacles;
    };
    for (const auto others : {Phase::source_only, Phase::target_primary})
        EXPECT_THAT(obstacles(others), ::testing::ElementsAre(HasSubstr("partitions of the view shop.by_total")));
    EXPECT_THAT(obstacles(Phase::target_only), ::testing::IsEmpty());
}

TEST(CleanupLog, ACleanupConcernsNoScopeThatLeavesAllItsRowsOut) {
    const testing::TempDirectory directory;
    cluster::testing::Loop loop;
    auto store = StateStore::open(directory.path()).value();
    Book book(store);
    CleanupLog log(book);
    const auto pattern = [](std::string_view text) { return routing::TablePattern::parse(text).value(); };
    Migration acme, rest;
    acme.scope = {{"acme"}, {}, {pattern("shop.settings")}};
    ASSERT_TRUE(loop.run<Status>([&] { return log.add(acme, 1); }));
    rest.phase = Phase::shadow_async;
    rest.shadow_since = 2;
    rest.scope.except = {acme.scope};
    EXPECT_TRUE(log.cleaned_of(rest).empty());
    rest.scope.except[0].deny.push_back(pattern("shop.orders"));
    EXPECT_EQ(log.cleaned_of(rest).size(), 1U) << "the rest has the tenant's cleaned rows of that table";

    rest.scope.except = {routing::Scope{{"birch", "acme"}, {pattern("shop.*"), pattern("*.*")}}};
    EXPECT_TRUE(log.cleaned_of(rest).empty()) << "other patterns name the same tables";
    rest.scope.except[0].allow.pop_back();
    EXPECT_EQ(log.cleaned_of(rest).size(), 1U) << "the rest has the tenant's other keyspaces";

    acme.scope = {{"acme"}, {pattern("shop.order*"), pattern("shop.carts")}};
    ASSERT_TRUE(loop.run<Status>([&] { return log.add(acme, 2); }));
    EXPECT_EQ(log.cleaned_of(rest).size(), 1U) << "shop.* includes both patterns of the second cleanup";
    rest.scope.except[0].allow = {pattern("shop.orders"), pattern("shop.carts")};
    EXPECT_EQ(log.cleaned_of(rest).size(), 2U) << "shop.orders is only a part of shop.order*";
}

TEST(ColumnAdvice, NamesTheColumnThatMostPartitionKeysHave) {
    const auto advice_for = [](std::initializer_list<const char*> keys) {
        cql::Schema schema;
        schema.add_keyspace("shop", "{}");
        for (const auto* key : keys) {
            cql::Table table{"shop", fmt::format("t{}", schema.tables().size())};
            table.columns = {{key, cql::scalar(cql::TypeKind::text), cql::ColumnKind::partition_key, 0}};
            schema.add_table(table);
        }
        std::vector<KeySample> samples;
        for (const auto* table : schema.tables()) samples.push_back({table});
        return advise_tenant_columns(schema, samples, "system_domain_id").at(0);
    };
    using ::testing::EndsWith;
    EXPECT_THAT(advice_for({"id", "id", "id", "owner", "owner"}), EndsWith("--tenant-column owner"));
    EXPECT_THAT(advice_for({"owner", "owner", "tenant_id"}), EndsWith("--tenant-column tenant_id"));
    EXPECT_THAT(advice_for({"id", "id", "owner"}), EndsWith("only whole tables can move"));
}

TEST(TenantCensus, StopsAtItsDeadlineAndContinuesLater) {
    cluster::testing::Loop loop;
    testing::FakeCluster source("4.1.9");
    source.rows["shop.orders"] = {"acme"};
    const auto schema = testing::shop_schema();
    const auto budget = std::make_shared<sync::ReadBudget>();
    const auto router = routing::Router::build({routing::Epoch(1), Phase::source_only, "system_domain_id", {}, schema});
    TenantCensus census(
        {&source, routing::Side::source, budget, router, schema, tenant_tables(*schema, {}, "system_domain_id"), {}});
    budget->set_paused(true);
    loop.run_void([&] { return census.advance(Deadline::in(Clock::system(), Millis(1))); });
    EXPECT_FALSE(census.is_done());
    budget->set_paused(false);
    loop.run_void([&] { return census.advance(Deadline::in(Clock::system(), Seconds(60))); });
    EXPECT_TRUE(census.is_done());
    EXPECT_EQ(census.tenants().at("acme").rows, 10);
}

}  // namespace
}  // namespace penumbra::control
