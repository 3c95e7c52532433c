#include <deque>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "cql/protocol/responses.h"
#include "cql/types/scalars.h"
#include "sync/io/row_writer.h"
#include "sync/rows/expiry.h"
#include "sync/tests/fake_session.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shapes.h"

namespace penumbra::sync {
namespace {

using cql::ErrorCode;

using testing::server_says;

struct RequesterTest : ::testing::Test {
    /// How often the write was sent, and whether it was taken.
    std::pair<std::size_t, bool> write_once(std::deque<Error> errors, cql::WriteKind kind = cql::WriteKind::counter) {
        session.asked.clear();
        session.answer = [&errors](const auto&) -> Result<cql::Rows> {
            if (errors.empty()) return cql::Rows();
            auto next = errors.front();
            errors.pop_front();
            return fail(std::move(next));
        };
        RowWriter requester(session, WritePurpose::repair({}, routing::Side::target), options, *stop, report);
        const auto done = loop.run<Status>([&] {
            return requester.write_once({test::wide_shape(), {}, {"UPDATE c SET n = n + 1", {}, {}}}, kind);
        });
        return {session.asked.size(), done.has_value()};
    }

    RequesterTest() {
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
    }
    ~RequesterTest() override {
        loop.on([this] { stop.reset(); });
    }

    cluster::testing::Loop loop;
    testing::FakeSession session;
    WorkOptions options = testing::permissive_work();
    std::unique_ptr<StopSignal> stop;
    Report report;
};

TEST_F(RequesterTest, WhatMustNotHappenTwiceIsSentAgainOnlyWhereNothingWasDone) {
    EXPECT_EQ(write_once({}), std::pair(std::size_t{1}, true));
    EXPECT_EQ(write_once({server_says(ErrorCode::unprepared), server_says(ErrorCode::unavailable)}),
              std::pair(std::size_t{3}, true));
    for (const auto code : {ErrorCode::write_timeout, ErrorCode::write_failure, ErrorCode::overloaded,
                            ErrorCode::server_error, ErrorCode::invalid})
        EXPECT_EQ(write_once({server_says(code)}), std::pair(std::size_t{1}, false)) << static_cast<int>(code);
    EXPECT_EQ(write_once({Error(Errc::timeout, "nothing came")}), std::pair(std::size_t{1}, false));
}

TEST_F(RequesterTest, WhatLivesLongerThanTheClusterCanSayLivesAsLongAsItCan) {
    constexpr std::int32_t kTwentyYears = 630'720'000;
    bool takes_all = false;
    session.answer = [&](const auto& asked) -> Result<cql::Rows> {
        const auto ttl = cql::decode_int(*asked.values.at(1)).value();
        const auto ends = Clock::system().wall_micros() / 1'000'000 + ttl;
        if (ends > kLastExpiry && !takes_all) return fail(server_says(ErrorCode::invalid));
        return cql::Rows();
    };
    RowWriter requester(session, WritePurpose::repair({}, routing::Side::target), options, *stop, report);
    const auto ttls_sent = [&](std::int32_t given) {
        session.asked.clear();
        Write write{"INSERT INTO a.t (k) VALUES (?) USING TTL ?", {cql::encode_int(1), cql::encode_int(given)}, {}, 1};
        EXPECT_TRUE(loop.run<Status>([&] { return requester.write({test::wide_shape(), {}, write}); }));
        std::vector<std::int32_t> sent;
        for (const auto& one : session.asked) sent.push_back(cql::decode_int(*one.values.at(1)).value());
        return sent;
    };
    const auto sent = ttls_sent(kTwentyYears);
    ASSERT_EQ(sent.size(), 2U);
    EXPECT_EQ(sent[0], kTwentyYears);
    EXPECT_NEAR(static_cast<double>(Clock::system().wall_micros() / 1'000'000 + sent[1]), kCappedExpiry, 5.0);
    EXPECT_EQ(ttls_sent(60), std::vector{60});
    takes_all = true;
    EXPECT_EQ(ttls_sent(kTwentyYears), std::vector{kTwentyYears});
}

TEST_F(RequesterTest, AWriteThatIsSentLateExpiresWithItsOriginal) {
    const auto shape = test::wide_shape();
    const auto now = Clock::system().wall_micros() / 1'000'000;
    session.answer = [](const auto&) -> Result<cql::Rows> { return cql::Rows(); };
    for (const auto together : {RowWriter::Together::no, RowWriter::Together::yes}) {
        auto writes = std::make_shared<std::vector<KeyedWrite>>();
        for (const std::int64_t expires : {now + 1000, now - 50, std::int64_t{0}}) {
            const RowKey key{cql::Token(1), cql::encode_int(1), false, {cql::encode_text("c")}};
            const CellImage cell{test::v, false, {}, cql::encode_int(1), 10, expires};
            auto plan = plan_writes(*shape, key, {&cell}, Marker::by_insert, {.now_seconds = now - 100});
            writes->push_back({shape, key, std::move(plan.writes.at(0))});
        }
        session.asked.clear();
        RowWriter requester(session, WritePurpose::repair({}, routing::Side::target), options, *stop, report);
        ASSERT_TRUE(loop.run<Status>([&] { return requester.write_all(writes, together); }));
        const auto ttl = [this](std::size_t n) { return cql::decode_int(*session.asked.at(n).values.back()).value(); };
        EXPECT_NEAR(ttl(0), 1000, 30) << "it was planned with 1100";
        EXPECT_EQ(ttl(1), 1);
        EXPECT_EQ(ttl(2), 0);
    }
    EXPECT_EQ(session.batches, std::vector<std::size_t>{3});
}

TEST_F(RequesterTest, WhatABatchDidNotDoIsWrittenRowByRow) {
    const auto shape = test::wide_shape();
    const auto write_rows = [&](int rows) {
        session.asked.clear();
        session.batches.clear();
        auto writes = std::make_shared<std::vector<KeyedWrite>>();
        for (int k = 0; k < rows; ++k) {
            const RowKey key{cql::Token(k), cql::encode_int(k), false, {cql::encode_text("c")}};
            const CellImage cell{test::v, false, {}, cql::encode_int(k), 10, 0};
            for (auto& write : plan_writes(*shape, key, {&cell}, Marker::by_insert, {}).writes)
                writes->push_back({shape, key, std::move(write)});
        }
        RowWriter requester(session, WritePurpose::repair({}, routing::Side::target), options, *stop, report);
        return loop.run<Status>([&] { return requester.write_all(writes, RowWriter::Together::yes); }).has_value();
    };
    EXPECT_TRUE(write_rows(25));
    EXPECT_EQ(session.batches, (std::vector<std::size_t>{10, 10, 5}));
    EXPECT_EQ(report.statements, 25U);

    session.answer = [](const auto& asked) -> Result<cql::Rows> {
        const bool seventh = std::ranges::find(asked.values, cql::Cell(cql::encode_int(7))) != asked.values.end();
        if (seventh) return fail(server_says(ErrorCode::invalid));
        return cql::Rows();
    };
    EXPECT_TRUE(write_rows(25));
    EXPECT_EQ(report.refused, 1U);
    ASSERT_EQ(report.samples.size(), 1U);
    EXPECT_EQ(report.samples[0].key, "k=7, c='c'");
    const auto alone =
        std::ranges::count(session.asked, std::optional<std::int64_t>(10), &testing::FakeSession::Asked::timestamp);
    EXPECT_EQ(alone, 10) << "those of its batch, with their time in the frame";

    session.answer = [](const auto&) -> Result<cql::Rows> { return fail(server_says(ErrorCode::unauthorized)); };
    EXPECT_FALSE(write_rows(2));
}

TEST_F(RequesterTest, AScyllaThatLacksReplicasMayHaveCountedAllTheSame) {
    session.scylla = true;
    EXPECT_EQ(write_once({server_says(ErrorCode::unavailable)}), std::pair(std::size_t{1}, false));
    EXPECT_EQ(write_once({server_says(ErrorCode::unavailable)}, cql::WriteKind::plain),
              std::pair(std::size_t{2}, true));
}

TEST_F(RequesterTest, EveryReplicaIsReadWhileAllAnswer) {
    SteadyTime away_until{};
    bool page = false;
    const auto levels = [&](std::deque<Error> errors) {
        session.asked.clear();
        session.answer = [&errors](const auto&) -> Result<cql::Rows> {
            if (errors.empty()) return cql::Rows();
            auto next = errors.front();
            errors.pop_front();
            return fail(std::move(next));
        };
        AllReplicas all(away_until);
        Requester requester(session, routing::Side::source, options, *stop, report);
        requester.ask(&all);
        const auto read = loop.run<Result<cql::Rows>>(
            [&] { return page ? requester.read_page("SELECT", {}, {}, 100) : requester.read("SELECT", {}, {}, 0); });
        EXPECT_TRUE(read);
        std::vector<cql::Consistency> asked;
        for (const auto& one : session.asked) asked.push_back(one.consistency);
        return std::pair(asked, all.answered());
    };
    using enum cql::Consistency;
    for (const bool of_many : {false, true}) {
        page = of_many;
        away_until = {};
        EXPECT_EQ(levels({}), std::pair(std::vector{all}, true));
        EXPECT_EQ(levels({server_says(ErrorCode::unavailable)}), std::pair(std::vector{all, local_quorum}, false));
        EXPECT_EQ(levels({}), std::pair(std::vector{local_quorum}, false)) << "nor is the next run to wait for it";
    }
}

TEST_F(RequesterTest, NobodyIsAskedForEver) {
    options.attempts = 2;
    EXPECT_EQ(write_once({4, server_says(ErrorCode::unprepared)}), std::pair(std::size_t{2}, false));
}

TEST_F(RequesterTest, AReadNeverSettlesForTheLocalDataCentreIfOthersHaveWriters) {
    using enum cql::Consistency;
    options.attempts = 1;
    session.answer = [](const auto&) -> Result<cql::Rows> { return fail(server_says(ErrorCode::unavailable)); };
    const auto levels_tried = [&](std::optional<cql::Consistency> level) {
        Requester requester(session, routing::Side::source, options, *stop, report);
        EXPECT_FALSE(loop.run<Result<cql::Rows>>([&] { return requester.read_page("SELECT", {}, {}, 0, level); }));
        std::vector<cql::Consistency> levels;
        for (const auto& asked : std::exchange(session.asked, {})) levels.push_back(asked.consistency);
        return levels;
    };
    EXPECT_EQ(levels_tried({}), std::vector{local_quorum});
    session.remote = {"west"};
    EXPECT_EQ(levels_tried({}), std::vector{each_quorum});
    EXPECT_EQ(levels_tried(all), (std::vector{all, each_quorum}));
    session.scylla = true;
    EXPECT_EQ(levels_tried({}), (std::vector{all, quorum}));
}

TEST_F(RequesterTest, ARefusedLoginAndAuthTablesWithoutAQuorumAreOutages) {
    const auto login = server_says(ErrorCode::bad_credentials);
    auto no_quorum = server_says(ErrorCode::unauthorized);
    no_quorum.what = "Unable to perform authorization of permissions: Cannot achieve consistency level QUORUM";
    EXPECT_TRUE(is_refused_login(login));
    EXPECT_FALSE(is_refused_login(no_quorum));
    for (const auto& error : {login, no_quorum}) {
        EXPECT_EQ(classify(error), Failure::passing);
        EXPECT_EQ(write_once({error}), std::pair(std::size_t{2}, true)) << "nothing was done";
    }
    EXPECT_EQ(classify(server_says(ErrorCode::unauthorized)), Failure::fatal);
}

}  // namespace
}  // namespace penumbra::sync
