#include "control/rollout/rollouts.h"

#include <gmock/gmock.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::World;

/// Rollouts with short waits, over the migrations a, b and c of a World.
struct Rig {
    explicit Rig(World& w) : world(w) { request.spec.wave_size = 2; }

    Task<void> start() {
        const RolloutTiming timing{Millis(1), Millis(1), Millis(100), Millis(5), Millis(1)};
        const auto webhook = [this](std::string body) { return post(std::move(body)); };
        rollouts = std::make_unique<Rollouts>(*world.coordinator, webhook, timing);
        const auto started = co_await rollouts->start();
        EXPECT_TRUE(started);
    }
    Task<void> set_up() {
        for (const char name : std::string_view("abc")) {
            request.migrations.emplace_back(1, name);
            const auto created = co_await world.create(request.migrations.back(), request.migrations.back() + "-id");
            EXPECT_TRUE(created);
        }
        co_await start();
    }
    Task<void> restart() {
        co_await rollouts->stop();
        co_await world.stop();
        const auto started = co_await world.start();
        EXPECT_TRUE(started);
        co_await start();
    }
    Task<Status> post(std::string body) {
        if (std::exchange(webhook_fails, false)) co_return fail(Errc::unavailable, "down");
        posted.push_back(std::move(body));
        co_return ok();
    }
    Task<void> begin() {
        const auto created = co_await rollouts->create(request);
        EXPECT_TRUE(created) << created.error().what;
    }
    Task<void> until(bool (*holds)(Rig&)) {
        const auto by = Deadline::in(Shard::here().clock(), Seconds(30));
        while (!holds(*this) && !by.passed(Shard::here().clock().now())) co_await sleep(Millis(1));
        EXPECT_TRUE(holds(*this)) << last().summary();
    }
    static bool has_ended(Rig& rig) { return rig.last().is_notified; }
    static bool soaks(Rig& rig) { return rig.last().stage == WaveStage::soaking && rig.world.data_plane.samples > 0; }
    static bool copies(Rig& rig) { return rig.world.work.started == 2; }
    static bool waits(Rig& rig) {
        return std::ranges::count(rig.last().events, RolloutEvent::Kind::waiting, &RolloutEvent::kind) == 2;
    }
    Task<void> run() {
        co_await begin();
        co_await until(has_ended);
    }
    Task<void> order(Rollouts::Order what) {
        const auto done = co_await rollouts->order(last().id, what, "alice");
        EXPECT_TRUE(done);
    }
    const Rollout& last() const { return *rollouts->list().front(); }
    std::vector<Phase> phases() {
        return {world.migration("a").phase, world.migration("b").phase, world.migration("c").phase};
    }
    proxy::ScopeOutcomes& outcomes(std::string_view name) { return world.data_plane.counts[world.migration(name).id]; }

    World& world;
    std::unique_ptr<Rollouts> rollouts;
    Rollouts::Request request;
    std::vector<std::string> posted;
    bool webhook_fails = false;
};

constexpr auto kSource = Phase::source_only;
constexpr auto kSync = Phase::shadow_sync;
constexpr auto kTarget = Phase::target_primary;

template <Task<void> (*Story)(Rig&)>
Task<void> on_rig(World& world) {
    Rig rig(world);
    co_await rig.set_up();
    co_await Story(rig);
    co_await rig.rollouts->stop();
}

Task<void> survives_restarts(Rig& rig) {
    rig.world.work.waits = rig.webhook_fails = true;
    rig.request.spec.soak = Millis(150);
    co_await rig.begin();
    co_await rig.until(Rig::copies);
    EXPECT_THAT(rig.phases(), ElementsAre(Phase::shadow_async, Phase::shadow_async, kSource));
    co_await rig.restart();
    const auto again = co_await rig.rollouts->create(rig.request);
    EXPECT_TRUE(again.value().is_joined);
    rig.request.migrations.pop_back();
    const auto overlapping = co_await rig.rollouts->create(rig.request);
    EXPECT_THAT(overlapping.error().what, HasSubstr("a belongs to rollout 1"));
    rig.world.work.waits = false;
    co_await rig.until(Rig::soaks);
    co_await rig.restart();
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kTarget));
    EXPECT_THAT(rig.posted, ElementsAre(HasSubstr(R"("state":"done")")));
}
TEST(Rollouts, SurviveRestartsAndCallTheWebhookOnce) {
    testing::in_world(on_rig<survives_restarts>);
}

Task<void> allows_the_usual_timeouts(Rig& rig) {
    rig.request.spec.soak = std::chrono::hours(1);
    rig.outcomes("a").answers = 100'000;
    rig.outcomes("a").failures = 100;
    co_await rig.begin();
    co_await rig.until(Rig::soaks);
    rig.outcomes("a").answers += 10'000;
    rig.outcomes("a").failures += 15;
    rig.world.data_plane.samples = -2;
    co_await rig.until(Rig::soaks);
    EXPECT_THAT(rig.posted, ::testing::IsEmpty());
    rig.outcomes("a").failures += 25;
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.posted, ElementsAre(HasSubstr("applications got errors: 40 failures")));
}
TEST(Rollouts, AllowTheRateOfTimeoutsFromBeforeTheSwitch) {
    testing::in_world(on_rig<allows_the_usual_timeouts>);
}

Task<void> is_judged_by_its_own_errors(Rig& rig) {
    rig.request.spec.soak = std::chrono::hours(1);
    rig.request.spec.allowed_errors = 2;
    rig.outcomes("b").refusals = 1;
    co_await rig.begin();
    co_await rig.until(Rig::soaks);
    EXPECT_EQ(rig.world.coordinator->health().of(rig.world.migration("a")).next_command, "penumbra rollout show 1");
    rig.outcomes("c").failures = rig.outcomes("b").refusals = 50;
    rig.outcomes("a").failures = rig.outcomes("a").refusals = 1;
    rig.world.data_plane.samples = -2;
    co_await rig.until(Rig::soaks);
    rig.outcomes("b").failures = 1;
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.phases(), ElementsAre(kSync, kSync, kSource));
    EXPECT_THAT(rig.posted,
                ElementsAre(HasSubstr("stopped in wave 1 of 2: applications got errors: 2 failures and 1")));

    rig.request.spec.max_p99 = Millis(20);
    co_await rig.begin();
    co_await rig.until(Rig::soaks);
    rig.outcomes("a").answers = 1000;
    rig.outcomes("a").slow = 11;
    co_await rig.until(Rig::has_ended);
    EXPECT_EQ(rig.last().trouble, "11 of 1000 requests took longer than 20 ms");
    EXPECT_THAT(rig.phases(), ElementsAre(kSync, kSync, kSource));
}
TEST(Rollouts, AWaveOverItsOwnBudgetIsReversed) {
    testing::in_world(on_rig<is_judged_by_its_own_errors>);
}

Task<void> stops_in_a_soak(Rig& rig) {
    rig.request.spec.soak = std::chrono::hours(1);
    co_await rig.begin();
    co_await rig.until(Rig::soaks);
    rig.world.owed.set(routing::Side::source, rig.world.migration("b").id, 3, 3);
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.last().trouble, HasSubstr("a cluster rejected 3 writes of b"));
    rig.request.spec.soak = Millis(1);
    co_await rig.run();
    EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kSource)) << "a repeat does not pass the same trouble";

    rig.world.owed.set(routing::Side::source, rig.world.migration("b").id, 0);
    rig.request.spec.soak = std::chrono::hours(1);
    co_await rig.begin();
    co_await rig.until(Rig::soaks);
    rig.world.data_plane.samples = 0;
    co_await rig.until(Rig::soaks);
    rig.world.target.tables = testing::shop_schema(false);
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.last().trouble, HasSubstr("has closed: schemas_agree"));
}
TEST(Rollouts, RejectedWritesAndAGateThatClosesStopThem) {
    testing::in_world(on_rig<stops_in_a_soak>);
}

Task<void> meets_obstacles(Rig& rig) {
    rig.world.target.tables = testing::shop_schema(false);
    co_await rig.run();
    EXPECT_THAT(rig.last().summary(), HasSubstr("a stays in source_only: schemas_agree"));
    EXPECT_EQ(rig.world.work.started, 0U);

    rig.request.spec.waits = true;
    rig.world.work.differences = 2;
    co_await rig.begin();
    co_await rig.until(Rig::waits);
    rig.world.target.tables = testing::shop_schema();
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.last().summary(), HasSubstr("the verify of a left 2 differences"));

    rig.request.spec.waits = false;
    rig.request.spec.repairs = true;
    rig.world.owed.uncertain = rig.world.migration("a").id;
    co_await rig.run();
    EXPECT_THAT(rig.last().summary(), HasSubstr("a stays in shadow_sync: journal_drained"));
    EXPECT_THAT(rig.phases(), ElementsAre(kSync, kTarget, kSource));
}
TEST(Rollouts, StopAtGatesAndDifferencesUnlessTheyMayWaitOrRepair) {
    testing::in_world(on_rig<meets_obstacles>);
}

Task<void> times_out(Rig& rig) {
    rig.world.work.waits = true;
    rig.request.spec.timeout = Millis(100);
    co_await rig.run();
    EXPECT_THAT(rig.last().summary(),
                HasSubstr("a was not in target_primary after 100ms, and is in source_only again"));
    EXPECT_THAT(rig.phases(), ElementsAre(kSource, kSource, kSource));
}
TEST(Rollouts, WhatIsLateGoesBack) {
    testing::in_world(on_rig<times_out>);
}

Task<void> rests_during_jobs(Rig& rig) {
    rig.world.work.waits = true;
    rig.request.spec.soak = Millis(1);
    co_await rig.begin();
    co_await rig.until(Rig::copies);
    // Each step samples the counters. The start of the jobs may still cause a few.
    const auto before = rig.world.data_plane.samples;
    co_await sleep(Millis(100));
    EXPECT_LT(rig.world.data_plane.samples - before, 10);
    rig.world.work.waits = false;
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kTarget));
}
TEST(Rollouts, TheyTakeNoStepWhileTheirJobsRun) {
    testing::in_world(on_rig<rests_during_jobs>);
}

Task<void> yields_to_operators(Rig& rig) {
    rig.world.work.waits = true;
    co_await rig.begin();
    co_await rig.until(Rig::copies);
    co_await rig.order(Rollouts::Order::pause);
    co_await rig.restart();
    EXPECT_EQ(rig.last().state, RolloutState::paused);
    const auto cancelled = co_await rig.world.command("a", Command::cancel);
    EXPECT_FALSE(cancelled.refusal);
    rig.world.work.waits = false;
    co_await rig.order(Rollouts::Order::resume);
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.last().summary(), HasSubstr("a was moved back to source_only"));
    EXPECT_THAT(rig.phases(), ElementsAre(kSource, kTarget, kSource));
}
TEST(Rollouts, CanBePausedAndNeverUndoAnOperator) {
    testing::in_world(on_rig<yields_to_operators>);
}

Task<void> copies_ahead_and_awaits_the_window(Rig& rig) {
    const auto now = std::chrono::floor<std::chrono::minutes>(Micros(Shard::here().clock().wall_micros()));
    const std::chrono::minutes day(24 * 60);
    rig.request.spec.windows.push_back({(now + day / 4) % day, (now + day / 2) % day});
    rig.request.spec.copy_batch = 3;
    co_await rig.begin();
    co_await rig.until(Rig::waits);
    EXPECT_THAT(rig.phases(), ElementsAre(kSync, kSync, kSync));
    EXPECT_EQ(rig.world.migration("c").verify.state, VerifyState::clean);
    co_await rig.order(Rollouts::Order::cancel);
    co_await rig.until(Rig::has_ended);
    EXPECT_EQ(rig.last().summary(), "cancelled in wave 2 of 3");
}
TEST(Rollouts, CopyABatchAheadAndSwitchOnlyInAWindow) {
    testing::in_world(on_rig<copies_ahead_and_awaits_the_window>);
}

Task<void> finds_the_target_loaded(Rig& rig) {
    rig.request.spec.is_preloaded = rig.request.spec.repairs = true;
    rig.world.work.differences = 2;
    rig.world.work.waits = true;
    co_await rig.begin();
    co_await rig.until(Rig::copies);
    co_await rig.restart();
    rig.world.work.waits = false;
    co_await rig.until(Rig::has_ended);
    EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kTarget));
    for (const auto* name : {"a", "c"}) EXPECT_EQ(rig.world.migration(name).copy.state, CopyState::none);
}
TEST(Rollouts, APreloadedTargetIsVerifiedAndNotCopied) {
    testing::in_world(on_rig<finds_the_target_loaded>);
}

Task<void> finds_no_rows(Rig& rig) {
    rig.world.work.portions = 0;
    rig.world.source.rows["shop.orders"].emplace_back("A-id");
    for (int attempt = 0; attempt < 2; ++attempt) {
        co_await rig.run();
        EXPECT_THAT(rig.last().summary(), HasSubstr("the tenants of c match no row"));
        EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kSync));
    }
    rig.request.spec.allows_empty = true;
    co_await rig.run();
    EXPECT_THAT(rig.phases(), ElementsAre(kTarget, kTarget, kTarget));
}
TEST(Rollouts, TenantsWithoutRowsAreNoSuccess) {
    testing::in_world(on_rig<finds_no_rows>);
}

TEST(WavePlans, AnInterruptedWaveIsTakenUpFirst) {
    constexpr WallMicros kHour = 3'600'000'000;
    const auto in = [](std::string name, Phase phase, WallMicros at = 0) {
        Migration one;
        one.name = std::move(name);
        one.phase = phase;
        one.last_switch.emplace().at = at;
        return one;
    };
    const std::vector all{in("f1", kSource),  in("watched", kTarget, 9 * kHour),
                          in("old", kTarget), in("gone", Phase::target_only),
                          in("half", kSync),  in("f2", kSource),
                          in("f3", kSource)};
    RolloutSpec spec;
    spec.wave_size = 2;
    EXPECT_EQ(plan_waves(all, spec, {}, 10 * kHour).there_before, 3U);
    spec.soak = std::chrono::hours(2);
    std::vector<std::vector<std::string>> names;
    for (const auto& wave : plan_waves(all, spec, {}, 10 * kHour).waves) names.push_back(wave.names);
    EXPECT_THAT(names, ElementsAre(ElementsAre("watched", "half"), ElementsAre("f1", "f2"), ElementsAre("f3")));

    const auto night = TimeWindow::parse("22:00-06:30").value();
    EXPECT_EQ(night.text(), "22:00-06:30");
    EXPECT_TRUE(night.contains(23 * kHour) && night.contains(30 * kHour) && !night.contains(31 * kHour));
    for (const auto* wrong : {"", "22:00", "9:00-10:00", "10:00-10:00", "10:60-12:00", "25:00-01:00"})
        EXPECT_FALSE(TimeWindow::parse(wrong)) << wrong;
}

}  // namespace
}  // namespace penumbra::control
