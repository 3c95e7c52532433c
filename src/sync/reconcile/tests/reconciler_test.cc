// When a difference between two clusters that are read one after the other is one.
#include "sync/reconcile/reconciler.h"

#include <deque>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/types/scalars.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

/// ks.t (k int PRIMARY KEY, v int, ...), with a column of int for each name
ShapePtr shape(const std::vector<std::string>& more = {}) {
    using enum cql::ColumnKind;
    const auto integer = cql::scalar(cql::TypeKind::int_);
    cql::Table table;
    table.keyspace = "ks";
    table.name = "t";
    table.columns = {test::column("k", integer, partition_key, 0), test::column("v", integer, regular)};
    for (const auto& name : more) table.columns.push_back(test::column(name, integer, regular));
    return TableShape::make(table, table, {}, "").value();
}

/// The row as a cluster shows it, or no row.
struct Seen {
    int v;
    std::int64_t written;
    int ttl = 0;
};
using Looks = std::deque<std::optional<Seen>>;
constexpr std::optional<Seen> kNone;

/// Row 7, by the names of its columns; those without a cell are null.
cql::Rows row_of(const std::vector<std::pair<std::string, std::optional<Seen>>>& cells) {
    cql::RowsBuilder rows("ks", "t");
    rows.add_column("k", cql::scalar(cql::TypeKind::int_));
    for (const auto& [name, seen] : cells) {
        rows.add_column(name, cql::scalar(cql::TypeKind::int_));
        rows.add_column("writetime(" + name + ")", cql::scalar(cql::TypeKind::bigint));
        rows.add_column("ttl(" + name + ")", cql::scalar(cql::TypeKind::int_));
    }
    if (std::ranges::any_of(cells, [](const auto& cell) { return cell.second.has_value(); })) {
        rows.add(cql::encode_int(7));
        for (const auto& [name, seen] : cells) {
            rows.add(seen ? cql::CellView(cql::encode_int(seen->v)) : cql::CellView::null());
            rows.add(seen ? cql::CellView(cql::encode_bigint(seen->written)) : cql::CellView::null());
            rows.add(seen && seen->ttl > 0 ? cql::CellView(cql::encode_int(seen->ttl)) : cql::CellView::null());
        }
    }
    return testing::answered(rows);
}
cql::Rows rows_of(const std::optional<Seen>& seen) {
    return row_of({{"v", seen}});
}

class ReconcilerTest : public ::testing::Test {
  protected:
    ReconcilerTest() {
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~ReconcilerTest() override {
        loop.on([this] { stop.reset(); });
    }
    Report examine(Fix fix, ShapePtr of = shape()) {
        std::vector<RowKey> keys(1);
        keys[0].partition = cql::encode_int(7);
        std::unique_ptr<Work> work;
        std::unique_ptr<Reconciler> reconciler;
        const auto done = loop.run<Status>([&] {
            work = std::make_unique<Work>(Pair{from, to, traffic, range_lock, routing::ScopeId(1), {}, "", {}, 0},
                                          options, *stop);
            reconciler = std::make_unique<Reconciler>(*work, fix);
            return reconciler->examine(of, std::move(keys));
        });
        EXPECT_TRUE(done);
        return std::move(work->report);
    }
    /// How many differences there are when the clusters show this, look by look; the last for ever.
    std::uint64_t differences(Looks primary, Looks shadow) {
        for (auto [session, looks] : {std::pair(&from, &primary), std::pair(&to, &shadow)}) {
            session->answer = [looks](const auto&) -> Result<cql::Rows> {
                auto rows = rows_of(looks->front());
                if (looks->size() > 1) looks->pop_front();
                return rows;
            };
        }
        return examine(Fix::report).differences;
    }
    /// The time of the row on the shadow after a repair: the primary has it, and on the shadow is a deletion of that
    /// time which the primary never saw.
    std::int64_t repaired_over(std::int64_t deletion) {
        auto primary = std::make_shared<std::int64_t>(10), shadow = std::make_shared<std::int64_t>(deletion);
        const auto play = [](testing::FakeSession& session, const std::shared_ptr<std::int64_t>& newest,
                             std::int64_t hidden) {
            session.answer = [newest, hidden](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
                if (asked.text.starts_with("SELECT"))
                    return rows_of(*newest > hidden ? std::optional(Seen{1, *newest}) : std::nullopt);
                *newest = std::max(*newest, asked.timestamp.value_or(0));
                return cql::Rows();
            };
        };
        play(from, primary, 0);
        play(to, shadow, deletion);
        EXPECT_EQ(examine(Fix::repair).repaired, 1U);
        EXPECT_EQ(*primary, 10) << "a repair never writes to the primary";
        return *shadow;
    }

    cluster::testing::Loop loop;
    testing::FakeSession from, to;
    NoTraffic traffic;
    RangeLock range_lock;
    WorkOptions options = testing::permissive_work();
    std::unique_ptr<StopSignal> stop;
};

TEST_F(ReconcilerTest, WhatStandsStillOnBothIsADifference) {
    EXPECT_EQ(differences({Seen{1, 10}}, {kNone}), 1U);
    EXPECT_EQ(differences({kNone}, {Seen{1, 10}}), 1U);
    EXPECT_EQ(differences({Seen{2, 11}}, {Seen{1, 10}}), 1U);
    EXPECT_EQ(differences({Seen{1, 10}}, {Seen{1, 10}}), 0U);
}

TEST_F(ReconcilerTest, AWriteOnItsWayIsNone) {
    // The shadow has it at its second look; or the primary has gone on, and the shadow follows.
    EXPECT_EQ(differences({Seen{1, 10}}, {kNone, Seen{1, 10}}), 0U);
    EXPECT_EQ(differences({Seen{2, 20}}, {Seen{1, 10}, Seen{2, 20}}), 0U);
}

TEST_F(ReconcilerTest, ARowThatCameAndWentBetweenTwoLooksAtTheShadowIsNone) {
    // Neither look at the shadow was at the moment when it was there.
    EXPECT_EQ(differences({Seen{1, 10}, kNone}, {kNone}), 0U);
    // It went, and came again as another.
    EXPECT_EQ(differences({Seen{1, 10}, Seen{2, 20}}, {kNone, kNone, Seen{2, 20}}), 0U);
}

TEST_F(ReconcilerTest, WhatNeverStandsStillIsComparedUnderAHold) {
    Looks moving;
    for (int i = 0; i < 8; ++i) moving.push_back(Seen{i, i});
    moving.push_back(Seen{100, 100});
    EXPECT_EQ(differences(moving, {kNone}), 1U);
    EXPECT_EQ(differences(moving, {kNone, kNone, kNone, kNone, kNone, kNone, kNone, kNone, Seen{100, 100}}), 0U);
}

TEST_F(ReconcilerTest, ARowThatIsWrittenAllTheTimeMayBeBehind) {
    int now = 100;
    from.answer = [&](const auto&) -> Result<cql::Rows> {
        now += 10;
        return rows_of(Seen{now, now});
    };
    to.answer = [&](const auto&) -> Result<cql::Rows> {
        now += 10;
        return rows_of(Seen{now - 4, now - 4});
    };
    options.owes_resync = [](const OwedResync& partition) { return partition.partition_key == cql::encode_int(7); };
    auto report = examine(Fix::report);
    EXPECT_EQ(report.differences, 0U);
    EXPECT_EQ(report.moving, 1U);
    options.owes_resync = [](const auto&) { return false; };
    EXPECT_EQ(examine(Fix::report).differences, 1U) << "nothing that is owed will mend it";
}

TEST_F(ReconcilerTest, ARowWhoseResyncIsLateIsNoDifference) {
    from.answer = [](const auto&) -> Result<cql::Rows> { return rows_of(Seen{2, 20}); };
    to.answer = [](const auto&) -> Result<cql::Rows> { return rows_of(Seen{1, 10}); };
    options.owes_resync = [](const auto&) { return true; };
    auto report = examine(Fix::report);
    EXPECT_EQ(report.differences, 0U);
    EXPECT_EQ(report.moving, 1U);

    // The order is carried out between the look and the question.
    bool carried_out = false;
    to.answer = [&](const auto&) -> Result<cql::Rows> { return rows_of(carried_out ? Seen{2, 20} : Seen{1, 10}); };
    options.owes_resync = [&](const auto&) {
        carried_out = true;
        return false;
    };
    EXPECT_EQ(examine(Fix::report).differences, 0U);
    EXPECT_TRUE(carried_out);
}

TEST_F(ReconcilerTest, WhatWasMadeEqualBetweenTheReadsAndTheLookIsNoDifference) {
    int now = 100;
    bool carried_out = false;
    from.answer = [&](const auto&) -> Result<cql::Rows> {
        return rows_of(carried_out ? Seen{1, 1} : Seen{++now, now});
    };
    to.answer = [&](const auto&) -> Result<cql::Rows> { return rows_of(Seen{1, 1}); };
    options.owes_resync = [&](const auto&) {
        carried_out = true;
        return false;
    };
    EXPECT_EQ(examine(Fix::report).differences, 0U);
    EXPECT_TRUE(carried_out);
}

TEST_F(ReconcilerTest, AResyncDeletesARowThatIsAboutToExpire) {
    std::optional<Seen> lock = Seen{1, 10, 4};
    from.answer = [](const auto&) -> Result<cql::Rows> { return rows_of(kNone); };
    to.answer = [&](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.starts_with("DELETE")) lock.reset();
        return rows_of(lock);
    };
    EXPECT_EQ(examine(Fix::report).differences, 0U);
    examine(Fix::repair);
    EXPECT_FALSE(lock);
}

TEST_F(ReconcilerTest, WhatHasToWinGoesNoHigherThanItsRow) {
    // The shadow has a deletion of v that the primary never saw. A client's write that is held has a time from before.
    constexpr std::int64_t kDeleted = 15;
    const Seen w{1, 20};
    std::int64_t primary = 10, shadow = 0;
    from.answer = [&](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (!asked.text.starts_with("SELECT")) primary = std::max(primary, asked.timestamp.value_or(0));
        return row_of({{"v", Seen{1, primary}}, {"w", w}});
    };
    to.answer = [&](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (!asked.text.starts_with("SELECT")) shadow = std::max(shadow, asked.timestamp.value_or(0));
        return row_of({{"v", shadow > kDeleted ? std::optional(Seen{1, shadow}) : kNone}, {"w", w}});
    };
    EXPECT_EQ(examine(Fix::repair, shape({"w"})).repaired, 1U);
    EXPECT_EQ(primary, 10);
    EXPECT_EQ(shadow, 20);
}

TEST_F(ReconcilerTest, ARefusedRepairIsNotRepeatedAtALaterTimestamp) {
    constexpr std::int64_t kWritten = 10;
    const Seen w{1, 20};
    std::vector<std::int64_t> timestamps;
    from.answer = [&](const auto&) -> Result<cql::Rows> { return row_of({{"v", Seen{1, kWritten}}, {"w", w}}); };
    to.answer = [&](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
        if (asked.text.starts_with("SELECT")) return row_of({{"v", kNone}, {"w", w}});
        timestamps.push_back(asked.timestamp.value_or(0));
        return fail(testing::server_says(cql::ErrorCode::invalid));
    };
    const auto report = examine(Fix::repair, shape({"w"}));
    EXPECT_GT(report.refused, 0U);
    EXPECT_EQ(report.repaired, 0U);
    ASSERT_FALSE(timestamps.empty());
    EXPECT_EQ(std::ranges::max(timestamps), kWritten);
}

TEST_F(ReconcilerTest, WhatHasToWinGoesNoHigherThanWhatIsOwed) {
    // A client's write that is held has the time at which its driver sent it: after the order, before now.
    options.list_times.otherwise(500);
    EXPECT_EQ(repaired_over(100), 500);
    options.further_list_times = [] {
        ListTimes further;
        further.otherwise(700);
        return further;
    };
    EXPECT_EQ(repaired_over(600), 700);
    EXPECT_GT(repaired_over(800), 1'000'000'000) << "where that is not enough it is now";
}

}  // namespace
}  // namespace penumbra::sync
