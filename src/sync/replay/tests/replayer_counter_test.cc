// A counter update of unknown outcome may still arrive, so its resync waits.
#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

class ReplayerCounterTest : public testing::Replaying {
  protected:
    ReplayerCounterTest() {
        auto table = *testing::schema_with({"n"})->table("app", "rows");
        table.is_counter = true;
        table.columns[1].type = cql::scalar(cql::TypeKind::counter);
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("app", "");
        schema->add_table(std::move(table));
        both_have(schema);
        options.counter_quiet = Millis(20);
        target.answer = [this](const auto&) -> Result<cql::Rows> {
            if (is_silent) return fail(testing::server_says(cql::ErrorCode::read_timeout));
            read_at.push_back(Clock::system().now());
            return cql::Rows();
        };
        owe(counter);
        start();
    }

    const Rows counter{"app", "rows", cql::encode_int(1)};
    bool is_silent = false;
    std::vector<SteadyTime> read_at;
};

TEST_F(ReplayerCounterTest, ItIsComparedAfterEveryReplicaHasRespondedAndAQuietTime) {
    is_silent = true;
    loop.until([this] { return target.asked.size() >= 3; });
    EXPECT_EQ(replayer->counts().resyncs, 0U);
    is_silent = false;
    loop.until([this] { return paid(); });
    ASSERT_GE(read_at.size(), 2U);
    EXPECT_GE(read_at[1] - read_at[0], options.counter_quiet);
    EXPECT_EQ(source.asked.front().consistency, cql::Consistency::all);
    EXPECT_EQ(target.asked.front().consistency, cql::Consistency::all);
}

TEST_F(ReplayerCounterTest, AnUpdateAfterTheProbeHasItsOwnTurn) {
    loop.until([this] { return !read_at.empty(); });
    owe(counter);
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().resyncs, 2U);
}

}  // namespace
}  // namespace penumbra::sync
