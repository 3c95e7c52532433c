#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Phase;
using testing::gate;
using ::testing::HasSubstr;
using ::testing::SizeIs;
using testing::with_two_tenants;
using testing::World;

TEST(Coordinator, AJobStandsInTheWayOfASwitch) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        w.work.waits = true;
        auto job = co_await w.coordinator->start_job("acme", JobKind::verify, false);
        EXPECT_TRUE(job);
        auto second = co_await w.coordinator->start_job("acme", JobKind::copy, false);
        EXPECT_EQ(second.error().code, Errc::conflict);
        EXPECT_THAT(second.error().what, HasSubstr("verify 2 is running"));
        auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(gate(report, MoveGate::no_job_running)->passed);
        EXPECT_FALSE(gate(report, MoveGate::verified)->passed);
        w.work.waits = false;
        for (auto view = job; view && view.value().record.state == JobState::running;) {
            co_await sleep(1ms);
            view = co_await w.coordinator->job(job.value().record.id);
        }
        report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal);
    });
}

TEST(Coordinator, WhatHappensWhileAJobRunsVoidsIt) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        for (const auto kind : {JobKind::copy, JobKind::verify}) {
            w.work.waits = true;
            const auto job = co_await w.coordinator->start_job("acme", kind, false);
            w.coordinator->book().note(w.migration("acme").id, event::TableChanged{"orders was made again"});
            w.work.waits = false;
            for (auto view = job; view && view.value().record.state == JobState::running;) {
                co_await sleep(1ms);
                view = co_await w.coordinator->job(job.value().record.id);
            }
        }
        EXPECT_FALSE(w.migration("acme").sync.proven_at);
        EXPECT_EQ(w.migration("acme").verify.outdated, "orders was made again");
        auto stored = w.store->migrations();
        for (const auto& migration : stored.value()) {
            if (migration.name != "acme") continue;
            EXPECT_EQ(migration.verify.outdated, "orders was made again");
        }
    });
}

TEST(Coordinator, JobsTellHowTheyEnded) {
    with_two_tenants([](World& w) -> Task<void> {
        auto early = co_await w.coordinator->start_job("acme", JobKind::copy, false);
        EXPECT_EQ(early.error().code, Errc::conflict);
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        w.work.fails = true;
        auto failed = co_await w.finish_job("acme", JobKind::copy);
        EXPECT_EQ(failed.value().record.state, JobState::failed);
        EXPECT_EQ(failed.value().record.error, "no node of the target is up");
        EXPECT_EQ(w.migration("acme").copy.state, CopyState::failed);
        w.work.fails = false;
        auto copied = co_await w.finish_job("acme", JobKind::copy);
        EXPECT_EQ(copied.value().record.state, JobState::done);
        EXPECT_EQ(w.work.portions_skipped, 2u) << "goes on where the failed one ended";
        EXPECT_EQ(copied.value().record.report.rows, 40u);
        EXPECT_EQ(copied.value().progress.done, 4u);

        w.work.differences = 2;
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_EQ(verified.value().record.state, JobState::done);
        EXPECT_EQ(verified.value().record.report.differences, 2u);
        EXPECT_THAT(verified.value().record.report.samples, SizeIs(1));
        EXPECT_EQ(w.migration("acme").verify.state, VerifyState::differences);
        verified = co_await w.finish_job("acme", JobKind::verify, true);
        EXPECT_EQ(verified.value().record.report.repaired, 2u);
        EXPECT_EQ(w.migration("acme").verify.state, VerifyState::clean);
        auto none = co_await w.coordinator->job(JobId(99));
        EXPECT_EQ(none.error().code, Errc::not_found);
    });
}

TEST(Coordinator, AVerifyResumesUnlessItIsOutdated) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        for (const bool is_outdated : {false, true}) {
            w.work.fails = true;
            auto failed = co_await w.finish_job("acme", JobKind::verify);
            const auto first_start = w.migration("acme").verify.started_at;
            if (is_outdated) w.coordinator->book().note(failed.value().record.scope, event::DifferencesSeen{"why"});
            w.work.fails = false;
            w.work.portions_skipped = 0;
            auto verified = co_await w.finish_job("acme", JobKind::verify);
            EXPECT_EQ(verified.value().record.report.rows, 40u);
            EXPECT_EQ(w.work.portions_skipped, is_outdated ? 0u : 2u);
            EXPECT_EQ(w.migration("acme").verify.started_at == first_start, !is_outdated);
            EXPECT_EQ(w.migration("acme").verify.state, VerifyState::clean);
        }
    });
}

TEST(Coordinator, ASampleOpensNoGateButClosesOne) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(ready && verified);
        auto expected = w.migration("acme").verify;
        const PaceChange pace;
        const VerifyExtent sample{.sample = 0.1};
        const std::string by;
        w.work.unequal = sync::Extent::of_table({"shop", "orders"}, sync::TokenRange::of(cql::Token(7)));
        for (const std::uint64_t differences : {0, 1}) {
            w.work.differences = differences;
            auto job = co_await w.coordinator->start_job("acme", JobKind::verify, false, pace, by,
                                                         RepairMandate::keep_newer, sample);
            while (job.value().record.state == JobState::running) {
                co_await sleep(1ms);
                job = co_await w.coordinator->job(job.value().record.id);
            }
            if (differences > 0) expected.outdated = "a sampled verify found 1 differences";
            EXPECT_EQ(w.migration("acme").verify, expected);
        }
        const auto whole_table = sync::Extent::of_table({"shop", "orders"});
        EXPECT_TRUE(w.migration("acme").sync.doubts.rows() == whole_table) << "a sample stands for its table";
    });
}

TEST(Coordinator, AFailedJobSaysWhyInTheMigrationAndInTheAudit) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        w.work.fails = true;
        auto failed = co_await w.finish_job("acme", JobKind::copy);
        EXPECT_TRUE(failed);
        EXPECT_EQ(w.migration("acme").copy.error, "no node of the target is up");
        auto log = co_await w.coordinator->audit("acme", 1);
        EXPECT_EQ(log.value()[0].command, "copy");
        EXPECT_EQ(log.value()[0].outcome, "failed");
        EXPECT_EQ(log.value()[0].error, "no node of the target is up");
        co_await w.stop();
        auto started = co_await w.start();
        EXPECT_TRUE(started);
        EXPECT_EQ(w.migration("acme").copy.error, "no node of the target is up") << "also after a restart";
        w.work.fails = false;
        auto copied = co_await w.finish_job("acme", JobKind::copy);
        EXPECT_TRUE(copied);
        EXPECT_EQ(w.migration("acme").copy.error, "");
    });
}

TEST(Coordinator, APausedJobStaysPausedOverARestart) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        PaceChange paused;
        paused.paused = true;
        auto begun = co_await w.coordinator->start_job("acme", JobKind::copy, false, paused);
        EXPECT_TRUE(begun);
        const auto id = begun.value().record.id;
        PaceChange slower;
        slower.rows_per_second = 500;
        auto changed = co_await w.coordinator->change_pace(id, slower);
        EXPECT_TRUE(changed.value().pace.paused) << "what is not said stays";
        EXPECT_THAT(changed.value().progress.waits, HasSubstr("penumbra job resume acme"));
        EXPECT_FALSE(changed.value().progress.seconds_left);

        co_await w.stop();
        auto started = co_await w.start();
        EXPECT_TRUE(started);
        const auto again = w.coordinator->job_of(w.migration("acme"));
        EXPECT_TRUE(again.has_value());
        if (!again) co_return;
        EXPECT_EQ(again->record.id, id);
        EXPECT_TRUE(again->pace.paused);
        EXPECT_EQ(again->pace.rows_per_second, 500u);
        EXPECT_EQ(w.work.portions_done, 0u);

        PaceChange go_on;
        go_on.paused = false;
        auto resumed = co_await w.coordinator->change_pace(id, go_on);
        EXPECT_TRUE(resumed);
        for (;;) {
            auto now = co_await w.coordinator->job(id);
            if (now.value().record.state != JobState::running) break;
            co_await yield();
        }
        EXPECT_EQ(w.work.portions_done, 4u);
        auto late = co_await w.coordinator->change_pace(id, paused);
        EXPECT_EQ(late.error().code, Errc::conflict);
        auto log = co_await w.coordinator->audit("acme", 4);
        EXPECT_EQ(log.value()[0].command + " " + log.value()[0].outcome, "copy done");
        EXPECT_EQ(log.value()[1].command, "resume");
        EXPECT_EQ(log.value()[2].command, "pace");
        EXPECT_THAT(log.value()[2].reason, HasSubstr("paused, at most 500 rows per second"));
        EXPECT_EQ(log.value()[3].command + " " + log.value()[3].outcome, "copy interrupted");
    });
}

}  // namespace
}  // namespace penumbra::control
