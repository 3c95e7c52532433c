// A job that has more shards than its own.
#include <atomic>
#include <memory>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/jobs/copy.h"
#include "sync/tests/fake_table.h"
#include "sync/tests/permissive_guard.h"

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

class CopyShardsTest : public ::testing::Test {
  protected:
    CopyShardsTest() {
        helper.start();
        scan.parallelism = 4;
        options.request_timeout = Millis(200);
        scan.helpers.push_back({&helper, there.from, there.to});
        scan.checkpoint = std::make_shared<Checkpoint>();
    }
    ~CopyShardsTest() override {
        loop.on([this] { copy.reset(); });
        helper.stop();
    }
    TokenSet done() const { return scan.checkpoint->of({"ks", "t"}).done; }
    Result<Report> run() {
        return loop.run<Result<Report>>([this] {
            routing::Scope scope;
            scope.allow.push_back(routing::TablePattern::parse("*.*").value());
            Pair pair{here.from, here.to, traffic, range_lock, routing::ScopeId(1), scope, "", routing::Side::source,
                      1};
            copy = std::make_unique<Copy>(std::move(pair), options, scan);
            return copy->run(stop);
        });
    }

    cluster::testing::Loop loop;
    Shard helper{"helper"};
    Clusters here, there;
    NoTraffic traffic;
    RangeLock range_lock;
    WorkOptions options = testing::permissive_work();
    ScanOptions scan;
    StopSignal stop;
    std::unique_ptr<Copy> copy;
};

TEST_F(CopyShardsTest, EachDoesAPartAndTheReportHasAll) {
    const auto report = run();
    ASSERT_TRUE(report) << report.error().what;
    EXPECT_EQ(report.value().rows, std::uint64_t{kRows});
    EXPECT_EQ(report.value().cells, std::uint64_t{kRows});
    EXPECT_GT(here.written, 0);
    EXPECT_GT(there.written, 0);
    EXPECT_EQ(here.written + there.written, kRows);
    EXPECT_EQ(done(), TokenSet(TokenRange{}));
    EXPECT_EQ(copy->snapshot().rows, std::uint64_t{kRows});
}

TEST_F(CopyShardsTest, AStopReachesTheOthers) {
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
    EXPECT_LT(done().share(), 1);
}

TEST_F(CopyShardsTest, WhatOneCannotReadIsInTheReport) {
    for (auto* clusters : {&here, &there}) clusters->table.row(7, 1).broken = true;
    const auto report = run();
    ASSERT_TRUE(report) << report.error().what;
    EXPECT_EQ(report.value().unread, 1U);
    EXPECT_EQ(done().ranges().size(), 2U);
}

}  // namespace
}  // namespace penumbra::sync
