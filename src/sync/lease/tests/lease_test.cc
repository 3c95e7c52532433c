// A leader and one member on one shard. Each has its own connections to the two clusters.
#include <filesystem>

#include <gtest/gtest.h>
#include <unistd.h>

#include "cluster/tests/support/loop.h"
#include "routing/router.h"
#include "sync/jobs/copy.h"
#include "sync/jobs/verify.h"
#include "sync/lease/lease_runner.h"
#include "sync/lease/lease_table.h"
#include "sync/tests/permissive_guard.h"
#include "sync/tests/shared_table.h"

namespace penumbra::sync {
namespace {

using routing::Side;
using testing::FakeSession;

routing::RouterPtr shadowing(cql::SchemaPtr schema) {
    routing::Router::Input input;
    input.schema = std::move(schema);
    input.default_phase = routing::Phase::shadow_sync;
    return routing::Router::build(input);
}

class LeaseTest : public ::testing::Test {
  protected:
    static constexpr routing::ScopeId kScope = routing::kDefaultScope;

    LeaseTest() {
        source.fill(1, 100);
        std::filesystem::remove_all(directory);
        journal = journal::Journal::open({directory}, Clock::system()).value();
        follow_ups.emplace(*journal);
        LeaseRunner::Options running;
        running.shards = {&loop.shard()};
        running.open_session = [this](Side side) { return open(side == Side::source ? source : target); };
        running.router = [this] { return router; };
        running.reaches_both_clusters = [] { return true; };
        running.clock = [] { return Clock::system().now(); };
        LeaseTable::Options leasing;
        leasing.members = only_member;
        leasing.members_changed = &members_changed;
        leasing.call = [this](auto, LeaseOrder order) { return call(std::move(order)); };
        leasing.lead_left = [this] { return lead_left; };
        leasing.request_life = Seconds(15);
        leasing.pacer = scan.scanner->pacer();
        leasing.follow_ups = &*follow_ups;
        loop.on([&] {
            runner.emplace(std::move(running)).start();
            table.emplace(std::move(leasing)).start();
            scan.lessor = table->new_lessor();
        });
    }
    ~LeaseTest() override {
        release_writes();
        loop.on([&] { stop.request(); });
        loop.until([&] { return jobs.holders() == 0; });
        copy.reset();
        scan.lessor.reset();
        loop.run_void([&] { return table->stop(); });
        loop.run_void([&] { return runner->stop(); });
        follow_ups->stop();
        loop.on([&] { journal.reset(); });
        std::filesystem::remove_all(directory);
    }

    static Task<std::vector<LeaseTable::MemberId>> only_member() { co_return std::vector<LeaseTable::MemberId>(1, 7); }
    Task<Result<LeaseReport>> call(LeaseOrder order) {
        co_await yield();
        ++calls;
        if (is_cut_off) co_return fail(Errc::timeout, "as the test said");
        co_return runner->carry_out(std::move(order));
    }
    std::unique_ptr<cluster::Session> open(testing::SharedTable& cluster) {
        auto session = std::make_unique<FakeSession>();
        session->schema_now = cluster.session.schema_now;
        session->answer = cluster.session.answer;
        session->hold = [this](const FakeSession::Asked& asked) -> std::optional<OneShot<Unit>> {
            if (asked.text.starts_with("SELECT")) return std::nullopt;
            ++member_writes;
            return holds_writes ? std::optional(held.emplace_back()) : std::nullopt;
        };
        return session;
    }
    void release_writes() {
        holds_writes = false;
        loop.on([&] { std::ranges::for_each(held, [](const auto& write) { write.set(Unit{}); }); });
    }

    Pair pair() { return {source.session, target.session, traffic, range_lock, kScope, {}, "", Side::source, 1}; }
    Task<void> drive(Task<Result<Report>> job) { result = co_await std::move(job); }
    void start_copy() {
        loop.until([&] { return scan.lessor->members() == 1; });
        copy.emplace(pair(), testing::permissive_work(), scan);
        loop.on([&] { jobs.spawn(drive(copy->run(stop))); });
    }
    Report finish() {
        loop.until([&] { return result.has_value(); });
        EXPECT_TRUE(*result) << result->error().what;
        return *result ? std::exchange(result, std::nullopt)->value() : Report();
    }
    void await_rounds(int rounds) {
        loop.until([&, until = calls + rounds] { return calls >= until; });
    }
    bool may_resync() {
        const auto by = Deadline::in(Clock::system(), Millis(300));
        const RangeLock::Range all{Side::target, kScope, "ks", "t", {}};
        return loop.run<Status>([&] { return range_lock.wait_for_holders(all, by, &stop); }).has_value();
    }

    cluster::testing::Loop loop;
    testing::SharedTable source, target;
    routing::RouterPtr router = shadowing(source.session.schema());
    NoTraffic traffic;
    RangeLock range_lock;
    std::filesystem::path directory =
        std::filesystem::path(::testing::TempDir()) / ("lease_test" + std::to_string(::getpid()));
    std::unique_ptr<journal::Journal> journal;
    std::optional<FollowUps> follow_ups;
    Notifier members_changed;
    ScanOptions scan;
    std::optional<LeaseRunner> runner;
    std::optional<LeaseTable> table;
    std::optional<Copy> copy;
    std::optional<Result<Report>> result;
    StopSignal stop;
    Gate jobs;

    Nanos lead_left = Seconds(1);
    bool is_cut_off = false;
    bool holds_writes = false;
    std::vector<OneShot<Unit>> held;
    int calls = 0;
    int member_writes = 0;
};

TEST_F(LeaseTest, TheMemberCopiesAndTheLeaderCountsIt) {
    start_copy();
    const auto report = finish();
    EXPECT_EQ(report.rows, 100U);
    EXPECT_EQ(copy->snapshot().rows, 100U);
    EXPECT_GE(report.read.rows[0], 100U);
    EXPECT_EQ(target.rows.size(), 100U);
    EXPECT_EQ(runner->rows(), 100U);
    EXPECT_TRUE(target.session.asked.empty());
}

TEST_F(LeaseTest, TheLeaderCopiesAloneWhileItsJournalHasGaps) {
    loop.until([&] { return scan.lessor->members() == 1; });
    auto work = testing::permissive_work();
    work.has_gaps = [] { return true; };
    copy.emplace(pair(), work, scan);
    loop.on([&] { jobs.spawn(drive(copy->run(stop))); });
    EXPECT_EQ(finish().rows, 100U);
    EXPECT_EQ(target.rows.size(), 100U);
    EXPECT_EQ(runner->rows(), 0U);
}

TEST_F(LeaseTest, TheLeaderRepairsWhatTheMemberFinds) {
    target.fill(1, 97);
    loop.until([&] { return scan.lessor->members() == 1; });
    Verify verify(pair(), {testing::permissive_work(), scan, Repair::yes});
    loop.on([&] { jobs.spawn(drive(verify.run(stop))); });
    const auto report = finish();
    EXPECT_EQ(report.rows, 100U);
    EXPECT_EQ(report.differences, 3U);
    EXPECT_EQ(report.repaired, 3U);
    EXPECT_EQ(runner->rows(), 100U);
    EXPECT_EQ(member_writes, 0);
}

TEST_F(LeaseTest, AMemberWritesOnlyWhileItsLeaderLeads) {
    lead_left = Nanos(0);
    start_copy();
    await_rounds(8);
    EXPECT_GT(source.rows_read, 0U);
    EXPECT_EQ(member_writes, 0);
    lead_left = Seconds(1);
    EXPECT_EQ(finish().rows, 100U);
}

TEST_F(LeaseTest, AResyncWaitsForAMembersPageButNotForItsPause) {
    holds_writes = true;
    start_copy();
    loop.until([&] { return !held.empty(); });
    EXPECT_FALSE(may_resync());
    scan.pace->set({.paused = true, .rows_per_second = {}, .parallelism = {}});
    await_rounds(2);
    release_writes();
    EXPECT_TRUE(may_resync());
    EXPECT_LT(target.rows.size(), 100U);
    scan.pace->set({});
    EXPECT_EQ(finish().rows, 100U);
}

TEST_F(LeaseTest, TheRangesOfALostMemberAreCopiedAgainAndStayLocked) {
    holds_writes = true;
    start_copy();
    loop.until([&] { return !held.empty(); });
    is_cut_off = true;
    EXPECT_EQ(finish().rows, 100U);
    EXPECT_EQ(target.rows.size(), 100U);
    EXPECT_FALSE(may_resync());
    EXPECT_GE(loop.on([&] { return follow_ups->uncertain_for(kScope); }), Seconds(15));
}

}  // namespace
}  // namespace penumbra::sync
