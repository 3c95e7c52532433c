#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Phase;
using ::testing::HasSubstr;
using testing::live;
using testing::run_here;
using testing::TempDirectory;
using testing::World;

TEST(Restart, ACopyGoesOnWhereItWas) {
    const TempDirectory directory;
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        w.work.waits = true;
        auto job = co_await w.coordinator->start_job("acme", JobKind::copy, false);
        EXPECT_TRUE(job);
        while (w.work.portions_done < 2) co_await sleep(1ms);
    });
    live(directory.path(), [](World& w) -> Task<void> {
        EXPECT_EQ(w.migration("acme").phase, Phase::shadow_async);
        for (;;) {
            auto job = co_await w.coordinator->job(JobId(1));
            EXPECT_TRUE(job);
            if (job.value().record.state != JobState::running) {
                EXPECT_EQ(job.value().record.state, JobState::done);
                EXPECT_EQ(job.value().record.report.rows, 40u);
                break;
            }
            co_await sleep(1ms);
        }
        EXPECT_EQ(w.work.portions_skipped, 2u);
        EXPECT_EQ(w.work.portions_done, 2u);
        EXPECT_EQ(w.migration("acme").copy.state, CopyState::done);
    });
}

TEST(Restart, AVerifyIsRunAgain) {
    const TempDirectory directory;
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        w.work.waits = true;
        auto job = co_await w.coordinator->start_job("acme", JobKind::verify, false);
        EXPECT_TRUE(job);
    });
    live(directory.path(), [](World& w) -> Task<void> {
        auto job = co_await w.coordinator->job(JobId(1));
        EXPECT_EQ(job.value().record.state, JobState::failed);
        EXPECT_THAT(job.value().record.error, HasSubstr("run it again"));
        EXPECT_EQ(w.migration("acme").verify.state, VerifyState::failed);
        EXPECT_EQ(w.work.started, 0u);
    });
}

TEST(Restart, AFollowUpThatTheJournalCouldNotStoreIsNotForgotten) {
    const TempDirectory directory;
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        w.owed.lost_follow_ups.insert(w.migration("acme").id);
    });
    live(directory.path(), [](World& w) -> Task<void> {
        EXPECT_EQ(w.migration("acme").verify.state, VerifyState::clean);
        EXPECT_THAT(w.migration("acme").verify.outdated, HasSubstr("could not store its rows"));
        co_return;
    });
}

TEST(Restart, AnotherTenantColumnIsRefusedOnceAMigrationHasBegun) {
    const TempDirectory directory;
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto begun = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(begun);
    });
    Shard shard("control");
    CoordinatorOptions options;
    options.tenant_column = "customer";
    World world(directory.path(), options);
    run_here(shard, [](World& w) -> Task<void> {
        const auto started = co_await w.start();
        EXPECT_EQ(started.error().code, Errc::conflict);
        EXPECT_THAT(started.error().what, HasSubstr("tenant column 'system_domain_id'"));
        co_await w.stop();
    }(world));
}

TEST(Restart, AnotherDefaultPhaseIsAnotherEpoch) {
    const TempDirectory directory;
    static routing::Epoch before;
    live(directory.path(), [](World& w) -> Task<void> {
        before = w.coordinator->epoch();
        co_return;
    });
    live(directory.path(), [](World& w) -> Task<void> {
        EXPECT_EQ(w.coordinator->epoch(), before);
        co_return;
    });
    CoordinatorOptions options;
    options.default_phase = Phase::shadow_async;
    live(
        directory.path(),
        [](World& w) -> Task<void> {
            EXPECT_GT(w.coordinator->epoch(), before);
            EXPECT_EQ(w.data_plane.router->default_phase(), Phase::shadow_async);
            auto refused = co_await w.create("acme", "acme-id");
            EXPECT_EQ(refused.error().code, Errc::conflict);
        },
        options);
}

}  // namespace
}  // namespace penumbra::control
