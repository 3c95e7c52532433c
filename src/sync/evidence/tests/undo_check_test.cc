#include "sync/evidence/undo_check.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sync/evidence/shadow_values.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

const RowKey kSavedRow{cql::Token(1), cql::encode_int(1), false, {cql::encode_text("it's WHERE")}};

UndoCheck check_of(const RowImage& removed) {
    const auto entries = undo_entries(*test::wide_shape(), kSavedRow, removed, {{DifferenceKind::extra}}, {}).value();
    return UndoCheck::make(entries.at(0), test::wide_table()).value();
}

Bytes value_in(std::size_t column, std::string_view literal) {
    return cql::from_literal(*test::wide_shape()->column(column).type, literal).value();
}

bool shows(const UndoCheck& check, std::size_t column, std::string_view literal) {
    cql::RowsBuilder rows("ks", "t");
    rows.add_column("x", test::wide_shape()->column(column).type);
    rows.add(value_in(column, literal));
    return check.is_shown(testing::answered(rows)).value();
}

TEST(UndoCheck, AnAbsenceIsShownWhenTheRowOrCellIsGone) {
    const RowImage added{{{test::v, false, {}, cql::encode_int(5), 40}}, {}};
    const auto entry_of = [&](const CellDifference& difference) {
        return absence_entries(*test::wide_shape(), kSavedRow, added, {difference}, {}).value().at(0);
    };
    const auto row = entry_of({DifferenceKind::missing});
    const auto cell = entry_of({DifferenceKind::absent, added.cells.data()});
    EXPECT_EQ(row.statement(restore_timestamp(row, 0), 0),
              "DELETE FROM ks.t USING TIMESTAMP 42 WHERE k = 1 AND c = 'it''s WHERE'");
    EXPECT_EQ(cell.statement(restore_timestamp(cell, 0), 0),
              "UPDATE ks.t USING TIMESTAMP 42 AND TTL 0 SET v = null WHERE k = 1 AND c = 'it''s WHERE'");
    for (const auto& entry : {row, cell}) {
        const auto check = UndoCheck::make(entry, test::wide_table()).value();
        EXPECT_TRUE(check.is_shown(cql::Rows()).value());
        EXPECT_FALSE(shows(check, test::v, "6"));
    }
}

TEST(UndoCheck, ReadsTheColumnOfTheRow) {
    const auto cell = check_of({{{test::v, false, {}, cql::encode_int(-5)}}, {}});
    EXPECT_EQ(cell.select(), "SELECT v FROM ks.t WHERE k = 1 AND c = 'it''s WHERE' LIMIT 1");
    EXPECT_TRUE(shows(cell, test::v, "-5"));
    EXPECT_FALSE(shows(cell, test::v, "6"));
    EXPECT_FALSE(cell.is_shown(cql::Rows()).value());
    EXPECT_EQ(check_of({}).select(), "SELECT k FROM ks.t WHERE k = 1 AND c = 'it''s WHERE' LIMIT 1");
}

TEST(UndoCheck, FindsAnElementAmongOthers) {
    const auto member = check_of({{{test::s, true, cql::encode_int(2), {}}}, {}});
    EXPECT_TRUE(shows(member, test::s, "{1, 2, 3}"));
    EXPECT_FALSE(shows(member, test::s, "{1, 3}"));
    const auto entry = check_of({{{test::m, true, cql::encode_text("a"), cql::encode_int(2)}}, {}});
    EXPECT_TRUE(shows(entry, test::m, "{'a': 2, 'b': 3}"));
    EXPECT_FALSE(shows(entry, test::m, "{'a': 3}"));
    EXPECT_FALSE(shows(entry, test::m, "{'b': 2}"));
    const auto field = check_of({{{test::u, true, cql::encode_smallint(1), cql::encode_int(2)}}, {}});
    EXPECT_TRUE(shows(field, test::u, R"({x: 1, "Y": 2})"));
    EXPECT_FALSE(shows(field, test::u, "{x: 2}"));
    const auto list = check_of({{}, {{test::l, value_in(test::l, "[1, 2]"), {}}}});
    EXPECT_EQ(list.kind(), UndoCheck::Kind::list);
    EXPECT_TRUE(shows(list, test::l, "[1, 2, 3]"));
    EXPECT_FALSE(shows(list, test::l, "[2, 1]"));
}

TEST(UndoCheck, AListWithAnElementFromBeforeThePrimarysHasNoTimestamp) {
    WholeImage primary{test::l, value_in(test::l, "[1]"), {{50, 0}}};
    const auto timestamp_with_element_of = [&](std::int64_t written) {
        const RowImage shadow{{}, {{test::l, value_in(test::l, "[1, 2]"), {{50, 0}, {written, 0}}}}};
        const CellDifference difference{.primary_whole = &primary, .shadow_whole = shadow.wholes.data()};
        return undo_entries(*test::wide_shape(), kSavedRow, shadow, {difference}, {}).value().at(0).timestamp;
    };
    EXPECT_EQ(timestamp_with_element_of(60), 60);
    EXPECT_EQ(timestamp_with_element_of(40), std::nullopt);
    primary.times.clear();  // Cassandra 4.1 hides them.
    EXPECT_EQ(timestamp_with_element_of(50), 50);
    EXPECT_EQ(timestamp_with_element_of(60), std::nullopt);
}

TEST(UndoCheck, AnElementWithAGuessedTimestampHasNone) {
    const auto timestamps_at = [](std::int64_t written) {
        const RowImage shadow{
            {{test::v, false, {}, cql::encode_int(5), written}, {test::s, true, cql::encode_int(2), {}, written}},
            {{test::l, value_in(test::l, "[1]"), {{written, 0}}}}};
        const auto entries = undo_entries(*test::wide_shape(), kSavedRow, shadow, {{DifferenceKind::extra}}, {}, 50);
        std::vector<std::optional<std::int64_t>> timestamps;
        for (const auto& entry : entries.value()) timestamps.push_back(entry.timestamp);
        return timestamps;
    };
    EXPECT_EQ(timestamps_at(50), (std::vector<std::optional<std::int64_t>>{50, std::nullopt, std::nullopt}));
    EXPECT_EQ(timestamps_at(51), (std::vector<std::optional<std::int64_t>>{51, 51, 51}));
}

TEST(UndoCheck, KnowsTheSignOfACounterChange) {
    auto table = test::wide_table();
    table.columns.push_back(test::column("n", cql::scalar(cql::TypeKind::counter), cql::ColumnKind::regular));
    for (const int delta : {7, -7}) {
        UndoEntry entry;
        entry.before_using = "UPDATE ks.t";
        entry.after_using = " SET n = n + " + std::to_string(delta) + " WHERE k = 1";
        EXPECT_EQ(UndoCheck::make(entry, table).value().delta(), delta);
        EXPECT_FALSE(UndoCheck::make(entry, test::wide_table())) << "the column is gone";
    }
}

TEST(UndoCheck, AValueIsRestoredJustAboveItsOwnTime) {
    UndoEntry entry;
    entry.saved_at = 9'000;
    EXPECT_EQ(restore_timestamp(entry, 50), 52);
    entry.timestamp = 100;
    EXPECT_EQ(restore_timestamp(entry, 50), 102);
}

}  // namespace
}  // namespace penumbra::sync
