#include "sync/pending/renamed_keys.h"

#include <gtest/gtest.h>

#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"

namespace penumbra::sync {
namespace {

class RenamedKeys : public ::testing::Test {
  protected:
    RenamedKeys() {
        cql::Table table;
        table.keyspace = "ks";
        table.name = "locks";
        const auto number = cql::scalar(cql::TypeKind::int_);
        table.columns = {{.name = "owner", .type = number, .kind = cql::ColumnKind::partition_key, .position = 0},
                         {.name = "Slot", .type = number, .kind = cql::ColumnKind::clustering, .position = 0}};
        schema_.add_table(table);
    }

    static OwedResync row(std::int32_t owner, std::int32_t slot) {
        return {.keyspace = "ks",
                .table = "locks",
                .partition_key = cql::encode_int(owner),
                .clustering = {cql::encode_int(slot)}};
    }

    /// The new text, or an empty one.
    std::string renamed(std::string_view text, std::vector<OwedResync> rows) const {
        OwedStatement statement;
        statement.keyspace = "ks";
        statement.rows = std::move(rows);
        cql::encode_query(statement.frame, {}, text, {});
        const auto changed = with_renamed_keys(std::move(statement), schema_);
        if (!changed) return {};
        const auto frame = cql::view_frame(changed->frame, cql::Direction::request).value();
        return std::string(cql::decode_query(frame).value().query);
    }

  private:
    cql::Schema schema_;
};

TEST_F(RenamedKeys, TheValuesOfTheRowIdentifyTheColumns) {
    EXPECT_EQ(renamed("INSERT INTO locks (owner, b) VALUES (1, 1) USING TTL 5", {row(1, 1)}),
              "INSERT INTO locks (owner, \"Slot\") VALUES (1, 1) USING TTL 5");
    EXPECT_EQ(renamed("INSERT INTO ks.locks (b, a) VALUES (2, 1)", {row(1, 2)}),
              "INSERT INTO ks.locks (\"Slot\", owner) VALUES (2, 1)");
}

TEST_F(RenamedKeys, PresentNamesStay) {
    EXPECT_EQ(renamed("INSERT INTO locks (owner, \"Slot\") VALUES (1, 2)", {row(1, 2)}), "");
    EXPECT_EQ(renamed("INSERT INTO locks (owner, \"Slot\", dropped) VALUES (1, 2, 2)", {row(1, 2)}), "");
}

TEST_F(RenamedKeys, ANameThatAnotherColumnHasTakenWritesNoOtherRow) {
    // The clustering column was `owner`, and the partition key was `a`.
    EXPECT_EQ(renamed("INSERT INTO locks (a, owner) VALUES (1, 2)", {row(1, 2)}), "");
}

TEST_F(RenamedKeys, NoNameIsGuessed) {
    const auto* const insert = "INSERT INTO locks (a, b) VALUES (1, 2)";
    EXPECT_EQ(renamed(insert, {row(1, 2), row(2, 1)}), "");
    auto partition = row(2, 1);
    partition.clustering.clear();
    EXPECT_EQ(renamed(insert, {row(1, 2), partition}), "");
    EXPECT_EQ(renamed(insert, {}), "");
}

}  // namespace
}  // namespace penumbra::sync
