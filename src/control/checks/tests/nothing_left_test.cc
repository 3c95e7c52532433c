// Nothing stays on the source unnoticed, and `verified` is true of now.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/coordinator.h"
#include "control/tests/fakes.h"
#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Phase;
using routing::Side;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::in_world;
using ::testing::IsEmpty;
using testing::live;
using testing::run_here;
using ::testing::SizeIs;
using testing::TempDirectory;
using testing::World;

/// "name tenant,tenant pattern !denied": as the command line would say it.
NewMigration order(const std::string& name, const std::string& tenant, std::initializer_list<const char*> tables) {
    NewMigration made;
    made.name = name;
    if (!tenant.empty()) made.scope.tenants = {tenant};
    for (const std::string_view text : tables) {
        auto& list = text.starts_with('!') ? made.scope.deny : made.scope.allow;
        list.push_back(routing::TablePattern::parse(text.substr(text.starts_with('!') ? 1 : 0)).value());
    }
    return made;
}

const GateResult& verified_gate(const ChangeReport& report) {
    return *std::ranges::find(report.gates, MoveGate::verified, &GateResult::gate);
}

TEST(NothingLeft, APatternThatMatchesNothingIsAnError) {
    in_world([](World& w) -> Task<void> {
        struct Case {
            const char* pattern;
            const char* tenant;
            const char* said;
        };
        const std::vector<Case> cases{
            {"shop.oders", "acme-id", "'shop.oders' matches nothing; did you mean shop.orders?"},
            {"shp.*", "", "'shp.*' matches nothing; did you mean shop.*?"},
            {"!shop.setings", "", "'shop.setings' matches nothing; did you mean shop.settings?"},
            {"shop.settings", "acme-id", "no table with the tenant column system_domain_id"}};
        for (const auto& one : cases) {
            auto wrong = order("acme", one.tenant, {one.pattern});
            auto created = co_await w.coordinator->create(std::move(wrong));
            EXPECT_EQ(created.error().code, Errc::invalid_argument);
            EXPECT_THAT(created.error().what, HasSubstr(one.said));
        }
        EXPECT_THAT(w.coordinator->list(), IsEmpty());
    });
}

TEST(NothingLeft, ATableThatWasMadeAMomentAgoIsFound) {
    in_world([](World& w) -> Task<void> {
        w.source.made_meanwhile = std::exchange(w.source.tables, std::make_shared<cql::Schema>());
        auto right = order("acme", "acme-id", {"shop.orders"});
        auto created = co_await w.coordinator->create(std::move(right));
        EXPECT_TRUE(created);
        EXPECT_EQ(w.source.refreshed, 1);
    });
}

TEST(NothingLeft, ASharedTableMovesBesideTenantsAndAfterThem) {
    in_world([](World& w) -> Task<void> {
        auto acme = order("acme", "acme-id", {"shop.*"});
        auto created = co_await w.coordinator->create(std::move(acme));
        EXPECT_TRUE(created);
        auto shared = order("common", "", {"shop.settings"});
        created = co_await w.coordinator->create(std::move(shared));
        EXPECT_TRUE(created) << "no tenant has rows there";
        auto removed = co_await w.coordinator->remove("common");
        EXPECT_TRUE(removed);

        auto rest = order("rest", "", {"shop.*"});
        created = co_await w.coordinator->create(rest);
        EXPECT_EQ(created.error().code, Errc::conflict);
        EXPECT_THAT(created.error().what, HasSubstr("in shop.orders"));
        EXPECT_THAT(created.error().what, HasSubstr("complete 'acme' first"));
        auto done = co_await w.take_to("acme", Phase::target_only);
        EXPECT_TRUE(done) << done.error().what;
        created = co_await w.coordinator->create(rest);
        EXPECT_TRUE(created) << created.error().what;
        // Made equal to the source, acme's rows would lose what was written since.
        EXPECT_TRUE(created.value().scope.is_rest);
        EXPECT_THAT(created.value().scope.except.at(0).tenants, ElementsAre("acme-id"));
        auto again = order("orders", "", {"shop.orders"});
        created = co_await w.coordinator->create(std::move(again));
        EXPECT_THAT(created.error().what, HasSubstr("'rest' is a --rest migration"));
    });
}

TEST(NothingLeft, CompleteListsWhatItsTenantsStillHaveThere) {
    in_world([](World& w) -> Task<void> {
        auto tables = std::make_shared<cql::Schema>(*testing::shop_schema());
        auto carts = *tables->table("shop", "orders");
        carts.name = "carts";
        tables->add_table(carts);
        w.source.tables = w.target.tables = tables;
        w.source.rows["shop.carts"] = {"other-id", "acme-id"};
        auto acme = order("acme", "acme-id", {"shop.orders"});
        auto created = co_await w.coordinator->create(std::move(acme));
        EXPECT_TRUE(created);
        auto ready = co_await w.take_to("acme", Phase::target_primary);
        EXPECT_TRUE(ready);
        const auto report = co_await w.command("acme", Command::complete);
        EXPECT_FALSE(report.refusal);
        EXPECT_THAT(report.left_on_source, SizeIs(1));
        EXPECT_EQ(report.left_on_source[0].table, "shop.carts");
        EXPECT_THAT(report.left_on_source[0].why, HasSubstr("rows of tenant 'acme-id'"));
    });
}

TEST(NothingLeft, FinishNamesWhatNobodyMoved) {
    in_world([](World& w) -> Task<void> {
        w.source.rows["shop.orders"] = {"acme-id", "other-id"};
        w.source.rows["shop.settings"] = {""};
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto report = co_await w.coordinator->finish();
        EXPECT_FALSE(report.can_go());
        std::vector<std::string> left;
        left.reserve(report.left.size());
        for (const auto& one : report.left)
            left.push_back((one.table.empty() ? one.migration : one.table) + " " + one.why);
        EXPECT_THAT(left, ElementsAre("acme is in source_only and is not complete",
                                      "shop.orders has rows of tenant 'other-id', which is not in any migration",
                                      "shop.settings has rows and was not migrated"));

        auto done = co_await w.take_to("acme", Phase::target_only);
        EXPECT_TRUE(done);
        auto other = co_await w.create("other", "other-id");
        EXPECT_TRUE(other);
        done = co_await w.take_to("other", Phase::target_only);
        EXPECT_TRUE(done);
        auto rest = order("rest", "", {"shop.settings"});
        auto created = co_await w.coordinator->create(std::move(rest));
        EXPECT_TRUE(created);
        done = co_await w.take_to("rest", Phase::target_only);
        EXPECT_TRUE(done);
        report = co_await w.coordinator->finish();
        EXPECT_THAT(report.left, IsEmpty());
        EXPECT_FALSE(report.served_without_source) << "--phase still names the source";
        w.owed.set(Side::target, routing::kDefaultScope, 3);
        report = co_await w.coordinator->finish();
        EXPECT_THAT(report.left, SizeIs(1));
    });
}

TEST(NothingLeft, TheTargetAloneIsNotServedPastWhatOnlyTheSourceHas) {
    const TempDirectory directory;
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto done = co_await w.take_to("acme", Phase::target_only);
        EXPECT_TRUE(done);
    });
    const auto start = [&](CoordinatorOptions options, bool source_down) {
        options.default_phase = Phase::target_only;
        Shard shard("control");
        World world(directory.path(), options);
        world.source.rows["shop.orders"] = {"acme-id"};
        world.source.rows["shop.settings"] = {""};
        world.source.down = source_down;
        static std::string said;
        said.clear();
        run_here(shard, [](World& w) -> Task<void> {
            const auto started = co_await w.start();
            if (!started) said = started.error().what;
            co_await w.stop();
        }(world));
        return said;
    };
    EXPECT_THAT(start({}, false), HasSubstr("shop.settings has rows and was not migrated"));
    EXPECT_THAT(start({}, true), HasSubstr("shop.settings was not migrated, and the source is unreachable"));
    live(directory.path(), [](World& w) -> Task<void> {
        EXPECT_EQ(w.coordinator->options().default_phase, Phase::source_only) << "a refusal changes nothing";
        co_return;
    });
    CoordinatorOptions forced;
    forced.force_reason = "settings are made anew";
    EXPECT_EQ(start(forced, false), "");
    EXPECT_EQ(start({}, false), "") << "it is there already";
    live(directory.path(), [](World& w) -> Task<void> {
        auto log = co_await w.coordinator->audit("--phase", 10);
        EXPECT_THAT(log.value(), SizeIs(1));
        EXPECT_EQ(log.value()[0].reason, "settings are made anew");
    });
}

TEST(NothingLeft, ASourceThatConnectsLateIsAskedForItsTables) {
    const TempDirectory directory;
    live(directory.path(), [](World&) -> Task<void> { co_return; });
    CoordinatorOptions options;
    options.default_phase = Phase::target_only;
    Shard shard("control");
    World world(directory.path(), options);
    // The target has none of its tables: told by the target's schema, nothing would be left.
    world.source.made_meanwhile = std::exchange(world.source.tables, nullptr);
    world.target.tables = std::make_shared<cql::Schema>();
    std::string said;
    run_here(shard, [](World& w, std::string* why) -> Task<void> {
        const auto started = co_await w.start();
        if (!started) *why = started.error().what;
        co_await w.stop();
    }(world, &said));
    EXPECT_THAT(said, HasSubstr("shop.orders does not exist on the target"));
}

TEST(VerifiedNow, ARepairIsReadAgain) {
    in_world([](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        w.work.differences = 2;
        w.work.differences_stay = true;
        auto repaired = co_await w.finish_job("acme", JobKind::verify, true);
        EXPECT_EQ(repaired.value().record.report.repaired, 0u) << "a second look found them again";
        auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_THAT(verified_gate(report).detail, HasSubstr("the last verify found 2 differences"));
        w.work.differences_stay = false;
        repaired = co_await w.finish_job("acme", JobKind::verify, true);
        EXPECT_EQ(repaired.value().record.report.repaired, 2u);
        report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal);
    });
}

TEST(VerifiedNow, WhatHappensToATableVoidsWhoseItIs) {
    in_world([](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto shared = order("common", "", {"shop.settings"});
        auto created = co_await w.coordinator->create(std::move(shared));
        EXPECT_TRUE(created);
        for (const auto* name : {"acme", "common"}) {
            auto ready = co_await w.take_to(name, Phase::shadow_sync);
            EXPECT_TRUE(ready);
            auto verified = co_await w.finish_job(name, JobKind::verify);
            EXPECT_TRUE(verified);
        }
        w.target.tables = testing::with_new_table_id(*w.target.tables, "settings");
        co_await w.coordinator->on_schema();
        EXPECT_EQ(w.migration("acme").verify.outdated, "") << "no tenant has rows there";
        const std::string first = "shop.settings was changed on the target without the other cluster";
        EXPECT_EQ(w.migration("common").verify.outdated, first);
        w.source.tables = testing::with_new_table_id(*w.source.tables, "orders");
        co_await w.coordinator->on_schema();
        EXPECT_THAT(w.migration("acme").verify.outdated, HasSubstr("shop.orders was changed on the source"));
        EXPECT_TRUE(w.migration("acme").sync.doubts.rows() == sync::Extent::of_table({"shop", "orders"}));
        EXPECT_FALSE(w.migration("acme").sync.proven_at);
        EXPECT_EQ(w.migration("common").verify.outdated, first);
        EXPECT_TRUE(w.coordinator->health().of(w.migration("acme")).is_copied);
    });
}

TEST(VerifiedNow, APendingSchemaChangeIsNotReportedAsADirectOne) {
    in_world([](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        schema::OwedSchemaChange drop;
        drop.statement = "DROP TABLE shop.orders";
        drop.state = schema::OwedSchemaChange::State::owed;
        auto& pending = *w.coordinator->surroundings().pending_ddl;
        drop = co_await pending.begin(drop);
        co_await pending.update(drop);
        w.target.tables = testing::with_new_table_id(*w.target.tables, "orders");
        co_await w.coordinator->on_schema();
        EXPECT_EQ(w.migration("acme").verify.outdated,
                  "shop.orders was changed on the target later than on the other cluster");
    });
}

TEST(DiskRoom, IsKeptGivenUpOnceAndTakenBack) {
    const TempDirectory directory;
    storage::DiskRoom room(directory.path());
    EXPECT_FALSE(room.give_up()) << "nothing is kept yet";
    EXPECT_FALSE(room.look().low);
    const auto kept = std::filesystem::file_size(directory.path() / "state.reserve");
    EXPECT_GT(kept, 0u);
    EXPECT_EQ(std::filesystem::file_size(directory.path() / "journal.reserve"), kept);
    EXPECT_TRUE(room.give_up());
    EXPECT_FALSE(room.give_up());
    EXPECT_FALSE(room.look().low);
    EXPECT_EQ(std::filesystem::file_size(directory.path() / "state.reserve"), kept);
}

}  // namespace
}  // namespace penumbra::control
