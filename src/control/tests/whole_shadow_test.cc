// What other threads learn from the control plane about a shadow.
#include <thread>

#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using routing::ScopeId;
using routing::Side;
using testing::World;

bool answers_reads(World& w, ScopeId id) {
    return w.coordinator->surroundings().whole_shadows->contains(id);
}

Task<ScopeId> proven_migration(World* w) {
    const auto ready = co_await w->take_to("acme", Phase::shadow_sync);
    EXPECT_TRUE(ready);
    const auto id = w->migration("acme").id;
    while (!answers_reads(*w, id)) co_await sleep(Millis(1));
    co_return id;
}

Task<void> verify_finds_a_difference(World& w) {
    const auto id = co_await proven_migration(&w);
    w.work.waits = w.work.reports_differences_early = true;
    const auto started = co_await w.coordinator->start_job("acme", JobKind::verify, true);
    EXPECT_TRUE(started);
    while (w.coordinator->health().of(w.migration("acme")).sync != SyncState::unknown) co_await sleep(Millis(1));
    // The answer is queued behind what the job has told the control shard.
    const auto nothing = [] { return Unit{}; };
    co_await call_on(w.background, nothing);
    EXPECT_TRUE(w.migration("acme").sync.proven_at) << "the verify has not ended";
    EXPECT_FALSE(answers_reads(w, id));
}

TEST(WholeShadow, AnswersNoReadsFromTheFirstDifferenceOfAVerify) {
    testing::with_two_tenants(verify_finds_a_difference);
}

Task<bool> is_audited(World* w, ScopeId id) {
    const auto ask = [w, id] { return w->coordinator->auditable_scope(id).has_value(); };
    const bool answer = co_await call_on(w->background, ask);
    co_return answer;
}

Task<void> audits_without_other_causes(World& w) {
    const auto id = co_await proven_migration(&w);
    w.work.waits = true;  // no verify ends a doubt
    w.owed.set(Side::target, id, 1, 1);
    const bool with_rejected_write = co_await is_audited(&w, id);
    EXPECT_FALSE(with_rejected_write);
    w.owed.set(Side::target, id, 0);
    w.owed.uncertain = id;
    const bool with_late_write = co_await is_audited(&w, id);
    EXPECT_FALSE(with_late_write);
    w.owed.uncertain.reset();
    const bool in_step = co_await is_audited(&w, id);
    EXPECT_TRUE(in_step);
    w.coordinator->book().note(id, event::WriterDied{"a crash"});
    EXPECT_TRUE(answers_reads(w, id)) << "the proof survives a crash";
    const bool after_crash = co_await is_audited(&w, id);
    EXPECT_FALSE(after_crash);
}

TEST(WholeShadow, IsAuditedOnlyWhileNothingElseExplainsADifference) {
    testing::with_two_tenants(audits_without_other_causes);
}

CoordinatorOptions without_pauses() {
    CoordinatorOptions options;
    options.watch_interval = Millis(1);
    return options;
}

/// It polls, because the proxy only reads this state and nothing notifies a change of it.
Task<void> await_answer(World* w, ScopeId id, bool wanted) {
    const auto by = Deadline::in(Shard::here().clock(), Seconds(20));
    while (answers_reads(*w, id) != wanted && !by.passed(Shard::here().now())) co_await sleep(Millis(1));
    EXPECT_EQ(answers_reads(*w, id), wanted);
}

Task<void> follows_the_target(World& w) {
    const auto id = co_await proven_migration(&w);
    w.target.down = true;
    co_await await_answer(&w, id, false);
    w.target.down = false;
    co_await await_answer(&w, id, true);
    w.work.waits = true;  // no verify ends a doubt
    w.target.tables = testing::shop_schema(false);
    co_await w.coordinator->on_schema();
    co_await await_answer(&w, id, false);
}

TEST(WholeShadow, AnswersNoReadsWhileItIsDownOrLacksAColumn) {
    testing::with_two_tenants(follows_the_target, without_pauses());
}

Task<void> stays_idle(World& w) {
    co_await proven_migration(&w);
    const auto reads = [&w] { return w.owed.reads + w.target.status_reads; };
    // A loop that polls reads in each of these spans.
    const auto by = Deadline::in(Shard::here().clock(), Seconds(20));
    for (int before = -1; reads() != before && !by.passed(Shard::here().now());) {
        before = reads();
        for (int turn = 0; turn < 50; ++turn) co_await sleep(w.options.watch_interval);
    }
    EXPECT_FALSE(by.passed(Shard::here().now()));
}

TEST(WholeShadow, IsNotAssessedAgainWhileNothingChanges) {
    testing::with_two_tenants(stays_idle, without_pauses());
}

Task<void> has_a_rejected_write(World& w) {
    const auto id = co_await proven_migration(&w);
    const auto since = [&w] { return w.coordinator->health().of(w.migration("acme")).failover->since; };
    for (const std::uint64_t rejected : {1U, 0U}) {
        const auto changed_at = Shard::here().clock().wall_micros();
        w.owed.set(Side::target, id, rejected, rejected);
        // The time stands still once a sample has seen the change. A sample notifies nobody, so the test polls.
        for (WallMicros before = 0; since() != before;) {
            before = since();
            co_await sleep(Millis(1));
        }
        EXPECT_GE(since(), changed_at);
    }
}

TEST(WholeShadow, KnowsSinceWhenAWriteIsAtRisk) {
    testing::with_two_tenants(has_a_rejected_write, without_pauses());
}

Task<void> reads_the_book_elsewhere(World& w) {
    std::thread([&w] { w.coordinator->book().find(ScopeId(1)); }).join();
    co_return;
}

TEST(BookDeathTest, AnotherThreadMustNotReadIt) {
    const testing::TempDirectory directory;
    EXPECT_DEATH(testing::live(directory.path(), reads_the_book_elsewhere), "shard_thread_");
}

}  // namespace
}  // namespace penumbra::control
