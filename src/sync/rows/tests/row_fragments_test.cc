#include "sync/rows/row_fragments.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

struct Fragments : ::testing::Test {
    static constexpr std::int64_t kNow = 1688122848;  // 2023-06-30 11:00:48

    static std::string live(std::string_view key, int written, std::string_view expiry = {}) {
        const auto ttl = expiry.empty() ? "" : fmt::format(R"(,"ttl":"60s","expiry":"2023-06-30 {}z")", expiry);
        return fmt::format(R"({{"key":"{}","value":{{"is_live":true,"type":"regular","timestamp":{}{}}}}})", key,
                           written, ttl);
    }
    static std::string dead(std::string_view key, int written) {
        return fmt::format(R"({{"key":"{}","value":{{"is_live":false,"timestamp":{}}}}})", key, written);
    }
    void add(std::string_view column, const std::vector<std::string>& cells) {
        const auto metadata = fmt::format(R"({{"columns":{{"v":{{"is_live":true}},"{}":{{"cells":[{}]}}}}}})", column,
                                          fmt::join(cells, ","));
        ASSERT_TRUE(fragments.add(*shape, false, metadata));
    }
    static CellImage entry(std::string_view key, int value) {
        return {test::m, true, cql::encode_text(key), cql::encode_int(value), std::nullopt, 0};
    }
    static CellImage field(Byte number) { return {test::u, true, {0, number}, cql::encode_int(1), std::nullopt, 0}; }
    WholeImage list_with(int count) const {
        cql::ElementsBuilder builder(*shape->column(test::l).type);
        const auto value = cql::encode_int(7);
        for (int i = 0; i < count; ++i) builder.add(BytesView(value));
        return {test::l, std::move(builder).finish(), {}};
    }

    ShapePtr shape = test::wide_shape();
    RowFragments fragments;
};

TEST_F(Fragments, TheNewestMarkerCountsUnlessATombstoneCoversIt) {
    const auto after = [&](std::string_view metadata) {
        EXPECT_TRUE(fragments.add(*shape, false, metadata));
        return fragments.marker_expiry();
    };
    EXPECT_EQ(after(R"({"columns":{}})"), std::nullopt);
    EXPECT_EQ(after(R"({"marker":{"timestamp":5,"ttl":"60s","expiry":"2023-06-30 11:01:48z"},"columns":{}})"),
              kNow + 60);
    EXPECT_EQ(after(R"({"marker":{"timestamp":4},"columns":{}})"), kNow + 60);
    EXPECT_EQ(after(R"({"tombstone":{"timestamp":5},"shadowable_tombstone":{},"columns":{}})"), std::nullopt);
    EXPECT_EQ(after(R"({"tombstone":{},"marker":{"timestamp":6},"columns":{}})"), 0);
}

TEST_F(Fragments, AQueryCanNameOneSource) {
    const RowKey key{{}, cql::encode_int(1), false, {cql::encode_text("z")}};
    const auto query = plan_fragment_query(*shape, std::array{&key}, "row-cache");
    EXPECT_THAT(query.text, ::testing::HasSubstr("c) <= SCYLLA_CLUSTERING_BOUND (?, 2, ?)"));
    const auto source = cql::encode_text("row-cache");
    EXPECT_THAT(query.values,
                ::testing::ElementsAre(key.partition, source, key.clustering[0], source, key.clustering[0]));
}

TEST_F(Fragments, TheQueryBoundsEachSource) {
    const RowKey first{{}, cql::encode_int(1), false, {cql::encode_text("z")}};
    const RowKey last{{}, cql::encode_int(1), false, {cql::encode_text("a")}};
    const auto query = plan_fragment_query(*shape, std::array{&first, &last});
    EXPECT_EQ(query.text,
              "SELECT partition_region, c, metadata, k FROM MUTATION_FRAGMENTS(ks.t) WHERE k = ? AND (mutation_source, "
              "partition_region, c) >= SCYLLA_CLUSTERING_BOUND ('!', 2, ?) AND (mutation_source, partition_region, c) "
              "<= SCYLLA_CLUSTERING_BOUND ('~', 2, ?) LIMIT 2000");
    EXPECT_THAT(query.values, ::testing::ElementsAre(cql::encode_int(1), cql::encode_text("z"), cql::encode_text("a")));

    const RowKey other{{}, cql::encode_int(2), false, {cql::encode_text("zz")}};
    const auto of_both = plan_fragment_query(*shape, std::array{&first, &last, &other});
    EXPECT_THAT(of_both.text, ::testing::HasSubstr("WHERE k IN (?, ?) AND"));
    EXPECT_THAT(of_both.values, ::testing::ElementsAre(cql::encode_int(1), cql::encode_int(2), cql::encode_text("zz"),
                                                       cql::encode_text("a")));
}

TEST_F(Fragments, TheNewestCellDatesAnElementThatHasNotChanged) {
    add("m", {live("a", 20, "11:01:48"), live("b", 30)});
    add("m", {live("a", 10), live("b", 5), live("c", 5)});
    RowImage row{{entry("a", 1), entry("b", 2), entry("c", 3)}, {}};
    const RowImage later{{entry("a", 1), entry("b", 9), entry("c", 3)}, {}};
    ASSERT_TRUE(fragments.date_elements(*shape, row, later, kNow));
    EXPECT_EQ(row.cells[0].written, 20);
    EXPECT_EQ(row.cells[0].expires, kNow + 60);
    EXPECT_EQ(row.cells[1].expires, kNow) << "the time 30 belongs to another value";
    EXPECT_EQ(row.cells[2].written, 5);

    add("m", {dead("c", 5)});
    row = later;
    EXPECT_FALSE(fragments.date_elements(*shape, row, later, kNow));
}

TEST_F(Fragments, FieldsAreDatedOnlyWhereTheyCanBeToldApart) {
    const RowImage both{{field(0), field(1)}, {}};
    add("u", {live("", 10), live("", 20)});
    auto row = both;
    ASSERT_TRUE(fragments.date_elements(*shape, row, both, kNow));
    EXPECT_EQ(row.cells[1].written, 20);

    add("u", {live("", 30)});
    row = both;
    EXPECT_FALSE(fragments.date_elements(*shape, row, both, kNow));
    const RowImage one{{field(1)}, {}};
    row = one;
    ASSERT_TRUE(fragments.date_elements(*shape, row, one, kNow));
    EXPECT_EQ(row.cells[0].written, 30);
}

TEST_F(Fragments, AListGetsItsNewestCellsInTheOrderOfTheirKeys) {
    // The keys are those that ScyllaDB gave to a list, an append and a prepend.
    add("l", {live("fdff3b34-fffe-11f1-8080-7dde57cab178", 10), live("fdff3b34-fffe-11f1-8081-7dde57cab178", 10)});
    add("l", {live("3758ff77-ecd2-11cb-bf7f-7dde57cab178", 30, "12:00:48"),
              dead("fdff3b34-fffe-11f1-8081-7dde57cab178", 40), live("fe03bd58-fffe-11f1-8080-7dde57cab178", 20),
              live("fe03bd59-fffe-11f1-8080-7dde57cab178", 50, "10:00:00")});
    using Times = WholeImage::Times;
    auto list = list_with(3);
    ASSERT_TRUE(fragments.date_list(*shape, list, kNow));
    EXPECT_THAT(list.times, ::testing::ElementsAre(Times{30, kNow + 3600}, Times{10, 0}, Times{20, 0}));
    list = list_with(2);
    ASSERT_TRUE(fragments.date_list(*shape, list, kNow)) << "a row tombstone hides the oldest";
    EXPECT_THAT(list.times, ::testing::ElementsAre(Times{30, kNow + 3600}, Times{20, 0}));
    EXPECT_FALSE(fragments.date_list(*shape, list, kNow + 3600)) << "either of two may be the missing one";
    list = list_with(4);
    EXPECT_FALSE(fragments.date_list(*shape, list, kNow));
}

TEST_F(Fragments, AnotherFormatIsRefused) {
    EXPECT_TRUE(fragments.add(*shape, false, R"({"tombstone":{}})"));
    EXPECT_FALSE(fragments.add(*shape, false, R"({"columns":{"m":{"entries":[]}}})"));
    EXPECT_FALSE(fragments.add(*shape, false,
                               R"({"columns":{"m":{"cells":[{"key":"a","value":)"
                               R"({"is_live":true,"timestamp":1,"ttl":"1s","ends":5}}]}}})"));
}

}  // namespace
}  // namespace penumbra::sync
