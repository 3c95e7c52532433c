#include "schema/owed_schema.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cluster/tests/support/loop.h"
#include "cql/language/parser.h"
#include "schema/default_ttl_changes.h"
#include "schema/schema_turns.h"

namespace penumbra::schema {
namespace {

TEST(OwedSchema, AnAnnouncedStatementIsChangingAndIsRememberedIfItRemovesData) {
    OwedSchema owed;
    {
        const OwedSchema::Announcement add(owed, cql::parse("ALTER TABLE a ADD v text"), "ks", 100);
        const OwedSchema::Announcement truncate(owed, cql::parse("TRUNCATE ks.b"), "", 100);
        const OwedSchema::Announcement drop(owed, cql::parse("DROP KEYSPACE gone"), "ks", 200);
        EXPECT_TRUE(owed.is_changing("ks", "a"));
        EXPECT_TRUE(owed.is_changing("gone", "any"));
        EXPECT_FALSE(owed.is_changing("ks", "c"));
    }
    EXPECT_FALSE(owed.is_changing("ks", "a"));
    EXPECT_GT(owed.changed().version(), 0U) << "gates and jobs wait for the end";
    EXPECT_FALSE(owed.was_emptied_since("ks", "a", 0));
    EXPECT_TRUE(owed.was_emptied_since("ks", "b", 100));
    EXPECT_FALSE(owed.was_emptied_since("ks", "b", 101));
    EXPECT_TRUE(owed.was_emptied_since("gone", "any", 150));
}

class PendingChanges : public ::testing::Test {
  protected:
    using State = OwedSchemaChange::State;
    static constexpr auto kTo = routing::Side::target;

    void add(std::string statement, std::int64_t at, State state = State::owed) {
        OwedSchemaChange change;
        change.statement = std::move(statement);
        change.keyspace = "ks";
        change.at = at;
        change.state = state;
        ASSERT_TRUE(loop_.run<Status>([&] { return changes_.adopt(change); }));
    }

    cluster::testing::Loop loop_;
    OwedSchema changes_;
};

TEST_F(PendingChanges, AWriteAwaitsTheOlderChangesOfItsTable) {
    add("ALTER TABLE a ADD v text", 100);
    EXPECT_TRUE(changes_.awaits_change(kTo, {"ks", "a"}, 101));
    EXPECT_FALSE(changes_.awaits_change(kTo, {"ks", "a"}, 100));
    EXPECT_FALSE(changes_.awaits_change(kTo, {"ks", "b"}, 101));
    EXPECT_FALSE(changes_.awaits_change(routing::Side::source, {"ks", "a"}, 101));
    const auto seen = changes_.changed().version();
    loop_.run_void([this] { return changes_.settle(changes_.list(kTo).at(0).id); });
    EXPECT_NE(changes_.changed().version(), seen);
    EXPECT_FALSE(changes_.awaits_change(kTo, {"ks", "a"}, 101));
}

TEST_F(PendingChanges, AChangeBehindARefusedOneIsNotAwaited) {
    add("ALTER TABLE a ADD v text", 100, State::refused);
    add("ALTER TABLE a ADD w text", 110);
    EXPECT_FALSE(changes_.awaits_change(kTo, {"ks", "a"}, 200));
}

TEST_F(PendingChanges, AChangeIsExpectedUnlessTheOldestOfItsTableIsRefused) {
    add("ALTER TABLE a ADD v text", 100, State::refused);
    add("ALTER TABLE a ADD w text", 110);
    add("ALTER TABLE b ADD v text", 120);
    add("AS 'admin' GRANT SELECT ON ks.c TO app", 130);
    EXPECT_FALSE(changes_.is_expected("ks", "a"));
    EXPECT_TRUE(changes_.is_expected("ks", "b"));
    EXPECT_FALSE(changes_.is_expected("ks", "c"));
}

TEST_F(PendingChanges, OnlyADroppedColumnCountsAsAColumnDrop) {
    add("ALTER TABLE a DROP v", 100);
    add("ALTER TABLE b ADD v text", 110);
    add("TRUNCATE b", 120);
    EXPECT_TRUE(changes_.awaits_column_drop(kTo, {"ks", "a"}, 100));
    EXPECT_FALSE(changes_.awaits_column_drop(kTo, {"ks", "a"}, 101));
    EXPECT_FALSE(changes_.awaits_column_drop(kTo, {"ks", "b"}, 0));
}

TEST_F(PendingChanges, ARenameIsNoRemoval) {
    add("ALTER TYPE address RENAME street TO road", 100);
    add("ALTER TABLE a RENAME id TO code", 110);
    EXPECT_FALSE(changes_.was_emptied_since("ks", "a", 0));
    EXPECT_FALSE(changes_.awaits_column_drop(kTo, {"ks", "a"}, 0)) << "that would hide a TRUNCATE";
}

TEST_F(PendingChanges, AnAdoptedRemovalReplacesOnlyAnOlderOne) {
    add("TRUNCATE a", 100);
    for (const std::int64_t at : {50, 200}) {
        const Removal removal{{"ks", "a"}, at};
        ASSERT_TRUE(loop_.run<Status>([&] { return changes_.adopt(removal); }));
        const auto removals = changes_.removals();
        ASSERT_EQ(removals.size(), 1U);
        EXPECT_EQ(removals[0].object.name, "a");
        EXPECT_EQ(removals[0].at, std::max<std::int64_t>(at, 100));
    }
}

TEST_F(PendingChanges, OnlyAConfirmedRemovalOfRowsClearsATable) {
    const OwedSchema::Announcement refused(changes_, cql::parse("TRUNCATE refused"), "ks", 100);
    for (const auto* statement : {"TRUNCATE a", "ALTER TABLE b DROP v", "DROP KEYSPACE gone"}) {
        const OwedSchema::Announcement accepted(changes_, cql::parse(statement), "ks", 100);
        loop_.run_void([&] { return accepted.confirm(); });
    }
    OwedSchema next;
    for (const auto& removal : changes_.removals()) ASSERT_TRUE(loop_.run<Status>([&] { return next.adopt(removal); }));
    for (const auto* changes : {&changes_, &next}) {
        EXPECT_TRUE(changes->was_cleared_since("ks", "a", 100));
        EXPECT_FALSE(changes->was_cleared_since("ks", "a", 101));
        EXPECT_TRUE(changes->was_cleared_since("gone", "any", 100));
        EXPECT_FALSE(changes->was_cleared_since("ks", "b", 0));
        EXPECT_FALSE(changes->was_cleared_since("ks", "refused", 0));
    }
}

TEST_F(PendingChanges, TheNextLeaderLearnsAForgottenTime) {
    OwedSchema next;
    for (std::size_t i = 0; i <= EmptiedTables::kKept; ++i) {
        const auto statement = "TRUNCATE t" + std::to_string(i);
        const OwedSchema::Announcement truncate(changes_, cql::parse(statement), "ks", 10 + static_cast<int>(i));
    }
    for (const auto& removal : changes_.removals()) ASSERT_TRUE(loop_.run<Status>([&] { return next.adopt(removal); }));
    EXPECT_TRUE(next.was_emptied_since("ks", "t0", 10));
    EXPECT_FALSE(next.was_emptied_since("ks", "t0", 11));
}

TEST(EmptiedTables, AForgottenTimeCountsForEveryTable) {
    const Excess excess;
    EmptiedTables emptied;
    for (std::size_t i = 0; i <= EmptiedTables::kKept; ++i)
        emptied.note("ks", std::to_string(i), 10 + static_cast<std::int64_t>(i));
    EXPECT_TRUE(emptied.since("ks", "0", 10));
    EXPECT_TRUE(emptied.since("ks", "never", 10));
    EXPECT_FALSE(emptied.since("ks", "never", 11));
    EXPECT_EQ(excess.of(Capacity::emptied_tables), 1U);
}

TEST_F(PendingChanges, AShardFollowsEachStateOfADefaultTtl) {
    using enum DefaultTtlChanges::State;
    DefaultTtlChanges ttls(changes_);
    add("ALTER TABLE a ADD v text", 100);
    EXPECT_EQ(ttls.of(kTo, "ks", "a"), none);
    OwedSchemaChange change;
    change.statement = "ALTER TABLE ks.a WITH DEFAULT_TIME_TO_LIVE = 60";
    change = loop_.run<OwedSchemaChange>([&] { return changes_.begin(change); });
    EXPECT_EQ(ttls.of(kTo, "ks", "a"), in_flight);
    EXPECT_EQ(ttls.of(kTo, "ks", "b"), none);
    EXPECT_EQ(ttls.of(routing::other(kTo), "ks", "a"), in_flight)
        << "the cluster that is asked first may be the shadow";
    for (const auto state : {State::refused, State::owed}) {
        change.state = state;
        loop_.run_void([&] { return changes_.update(change); });
        EXPECT_EQ(ttls.of(kTo, "ks", "a"), state == State::owed ? pending : none);
        EXPECT_EQ(ttls.of(routing::other(kTo), "ks", "a"), none);
    }
    loop_.run_void([&] { return changes_.settle(change.id); });
    EXPECT_EQ(ttls.of(kTo, "ks", "a"), none);
}

TEST(SchemaTurns, AnAssignmentEndsOneTurnAndKeepsTheOther) {
    cluster::testing::Loop loop;
    SchemaTurns first, second;
    const auto take = [&loop](SchemaTurns& of) {
        return loop.run<std::optional<SchemaTurns::Turn>>([&] { return of.take({Clock::system().now()}); });
    };
    auto turn = take(first);
    turn = take(second);
    EXPECT_TRUE(take(first));
    EXPECT_FALSE(take(second));
}

}  // namespace
}  // namespace penumbra::schema
