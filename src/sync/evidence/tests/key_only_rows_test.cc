#include "sync/evidence/key_only_rows.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"
#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

class KeyOnlyRowsTest : public ::testing::Test {
  protected:
    using enum KeyOnlyRows::Method;
    static constexpr std::int64_t kSecond = 1'000'000;

    static ShapePtr locks(cql::TypeKind key_type = cql::TypeKind::int_) {
        cql::Table table;
        table.keyspace = "ks";
        table.name = "locks";
        table.columns = {test::column("k", cql::scalar(key_type), cql::ColumnKind::partition_key, 0)};
        return TableShape::make(table, table, {}, "").value();
    }
    static std::vector<RowKey> numbered(std::int32_t first, std::int32_t count) {
        std::vector<RowKey> numbers(static_cast<std::size_t>(count));
        for (auto& key : numbers) key.partition = cql::encode_int(first++);
        return numbers;
    }
    bool is_overdue(std::int64_t seconds) const { return !rows.overdue(scope, 0, seconds * kSecond).empty(); }

    const routing::ScopeId scope{1};
    const KeyOnlyRows::TableName name{"ks", "locks"};
    KeyOnlyRows rows{3};
};

TEST_F(KeyOnlyRowsTest, ATableIsUnlistedUntilAScanRecordsAllItsKeys) {
    const Excess excess;
    EXPECT_EQ(rows.add(scope, *locks(), numbered(0, 4), 0), numbered(3, 1));
    rows.begin_listing(scope, name);
    EXPECT_EQ(rows.add(scope, *locks(), numbered(0, 4), 0), numbered(3, 1));
    rows.note(scope, name, scan, {});
    EXPECT_TRUE(rows.is_unlisted(scope, name));

    rows.remove(scope, *locks(), numbered(0, 1));
    rows.begin_listing(scope, name);
    EXPECT_TRUE(rows.add(scope, *locks(), numbered(1, 3), 0).empty());
    rows.note(scope, name, scan, {0, "a timeout"});
    EXPECT_TRUE(rows.is_unlisted(scope, name));
    rows.note(scope, name, scan, {});
    EXPECT_FALSE(rows.is_unlisted(scope, name));
    EXPECT_EQ(rows.keys(scope, *locks(), routing::Side::source)[0], numbered(1, 3));
    EXPECT_EQ(excess.of(Capacity::key_only_rows), 2U);
}

TEST_F(KeyOnlyRowsTest, ATableWithOtherKeyColumnsIsListedAgain) {
    rows.add(scope, *locks(), numbered(0, 3), 0);
    EXPECT_TRUE(rows.keys(scope, *locks(cql::TypeKind::uuid), routing::Side::source)[0].empty());
    EXPECT_TRUE(rows.is_unlisted(scope, name));
}

TEST_F(KeyOnlyRowsTest, AGuessLastsUntilItsRowIsInsertedAgain) {
    using enum routing::Side;
    const auto row = InsertedRows::hash_of("ks", "locks", RowKey().token, RowKey().clustering);
    rows.inserted().note(row);
    rows.add(scope, *locks(), numbered(0, 1), 0, KeyOnlyRows::Guess{source});
    rows.add(scope, *locks(), numbered(0, 1), 0);
    EXPECT_EQ(rows.keys(scope, *locks(), target)[0], numbered(0, 1));
    EXPECT_TRUE(rows.may_have_guesses(scope, name, source));
    EXPECT_FALSE(rows.may_have_guesses(scope, name, target));
    rows.inserted().note(row);
    EXPECT_TRUE(rows.keys(scope, *locks(), target)[0].empty());
    EXPECT_FALSE(rows.may_have_guesses(scope, name, source));
}

TEST_F(KeyOnlyRowsTest, ACopyReplacesOnlyAGuessWhoseRowWasInsertedAgain) {
    using enum routing::Side;
    rows.add(scope, *locks(), numbered(0, 1), 0, KeyOnlyRows::Guess{target});
    rows.add(scope, *locks(), numbered(0, 1), 0, KeyOnlyRows::Guess{source});
    EXPECT_FALSE(rows.may_have_guesses(scope, name, source));
    rows.inserted().note(InsertedRows::hash_of("ks", "locks", RowKey().token, RowKey().clustering));
    rows.add(scope, *locks(), numbered(0, 1), 0, KeyOnlyRows::Guess{source});
    EXPECT_TRUE(rows.may_have_guesses(scope, name, source));
    EXPECT_FALSE(rows.may_have_guesses(scope, name, target));
}

TEST_F(KeyOnlyRowsTest, ForgottenKeysMakeRoom) {
    rows.add(routing::ScopeId(2), *locks(), numbered(0, 3), 0);
    rows.forget_if([](routing::ScopeId, const auto&) { return true; });
    EXPECT_TRUE(rows.add(scope, *locks(), numbered(0, 3), 0).empty());
}

TEST_F(KeyOnlyRowsTest, KeysAreOverdueAfterAMinuteOrSoonerWithAnObstacle) {
    rows.add(scope, *locks(), numbered(0, 1), 0);
    EXPECT_FALSE(is_overdue(60));
    EXPECT_TRUE(is_overdue(61));
    EXPECT_TRUE(rows.overdue(scope, 30 * kSecond, 61 * kSecond).empty()) << "the switch was later";
    rows.note(scope, name, keys, {100 * kSecond});
    rows.note(scope, name, keys, {108 * kSecond, "their writes are pending", 1});
    EXPECT_FALSE(is_overdue(110));
    EXPECT_TRUE(is_overdue(111));
    rows.remove(scope, *locks(), numbered(0, 1));
    EXPECT_FALSE(is_overdue(999));
}

}  // namespace
}  // namespace penumbra::sync
