#include "sync/guard/loss_guard.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(LossGuard, ARangeWithoutAQuorumHoldsBackOnlyItself) {
    constexpr auto kSource = routing::Side::source;
    const auto at = [](std::int64_t token) { return TokenRange::of(cql::Token(token)); };
    std::uint64_t changes = 0;
    LossGuard guard([&changes](routing::Side) { return changes; });
    guard.end_check(kSource, guard.begin_check(kSource), {{"one", TokenSet({cql::Token(0), cql::Token(100)})}});
    EXPECT_FALSE(guard.is_checked(kSource));
    EXPECT_FALSE(guard.is_checked(kSource, "one", at(50)));
    EXPECT_FALSE(guard.is_checked(kSource, "one", TokenRange()));
    EXPECT_TRUE(guard.is_checked(kSource, "one", at(101)));
    EXPECT_TRUE(guard.is_checked(kSource, "three", at(50)));
    ++changes;
    EXPECT_FALSE(guard.is_checked(kSource, "three", at(50))) << "a node has returned";
}

TEST(LossGuard, AChangedReplicationHoldsBackOnlyItsKeyspace) {
    constexpr auto kSource = routing::Side::source;
    const auto schema_with = [](const char* replication) {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("one", replication);
        schema->add_keyspace("two", "1");
        return schema;
    };
    LossGuard guard([](routing::Side) { return std::uint64_t{0}; });
    const auto raised = schema_with("3");
    EXPECT_FALSE(guard.knows_replication(kSource, *raised, "two")) << "it may have changed before the start";
    guard.set_schema(kSource, schema_with("1"));
    EXPECT_FALSE(guard.knows_replication(kSource, *raised, "one"));
    EXPECT_TRUE(guard.knows_replication(kSource, *raised, "two"));
    const auto seen = guard.changed().version();
    guard.set_schema(kSource, raised);
    EXPECT_TRUE(guard.knows_replication(kSource, *raised, "one"));
    EXPECT_NE(guard.changed().version(), seen);
}

}  // namespace
}  // namespace penumbra::sync
