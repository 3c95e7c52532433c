#include "sync/guard/write_guard.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/protocol/requests.h"
#include "cql/types/scalars.h"
#include "routing/router.h"
#include "sync/io/row_writer.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using routing::Phase;
using routing::Side;

static_assert(!std::is_default_constructible_v<WritePermit> && !std::is_copy_constructible_v<WritePermit>);

/// The migration kOwner has the tenant 1 of ks.t.
class WriteGuardTest : public ::testing::Test {
  protected:
    enum class Answer : std::uint8_t { allowed, waits, refused };
    using enum Answer;
    static constexpr routing::ScopeId kOwner{4};

    WriteGuardTest() {
        auto made = std::make_shared<cql::Schema>();
        made->add_keyspace("ks", "");
        made->add_table(test::wide_table());
        input.schema = made;
        input.tenant_column = "k";
        session.schema_now = [made] { return made; };
        options.evidence.guard = guard;
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~WriteGuardTest() override {
        loop.on([this] { stop.reset(); });
    }
    void enter(Phase phase) {
        routing::Scope scope;
        scope.tenants = {"1"};
        input.migrations = {{kOwner, "one", phase, scope}};
        guard->set_router(routing::Router::build(input));
    }
    Answer ask(const WritePurpose& purpose, int tenant = 1, std::string_view table = "t") const {
        const auto key = cql::encode_int(tenant);
        const auto permitted = guard->permit(purpose, WrittenRow{"ks", table, key});
        if (permitted) return allowed;
        return is_withheld(permitted.error()) ? waits : refused;
    }
    std::optional<WritePurpose> expiry() {
        return loop.run<std::optional<WritePurpose>>([this] { return guard->expiry(kOwner, Side::target, 1); });
    }
    Status copy(std::initializer_list<int> tenants) {
        auto writes = std::make_shared<std::vector<KeyedWrite>>();
        for (const int k : tenants) {
            const RowKey key{cql::Token(k), cql::encode_int(k), false, {cql::encode_text("c")}};
            const CellImage cell{test::v, false, {}, cql::encode_int(k), 10, 0};
            writes->push_back({shape, key, plan_writes(*shape, key, {&cell}, Marker::by_insert, {}).writes.at(0)});
        }
        RowWriter writer(session, WritePurpose::repair(kOwner, Side::target), options, *stop, report);
        return loop.run<Status>([&] { return writer.write_all(writes, RowWriter::Together::yes); });
    }
    static Task<bool> answer_with(bool value) { co_return value; }

    bool is_up = true, is_proven = true;
    std::shared_ptr<WriteGuard> guard = std::make_shared<WriteGuard>(
        WriteGuard::Options{[this](Side) { return is_up; },
                            [this](routing::ScopeId, Side, std::int64_t) { return answer_with(is_proven); }});
    routing::Router::Input input;
    ShapePtr shape = test::wide_shape();
    cluster::testing::Loop loop;
    testing::FakeSession session;
    WorkOptions options;
    std::unique_ptr<StopSignal> stop;
    Report report;
};

TEST_F(WriteGuardTest, EachPurposeHasItsPhasesAndItsSide) {
    for (const auto phase : routing::kPhases) {
        enter(phase);
        const auto primary = routing::primary_of(phase);
        const auto other = routing::other(primary);
        const bool is_shadowed = routing::is_shadowed(phase);
        SCOPED_TRACE(routing::to_string(phase));
        EXPECT_EQ(ask(WritePurpose::repair(kOwner, primary)), refused);
        EXPECT_EQ(ask(WritePurpose::repair(kOwner, other)), is_shadowed ? allowed : refused);
        EXPECT_EQ(ask(WritePurpose::restore(kOwner, primary)), allowed);
        EXPECT_EQ(ask(WritePurpose::restore(kOwner, other)), refused);
        EXPECT_EQ(ask(WritePurpose::cleanup(kOwner, primary)), waits);
        EXPECT_EQ(ask(WritePurpose::cleanup(kOwner, other)), is_shadowed ? waits : allowed);
        EXPECT_EQ(ask(expiry().value()), is_shadowed ? allowed : refused);
    }
}

TEST_F(WriteGuardTest, OnlyTheOwnerWritesARow) {
    enter(Phase::shadow_sync);
    EXPECT_EQ(ask(WritePurpose::repair(kOwner, Side::target), 2), refused);
    EXPECT_EQ(ask(WritePurpose::repair(routing::ScopeId(5), Side::target)), refused);
    enter(Phase::target_only);
    EXPECT_EQ(ask(WritePurpose::cleanup(kOwner, Side::source), 2), waits);
}

TEST_F(WriteGuardTest, ACleanupWaitsWhileTheAuthorityIsDownOrRetired) {
    enter(Phase::target_only);
    is_up = false;
    EXPECT_EQ(ask(WritePurpose::cleanup(kOwner, Side::source)), waits);
    is_up = true;
    input.availability.retired = Side::target;
    enter(Phase::target_only);
    EXPECT_EQ(ask(WritePurpose::cleanup(kOwner, Side::source)), waits);
}

TEST_F(WriteGuardTest, UnknownAndClosedRowsWait) {
    const auto repair = WritePurpose::repair(kOwner, Side::target);
    EXPECT_EQ(ask(repair), waits) << "there is no router yet";
    enter(Phase::shadow_sync);
    EXPECT_EQ(ask(repair, 1, "created_just_now"), waits);
    input.closures.unconfirmed = {kOwner};
    enter(Phase::shadow_sync);
    EXPECT_EQ(ask(repair), waits);
}

TEST_F(WriteGuardTest, AnExpiryRequiresTheProof) {
    is_proven = false;
    EXPECT_FALSE(expiry());
}

TEST_F(WriteGuardTest, ARetryAsksAgain) {
    enter(Phase::shadow_sync);
    session.answer = [this](const auto&) -> Result<cql::Rows> {
        enter(Phase::target_primary);
        return fail(Errc::closed, "the connection broke");
    };
    EXPECT_EQ(copy({1}).error().code, Errc::conflict);
    EXPECT_EQ(session.asked.size(), 1U);
}

TEST_F(WriteGuardTest, ABatchWithAForeignRowIsNotSent) {
    enter(Phase::shadow_sync);
    EXPECT_FALSE(copy({1, 2}));
    EXPECT_TRUE(session.batches.empty());
    EXPECT_EQ(session.asked.size(), 1U);
}

TEST_F(WriteGuardTest, AJobWaitsUntilTheRowsOpenAndSaysWhy) {
    WaitNote note;
    options.note = &note;
    options.attempts = 1;
    input.closures.tables = {{"ks", "t", routing::ClosedTable::Rows::all, "the key has changed"}};
    enter(Phase::shadow_sync);
    std::string said;
    loop.on([&] {
        Shard::here().call_in(Millis(120), [&] {
            said = note.text();
            input.closures = {};
            enter(Phase::shadow_sync);
        });
    });
    EXPECT_TRUE(copy({1}));
    EXPECT_EQ(said, "the key has changed");
    EXPECT_EQ(report.retries, 1U) << "only the new router wakes it";
}

TEST_F(WriteGuardTest, TheReturnOfTheAuthorityWakesACleanup) {
    WaitNote note;
    options.note = &note;
    enter(Phase::target_only);
    is_up = false;
    const RowKey key{cql::Token(1), cql::encode_int(1), false, {}};
    RowWriter writer(session, WritePurpose::cleanup(kOwner, Side::source), options, *stop, report);
    const auto come_back = [this] {
        is_up = true;
        options.evidence.clusters_changed->notify();
    };
    EXPECT_TRUE(loop.run<Status>([&] {
        Shard::here().call_in(Millis(1), come_back);
        return writer.await_guard(shape, &key);
    }));
    EXPECT_TRUE(is_up);
}

TEST_F(WriteGuardTest, AReadMustBeASelect) {
    const GuardedSession guarded(session);
    EXPECT_TRUE(loop.run<Result<cql::Rows>>([&] { return guarded.select("SELECT k FROM ks.t", {}, {}); }));
    EXPECT_FALSE(loop.run<Result<cql::Rows>>([&] { return guarded.select("DELETE FROM ks.t WHERE k = 1", {}, {}); }));
    Bytes frame;
    cql::encode_query(frame, {}, "DELETE FROM ks.t WHERE k = 1", {});
    EXPECT_FALSE(loop.run<Result<cql::Rows>>([&] { return guarded.select_frame({}, frame, Deadline::never()); }));
    EXPECT_EQ(session.asked.size(), 1U);
    EXPECT_TRUE(session.sent.empty());
}

TEST_F(WriteGuardTest, AReadAtAnotherTimeMustNotStartAReadRepair) {
    const GuardedSession guarded(session);
    const auto is_sent = [&](std::string_view text, cql::Consistency consistency) {
        Bytes frame;
        cql::encode_query(frame, {.version = cql::ProtocolVersion::v5}, text,
                          {.consistency = consistency, .now_in_seconds = INT32_MAX - 1});
        const auto read =
            loop.run<Result<cql::Rows>>([&] { return guarded.select_frame({}, frame, Deadline::never()); });
        return read || !read.error().what.contains("changes nothing");
    };
    EXPECT_FALSE(is_sent("SELECT k FROM ks.t WHERE k = 1", cql::Consistency::local_one));
    EXPECT_FALSE(is_sent("SELECT k FROM ks.t WHERE token(k) > 1", cql::Consistency::local_quorum));
    EXPECT_TRUE(is_sent("SELECT k FROM ks.t WHERE token(k) > 1", cql::Consistency::local_one));
}

TEST_F(WriteGuardTest, AWriteWithoutAKeyRequiresAScopeWithRowsOfTheTable) {
    routing::Scope elsewhere;
    elsewhere.allow = {routing::TablePattern::parse("other.*").value()};
    routing::Scope one;
    one.tenants = {"1"};
    one.allow = {routing::TablePattern::parse("ks.*").value()};
    const routing::ScopeId stranger(5);
    input.migrations = {{kOwner, "one", Phase::shadow_sync, one}, {stranger, "two", Phase::shadow_sync, elsewhere}};
    guard->set_router(routing::Router::build(input));
    const WrittenRow any_row{"ks", "t", {}};
    EXPECT_TRUE(guard->permit(WritePurpose::repair(kOwner, Side::target), any_row));
    EXPECT_EQ(guard->permit(WritePurpose::repair(stranger, Side::target), any_row).error().code, Errc::conflict);
}

}  // namespace
}  // namespace penumbra::sync
