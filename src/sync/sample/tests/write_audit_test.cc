#include "sync/sample/write_audit.h"

#include <gmock/gmock.h>

#include "cluster/tests/support/loop.h"
#include "sync/tests/fake_table.h"

namespace penumbra::sync {
namespace {

/// The write at timestamp 20 has set v of the row (7, 5) on the source.
class WriteAuditTest : public ::testing::Test {
  protected:
    WriteAuditTest() {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_table(testing::FakeTable::shape()->table());
        for (auto* session : {&source, &target}) session->schema_now = [schema] { return schema; };
        source.answer = [this](const auto& asked) { return answer(on_source, source_truncated, asked); };
        target.answer = [this](const auto& asked) { return answer(on_target, target_truncated, asked); };
        on_source.row(7, 5) = {.size = 3, .written = 20};
        sample.row.clustering = {cql::encode_int(5)};
        sample.timestamp = 20;
    }

    /// `truncated` is the time since the last TRUNCATE. Without it the node refuses to tell.
    static Result<cql::Rows> answer(testing::FakeTable& table, std::optional<Millis> truncated,
                                    const testing::FakeSession::Asked& asked) {
        if (asked.text.find(" FROM system") == std::string::npos) return table.answer(asked);
        if (!truncated) return fail(testing::server_says(cql::ErrorCode::unauthorized));
        const auto id = cql::encode_uuid(cql::Uuid::random(1, 2));
        const auto uuid = cql::scalar(cql::TypeKind::uuid);
        cql::RowsBuilder rows("system", "any");
        if (asked.text.starts_with("SELECT id ")) {
            rows.add_column("id", uuid);
            rows.add(id);
            return testing::answered(rows);
        }
        Bytes times;
        Writer out(times);
        out.i32(1);
        out.i32(16);
        out.raw(id);
        out.i32(8);
        out.i64(Clock::system().wall_micros() / 1000 - truncated->count());
        rows.add_column("truncated_at", cql::map_of(uuid, cql::scalar(cql::TypeKind::blob)));
        rows.add(times);
        return testing::answered(rows);
    }

    static Task<Result<journal::EntryId>> appended() { co_return journal::EntryId(1); }

    void audit(std::uint64_t uncompared = 0) {
        WriteAuditOptions options;
        options.samples = samples;
        options.whole_scope = [](routing::ScopeId) { return ReplayScope(); };
        options.ask_journal = [](routing::ScopeId, routing::Side, WorkOptions&) {};
        options.differs = [this](const WriteSample&, const std::string& found) { example = found; };
        options.resync = [this](const WriteSample&) {
            ++resyncs;
            return appended();
        };
        std::optional<WriteAudit> running;
        loop.run_void([&] {
            running.emplace(WatchedClusters{source, target, traffic, range_lock}, options).start();
            sample.taken_at = Clock::system().now();
            samples->add(sample);
            return samples->await_compared(Deadline::in(Clock::system(), Seconds(10)));
        });
        loop.run_void([&] { return running->stop(); });
        loop.on([&] { running.reset(); });
        EXPECT_EQ(samples->dropped(), uncompared);
    }

    cluster::testing::Loop loop;
    testing::FakeSession source, target;
    testing::FakeTable on_source, on_target;
    std::optional<Millis> source_truncated = Seconds(60), target_truncated = Seconds(60);
    NoTraffic traffic;
    RangeLock range_lock;
    std::shared_ptr<WriteSamples> samples = std::make_shared<WriteSamples>();
    WriteSample sample{routing::ScopeId(1), routing::Side::source, {"ks", "t", cql::encode_int(7)}, 42};
    std::string example;
    int resyncs = 0;
};

TEST_F(WriteAuditTest, EqualRowsCostOneReadOfEachCluster) {
    on_target = on_source;
    audit();
    EXPECT_FALSE(samples->differs(42));
    EXPECT_EQ(source.asked.size() + target.asked.size(), 2U);
}

TEST_F(WriteAuditTest, AWriteThatTheShadowIgnoredIsFoundAndRepaired) {
    on_target.row(7, 5) = {.size = 1, .written = 10};
    audit();
    EXPECT_TRUE(samples->differs(42));
    EXPECT_THAT(example, ::testing::StartsWith("column v of k=7"));
    EXPECT_EQ(resyncs, 1);
}

TEST_F(WriteAuditTest, AColumnThatOneClusterHasDroppedSinceIsNotHeldAgainstTheStatement) {
    auto table = testing::FakeTable::shape()->table();
    table.dropped["v"] = 1;  // in milliseconds
    auto schema = std::make_shared<cql::Schema>();
    schema->add_table(std::move(table));
    target.schema_now = [schema] { return schema; };
    on_target.row(7, 5) = {.size = 1, .written = 10};
    audit(1);
    EXPECT_FALSE(samples->differs(42));
    EXPECT_EQ(resyncs, 0);
}

TEST_F(WriteAuditTest, AWriteThatATruncateRemovedIsRepairedAndNotHeldAgainstTheStatement) {
    target_truncated = Millis(0);
    audit();
    std::swap(on_source, on_target);
    std::swap(source_truncated, target_truncated);
    audit();
    EXPECT_EQ(resyncs, 2);
    EXPECT_FALSE(samples->differs(42));
}

TEST_F(WriteAuditTest, ATruncateDoesNotExplainTwoResultsOfOneWrite) {
    target_truncated = Millis(0);
    on_target.row(7, 5) = {.size = 1, .written = 20};
    audit();
    EXPECT_TRUE(samples->differs(42));
}

TEST_F(WriteAuditTest, ADifferenceCountsIfTheLastTruncateIsNotKnown) {
    target_truncated.reset();
    audit();
    EXPECT_TRUE(samples->differs(42));
}

TEST_F(WriteAuditTest, ALaterWriteOrAnotherColumnIsNotHeldAgainstTheStatement) {
    on_target.row(7, 5) = {.size = 1, .written = 21};
    audit();
    on_target.row(7, 5).written = 10;
    sample.columns = {"w"};
    audit();
    EXPECT_FALSE(samples->differs(42));
    EXPECT_EQ(samples->compared(), 2U);
}

TEST_F(WriteAuditTest, AWriteToOneReplicaIsReadFromAll) {
    on_target = on_source;
    sample.is_on_quorum = false;
    audit();
    EXPECT_EQ(source.asked.at(0).consistency, cql::Consistency::all);
    EXPECT_EQ(target.asked.at(0).consistency, cql::Consistency::all);
}

}  // namespace
}  // namespace penumbra::sync
