#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using testing::routed_phase;
using testing::run_here;
using ::testing::SizeIs;
using testing::TempDirectory;
using testing::with_two_tenants;
using testing::World;

TEST(Coordinator, AScopeCanBeEditedUntilItIsShadowed) {
    with_two_tenants([](World& w) -> Task<void> {
        ScopeEdit more;
        more.add_tenants.emplace_back("third-id");
        auto looked = co_await w.coordinator->edit("acme", more, true);
        EXPECT_TRUE(looked);
        EXPECT_THAT(looked.value().migration.scope.tenants, ElementsAre("acme-id", "third-id"));
        EXPECT_THAT(looked.value().tables.moved, ElementsAre("shop.orders"));
        EXPECT_THAT(w.migration("acme").scope.tenants, ElementsAre("acme-id")) << "it was only looked at";

        auto edited = co_await w.coordinator->edit("acme", more, false);
        EXPECT_TRUE(edited);
        EXPECT_THAT(w.data_plane.held, IsEmpty());
        co_await w.stop();
        auto started = co_await w.start();
        EXPECT_TRUE(started);
        EXPECT_THAT(w.migration("acme").scope.tenants, ElementsAre("acme-id", "third-id"));

        ScopeEdit taken;
        taken.add_tenants.emplace_back("other-id");
        auto overlap = co_await w.coordinator->edit("acme", taken, false);
        EXPECT_EQ(overlap.error().code, Errc::conflict);

        auto moved = co_await w.switch_to("acme", Phase::shadow_async);
        EXPECT_FALSE(moved.refusal);
        EXPECT_EQ(routed_phase(w, "third-id"), Phase::shadow_async);
        auto late = co_await w.coordinator->edit("acme", more, false);
        EXPECT_EQ(late.error().code, Errc::conflict);
        EXPECT_THAT(late.error().what, HasSubstr("can be edited only in source_only"));
        auto log = co_await w.coordinator->audit("acme", 2);
        EXPECT_EQ(log.value()[1].command, "edit");
        EXPECT_EQ(log.value()[1].reason, "1 tenant added");
    });
}

TEST(Coordinator, ADraftIsCheckedAndNotMade) {
    with_two_tenants([](World& w) -> Task<void> {
        NewMigration order;
        order.name = "rest";
        order.scope.allow.push_back(routing::TablePattern::parse("shop.settings").value());
        auto draft = co_await w.coordinator->draft(order);
        EXPECT_TRUE(draft);
        EXPECT_THAT(draft.value().tables.moved, ElementsAre("shop.settings"));
        EXPECT_THAT(draft.value().tables.left, SizeIs(1));
        EXPECT_FALSE(w.coordinator->find("rest"));
        order.name = "acme";
        auto twice = co_await w.coordinator->draft(order);
        EXPECT_EQ(twice.error().code, Errc::already_exists);
    });
}

TEST(Coordinator, ScopesDoNotOverlap) {
    with_two_tenants([](World& w) -> Task<void> {
        auto again = co_await w.create("acme", "x");
        EXPECT_EQ(again.error().code, Errc::already_exists);
        auto overlap = co_await w.create("third", "x,other-id");
        EXPECT_EQ(overlap.error().code, Errc::conflict);
        EXPECT_THAT(overlap.error().what, HasSubstr("overlaps that of migration 'other'"));
        for (const auto* bad : {"", "-x", "a b", "a/b"}) {
            auto named = co_await w.create(bad, "x");
            EXPECT_EQ(named.error().code, Errc::invalid_argument) << bad;
        }
        auto missing = co_await w.switch_to("nobody", Phase::shadow_async);
        EXPECT_EQ(missing.refusal->code, Errc::not_found);

        auto ready = co_await w.take_to("other", Phase::shadow_async);
        EXPECT_TRUE(ready);
        auto kept = co_await w.coordinator->remove("other");
        EXPECT_EQ(kept.error().code, Errc::conflict);
        auto cancelled = co_await w.command("other", Command::cancel);
        EXPECT_FALSE(cancelled.refusal);
        const auto old_id = w.migration("other").id;
        auto removed = co_await w.coordinator->remove("other");
        EXPECT_TRUE(removed);
        auto third = co_await w.create("third", "other-id,x,x");
        EXPECT_GT(third.value().id, old_id);
        EXPECT_THAT(third.value().scope.tenants, ElementsAre("other-id", "x"));
        auto log = co_await w.coordinator->audit("other", 1);
        EXPECT_EQ(log.value()[0].command, "delete") << "the log outlives the migration";
    });
}

TEST(Coordinator, ATenantOfTwoMigrationsIsAmbiguous) {
    const TempDirectory directory;
    Shard shard("control");
    World world(directory.path());
    run_here(shard, [](World& w) -> Task<void> {
        auto tables = std::make_shared<cql::Schema>(*testing::shop_schema());
        auto other = *tables->table("shop", "orders");
        other.name = "other";
        tables->add_table(std::move(other));
        w.source.tables = tables;
        auto started = co_await w.start();
        EXPECT_TRUE(started);
        for (const auto* table : {"shop.orders", "shop.other"}) {
            NewMigration order;
            order.name = std::string("m-") + table;
            order.scope.tenants = {"acme-id"};
            order.scope.allow = {routing::TablePattern::parse(table).value()};
            auto created = co_await w.coordinator->create(order);
            EXPECT_TRUE(created);
        }
        EXPECT_EQ(w.coordinator->find("acme-id").error().code, Errc::conflict);
        EXPECT_TRUE(w.coordinator->find("m-shop.orders"));
        co_await w.stop();
    }(world));
}

TEST(Coordinator, AnEditTakesNoRowsFromARestAndGivesItNone) {
    testing::in_world([](World& w) -> Task<void> {
        const auto orders = routing::TablePattern::parse("shop.orders").value();
        const auto settings = routing::TablePattern::parse("shop.settings").value();
        NewMigration early;
        early.name = "early";
        early.scope.is_rest = true;
        early.scope.allow.push_back(settings);
        NewMigration acme;
        acme.name = "acme";
        acme.scope.tenants.emplace_back("acme-id");
        acme.scope.allow.push_back(orders);
        auto created = co_await w.coordinator->create(early);
        if (created) created = co_await w.coordinator->create(acme);
        EXPECT_TRUE(created) << created.error().what;

        ScopeEdit wider;
        wider.allow = std::vector{orders, settings};
        auto edited = co_await w.coordinator->edit("early", wider, false);
        EXPECT_THAT(edited.error().what, HasSubstr("must be newer than migration 'acme'"));

        NewMigration late;
        late.name = "late";
        late.scope.is_rest = true;
        late.scope.allow.push_back(orders);
        created = co_await w.coordinator->create(late);
        EXPECT_TRUE(created) << created.error().what;
        ScopeEdit more;
        more.add_tenants.emplace_back("third-id");
        edited = co_await w.coordinator->edit("acme", more, false);
        EXPECT_THAT(edited.error().what, HasSubstr("'late' covers everything that 'acme' does not"));
    });
}

}  // namespace
}  // namespace penumbra::control
