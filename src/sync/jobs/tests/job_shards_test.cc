// A job that has more shards than its own.
#include "sync/jobs/job_shards.h"

#include <atomic>
#include <memory>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/jobs/copy.h"
#include "sync/tests/fake_table.h"

namespace penumbra::sync {
namespace {

using testing::FakeSession;

constexpr int kRows = 400;

/// One shard's view of two clusters. Each shard asks its own.
struct Clusters {
    Clusters() {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("ks", "");
        schema->add_table(testing::FakeTable::shape()->table());
        for (auto* session : {&from, &to}) session->schema_now = [schema] { return schema; };
        for (int k = 0; k < kRows; ++k) table.row(k, 1);
        from.answer = [this](const auto& asked) {
            ++reads;
            return table.answer(asked);
        };
        // As a cluster does: the shard has its turn meanwhile.
        from.hold = [](const auto&) {
            const OneShot<Unit> arrived;
            Shard::here().post([arrived] { arrived.set(Unit{}); });
            return std::optional(arrived);
        };
        to.answer = [this](const auto& asked) -> Result<cql::Rows> {
            if (asked.text.starts_with("INSERT")) ++written;
            return cql::Rows();
        };
    }
    FakeSession from, to;
    testing::FakeTable table;
    std::atomic<int> reads{0}, written{0};
};

/// Another shard counts, and this one has nothing to be woken by.
Task<void> stop_once_read(const std::atomic<int>* reads, StopSignal* stop) {
    while (*reads == 0) co_await sleep(Millis(1));
    stop->request();
}

class JobShardsTest : public ::testing::Test {
  protected:
    JobShardsTest() {
        helper.start();
        options.splits = 32;
        options.parallelism = 4;
        options.request_timeout = Millis(200);
        options.helpers.push_back({&helper, &there.from, &there.to});
        options.finished = [this](const Portion&) { ++finished; };
    }
    ~JobShardsTest() override {
        loop.on([this] { copy.reset(); });
        helper.stop();
    }
    Result<Report> run() {
        return loop.run<Result<Report>>([this] {
            routing::Scope scope;
            scope.allow.push_back(routing::TablePattern::parse("*.*").value());
            Pair pair{here.from, here.to, traffic, transit, routing::ScopeId(1), scope, "", routing::Side::source, 1};
            copy = std::make_unique<Copy>(std::move(pair), options);
            return copy->run(stop);
        });
    }

    cluster::testing::Loop loop;
    Shard helper{"helper"};
    Clusters here, there;
    NoTraffic traffic;
    Transit transit;
    WorkOptions options;
    StopSignal stop;
    std::unique_ptr<Copy> copy;
    int finished = 0;
};

TEST_F(JobShardsTest, EachDoesAPartAndTheReportHasAll) {
    const auto report = run();
    ASSERT_TRUE(report) << report.error().what;
    EXPECT_EQ(report.value().rows, std::uint64_t{kRows});
    EXPECT_EQ(report.value().cells, std::uint64_t{kRows});
    EXPECT_GT(here.written, 0);
    EXPECT_GT(there.written, 0);
    EXPECT_EQ(here.written + there.written, kRows);
    EXPECT_EQ(finished, 32);
    EXPECT_EQ(copy->snapshot().rows, std::uint64_t{kRows});
}

TEST_F(JobShardsTest, AStopReachesTheOthers) {
    // Its cluster is away, which a job waits out.
    there.from.answer = [this](const auto&) -> Result<cql::Rows> {
        ++there.reads;
        return fail(Errc::unavailable, "no node is up");
    };
    Gate gate;
    loop.on([&] { gate.spawn(stop_once_read(&there.reads, &stop)); });
    const auto report = run();
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::cancelled);
    EXPECT_LT(finished, 32);
}

TEST_F(JobShardsTest, WhatOneCannotReadIsInTheReport) {
    for (auto* clusters : {&here, &there}) clusters->table.row(7, 1).broken = true;
    const auto report = run();
    ASSERT_TRUE(report) << report.error().what;
    EXPECT_EQ(report.value().unread, 1U);
    EXPECT_EQ(finished, 31);
}

}  // namespace
}  // namespace penumbra::sync
