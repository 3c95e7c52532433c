#include <gtest/gtest.h>

#include "control/model/data_gates.h"

namespace penumbra::control {
namespace {

cql::Table with_tombstones(const std::string& mode, std::int32_t grace, bool has_one_replica = false) {
    cql::Table table;
    table.keyspace = "k";
    table.name = "t";
    table.tombstone_gc = mode;
    table.gc_grace_seconds = grace;
    table.has_one_replica = has_one_replica;
    return table;
}

bool keeps_tombstones(const cql::Table& source, const cql::Table& twin) {
    cql::Schema target;
    target.add_table(twin);
    return tombstones_gate({&source}, target).passed;
}

TEST(TombstoneLife, FollowsTheMode) {
    EXPECT_EQ(with_tombstones("", 7).tombstone_life(), Seconds(7));
    EXPECT_EQ(with_tombstones("timeout", 7).tombstone_life(), Seconds(7));
    EXPECT_EQ(with_tombstones("immediate", 864000).tombstone_life(), Seconds(0));
    EXPECT_EQ(with_tombstones("repair", 0).tombstone_life(), Seconds(3600));
    EXPECT_EQ(with_tombstones("repair", 864000).tombstone_life(), Seconds(3600));
    EXPECT_EQ(with_tombstones("repair", 864000, true).tombstone_life(), Seconds(0));
    EXPECT_GT(with_tombstones("disabled", 0).tombstone_life(), std::chrono::years(50));
}

TEST(TombstonesGate, ClosesWhereAnOutageOfAReplicaWouldRestoreRowsOnlyOnTheTarget) {
    EXPECT_FALSE(keeps_tombstones(with_tombstones("repair", 0), with_tombstones("", 0)));
    EXPECT_FALSE(keeps_tombstones(with_tombstones("", 864000), with_tombstones("immediate", 864000)));
    EXPECT_FALSE(keeps_tombstones(with_tombstones("", 864000), with_tombstones("", 60)));
    EXPECT_TRUE(keeps_tombstones(with_tombstones("", 864000), with_tombstones("repair", 0)));
    EXPECT_TRUE(keeps_tombstones(with_tombstones("", 864000), with_tombstones("repair", 864000, true)));
    EXPECT_TRUE(keeps_tombstones(with_tombstones("immediate", 0), with_tombstones("immediate", 0)));
}

}  // namespace
}  // namespace penumbra::control
