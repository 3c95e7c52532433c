// What a partition is cut into when it cannot be read at once.
#include "sync/rows/clustering_slice.h"

#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sync/rows/value_cuts.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using cql::TypeKind;

void expect_between(const cql::DataType& type, const std::optional<Bytes>& low, const std::optional<Bytes>& high) {
    const auto cuts = cut_between(type, low, high, 16);
    ASSERT_GE(cuts.size(), 8U) << cql::to_cql(type);
    auto before = low;
    for (const auto& cut : cuts) {
        EXPECT_TRUE(cql::validate(type, cut)) << cql::to_cql(type) << " " << cql::to_text(type, BytesView(cut));
        EXPECT_TRUE(!before || std::is_gt(cql::compare_values(type, cut, *before)))
            << cql::to_text(type, BytesView(cut));
        before = cut;
    }
    EXPECT_TRUE(!high || std::is_lt(cql::compare_values(type, *before, *high)));
}

TEST(ValueCuts, AreValuesOfTheTypeInItsOrder) {
    for (const auto kind : {TypeKind::tinyint, TypeKind::smallint, TypeKind::int_, TypeKind::bigint,
                            TypeKind::timestamp, TypeKind::date, TypeKind::time, TypeKind::float_, TypeKind::double_,
                            TypeKind::uuid, TypeKind::timeuuid, TypeKind::text, TypeKind::ascii, TypeKind::blob})
        expect_between(*cql::scalar(kind), {}, {});
}

TEST(ValueCuts, LieBetweenTheirBounds) {
    const auto type = [](TypeKind kind) -> const cql::DataType& { return *cql::scalar(kind); };
    expect_between(type(TypeKind::int_), cql::encode_int(-5), cql::encode_int(100));
    expect_between(type(TypeKind::double_), cql::encode_double(-1.5), cql::encode_double(2));
    expect_between(type(TypeKind::text), cql::encode_text("mail/7"), cql::encode_text("mail/8"));
    expect_between(type(TypeKind::text), cql::encode_text("é"), cql::encode_text("漢字"));
    expect_between(type(TypeKind::blob), cql::encode_text("\xFF\x01"), cql::encode_text("\xFF\x02"));
    expect_between(type(TypeKind::timeuuid), cql::encode_uuid(cql::Uuid::timed(1'000'000, 1)),
                   cql::encode_uuid(cql::Uuid::timed(2'000'000, 1)));
    expect_between(type(TypeKind::uuid), cql::encode_uuid(cql::Uuid::random(1ull << 40, 1)),
                   cql::encode_uuid(cql::Uuid::random(1ull << 50, 1)));
    EXPECT_TRUE(cut_between(type(TypeKind::int_), cql::encode_int(7), cql::encode_int(8), 16).empty());
    EXPECT_TRUE(adjacent(type(TypeKind::int_), cql::encode_int(7), cql::encode_int(8)));
    EXPECT_FALSE(adjacent(type(TypeKind::text), cql::encode_text("a"), cql::encode_text("b")));
}

/// ks.t (k int, a int, b int DESC, v int, PRIMARY KEY (k, a, b))
ShapePtr shape() {
    const auto integer = cql::scalar(TypeKind::int_);
    cql::Table table;
    table.keyspace = "ks";
    table.name = "t";
    using enum cql::ColumnKind;
    table.columns = {test::column("k", integer, partition_key, 0), test::column("a", integer, clustering, 0),
                     test::column("b", integer, clustering, 1, true), test::column("v", integer, regular)};
    return TableShape::make(table, table, {}, "").value();
}

std::string text_of(const ClusteringSlice& slice) {
    auto text = slice.conditions(*shape());
    std::vector<cql::Cell> values;
    slice.append_values(values);
    for (const auto& value : values) text.replace(text.find('?'), 1, std::to_string(cql::decode_int(*value).value()));
    return text;
}
std::vector<std::string> texts_of(const std::vector<ClusteringSlice>& slices) {
    std::vector<std::string> texts;
    texts.reserve(slices.size());
    for (const auto& slice : slices) texts.push_back(text_of(slice));
    return texts;
}

TEST(ClusteringSlice, BehindARowIsTheRestOfItsPartition) {
    const std::vector<Bytes> row{cql::encode_int(3), cql::encode_int(9)};
    EXPECT_EQ(texts_of(ClusteringSlice().behind(*shape(), row)),
              (std::vector<std::string>{" AND a = 3 AND b < 9", " AND a > 3"}));
    const ClusteringSlice bounded{{}, cql::encode_int(1), cql::encode_int(5), true};
    EXPECT_EQ(texts_of(bounded.behind(*shape(), row)),
              (std::vector<std::string>{" AND a = 3 AND b < 9", " AND a > 3 AND a <= 5"}));
    const ClusteringSlice inner{{cql::encode_int(3)}, cql::encode_int(2), cql::encode_int(20), false};
    EXPECT_EQ(texts_of(inner.behind(*shape(), row)), (std::vector<std::string>{" AND a = 3 AND b > 2 AND b < 9"}));
}

TEST(ClusteringSlice, IsDividedInTheOrderOfTheTable) {
    const ClusteringSlice up{{}, cql::encode_int(0), cql::encode_int(4), true};
    EXPECT_EQ(texts_of(up.divide(*shape(), 2)),
              (std::vector<std::string>{" AND a > 0 AND a <= 2", " AND a > 2 AND a <= 4"}));
    const ClusteringSlice down{{cql::encode_int(1)}, cql::encode_int(0), cql::encode_int(4), false};
    EXPECT_EQ(texts_of(down.divide(*shape(), 2)),
              (std::vector<std::string>{" AND a = 1 AND b > 2 AND b < 4", " AND a = 1 AND b > 0 AND b <= 2"}));
}

TEST(ClusteringSlice, OneValueIsDividedByTheNextColumnAndARowNotAtAll) {
    const ClusteringSlice one{{}, cql::encode_int(6), cql::encode_int(7), true};
    const auto parts = one.divide(*shape(), 2);
    ASSERT_EQ(parts.size(), 2U);
    EXPECT_EQ(parts[0].fixed, std::vector<Bytes>{cql::encode_int(7)});
    const ClusteringSlice row{{cql::encode_int(7)}, cql::encode_int(1), cql::encode_int(2), true};
    EXPECT_TRUE(row.divide(*shape(), 2).empty());
}

}  // namespace
}  // namespace penumbra::sync
