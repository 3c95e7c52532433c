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
