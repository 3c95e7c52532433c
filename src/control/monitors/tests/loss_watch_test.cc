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
        LossWatch losses(book, source, target, restarts, {}, {});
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

}  // namespace
}  // namespace penumbra::control
