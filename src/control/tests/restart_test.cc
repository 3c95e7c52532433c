#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"
#include "storage/sqlite.h"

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

TEST(Restart, WholeTablesOfAnOlderReleaseLeaveNamedTenantsTheirRows) {
    const TempDirectory directory;
    {
        auto store = StateStore::open(directory.path()).value();
        Migration acme;
        acme.name = "acme";
        acme.scope.tenants = {"acme-id"};
        ASSERT_TRUE(store.create(acme));
        Migration all;
        all.name = "all";
        all.phase = Phase::shadow_async;
        ASSERT_TRUE(store.create(all));
    }
    // The second start finds what the first one has stored.
    for (int start = 0; start < 2; ++start) {
        live(directory.path(), [](World& w) -> Task<void> {
            EXPECT_TRUE(w.migration("all").scope.is_rest);
            EXPECT_EQ(testing::routed_phase(w, "acme-id"), Phase::source_only);
            EXPECT_EQ(testing::routed_phase(w, "other-id"), Phase::shadow_async);
            co_return;
        });
    }
}

TEST(Restart, APhaseThatCouldNotBeStoredIsNeitherServedNorFound) {
    const TempDirectory directory;
    ASSERT_TRUE(StateStore::open(directory.path()));
    ASSERT_TRUE(storage::Database::open(directory.path() / "state.db")
                    .value()
                    .execute("CREATE TRIGGER fault BEFORE INSERT ON migrations WHEN NEW.phase = 'shadow_async' "
                             "BEGIN SELECT RAISE(ABORT, 'as the test said'); END"));
    live(directory.path(), [](World& w) -> Task<void> {
        auto acme = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(acme);
        auto begun = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_THAT(begun.error().what, HasSubstr("the change cannot be stored; nothing changed"));
        EXPECT_EQ(testing::routed_phase(w, "acme-id"), Phase::source_only);
        EXPECT_EQ(w.data_plane.router->epoch(), w.coordinator->epoch());
        EXPECT_TRUE(w.data_plane.held.empty());
    });
    live(directory.path(), [](World& w) -> Task<void> {
        EXPECT_EQ(w.migration("acme").phase, Phase::source_only);
        co_return;
    });
}

}  // namespace
}  // namespace penumbra::control
