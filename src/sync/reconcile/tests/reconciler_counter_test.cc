// Counters that are counted while two clusters are compared: equal numbers of two moments are not equal counters.
#include <deque>
#include <limits>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/reconcile/compare.h"
#include "sync/reconcile/counter_changer.h"
#include "sync/reconcile/reconciler.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

/// ks.visits (k int PRIMARY KEY, n counter)
ShapePtr visits() {
    using enum cql::ColumnKind;
    cql::Table table;
    table.keyspace = "ks";
    table.name = "visits";
    table.is_counter = true;
    table.columns = {test::column("k", cql::scalar(cql::TypeKind::int_), partition_key, 0),
                     test::column("n", cql::scalar(cql::TypeKind::counter), regular)};
    return TableShape::make(table, table, {}, "").value();
}

cql::Rows row_of(std::int64_t n) {
    cql::RowsBuilder rows("ks", "visits");
    rows.add_column("k", cql::scalar(cql::TypeKind::int_));
    rows.add_column("n", cql::scalar(cql::TypeKind::counter));
    rows.add(cql::encode_int(7));
    rows.add(cql::encode_bigint(n));
    return testing::answered(rows);
}

/// A client counts one row on both clusters after each read, unless its scope is held.
class Counting final : public LiveTraffic {
  public:
    Task<Status> settle(routing::ScopeId, PlacePtr, Deadline) override { co_return ok(); }
    Task<Status> hold(routing::ScopeId, PlacePtr place, Deadline) override {
        held_ = place->has(cql::murmur3_token(cql::encode_int(7)));
        ++holds;
        co_return ok();
    }
    Task<void> release(routing::ScopeId, PlacePtr) override {
        held_ = false;
        co_return;
    }
    void may_count() {
        if (held_ || updates.empty()) return;
        primary += updates.front();
        shadow += updates.front();
        updates.pop_front();
    }

    bool is_holding() const { return held_; }

    std::int64_t primary = 0, shadow = 0;
    std::deque<std::int64_t> updates;
    int holds = 0;

  private:
    bool held_ = false;
};

class ReconcilerCounterTest : public ::testing::Test {
  protected:
    ReconcilerCounterTest() {
        const auto play = [this](testing::FakeSession& session, std::int64_t& counter) {
            session.answer = [this, &counter](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
                if (!asked.text.starts_with("SELECT")) {
                    const auto delta = cql::decode_bigint(*asked.values[0]).value();
                    counter = counter_delta(counter, counter_delta(0, delta));  // servers wrap around too
                    return cql::Rows();
                }
                auto seen = row_of(counter);
                traffic.may_count();
                return seen;
            };
        };
        play(from, traffic.primary);
        play(to, traffic.shadow);
        key.partition = cql::encode_int(7);
        key.token = cql::murmur3_token(key.partition);
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~ReconcilerCounterTest() override {
        loop.on([this] {
            reconciler.reset();
            work.reset();
            stop.reset();
        });
    }
    void begin(Fix fix) {
        work = std::make_unique<Work>(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, "", {}, 0}, options,
                                      *stop);
        reconciler = std::make_unique<Reconciler>(*work, fix);
    }
    /// As verify, repair and resync do.
    Report compare(Fix fix) {
        const Split split{visits(), TokenRange::of(key.token), {{key.token, key.partition}}};
        std::optional<SplitRun> run;
        const auto done = loop.run<Status>([&] {
            begin(fix);
            return compare_split(&run.emplace(*work, split), fix);
        });
        EXPECT_TRUE(done);
        EXPECT_TRUE(run->unread.empty());
        return std::move(work->report);
    }

    cluster::testing::Loop loop;
    testing::FakeSession from, to;
    Counting traffic;
    RangeLock range_lock;
    WorkOptions options = testing::permissive_work();
    std::unique_ptr<StopSignal> stop;
    std::unique_ptr<Work> work;
    std::unique_ptr<Reconciler> reconciler;
    RowKey key;
};

TEST_F(ReconcilerCounterTest, ACopyAddsWhatWasCountedBeforeThoughAnUpdateMakesUpForIt) {
    traffic.primary = 16;  // read as 8 by the copy's page; the shadow has the second update alone
    traffic.shadow = 8;
    const auto done = loop.run<Status>([&] {
        begin(Fix::repair);
        RowItem read{key, {}};
        read.image.wholes.push_back({0, cql::encode_bigint(8), {}});
        return reconciler->bring_wholes(visits(), {read});
    });
    EXPECT_TRUE(done);
    EXPECT_EQ(traffic.primary, 16);
    EXPECT_EQ(traffic.shadow, 16);
}

TEST_F(ReconcilerCounterTest, AJobWaitsOutAnOutageWithoutAHold) {
    WaitNote note;
    options.note = &note;
    options.hold_patience = Nanos(0);
    traffic.primary = 16;
    traffic.shadow = 8;
    int refusals = 6;  // at ALL, then at LOCAL_QUORUM
    to.answer = [&, as_usual = to.answer](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (traffic.is_holding() && refusals-- > 0) return fail(testing::server_says(cql::ErrorCode::unavailable));
        return as_usual(asked);
    };
    EXPECT_EQ(compare(Fix::repair).repaired, 1U);
    EXPECT_EQ(traffic.shadow, 16);
    EXPECT_EQ(traffic.holds, 5) << "three that ended with a refusal, one to compare and one to repair";
}

TEST_F(ReconcilerCounterTest, WhatAnUpdateBetweenTheReadsHidesIsFoundAndRepaired) {
    for (const auto fix : {Fix::report, Fix::repair}) {
        traffic.primary = 8;
        traffic.shadow = 0;
        traffic.updates = {8, -8, 8, -8, 8, -8, 8, -8};
        const auto report = compare(fix);
        EXPECT_EQ(report.differences, 1U);
        EXPECT_EQ(report.repaired, fix == Fix::repair ? 1U : 0U);
        EXPECT_EQ(traffic.primary - traffic.shadow, fix == Fix::repair ? 0 : 8);
    }
}

TEST_F(ReconcilerCounterTest, EqualCountersAreNoDifferenceHoweverTheyMove) {
    traffic.primary = traffic.shadow = 5;
    traffic.updates = {1, 2, 3, 4, 5, 6};
    EXPECT_EQ(compare(Fix::report).differences, 0U);
    EXPECT_EQ(traffic.holds, 1);
}

TEST_F(ReconcilerCounterTest, ADifferenceThatNoBigintHoldsWrapsAround) {
    constexpr auto kMost = std::numeric_limits<std::int64_t>::max(), kLeast = std::numeric_limits<std::int64_t>::min();
    static_assert(counter_delta(kMost, kLeast) == -1);
    static_assert(counter_delta(kLeast, kMost) == 1);
    static_assert(counter_delta(3, 5) == -2);
    traffic.primary = kMost;
    traffic.shadow = -1;
    EXPECT_EQ(compare(Fix::repair).repaired, 1U);
    EXPECT_EQ(traffic.shadow, kMost);
}

}  // namespace
}  // namespace penumbra::sync
