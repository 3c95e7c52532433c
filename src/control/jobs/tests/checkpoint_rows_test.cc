#include "control/jobs/checkpoint_rows.h"

#include <gtest/gtest.h>

#include "cql/types/token.h"

namespace penumbra::control {
namespace {

sync::TokenRange tokens_between(int start, int end) {
    return {cql::Token(start), cql::Token(end)};
}

TEST(CheckpointRows, NeighbouringRangesAreMerged) {
    const std::vector<CheckpointRow> stored{{"shop", "orders", tokens_between(1, 2), ""},
                                            {"shop", "orders", tokens_between(2, 3), ""}};
    const CheckpointRows rows(JobKind::copy, std::nullopt, stored);
    auto tables = rows.decode();
    EXPECT_EQ((tables[{"shop", "orders"}].done), sync::TokenSet(tokens_between(1, 3)));
    EXPECT_EQ(rows.changes_for(tables).added.size(), 1U);
    EXPECT_EQ(rows.changes_for(tables).obsolete.size(), 2U);
}

TEST(CheckpointRows, EachJobReadsOnlyItsOwn) {
    const Bytes key(3);
    const auto token = cql::murmur3_token(key);
    sync::TableCheckpoint table;
    table.done.add(tokens_between(1, 2));
    table.last_rows[token] = {token, key, false, {Bytes(), Bytes(2)}};
    table.rows = 195;
    const sync::Checkpoint::Tables tables{{{"shop", "orders"}, table}};
    const auto of_copy = CheckpointRows(JobKind::copy, std::nullopt, {}).changes_for(tables).added;
    const auto of_verify = CheckpointRows(JobKind::verify, 1000, {}).changes_for(tables).added;
    EXPECT_EQ(CheckpointRows(JobKind::copy, std::nullopt, of_copy).decode(), tables);
    EXPECT_EQ(CheckpointRows(JobKind::verify, 1000, of_verify).decode(), tables);
    EXPECT_TRUE(CheckpointRows(JobKind::verify, 1000, of_copy).decode().empty());
    EXPECT_TRUE(CheckpointRows(JobKind::copy, std::nullopt, of_verify).changes_for({}).empty());
    const CheckpointRows later(JobKind::verify, 2000, of_verify);
    EXPECT_TRUE(later.decode().empty());
    EXPECT_EQ(later.changes_for({}).obsolete, of_verify);
}

}  // namespace
}  // namespace penumbra::control
