#include "member/share_giver.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"

namespace penumbra::member {
namespace {

TEST(ShareGiver, ARefusedDefaultTtlKeepsNoWriteFromTheFollowers) {
    using State = schema::OwedSchemaChange::State;
    cluster::testing::Loop loop;
    schema::OwedSchema owed;
    const auto add = [&](std::string statement, std::int64_t at, State state) {
        schema::OwedSchemaChange change;
        change.statement = std::move(statement);
        change.keyspace = "shop";
        change.at = at;
        change.state = state;
        ASSERT_TRUE(loop.run<Status>([&] { return owed.adopt(change); }));
    };
    add("CREATE TABLE logs (id int PRIMARY KEY) WITH default_time_to_live = 0", 1, State::refused);
    EXPECT_FALSE(has_pending_default_ttl(owed));
    add("ALTER TABLE orders WITH default_time_to_live = 60", 2, State::owed);
    EXPECT_TRUE(has_pending_default_ttl(owed));
}

}  // namespace
}  // namespace penumbra::member
