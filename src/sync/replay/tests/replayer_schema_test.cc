// What is owed while the schema of the clusters changes, and what the primary is asked first.
#include <gtest/gtest.h>

#include "cql/types/scalars.h"
#include "sync/tests/replaying.h"

namespace penumbra::sync {
namespace {

using namespace std::chrono_literals;
using cql::ErrorCode;
using testing::FakeSession;
using testing::no_tables;
using testing::Replaying;
using testing::schema_with;
using testing::server_says;

class ReplayerSchemaTest : public Replaying {
  protected:
    const OwedResync order{"app", "rows", cql::encode_int(3)};
};

TEST_F(ReplayerSchemaTest, RowsWaitForAColumnThatTheShadowWillHave) {
    source.schema_now = [] { return schema_with({"v", "added"}); };
    int looks = 0;
    target.schema_now = [&looks] { return ++looks < 5 ? schema_with({"v"}) : schema_with({"v", "added"}); };
    owe(order);
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().rejected, 0U);
    EXPECT_EQ(replayer->counts().resyncs, 1U);
    EXPECT_GE(looks, 5);
    ASSERT_FALSE(source.asked.empty());
    for (const auto& read : source.asked) EXPECT_NE(read.text.find("added"), std::string::npos) << read.text;
}

TEST_F(ReplayerSchemaTest, AColumnThatNeverComesSetsThemAside) {
    options.schema_patience = 30ms;
    source.schema_now = [] { return schema_with({"v", "added"}); };
    target.schema_now = [] { return schema_with({"v"}); };
    owe(order);
    start();
    loop.until([this] { return replayer->counts().rejected == 1; });
    const auto aside = journal->set_aside_entries({}, 10);
    ASSERT_EQ(aside.size(), 1U);
    EXPECT_NE(aside[0].reason.find("the column added is missing on the shadow"), std::string::npos) << aside[0].reason;
}

TEST_F(ReplayerSchemaTest, AReadInTheWordsOfYesterdayIsAskedAgainInTodays) {
    bool dropped = false;
    source.schema_now = target.schema_now = [&dropped] {
        return dropped ? schema_with({"v"}) : schema_with({"v", "gone"});
    };
    source.answer = [&dropped](const FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.find("gone") == std::string::npos) return cql::Rows();
        dropped = true;
        return fail(server_says(ErrorCode::invalid));
    };
    owe(order);
    start();
    loop.until([this] { return paid(); });
    EXPECT_TRUE(dropped);
    EXPECT_EQ(replayer->counts().rejected, 0U);
}

TEST_F(ReplayerSchemaTest, ATableIsGoneBeforeItsClusterTellsAnotherVersion) {
    // What a schema change does on the primary: dropped, loaded without the table, and made again.
    both_have(schema_with({"v"}));
    enum { before, dropped, seen, made } now = before;
    int looks = 0;
    source.on_load = [&now] { now = seen; };
    source.schema_now = [&] {
        if (now == seen && ++looks > 3) now = made;
        return now == seen ? no_tables() : schema_with({"v"});
    };
    source.answer = [&now](const auto&) -> Result<cql::Rows> {
        if (now == made) return cql::Rows();
        now = dropped;
        return fail(server_says(ErrorCode::invalid));
    };
    owe(order);
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().rejected, 0U);
    EXPECT_EQ(now, made);
}

TEST_F(ReplayerSchemaTest, ATableThatWasMadeAgainMeanwhileIsReadAgain) {
    bool made_again = false;
    source.schema_now = target.schema_now = [&made_again] {
        auto table = *schema_with({"v"})->table("app", "rows");
        if (made_again) table.id = cql::Uuid::random(1, 2);
        auto schema = std::make_shared<cql::Schema>();
        schema->add_table(std::move(table));
        return schema;
    };
    source.answer = [&made_again](const auto&) -> Result<cql::Rows> {
        if (std::exchange(made_again, true)) return cql::Rows();
        return fail(server_says(ErrorCode::invalid));
    };
    owe(order);
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().rejected, 0U);
}

TEST_F(ReplayerSchemaTest, AResyncWaitsForANodeThatListsATableBeforeItServesIt) {
    both_have(schema_with({"v"}));
    auto refusal = server_says(ErrorCode::invalid);
    std::size_t refusals_left = 0;
    target.answer = [&](const auto&) -> Result<cql::Rows> {
        if (refusals_left == 0) return cql::Rows();
        --refusals_left;
        return fail(Error(refusal));
    };
    start();
    for (const auto* message : {"table rows does not exist", "unconfigured table rows", "Undefined column name v"}) {
        refusal.what = message;
        refusals_left = options.retry.unclear_attempts + 1;
        owe(order);
        loop.until([this] { return paid() || replayer->counts().rejected > 0; });
        ASSERT_EQ(replayer->counts().rejected, 0U) << message;
        EXPECT_EQ(refusals_left, 0U) << message;
    }
}

TEST_F(ReplayerSchemaTest, AResyncIsRejectedIfTheNodeNeverServesItsTable) {
    options.schema_patience = 30ms;
    both_have(schema_with({"v"}));
    auto refusal = server_says(ErrorCode::invalid);
    refusal.what = "table rows does not exist";
    target.answer = [refusal](const auto&) -> Result<cql::Rows> { return fail(Error(refusal)); };
    owe(order);
    start();
    loop.until([this] { return replayer->counts().rejected == 1; });
    EXPECT_NE(journal->set_aside_entries({}, 1).at(0).reason.find(refusal.what), std::string::npos);
}

TEST_F(ReplayerSchemaTest, ARefusalThatNoSchemaChangeExplainsIsForGood) {
    both_have(schema_with({"v"}));
    source.answer = [](const auto&) -> Result<cql::Rows> { return fail(server_says(ErrorCode::invalid)); };
    owe(order);
    start();
    loop.until([this] { return replayer->counts().rejected == 1; });
    EXPECT_EQ(source.asked.size(), 1U);
}

TEST_F(ReplayerSchemaTest, NobodyOwesRowsOfATableThatBothHaveDropped) {
    bool there_too = false;
    source.schema_now = no_tables;
    target.schema_now = [&there_too] { return std::exchange(there_too, true) ? no_tables() : schema_with({"v"}); };
    owe(order);
    start();
    loop.until([this] { return paid(); });
    EXPECT_EQ(replayer->counts().rejected, 0U);
    EXPECT_TRUE(source.asked.empty());
}

TEST_F(ReplayerSchemaTest, AConditionalWriteOfUnknownFateIsFinishedBeforeItsRowsAreRead) {
    both_have(schema_with({"v"}));
    owe(order);
    auto serial = order;
    serial.partition_key = cql::encode_int(4);
    serial.first_read = cql::Consistency::local_serial;
    owe(serial);
    options.parallelism = 1;
    start();
    loop.until([this] { return paid(); });
    ASSERT_EQ(source.asked.size(), 3U);
    const auto is_of_order = [this](const auto& read) { return read.values.at(0) == cql::Cell(order.partition_key); };
    const auto plain = std::ranges::find_if(source.asked, is_of_order);
    ASSERT_TRUE(plain != source.asked.end());
    EXPECT_EQ(plain->consistency, cql::Consistency::local_quorum);
    source.asked.erase(plain);
    EXPECT_EQ(source.asked[0].consistency, cql::Consistency::local_serial);
    EXPECT_EQ(source.asked[0].text, "SELECT k FROM app.rows WHERE k = ? LIMIT 1");
    EXPECT_EQ(source.asked[1].consistency, cql::Consistency::all);
    for (const auto& read : target.asked) EXPECT_EQ(read.consistency, cql::Consistency::local_quorum);
}

}  // namespace
}  // namespace penumbra::sync
