#include "control/store/sync_note.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "control/model/shadow_state.h"

namespace penumbra::control {
namespace {

Migration copied_standby() {
    Migration migration;
    apply(migration, event::PhaseChanged{routing::Phase::shadow_sync, true}, 1);
    apply(migration, event::CopyBegan{}, 2);
    apply(migration, event::CopyEnded{}, 3);
    return migration;
}

Migration verified_standby() {
    auto migration = copied_standby();
    apply(migration, event::VerifyBegan{4}, 4);
    apply(migration, event::VerifyEnded{.rows = 9, .table_rows = {{{"ks", "a"}, 9}}}, 5);
    return migration;
}

Migration reopened(Migration migration, const std::string& note) {
    EXPECT_TRUE(decode_sync(note, migration));
    return migration;
}

TEST(SyncNote, KeepsTheExtentOfEachDoubt) {
    auto migration = verified_standby();
    const auto row = sync::Extent::of_table({"ks", "a"}, sync::TokenRange::of(cql::kMaxToken));
    apply(migration, event::ClusterRestarted{routing::Side::source, row, sync::Extent::of_table({"ks", "b"})}, 6);
    EXPECT_EQ(reopened(migration, encode_sync(migration)).sync, migration.sync);
}

TEST(SyncNote, KeepsTheClientsThatBypassPenumbra) {
    auto migration = verified_standby();
    apply(migration, event::ClientsSeen{routing::Side::source, {{"job", "10.0.0.7", "gocql"}}}, 6);
    apply(migration, event::ClientsSeen{routing::Side::target, {hidden_clients_of(routing::Side::target)}}, 6);
    apply(migration, event::ClientsSeen{routing::Side::source}, 7);
    ASSERT_TRUE(migration.sync.is_in_doubt());
    EXPECT_EQ(reopened(migration, encode_sync(migration)).sync, migration.sync);
}

TEST(SyncNote, KeepsTheUnevenReplicasOfACancelledMigration) {
    auto migration = verified_standby();
    apply(migration, event::PhaseChanged{routing::Phase::source_only}, 6);
    apply(migration, event::ReplicasLackRows{"why"}, 7);
    EXPECT_TRUE(reopened(migration, encode_sync(migration)).sync.has_uneven_replicas);
}

TEST(SyncNote, ManyPartitionsAreStoredAsASmallSuperset) {
    const Excess excess;
    sync::Extent::Tables tables;
    for (std::int64_t token = 0; token < 10'000; ++token)
        tables[{"ks", "a"}].add(sync::TokenRange::of(cql::Token(token * token + 1)));
    auto migration = verified_standby();
    migration.scope.tenants = {"acme"};
    apply(migration, event::WriterDied{"why", sync::Extent(tables)}, 6);
    const auto note = encode_sync(migration);
    EXPECT_LT(note.size(), 16'384U);
    EXPECT_TRUE((migration.sync.doubts.rows() - reopened(migration, note).sync.doubts.rows()).empty());
    EXPECT_EQ(excess.of(Capacity::stored_doubt_ranges), 1U);
}

TEST(SyncNote, AMigrationOfNamedTenantsHasItsOwnCapacityOfRanges) {
    sync::Extent::Tables tables;
    for (const std::int64_t token : {10, 20, 1000, 1'000'000})
        tables[{"ks", "a"}].add(sync::TokenRange::of(cql::Token(token)));
    for (const bool has_tenants : {false, true}) {
        const Excess excess;
        auto migration = verified_standby();
        if (has_tenants) migration.scope.tenants = {"acme"};
        apply(migration, event::WriterDied{"why", sync::Extent(tables)}, 6);
        set_capacities({.stored_doubt_ranges = 3, .stored_tenant_doubt_ranges = 2});
        const auto note = encode_sync(migration);
        set_capacities({});
        const auto stored = reopened(migration, note).sync.doubts.rows();
        EXPECT_TRUE((sync::Extent(tables) - stored).empty());
        EXPECT_TRUE(stored.contains({"ks", "a"}, cql::Token(15)));
        EXPECT_EQ(stored.contains({"ks", "a"}, cql::Token(500)), has_tenants);
        EXPECT_FALSE(stored.contains({"ks", "a"}, cql::Token(5000)));
        EXPECT_EQ(excess.of(Capacity::stored_doubt_ranges), 1U);
    }
}

/// Two partitions in each of 2,000 tables.
sync::Extent rows_of_many_tables(const std::string& keyspace) {
    sync::Extent::Tables tables;
    for (int table = 0; table < 2000; ++table) {
        for (const std::int64_t token : {INT64_MIN / 2, INT64_MAX / 2})
            tables[{keyspace, "table_" + std::to_string(table)}].add(sync::TokenRange::of(cql::Token(token)));
    }
    return sync::Extent(std::move(tables));
}

TEST(SyncNote, ADoubtAboutThousandsOfTablesStaysExact) {
    auto migration = verified_standby();
    apply(migration, event::WriterDied{"why", rows_of_many_tables("ks")}, 6);
    EXPECT_TRUE(reopened(migration, encode_sync(migration)).sync.doubts.rows() == rows_of_many_tables("ks"));
}

TEST(SyncNote, SeveralDoubtsShareTheBytesOfOneNote) {
    using enum Doubt::Cause;
    auto migration = verified_standby();
    for (const auto cause : {unknown, shadow_lost, differs, in_flight})
        migration.sync.doubts.add({.cause = cause, .why = "why", .rows = rows_of_many_tables(std::string(48, 'k'))});
    const auto note = encode_sync(migration);
    EXPECT_LT(note.size(), 520U << 10);
    EXPECT_TRUE((migration.sync.doubts.rows() - reopened(migration, note).sync.doubts.rows()).empty());
}

TEST(Doubts, RangesPastTheCapacityAreWidened) {
    const Excess excess;
    Doubts doubts;
    set_capacities({.doubt_ranges = 2});
    for (const std::int64_t token : {10, 20, 1000})
        doubts.add({.rows = sync::Extent::of_table({"ks", "a"}, sync::TokenRange::of(cql::Token(token)))});
    set_capacities({});
    for (const std::int64_t token : {10, 15, 20, 1000})
        EXPECT_TRUE(doubts.rows().contains({"ks", "a"}, cql::Token(token)));
    EXPECT_EQ(excess.of(Capacity::doubt_ranges), 1U);
}

TEST(SyncNote, AShadowWithoutANoteIsInDoubt) {
    const auto migration = reopened(verified_standby(), "");
    EXPECT_TRUE(migration.sync.doubts.rows().is_all());
    EXPECT_FALSE(migration.sync.proven_at);
}

}  // namespace
}  // namespace penumbra::control
