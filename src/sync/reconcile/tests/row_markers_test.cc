// Rows that are their key alone: what a copy has to guess, and what the source shows of it later.
#include "sync/reconcile/row_markers.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/types/elements.h"
#include "cql/types/scalars.h"
#include "routing/router.h"
#include "sync/evidence/undo_log.h"
#include "sync/reconcile/reconciler.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr std::int64_t kShadowed = 1'700'000'000'000'000;  ///< microseconds
constexpr std::int64_t kSwitched = kShadowed + 60'000'000;

/// ks.seen (k int PRIMARY KEY)
ShapePtr seen() {
    cql::Table table;
    table.keyspace = "ks";
    table.name = "seen";
    table.columns = {test::column("k", cql::scalar(cql::TypeKind::int_), cql::ColumnKind::partition_key, 0)};
    return TableShape::make(table, table, {}, "").value();
}

/// One row of one cluster: a marker and a tombstone, each with a time.
struct Row {
    std::int64_t marker = 0, deleted = 0;
    bool is_there() const { return marker > deleted; }
};

class RowMarkersTest : public ::testing::Test {
  protected:
    RowMarkersTest() {
        play(source, on_source);
        play(target, on_target);
        key.partition = cql::encode_int(7);
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~RowMarkersTest() override {
        loop.on([this] {
            reconciler.reset();
            work.reset();
            stop.reset();
        });
    }
    void play(testing::FakeSession& session, Row& row) {
        session.answer = [this, &session, &row](const testing::FakeSession::Asked& asked) -> Result<cql::Rows> {
            if (asked.text.starts_with("INSERT")) row.marker = std::max(row.marker, *asked.timestamp);
            if (asked.text.starts_with("DELETE")) row.deleted = std::max(row.deleted, *asked.timestamp);
            if (!asked.text.starts_with("SELECT")) return cql::Rows();
            if (asked.text.find("system") != std::string::npos) return system_row(session, asked.text);
            cql::RowsBuilder rows("ks", "seen");
            rows.add_column("k", cql::scalar(cql::TypeKind::int_));
            if (row.is_there()) rows.add(cql::encode_int(7));
            return testing::answered(rows);
        };
    }
    cql::Rows system_row(const testing::FakeSession& session, const std::string& text) const {
        const auto id = cql::scalar(cql::TypeKind::uuid);
        const Bytes table(16, 3);
        const bool asks_id = text.find("SELECT id") == 0;
        const auto type = cql::map_of(id, cql::scalar(cql::TypeKind::blob), cql::Frozen::yes);
        cql::RowsBuilder rows("system", "local");
        rows.add_column(asks_id ? "id" : "truncated_at", asks_id ? id : type);
        const auto found = truncated.find(&session);
        if (asks_id) {
            rows.add(table);
        } else if (found == truncated.end()) {
            rows.add(cql::CellView::null());
        } else {
            cql::ElementsBuilder entries(*type);
            Bytes position(12, 0);
            const auto at = cql::encode_bigint(found->second / 1000);
            position.insert(position.end(), at.begin(), at.end());
            entries.add(BytesView(table));
            entries.add(BytesView(position));
            rows.add(std::move(entries).finish());
        }
        return testing::answered(rows);
    }
    void begin(routing::Side primary, Fix fix) {
        const bool forward = primary == routing::Side::source;
        work = std::make_unique<Work>(Pair{forward ? source : target,
                                           forward ? target : source,
                                           traffic,
                                           range_lock,
                                           routing::ScopeId(1),
                                           {},
                                           "",
                                           primary,
                                           kShadowed},
                                      options, *stop);
        reconciler = std::make_unique<Reconciler>(*work, fix);
    }
    Report examine(routing::Side primary, Fix fix) {
        const auto done = loop.run<Status>([&] {
            begin(primary, fix);
            return reconciler->examine(seen(), {key});
        });
        EXPECT_TRUE(done);
        return std::move(work->report);
    }
    void copy() {
        const auto done = loop.run<Status>([&] {
            begin(routing::Side::source, Fix::repair);
            markers = std::make_unique<RowMarkers>(*work);
            return markers->begin(seen(), {{key, {}}});
        });
        EXPECT_TRUE(done);
    }
    /// A verify, with the row there until `ends` reads of that cluster.
    Report verify_while_it_ends(Row& row, int ends) {
        WaitNote note;
        options.note = &note;
        auto& session = &row == &on_source ? source : target;
        session.answer = [row = &row, ends, played = session.answer](const auto& asked) mutable {
            if (asked.text.starts_with("SELECT") && ends-- == 0) row->marker = 0;
            return played(asked);
        };
        const auto done = loop.run<Status>([&] {
            begin(routing::Side::source, Fix::report);
            reconciler = std::make_unique<Reconciler>(*work, Fix::report, Seconds(1));
            return reconciler->examine(seen(), {key});
        });
        EXPECT_TRUE(done);
        options.note = nullptr;
        return std::move(work->report);
    }
    static std::vector<std::int64_t> times(const testing::FakeSession& session, std::string_view verb) {
        std::vector<std::int64_t> out;
        for (const auto& asked : session.asked) {
            if (asked.text.starts_with(verb)) out.push_back(*asked.timestamp);
        }
        return out;
    }

    cluster::testing::Loop loop;
    testing::FakeSession source, target;
    Row on_source, on_target;
    std::map<const testing::FakeSession*, std::int64_t> truncated;  ///< when, microseconds
    NoTraffic traffic;
    RangeLock range_lock;
    WorkOptions options = [] {
        auto of_verify = testing::permissive_work();
        of_verify.copied_side = routing::Side::target;
        of_verify.expiry = WorkOptions::Expiry::anywhere;
        return of_verify;
    }();
    std::unique_ptr<StopSignal> stop;
    std::unique_ptr<Work> work;
    std::unique_ptr<Reconciler> reconciler;
    std::unique_ptr<RowMarkers> markers;
    RowKey key;
};

TEST_F(RowMarkersTest, ACopiedMarkerLosesToEveryDeletionOfAClient) {
    copy();
    EXPECT_THAT(times(target, "INSERT"), ElementsAre(1)) << "below what counts milliseconds, too";
}

TEST_F(RowMarkersTest, OverAnOlderTombstoneItIsWrittenNoHigherThanItHasToBe) {
    on_target.deleted = kShadowed / 1000 - 5;
    copy();
    EXPECT_THAT(times(target, "INSERT"), ElementsAre(1, kShadowed / 1000));
    on_target.deleted = kShadowed - 5;
    copy();
    EXPECT_TRUE(on_target.is_there());
    EXPECT_EQ(on_target.marker, kShadowed);
}

TEST_F(RowMarkersTest, WhatEndedOnTheSourceEndsOnTheTargetWhicheverAnswers) {
    for (const auto primary : {routing::Side::source, routing::Side::target}) {
        for (const auto fix : {Fix::report, Fix::repair}) {
            on_target = {1, 0};
            const auto report = examine(primary, fix);
            EXPECT_FALSE(on_target.is_there());
            EXPECT_EQ(on_target.deleted, 1);
            EXPECT_EQ(report.markers_ended, 1U);
            EXPECT_EQ(report.differences, 0U);
            EXPECT_THAT(times(source, "INSERT"), IsEmpty()) << "it must not come back there";
        }
    }
}

TEST_F(RowMarkersTest, ARowThatWasCopiedToTheSourceEndsThere) {
    options.copied_side = routing::Side::source;
    for (const auto primary : routing::kSides) {
        on_source = {1, 0};
        EXPECT_EQ(examine(primary, Fix::repair).markers_ended, 1U);
        EXPECT_FALSE(on_source.is_there() || on_target.is_there());
    }
}

TEST_F(RowMarkersTest, AResyncEndsOnlyAKnownGuess) {
    options.expiry = WorkOptions::Expiry::of_guesses;
    on_target.marker = 1;
    examine(routing::Side::target, Fix::repair);
    EXPECT_TRUE(on_source.is_there());

    on_source = {};
    const KeyOnlyRows::Guess guess{routing::Side::target, 1};
    options.evidence.key_only_rows->add(routing::ScopeId(1), *seen(), {key}, 0, guess);
    examine(routing::Side::target, Fix::repair);
    EXPECT_FALSE(on_source.is_there() || on_target.is_there());
}

TEST_F(RowMarkersTest, AnExpiredGuessIsNoDifferenceWhileItsPartitionAwaitsAResync) {
    options.is_undecided = [](const OwedResync&) { return true; };
    const KeyOnlyRows::Guess guess{routing::Side::target, 1};
    options.evidence.key_only_rows->add(routing::ScopeId(1), *seen(), {key}, 0, guess);
    options.evidence.observations->add({Observation::Kind::marker_ttl, "ks", "seen"}, kShadowed);
    on_target.marker = 1;
    const auto report = examine(routing::Side::source, Fix::repair);
    EXPECT_EQ(report.differences, 0U);
    EXPECT_FALSE(on_target.is_there());
}

TEST_F(RowMarkersTest, AnEndAtALateTimestampIsAStray) {
    const auto has_stray = [this] {
        std::int64_t now = 0;
        loop.on([&now] { now = Shard::here().clock().wall_micros(); });
        return options.evidence.floors->is_below_stray(routing::Side::target, key.token, now - 20'000'000, now);
    };
    on_target.marker = 1;
    examine(routing::Side::source, Fix::report);
    EXPECT_FALSE(on_target.is_there() || has_stray());

    on_target.marker = kShadowed;
    examine(routing::Side::source, Fix::report);
    EXPECT_FALSE(on_target.is_there());
    EXPECT_TRUE(has_stray()) << "the tombstone would hide the INSERT of a client whose clock is 20 s behind";
}

TEST_F(RowMarkersTest, ACopyOverwritesAPreloadedMarker) {
    options.is_preloaded = true;
    on_target.marker = kShadowed - 5;
    copy();
    EXPECT_EQ(on_target.marker, kShadowed);
}

TEST_F(RowMarkersTest, WhatClientsWroteToTheTargetSinceTheSwitchStays) {
    on_target.marker = kSwitched + 1;
    const auto report = examine(routing::Side::target, Fix::report);
    EXPECT_TRUE(on_target.is_there());
    EXPECT_EQ(report.differences, 1U) << "the source lacks it";
}

TEST_F(RowMarkersTest, NothingEndsWhileItsWriteIsPendingOrTheSourceWasEmptiedAlone) {
    on_target.marker = 1;
    options.has_pending = [this](const OwedResync& row, std::int64_t) { return row.partition_key == key.partition; };
    examine(routing::Side::target, Fix::report);
    EXPECT_TRUE(on_target.is_there());
    options.has_pending = {};
    truncated[&source] = kSwitched + 5'000'000;
    examine(routing::Side::target, Fix::report);
    EXPECT_TRUE(on_target.is_there());
    truncated[&target] = kSwitched + 5'100'000;
    examine(routing::Side::target, Fix::report);
    EXPECT_FALSE(on_target.is_there()) << "a TRUNCATE of the clients empties both";
}

TEST_F(RowMarkersTest, PendingWritesOfOtherRowsDelayNoEnd) {
    on_target.marker = 1;
    options.oldest_owed = [] { return std::int64_t{5}; };
    options.has_pending = [this](const OwedResync& row, std::int64_t) { return row.partition_key != key.partition; };
    EXPECT_EQ(examine(routing::Side::target, Fix::report).markers_ended, 1U);
}

TEST_F(RowMarkersTest, ARowThatAClientInsertsAgainDuringItsEndStays) {
    on_target.marker = 1;
    target.answer = [this, played = target.answer](const auto& asked) {
        // The client counts milliseconds, so a later deletion would remove its row.
        if (asked.text.starts_with("DELETE")) on_source.marker = on_target.marker = kSwitched / 1000;
        return played(asked);
    };
    EXPECT_EQ(examine(routing::Side::target, Fix::report).differences, 0U);
    EXPECT_THAT(times(target, "DELETE"), ElementsAre(1));
}

TEST_F(RowMarkersTest, ARowThatIsAboutToEndOnOneClusterIsNoDifference) {
    on_source.marker = kShadowed;
    EXPECT_EQ(verify_while_it_ends(on_source, 2).differences, 0U);
    on_source.marker = kShadowed;
    EXPECT_EQ(verify_while_it_ends(on_source, -1).differences, 1U) << "it stays";
    on_source.marker = 0;
    on_target.marker = std::numeric_limits<std::int64_t>::max();
    EXPECT_EQ(verify_while_it_ends(on_target, 2).differences, 0U);
}

TEST_F(RowMarkersTest, OnThePrimaryOnlyAMarkerOfTheCopyEnds) {
    on_target.marker = kShadowed + 1;
    EXPECT_EQ(examine(routing::Side::target, Fix::report).markers_left, 1U);
    EXPECT_TRUE(on_target.is_there());
}

Task<bool> lacks_proof(routing::ScopeId, routing::Side, std::int64_t) {
    co_return false;
}

TEST_F(RowMarkersTest, NothingEndsOnThePrimaryWithoutProofOrAfterComplete) {
    on_target.marker = 1;
    auto schema = std::make_shared<cql::Schema>();
    schema->add_keyspace("ks", "");
    schema->add_table(seen()->table());
    const auto search = [&](routing::Phase phase, WriteGuard::Options guard) {
        options.evidence.guard = std::make_shared<WriteGuard>(std::move(guard));
        routing::Router::Input input;
        input.schema = schema;
        input.migrations = {{routing::ScopeId(1), "all", phase, {}}};
        options.evidence.guard->set_router(routing::Router::build(input));
        return examine(routing::Side::target, Fix::report).markers_ended;
    };
    EXPECT_EQ(search(routing::Phase::target_primary, {.confirm_proof = lacks_proof}), 0U);
    EXPECT_EQ(search(routing::Phase::target_only, {}), 0U);
    EXPECT_THAT(times(target, "DELETE"), IsEmpty());
    EXPECT_EQ(search(routing::Phase::target_primary, {}), 1U);
}

TEST_F(RowMarkersTest, ARowIsSavedBeforeItEnds) {
    const auto directory = std::filesystem::path(::testing::TempDir()) / "row_markers_undo";
    std::filesystem::remove_all(directory);
    std::filesystem::create_directories(directory);
    const auto log = UndoLog::open(directory, {1 << 20, Seconds(60)}).value();
    options.evidence.undo = log.get();
    for (const auto primary : routing::kSides) {
        on_target = {1, 0};
        examine(primary, Fix::report);
    }
    const auto saved = loop.run<Result<std::vector<UndoEntry>>>([&] { return log->list(routing::ScopeId(1), 0, 9); });
    ASSERT_EQ(saved.value().size(), 2U);
    EXPECT_EQ(saved.value()[1].before_using, "INSERT INTO ks.seen (k) VALUES (7)");
    std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace penumbra::sync
