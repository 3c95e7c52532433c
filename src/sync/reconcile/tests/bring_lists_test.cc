// A copy brings lists in groups, and each is there once whatever became of a request.
#include <map>

#include <gtest/gtest.h>

#include "base/clock.h"
#include "cluster/tests/support/loop.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "cql/types/token.h"
#include "sync/reconcile/reconciler.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using List = std::vector<int>;

const cql::TypePtr kType = cql::list_of(cql::scalar(cql::TypeKind::int_));

Bytes encoded(const List& list) {
    cql::ElementsBuilder builder(*kType);
    for (const int element : list) builder.add(cql::encode_int(element));
    return std::move(builder).finish();
}

List decoded(BytesView value) {
    List list;
    cql::Elements elements(*kType, value);
    for (cql::Element element; elements.next(element).value();)
        list.push_back(cql::decode_int(element.value.bytes()).value());
    return list;
}

/// ks.t (k int PRIMARY KEY, l list<int>) on one cluster.
class ListTable {
  public:
    explicit ListTable(testing::FakeSession& session) {
        session.answer = [this](const auto& asked) { return answer(asked); };
    }
    static ShapePtr shape() {
        using enum cql::ColumnKind;
        cql::Table table;
        table.keyspace = "ks";
        table.name = "t";
        table.columns = {test::column("k", cql::scalar(cql::TypeKind::int_), partition_key, 0),
                         test::column("l", kType, regular)};
        return TableShape::make(table, table, {}, "").value();
    }

    std::map<int, List> lists;
    /// The newest timestamp of each list's elements. Reads do not show it.
    std::map<int, std::int64_t> written;
    /// So many writes get no answer, and happen at arrive().
    int late = 0;
    /// The number of writes that succeed before the late ones.
    int on_time = 0;
    void arrive() {
        for (const auto& asked : std::exchange(on_their_way_, {})) apply(asked);
    }

  private:
    Result<cql::Rows> answer(const testing::FakeSession::Asked& asked) {
        if (!asked.text.starts_with("SELECT")) return write(asked);
        cql::RowsBuilder rows("ks", "t");
        rows.add_column("k", cql::scalar(cql::TypeKind::int_));
        rows.add_column("l", kType);
        std::map<std::int64_t, int> by_token;
        for (const auto& [k, list] : lists) by_token.emplace(cql::murmur3_token(cql::encode_int(k)).value(), k);
        const bool is_range = asked.text.find("token(k) > ? AND token(k) <= ?") != std::string::npos;
        for (const auto& [token, k] : by_token) {
            const bool wanted = is_range ? cql::decode_bigint(*asked.values[0]).value() < token &&
                                               token <= cql::decode_bigint(*asked.values[1]).value()
                                         : *asked.values[0] == cql::encode_int(k);
            if (!wanted) continue;
            rows.add(cql::encode_int(k));
            if (lists[k].empty()) {
                rows.add(cql::CellView::null());
            } else {
                rows.add(encoded(lists[k]));
            }
        }
        return testing::answered(rows);
    }
    Result<cql::Rows> write(const testing::FakeSession::Asked& asked) {
        if (on_time-- > 0 || late == 0) {
            apply(asked);
            return cql::Rows();
        }
        --late;
        on_their_way_.push_back(asked);
        return fail(Errc::timeout, "as the test said");
    }
    /// UPDATE … USING TTL ? SET l = l + ?, or = ?, WHERE k = ?; of a batch the time is the first value.
    /// DELETE l[?], … removes elements by index.
    void apply(const testing::FakeSession::Asked& asked) {
        const auto values = asked.values.size();
        const auto k = cql::decode_int(*asked.values[values - 1]).value();
        if (asked.text.starts_with("DELETE")) {
            if (*asked.timestamp < written[k]) return;
            for (std::size_t i = 0; i + 1 < values; ++i)
                lists[k].erase(lists[k].begin() + cql::decode_int(*asked.values[i]).value());
            return;
        }
        const auto at = asked.timestamp ? *asked.timestamp : cql::decode_bigint(*asked.values[0]).value();
        if (asked.text.find("+ ?") == std::string::npos) {
            lists[k].clear();
            deleted_[k] = at - 1;
        }
        if (const auto deleted = deleted_.find(k); deleted != deleted_.end() && at <= deleted->second) return;
        for (const int element : decoded(*asked.values[values - 2])) lists[k].push_back(element);
        written[k] = std::max(written[k], at);
    }

    std::vector<testing::FakeSession::Asked> on_their_way_;
    std::map<int, std::int64_t> deleted_;  ///< up to that time
};

class BringListsTest : public ::testing::Test {
  protected:
    static constexpr int kRows = 100;

    BringListsTest() {
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
        for (int k = 0; k < kRows; ++k) source.lists[k] = {k, k + 1, k};
    }
    ~BringListsTest() override {
        loop.on([this] { stop.reset(); });
    }
    Report bring() { return bring(traffic); }
    Report bring(LiveTraffic& clients) {
        std::vector<RowItem> rows;
        for (const auto& [k, list] : source.lists) {
            const auto partition = cql::encode_int(k);
            rows.push_back({{cql::murmur3_token(partition), partition}, {{}, {{0, encoded(list), {}}}}});
        }
        std::ranges::sort(rows, {}, [](const RowItem& row) { return row.key.token; });
        std::unique_ptr<Work> work;
        std::unique_ptr<Reconciler> reconciler;
        const auto done = loop.run<Status>([&] {
            work = std::make_unique<Work>(Pair{from, to, clients, range_lock, routing::ScopeId(1), {}, "", {}, 0},
                                          options, *stop);
            reconciler = std::make_unique<Reconciler>(*work, Fix::repair);
            return reconciler->bring_wholes(ListTable::shape(), std::move(rows));
        });
        EXPECT_TRUE(done) << done.error().what;
        return std::move(work->report);
    }

    cluster::testing::Loop loop;
    testing::FakeSession from, to;
    ListTable source{from}, target{to};
    NoTraffic traffic;
    RangeLock range_lock;
    WorkOptions options = testing::permissive_work();
    std::unique_ptr<StopSignal> stop;
};

TEST_F(BringListsTest, MostRequestsAreForManyRows) {
    EXPECT_EQ(bring().lists_rewritten, std::uint64_t{kRows});
    EXPECT_EQ(target.lists, source.lists);
    EXPECT_LE(from.asked.size(), 4U);
    EXPECT_GE(to.batches.size(), 10U);
    EXPECT_LE(to.asked.size(), kRows + 10U) << "each append of a batch counts as one";
}

TEST_F(BringListsTest, ALongChangeOfAListIsOneRequest) {
    target.lists = source.lists;
    target.lists[7].resize(target.lists[7].size() + 5000, 1);
    bring();
    EXPECT_EQ(target.lists, source.lists);
    EXPECT_EQ(to.batches, std::vector<std::size_t>{100}) << "statements of 50 deletions";
}

TEST_F(BringListsTest, WhatIsThereStaysAsItIs) {
    target.lists = source.lists;
    target.lists[7] = {7};
    target.lists[8] = {1, 8, 9, 8};
    bring();
    EXPECT_EQ(target.lists, source.lists);
    EXPECT_TRUE(to.batches.empty());
}

TEST_F(BringListsTest, AnAppendThatComesLateIsNotThereTwice) {
    target.late = 3;
    bring();
    EXPECT_EQ(target.lists, source.lists);
    target.arrive();
    EXPECT_EQ(target.lists, source.lists);
}

TEST_F(BringListsTest, ALateDeletionByIndexRemovesNothingFromTheRepairedList) {
    target.lists = source.lists;
    target.lists[8] = {1, 8, 9, 8};
    target.late = 1;
    bring();
    EXPECT_EQ(target.lists, source.lists);
    EXPECT_LE(target.written[8], Clock::system().wall_micros() + 1) << "the client's next overwrite must win";
    target.arrive();
    EXPECT_EQ(target.lists, source.lists);
}

TEST_F(BringListsTest, AnElementFromAClientWhoseClockIsAheadIsRemoved) {
    target.lists = source.lists;
    target.lists[8] = {1, 8, 9, 8};
    target.written[8] = Clock::system().wall_micros() + 9'000'000;
    bring();
    EXPECT_EQ(target.lists, source.lists);
}

TEST_F(BringListsTest, ARewriteDoesNotInheritTheFutureTimestampOfADeletion) {
    target.lists = source.lists;
    target.lists[8] = {1, 8, 9, 8};
    target.written[8] = Clock::system().wall_micros() + 9'000'000;
    target.on_time = 1;
    target.late = 1;
    bring();
    const auto rewrite =
        std::ranges::find_if(to.asked, [](const auto& asked) { return asked.text.starts_with("UPDATE"); });
    ASSERT_NE(rewrite, to.asked.end());
    EXPECT_LE(rewrite->timestamp.value(), Clock::system().wall_micros() + 1);
}

TEST_F(BringListsTest, AListThatStaysDifferentKeepsTheCopyFromBeingExact) {
    target.lists = source.lists;
    target.lists[8] = {1, 8, 9, 8};
    target.written[8] = Clock::system().wall_micros() + 3'600'000'000;
    const auto report = bring();
    EXPECT_EQ(report.unknown_fate, 1U);
    EXPECT_FALSE(report.is_clean());
}

/// Clients that end each hold of more than three partitions before its first read returns.
struct ImpatientTraffic final : LiveTraffic {
    Task<Status> settle(routing::ScopeId /*scope*/, PlacePtr /*place*/, Deadline /*by*/) override { co_return ok(); }
    Task<Status> hold(routing::ScopeId /*scope*/, PlacePtr place, Deadline /*by*/) override {
        if (place->parts().size() > 3) place->expire();
        expiries += place->is_expired() ? 1 : 0;
        co_return ok();
    }
    Task<void> release(routing::ScopeId /*scope*/, PlacePtr /*place*/) override { co_return; }

    int expiries = 0;
};

TEST_F(BringListsTest, AHoldThatExpiresIsRepeatedWithFewerRows) {
    ImpatientTraffic clients;
    EXPECT_EQ(bring(clients).lists_rewritten, std::uint64_t{kRows});
    EXPECT_EQ(target.lists, source.lists);
    EXPECT_GT(clients.expiries, 0);
}

}  // namespace
}  // namespace penumbra::sync
