#include "sync/io/work.h"

#include <cstddef>
#include <optional>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/tests/fake_session.h"

namespace penumbra::sync {
namespace {

/// The clients' requests drain only at a later attempt.
struct BusyTraffic final : LiveTraffic {
    Task<Status> settle(routing::ScopeId /*scope*/, PlacePtr /*place*/, Deadline /*by*/) override {
        if (++attempts < drains_at) co_return fail(Errc::timeout, "requests are in flight");
        co_return ok();
    }
    Task<Status> hold(routing::ScopeId /*scope*/, PlacePtr /*place*/, Deadline /*by*/) override { co_return ok(); }
    Task<void> release(routing::ScopeId /*scope*/, PlacePtr /*place*/) override { co_return; }

    std::size_t attempts = 0;
    std::size_t drains_at = 0;
};

Task<Status> settle_in_two_attempts(BusyTraffic* traffic) {
    testing::FakeSession cluster;
    RangeLock range_lock;
    StopSignal stop;
    WorkOptions options;
    options.attempts = 2;
    Work work(Pair{cluster, cluster, *traffic, range_lock}, options, stop);
    auto settling = work.settle();
    auto settled = co_await std::move(settling);
    co_return settled;
}

TEST(BackgroundWork, ItWaitsForRequestsOnlyAsOftenAsItsOptionsSay) {
    cluster::testing::Loop loop;
    for (const std::size_t drains_at : {2, 3}) {
        BusyTraffic traffic;
        traffic.drains_at = drains_at;
        EXPECT_EQ(loop.run<Status>([&] { return settle_in_two_attempts(&traffic); }).has_value(), drains_at == 2);
        EXPECT_EQ(traffic.attempts, 2U);
    }
}

/// The replay ends one of 50 old writes at each look, until it stalls. `left` gets how many settle() leaves.
Task<void> settle_beside_replay(std::int64_t stalls_at, std::optional<std::int64_t>* left) {
    constexpr std::int64_t kWrites = 50;
    testing::FakeSession cluster;
    BusyTraffic traffic;
    RangeLock range_lock;
    StopSignal stop;
    const Notifier replayed;
    std::int64_t ended = 0;
    WorkOptions options;
    options.request_timeout = Millis(1);
    options.replayed = &replayed;
    options.oldest_owed = [&] {
        ended = std::min(ended + 1, stalls_at);
        return ended == kWrites ? 0 : ended;
    };
    Work work(Pair{cluster, cluster, traffic, range_lock}, options, stop);
    auto settling = work.settle();
    const auto settled = co_await std::move(settling);
    EXPECT_TRUE(settled);
    *left = kWrites - ended;
}

/// The clock stands still within a turn of the shard, so a busy machine cannot end the wait early.
std::optional<std::int64_t> left_after_settling(std::int64_t stalls_at) {
    ManualClock clock;
    Shard shard("test", clock);
    Gate running;
    std::optional<std::int64_t> left;
    shard.post([&] { running.spawn(settle_beside_replay(stalls_at, &left)); });
    shard.run([&] {
        clock.advance(Millis(1));
        return left && running.holders() == 0;
    });
    return left;
}

TEST(BackgroundWork, ItWaitsForABacklogWhileTheReplayAdvances) {
    EXPECT_EQ(left_after_settling(INT64_MAX), 0);
    EXPECT_EQ(left_after_settling(10), 40);
}

Task<Status> know_a_late_schema() {
    const auto changed = std::make_shared<Notifier>();
    testing::FakeSession cluster;
    cql::SchemaPtr loaded;
    cluster.schema_now = [&loaded] { return loaded; };
    Shard::here().call_in(Millis(1), [&] {
        loaded = std::make_shared<cql::Schema>();
        changed->notify();
    });
    BusyTraffic traffic;
    RangeLock range_lock;
    StopSignal stop;
    WorkOptions options;
    options.evidence.clusters_changed = changed;
    Work work(Pair{cluster, cluster, traffic, range_lock}, options, stop);
    auto known = co_await work.know_schemas();
    co_return known;
}

TEST(BackgroundWork, ALoadedSchemaWakesIt) {
    cluster::testing::Loop loop;
    EXPECT_TRUE(loop.run<Status>(know_a_late_schema));
}

}  // namespace
}  // namespace penumbra::sync
