// A copy goes on whatever happens to its clusters meanwhile.
#include "sync/jobs/job_run.h"

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/jobs/copy.h"
#include "sync/tests/fake_table.h"

namespace penumbra::sync {
namespace {

using testing::FakeSession;

class JobRunTest : public ::testing::Test {
  protected:
    JobRunTest() {
        schema = schema_of({"t"});
        for (auto* session : {&from, &to}) session->schema_now = [this] { return schema; };
        from.answer = [this](const auto& asked) { return table.answer(asked); };
        to.answer = [this](const auto& asked) -> Result<cql::Rows> {
            if (asked.text.starts_with("INSERT")) ++written;
            return cql::Rows();
        };
        options.splits = 4;
        options.request_timeout = Millis(200);
        options.finished = [this](const Portion&) { ++finished; };
        loop.on([this] { stop = std::make_unique<StopSignal>(); });
        for (int k = 0; k < 200; ++k) table.row(k, 1);
    }
    ~JobRunTest() override {
        loop.on([this] {
            copy.reset();
            stop.reset();
        });
    }
    static cql::SchemaPtr schema_of(const std::vector<std::string>& names) {
        auto made = std::make_shared<cql::Schema>();
        made->add_keyspace("ks", "");
        for (const auto& name : names) {
            auto one = testing::FakeTable::shape()->table();
            one.name = name;
            made->add_table(std::move(one));
        }
        return made;
    }
    Report run() {
        const auto done = loop.run<Result<Report>>([this] {
            routing::Scope scope;
            scope.allow.push_back(routing::TablePattern::parse("*.*").value());
            copy = std::make_unique<Copy>(
                Pair{from, to, traffic, transit, routing::ScopeId(1), scope, "", routing::Side::source, 1}, options);
            return copy->run(*stop);
        });
        EXPECT_TRUE(done) << done.error().what;
        return done ? done.value() : Report();
    }

    cluster::testing::Loop loop;
    FakeSession from, to;
    testing::FakeTable table;
    cql::SchemaPtr schema;
    NoTraffic traffic;
    Transit transit;
    WorkOptions options;
    std::unique_ptr<StopSignal> stop;
    std::unique_ptr<Copy> copy;
    std::size_t written = 0, finished = 0;
};

TEST_F(JobRunTest, AnOutageIsWaitedOut) {
    int refused = 0;
    std::string waits;
    to.answer = [&](const auto& asked) -> Result<cql::Rows> {
        if (!asked.text.starts_with("INSERT")) return cql::Rows();
        // A batch, and then its first row alone: at the third time that is worth a word.
        if (refused < 5) {
            ++refused;
            if (refused == 5) waits = copy->snapshot().waits;
            return fail(Errc::unavailable, "no node is up");
        }
        ++written;
        return cql::Rows();
    };
    options.attempts = 2;
    options.parallelism = 1;
    options.writes_in_flight = 8;
    EXPECT_EQ(run().rows, 200U);
    EXPECT_EQ(written, 200U);
    EXPECT_EQ(finished, 4U);
    EXPECT_EQ(waits, "the target does not answer: no node is up");
    EXPECT_EQ(copy->snapshot().waits, "");
}

TEST_F(JobRunTest, WhatCannotBeReadIsNamedAndTheRestIsCopied) {
    table.row(7, 5).broken = true;
    table.row(7, 9);
    const auto report = run();
    EXPECT_EQ(written, 201U + 2) << "the readable rows of that partition were read once more, alone";
    EXPECT_EQ(report.unread, 1U);
    ASSERT_EQ(report.samples.size(), 1U);
    EXPECT_EQ(report.samples[0].kind, DifferenceKind::unread);
    EXPECT_TRUE(report.samples[0].key.starts_with("k=7")) << report.samples[0].key;
    EXPECT_EQ(report.samples[0].source, "as the test said");
    EXPECT_EQ(finished, 3U) << "its portion is still to be done";
}

TEST_F(JobRunTest, WhatCanBeReadAloneIsDone) {
    table.row(7, 5).broken = true;
    options.finished = [&](const Portion&) {
        if (++finished == 3) table.row(7, 5).broken = false;
    };
    EXPECT_EQ(run().unread, 0U);
    EXPECT_EQ(finished, 4U);
}

TEST_F(JobRunTest, ATableThatIsDroppedIsDone) {
    int reads = 0;
    from.answer = [&](const auto& asked) -> Result<cql::Rows> {
        if (++reads > 3) {
            schema = schema_of({});
            return fail(testing::server_says(cql::ErrorCode::invalid));
        }
        return table.answer(asked);
    };
    EXPECT_EQ(run().unread, 0U);
    EXPECT_EQ(finished, 4U);
}

TEST_F(JobRunTest, AColumnThatIsDroppedIsNotAskedForAgain) {
    to.answer = [&](const auto& asked) -> Result<cql::Rows> {
        if (asked.text.find(" v") == std::string::npos) {
            ++written;
            return cql::Rows();
        }
        auto changed = std::make_shared<cql::Schema>();
        changed->add_keyspace("ks", "");
        auto one = testing::FakeTable::shape()->table();
        one.columns.pop_back();
        changed->add_table(std::move(one));
        schema = changed;
        return fail(testing::server_says(cql::ErrorCode::invalid));
    };
    const auto report = run();
    EXPECT_EQ(report.refused, 0U);
    EXPECT_EQ(finished, 4U);
    EXPECT_GE(written, 200U);
}

}  // namespace
}  // namespace penumbra::sync
