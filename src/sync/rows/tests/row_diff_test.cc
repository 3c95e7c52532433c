#include "sync/rows/row_diff.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"
#include "sync/rows/expiry.h"

namespace penumbra::sync {
namespace {

using namespace test;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Kind = DifferenceKind;

constexpr DiffLimits kLimits{1'000, 5};

CellImage cell(int value, std::int64_t written, std::int64_t expires = 0) {
    return {v, false, {}, cql::encode_int(value), written, expires};
}
CellImage member(int value, std::optional<std::int64_t> written) {
    return {s, true, cql::encode_int(value), {}, written, 0};
}

std::vector<Kind> kinds(const RowImage& primary, const RowImage& shadow) {
    std::vector<Kind> out;
    for (const auto& difference : compare_rows(*wide_shape(), &primary, &shadow, kLimits))
        out.push_back(difference.kind);
    return out;
}

TEST(RowDiff, EqualRowsHaveNone) {
    const RowImage row{{member(1, 5), cell(1, 10)}, {}};
    EXPECT_THAT(kinds(row, row), IsEmpty());
    EXPECT_THAT(kinds({}, {}), IsEmpty()) << "two rows that are their keys alone";
}

TEST(RowDiff, EveryKindOfDifference) {
    EXPECT_THAT(kinds({{cell(1, 10)}, {}}, {{cell(2, 10)}, {}}), ElementsAre(Kind::value));
    EXPECT_THAT(kinds({{cell(1, 10)}, {}}, {{cell(1, 11)}, {}}), ElementsAre(Kind::write_time));
    EXPECT_THAT(kinds({{cell(1, 10, 2'000)}, {}}, {{cell(1, 10, 2'006)}, {}}), ElementsAre(Kind::expiry));
    EXPECT_THAT(kinds({{cell(1, 10)}, {}}, {{cell(1, 10, 9'000)}, {}}), ElementsAre(Kind::expiry));
    EXPECT_THAT(kinds({{cell(1, 10)}, {}}, {}), ElementsAre(Kind::absent));
    EXPECT_THAT(kinds({}, {{cell(1, 10)}, {}}), ElementsAre(Kind::unexpected));
}

TEST(RowDiff, AnEmptyValueIsNotNullNorZero) {
    const RowImage empty{{{v, false, {}, {}, 10, 0}}, {}};
    EXPECT_THAT(kinds({}, empty), ElementsAre(Kind::unexpected));
    EXPECT_THAT(kinds({{cell(0, 10)}, {}}, empty), ElementsAre(Kind::value));
}

TEST(RowDiff, WholeRows) {
    const RowImage row{{cell(1, 10)}, {}};
    const auto shape = wide_shape();
    EXPECT_EQ(compare_rows(*shape, &row, nullptr, kLimits).front().kind, Kind::missing);
    EXPECT_EQ(compare_rows(*shape, nullptr, &row, kLimits).front().kind, Kind::extra);
    EXPECT_THAT(compare_rows(*shape, nullptr, nullptr, kLimits), IsEmpty());
}

TEST(RowDiff, ElementsAreComparedOneByOneAndTheirTimesWhereBothShowThem) {
    EXPECT_THAT(kinds({{member(1, 5), member(2, 5), member(4, 5)}, {}},
                      {{member(2, 6), member(3, 5), member(4, std::nullopt)}, {}}),
                ElementsAre(Kind::absent, Kind::write_time, Kind::unexpected));
}

TEST(RowDiff, WhatIsAboutToExpireMayBeThereOrNot) {
    const RowImage ending{{cell(1, 10, kLimits.now_seconds + 5)}, {}};
    EXPECT_THAT(kinds(ending, {}), IsEmpty());
    EXPECT_THAT(kinds({}, ending), IsEmpty());
    EXPECT_THAT(compare_rows(*wide_shape(), &ending, nullptr, kLimits), IsEmpty());
    EXPECT_THAT(kinds({{cell(1, 10, 2'000)}, {}}, {{cell(1, 10, 2'005)}, {}}), IsEmpty())
        << "two clocks, read at two moments";
}

TEST(RowDiff, AnExpiryThatOneClusterCannotHoldIsEqualToTheLastItCan) {
    const auto differ = [](std::int64_t a, std::int64_t b) {
        return !kinds({{cell(1, 10, a)}, {}}, {{cell(1, 10, b)}, {}}).empty();
    };
    EXPECT_FALSE(differ(kCappedExpiry, kLastExpiry + 200'000'000));
    EXPECT_FALSE(differ(kLastExpiry + 200'000'000, kLastExpiry)) << "as Cassandra itself caps it";
    EXPECT_TRUE(differ(kCappedExpiry - 600, kLastExpiry + 200'000'000));
    EXPECT_TRUE(differ(kLastExpiry + 100'000'000, kLastExpiry + 200'000'000));
    EXPECT_TRUE(differ(0, kLastExpiry));
}

TEST(RowDiff, AConflictIsWhatThePrimarysCellCannotWin) {
    const auto conflict = [](const CellImage& p, const CellImage& shadow, Kind kind) {
        return CellDifference{kind, &p, &shadow}.is_conflict();
    };
    EXPECT_TRUE(conflict(cell(1, 10), cell(2, 11), Kind::value));
    EXPECT_TRUE(conflict(cell(1, 10), cell(2, 10), Kind::value));
    EXPECT_FALSE(conflict(cell(1, 11), cell(2, 10), Kind::value));
    EXPECT_TRUE(conflict(cell(1, 10), cell(1, 11), Kind::write_time));
    EXPECT_TRUE(conflict(cell(1, 10), cell(1, 10, 9'000), Kind::expiry)) << "an expiring cell wins the tie";
    EXPECT_FALSE(conflict(cell(1, 10, 9'000), cell(1, 10), Kind::expiry));
    EXPECT_FALSE(conflict(cell(1, 10, 9'000), cell(1, 10, 8'000), Kind::expiry)) << "so does the later end";
}

TEST(RowDiff, AFormerShadowMayKeepItsLaterTimestamps) {
    const RowImage shadow{{cell(1, 10)}, {}}, before{{cell(1, 15)}, {}}, after{{cell(1, 16)}, {}};
    EXPECT_THAT(compare_rows(*wide_shape(), &before, &shadow, {.switched_at = 15}), IsEmpty());
    EXPECT_EQ(compare_rows(*wide_shape(), &after, &shadow, {.switched_at = 15}).size(), 1U);
}

TEST(RowDiff, ListsAreOneValue) {
    const Bytes one{0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 1}, other{0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 2};
    EXPECT_THAT(kinds({{}, {{l, one, {}}}}, {{}, {{l, other, {}}}}), ElementsAre(Kind::value));
    EXPECT_THAT(kinds({{}, {{l, one, {}}}}, {}), ElementsAre(Kind::absent));
    EXPECT_THAT(kinds({{}, {{l, one, {{10, 0}}}}}, {{}, {{l, one, {{99, 0}}}}}), IsEmpty())
        << "a list that was written whole has new times";
    EXPECT_THAT(kinds({{}, {{l, one, {{10, 5'000}}}}}, {{}, {{l, one, {{10, 0}}}}}), ElementsAre(Kind::expiry));
}

TEST(RowDiff, AnExpiringElementHidesNoOtherDifferenceOfItsList) {
    const auto list = [](std::initializer_list<std::pair<std::uint8_t, std::int64_t>> elements) {
        WholeImage whole{l, {0, 0, 0, static_cast<std::uint8_t>(elements.size())}, {}};
        for (const auto& [value, expires] : elements) {
            whole.value.insert(whole.value.end(), {0, 0, 0, 4, 0, 0, 0, value});
            whole.times.push_back({10, expires});
        }
        return RowImage{{}, {whole}};
    };
    const auto soon = kLimits.now_seconds + 1;
    EXPECT_THAT(kinds(list({{1, soon}, {2, 0}}), list({{2, 0}})), IsEmpty());
    EXPECT_THAT(kinds(list({{1, 0}}), list({{1, soon}, {1, 0}})), IsEmpty());
    EXPECT_THAT(kinds(list({{1, soon}}), {}), IsEmpty());
    EXPECT_THAT(kinds(list({{1, soon}, {2, 0}}), list({{1, soon}, {3, 0}})), ElementsAre(Kind::value));
    EXPECT_THAT(kinds(list({{1, soon}, {2, 0}}), {}), ElementsAre(Kind::absent));
}

TEST(RowOrder, StaticsFirstThenClusteringInItsDirection) {
    const auto shape = wide_shape();
    RowKey statics, a, b;
    statics.is_static = true;
    a.clustering = {cql::encode_text("a")};
    b.clustering = {cql::encode_text("b")};
    EXPECT_TRUE(shape->compare(statics, a) < 0);
    EXPECT_TRUE(shape->compare(b, a) < 0) << "c is clustered in descending order";
    EXPECT_TRUE(shape->compare(a, a) == 0);
    RowKey later = b;
    later.token = cql::Token(1);
    EXPECT_TRUE(shape->compare(a, later) < 0);
}

TEST(RowDiff, AnEqualCellMayBeLaterOnTheShadowButNotInTheFuture) {
    const auto later = [](const CellImage& primary, const CellImage& shadow) {
        const RowImage one{{primary}, {}}, other{{shadow}, {}};
        std::vector<Kind> out;
        for (const auto& found : compare_rows(*test::wide_shape(), &one, &other, {1'000, 5, 20}))
            out.push_back(found.kind);
        return out;
    };
    EXPECT_TRUE(later(cell(1, 10), cell(1, 20)).empty());
    EXPECT_THAT(later(cell(1, 10), cell(1, 21)), ElementsAre(Kind::write_time));
    EXPECT_THAT(later(cell(1, 11), cell(1, 10)), ElementsAre(Kind::write_time));
    EXPECT_THAT(later(cell(1, 10), cell(1, 11, 9'000)), ElementsAre(Kind::expiry));
    EXPECT_THAT(later(cell(1, 10), cell(2, 11)), ElementsAre(Kind::value));
}

TEST(RowDiff, OnlyTheTimesThatAClusterHasHiddenMayDiffer) {
    DiffLimits limits{.now_seconds = 1'000, .hidden_until = 20};
    const auto found = [&limits](const CellImage& primary, const CellImage& shadow) {
        const RowImage one{{primary}, {}}, other{{shadow}, {}};
        std::vector<Kind> out;
        for (const auto& each : compare_rows(*wide_shape(), &one, &other, limits)) out.push_back(each.kind);
        return out;
    };
    const auto expiring = [](std::int64_t written, std::int64_t expires) {
        auto element = member(1, written);
        element.expires = expires;
        return element;
    };
    EXPECT_THAT(found(member(1, 20), member(1, 10)), IsEmpty());
    EXPECT_THAT(found(member(1, 21), member(1, 10)), ElementsAre(Kind::write_time));
    EXPECT_THAT(found(cell(1, 20), cell(1, 10)), ElementsAre(Kind::write_time));
    EXPECT_THAT(found(expiring(20, 2'000), expiring(10, 3'000)), ElementsAre(Kind::expiry));

    limits.ruled = DiffLimits::Ruled::shadow;
    EXPECT_THAT(found(expiring(20, 2'000), expiring(10, 3'000)), IsEmpty());
    EXPECT_THAT(found(expiring(20, 3'000), expiring(10, 2'000)), ElementsAre(Kind::expiry)) << "it would be lost early";
    EXPECT_THAT(found(expiring(20, 0), expiring(10, 2'000)), ElementsAre(Kind::expiry));
    EXPECT_THAT(found(expiring(20, 2'000), expiring(10, 0)), ElementsAre(Kind::expiry));
    EXPECT_THAT(found(expiring(21, 2'000), expiring(21, 3'000)), ElementsAre(Kind::expiry));
    limits.ruled = DiffLimits::Ruled::primary;
    EXPECT_THAT(found(expiring(10, 3'000), expiring(20, 2'000)), IsEmpty());
}

}  // namespace
}  // namespace penumbra::sync
