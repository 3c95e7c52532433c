#include "control/monitors/loss_watch.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "control/tests/fakes.h"

namespace penumbra::control {
namespace {

// A sample reports each table for each migration, so a finding must not cost as much as all tables.
TEST(LossWatch, LaterFindingsAfterAJoinLeaveTheKeyspacesDoubtAsItIs) {
    const testing::TempDirectory directory;
    cluster::testing::Loop loop;
    auto store = StateStore::open(directory.path()).value();
    loop.on([&] {
        testing::FakeCluster source("4.1.9"), target("4.1.9");
        source.tables = target.tables = testing::shop_schema();
        Migration migration;
        migration.id = routing::ScopeId(1);
        migration.phase = routing::Phase::shadow_sync;
        Book book(store);
        book.load({migration});
        const RestartWatch restarts(book, source, target, nullptr);
        const schema::OwedSchema changes;
        LossWatch losses(book, source, target, restarts, changes, {}, {});
        target.hosts = {"a"};
        losses.poll();
        target.hosts = {"a", "b"};
        const auto doubted_after = [&](const char* table) {
            losses.note({.scopes = {migration.id},
                         .table = {"shop", table},
                         .quorums_differ = false,
                         .shadow_only_lacks = true,
                         .replicas_lack_rows = true});
            return book.find(migration.id)->sync.doubts.rows();
        };
        const auto first = doubted_after("orders");
        EXPECT_EQ(first.tables().size(), 2U);
        const auto version = book.changed().version();
        const auto second = doubted_after("settings");
        EXPECT_EQ(&second.tables(), &first.tables());
        EXPECT_EQ(book.changed().version(), version + 1) << "one event, for the table itself";
    });
}

TEST(RestartWatch, ASyncPeriodIsLongPastHalfOfTheRecentWrites) {
    for (const auto* setting : {"10000", "10000ms", "15s", "0ms", "0h", ""})
        EXPECT_FALSE(is_long_sync_period(setting)) << setting;
    for (const auto* setting : {"15001", "60000ms", "16s", "1m", "1h"})
        EXPECT_TRUE(is_long_sync_period(setting)) << setting;
}

/// Only tells when its nodes have started.
struct StartedNodes final : ClusterView {
    Task<NodeStarts> node_starts(Deadline) override { co_return starts; }
    cql::SchemaPtr schema() const override { return testing::shop_schema(); }
    bool is_up() const override { return true; }
    ClusterStatus status() const override { return {}; }
    Task<Result<WallMicros>> clock(Deadline) override { std::abort(); }
    Task<Status> see_schema(Deadline) override { std::abort(); }
    Task<Status> refresh_schema() override { std::abort(); }
    Task<Result<std::optional<std::string>>> find_row(RowQuestion, Deadline) override { std::abort(); }
    Task<Result<ListedKeys>> list_keys(KeyQuestion, Deadline) override { std::abort(); }
    Task<Result<PartitionSize>> measure(std::string, std::string, ListedKeys::Key, Deadline) override { std::abort(); }
    const Notifier& nodes_changed() const override { std::abort(); }
    Task<void> check(Nanos) override { std::abort(); }
    Task<std::vector<std::string>> versions(Deadline) override { std::abort(); }
    Task<Result<cluster::OwnRights>> rights(Deadline) override { std::abort(); }
    Task<cluster::OtherClients> other_clients(Nanos, Deadline) override { std::abort(); }

    NodeStarts starts;
};

TEST(RestartWatch, ADecommissionedNodeIsNoMemberUntilItAnswersAsOne) {
    const testing::TempDirectory directory;
    cluster::testing::Loop loop;
    auto store = StateStore::open(directory.path()).value();
    Book book(store);
    StartedNodes nodes;
    RestartWatch restarts(book, nodes, nodes, nullptr);
    const auto is_member = [&](std::optional<std::int64_t> start, std::set<std::string> leaving = {}) {
        nodes.starts = {{{"a", 1}, {"b", start}}, std::make_shared<cluster::Topology>(), std::move(leaving)};
        loop.run_void([&] { return restarts.check(routing::Side::source, Seconds(1)); });
        return book.service.hosts[0].contains("b");
    };
    EXPECT_TRUE(is_member(1));
    EXPECT_FALSE(is_member(1, {"b"}));
    EXPECT_FALSE(is_member(std::nullopt)) << "it has stopped, and is still listed";
    EXPECT_TRUE(is_member(2)) << "it has joined again";
}

TEST(RestartWatch, WakesItsWaitersOnlyWhenACheckHasAnotherResult) {
    const testing::TempDirectory directory;
    cluster::testing::Loop loop;
    auto store = StateStore::open(directory.path()).value();
    Book book(store);
    StartedNodes nodes;
    RestartWatch restarts(book, nodes, nodes, nullptr);
    const auto wakes = [&](std::optional<std::int64_t> start) {
        const auto seen = restarts.checked().version();
        nodes.starts = {{{"a", start}}, std::make_shared<cluster::Topology>()};
        loop.run_void([&] { return restarts.check(routing::Side::source, Seconds(1)); });
        return restarts.checked().version() != seen;
    };
    EXPECT_TRUE(wakes(1));
    EXPECT_FALSE(wakes(1));
    loop.on([&] { EXPECT_LT(restarts.expiry().at, Deadline::never().at); });
    EXPECT_TRUE(wakes(std::nullopt));
    loop.on([&] { EXPECT_EQ(restarts.expiry().at, Deadline::never().at); });
}

}  // namespace
}  // namespace penumbra::control
