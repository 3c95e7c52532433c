#include "schema/owed_schema.h"

#include <gtest/gtest.h>

#include "cql/language/parser.h"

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
    EXPECT_FALSE(owed.was_emptied_since("ks", "a", 0));
    EXPECT_TRUE(owed.was_emptied_since("ks", "b", 100));
    EXPECT_FALSE(owed.was_emptied_since("ks", "b", 101));
    EXPECT_TRUE(owed.was_emptied_since("gone", "any", 150));
}

TEST(EmptiedTables, AForgottenTimeCountsForEveryTable) {
    EmptiedTables emptied;
    for (std::size_t i = 0; i <= EmptiedTables::kKept; ++i)
        emptied.note("ks", std::to_string(i), 10 + static_cast<std::int64_t>(i));
    EXPECT_TRUE(emptied.since("ks", "0", 10));
    EXPECT_TRUE(emptied.since("ks", "never", 10));
    EXPECT_FALSE(emptied.since("ks", "never", 11));
}

}  // namespace
}  // namespace penumbra::schema
