#include "sync/io/truncation.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/types/scalars.h"
#include "sync/tests/fake_session.h"

namespace penumbra::sync {
namespace {

TEST(LastTruncation, ScyllaHasItByTheIdOfTheTable) {
    const auto id = cql::encode_uuid(cql::Uuid::random(1, 2));
    std::optional<std::int64_t> truncated_at;
    testing::FakeSession node;
    node.answer = [&](const testing::FakeSession::Asked& asked) {
        cql::RowsBuilder rows("system", "any");
        if (asked.text.find("FROM system_schema.tables") != std::string::npos) {
            rows.add_column("id", cql::scalar(cql::TypeKind::uuid));
            rows.add(id);
            return testing::answered(rows);
        }
        EXPECT_NE(asked.text.find("FROM system.truncated"), std::string::npos);
        rows.add_column("truncated_at", cql::scalar(cql::TypeKind::timestamp));
        if (truncated_at && asked.values.at(0) == id) rows.add(cql::encode_bigint(*truncated_at));
        return testing::answered(rows);
    };
    const SelectOnNode select = [&](std::string text, std::vector<cql::Cell> values) {
        return node.execute(std::move(text), std::move(values), {});
    };
    cluster::testing::Loop loop;
    const auto read = [&] {
        return loop.run<Result<std::optional<std::int64_t>>>([&] { return last_truncation(select, true, "ks", "t"); });
    };
    EXPECT_EQ(read().value(), std::nullopt);
    truncated_at = 1'700'000'000'000;
    EXPECT_EQ(read().value(), truncated_at);
}

}  // namespace
}  // namespace penumbra::sync
