#include "sync/sample/sample_reader.h"

#include <gmock/gmock.h>

#include "cluster/tests/support/loop.h"
#include "sync/tests/fake_session.h"

namespace penumbra::sync {
namespace {

class SampleReaderTest : public ::testing::Test {
  protected:
    SampleReaderTest() {
        loop.on([this] {
            reads.emplace(4, false).options.attempts = 1;
            reader.emplace(clusters, *reads);
        });
    }
    ~SampleReaderTest() override {
        loop.on([this] {
            reader.reset();
            reads.reset();
        });
    }

    void read(int times, const Result<cql::Rows>& answer) {
        target.answer = [&answer](const auto&) { return answer; };
        for (int i = 0; i < times; ++i)
            (void)loop.run<Result<cql::Rows>>([this] { return reader->read(routing::Side::target, "SELECT 1", {}); });
    }

    cluster::testing::Loop loop;
    testing::FakeSession source, target;
    NoTraffic traffic;
    RangeLock range_lock;
    const WatchedClusters clusters{source, target, traffic, range_lock};
    std::optional<SampleReads> reads;
    std::optional<SampleReader> reader;
    const Result<cql::Rows> late = fail(Errc::timeout, "late");
};

TEST_F(SampleReaderTest, EightTimeoutsWithoutAnAnswerEndASample) {
    read(8, late);
    EXPECT_FALSE(reader->health());
}

TEST_F(SampleReaderTest, ALargeSampleBearsATenthOfTimeouts) {
    read(200, cql::Rows());
    read(19, late);
    EXPECT_TRUE(reader->health());
    read(1, late);
    EXPECT_FALSE(reader->health());
}

TEST_F(SampleReaderTest, EachReplicaOfAnotherDataCentreIsAskedIfItMayHaveProxies) {
    const auto far = Endpoint::parse("127.0.0.3:1").value();
    target.replicas = {{target.nodes[0]}, 1, {target.nodes[1], far}};
    const cql::Table table;
    const auto ask = [&] {
        std::vector<Endpoint> asked;
        target.on_send = [&] { asked.push_back(target.sent_to); };
        loop.run<std::vector<Result<cql::Rows>>>([&] {
            reads->silent_nodes.clear();
            return reader->read_replicas(routing::Side::target, &table, cql::Token(1), "SELECT 1", {});
        });
        return asked;
    };
    EXPECT_THAT(ask(), ::testing::ElementsAre(target.nodes[0]));
    target.remote = {"far"};
    EXPECT_THAT(ask(), ::testing::UnorderedElementsAre(target.nodes[0], target.nodes[1], far));
}

}  // namespace
}  // namespace penumbra::sync
