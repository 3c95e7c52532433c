#include "control/monitors/clock_watch.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "control/tests/fakes.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Side;
using testing::run_here;

/// Real time passes, but a step of the machine's clock does not reach the test.
class UnsetClock final : public Clock {
  public:
    SteadyTime now() const override { return Clock::system().now(); }
    std::int64_t wall_micros() const override { return (now().time_since_epoch() + Seconds(1'700'000'000)) / 1us; }
};

struct Watched {
    testing::FakeCluster source{"4.1.9"}, target{"5.0.5"};
    testing::FakeDataPlane data_plane;
    ClockWatch watch{source, target, data_plane, {}};

    void measure(const Clock& clock = ManualClock()) {
        Shard shard("control", clock);
        run_here(shard, watch.measure());
    }
};

TEST(ClockWatch, ClocksThatAgreeAreLeftAlone) {
    Watched world;
    world.measure();
    for (const auto& lead : world.data_plane.leads) {
        EXPECT_EQ(lead.fastest, 0ns);
        EXPECT_LE(lead.slowest, 0ns);
        EXPECT_GE(lead.slowest, -1ms);
    }
    EXPECT_LT(world.watch.of(Side::target)->uncertainty, 100ms);
}

TEST(ClockWatch, TimestampsFollowEachClusterAlone) {
    Watched world;
    const auto& [source, target] = world.data_plane.leads;
    world.target.ahead = 200ms;
    world.source.ahead = -300ms;
    world.measure();
    EXPECT_NEAR(static_cast<double>(world.watch.of(Side::source)->ahead.count()), -3e8, 5e6);
    EXPECT_EQ(source.fastest, -299ms) << "a server rounds its time down to the millisecond";
    EXPECT_LE(source.slowest, -300ms);
    EXPECT_EQ(target.fastest, 201ms);
    // One that is gone may come back, and what it gave out before it went is still there.
    world.target.down = true;
    world.measure();
    EXPECT_EQ(target.fastest, 201ms);
    world.target.down = false;
    world.target.ahead = 0us;
    world.measure();
    EXPECT_EQ(target.fastest, 0ns);
    EXPECT_EQ(source.fastest, -299ms);
}

TEST(NodeClocks, AMeasurementBoundsAllNodesExceptOneThatIsFarOff) {
    testing::FakeCluster cluster{"5.0.5"};
    cluster.nodes_ahead = {0ms, 80ms, -120ms, 30s, 0ms};
    const ManualClock clock;
    Shard shard("control", clock);
    NodeClocks nodes(cluster);
    run_here(shard, [](NodeClocks* all) -> Task<void> { co_await all->measure(Deadline::never()); }(&nodes));
    const auto ours = host_offset(clock);
    EXPECT_TRUE(nodes.differs_from(ours));
    const auto found = nodes.extremes({ours + 30s, ours + 30s + 1ms}, ours, 1s);
    EXPECT_EQ(found.fastest.high - ours, 81ms);
    EXPECT_EQ(found.slowest - ours, -120ms);
    EXPECT_EQ(nodes.extremes({ours + 5s, ours + 6s}, ours, 1s).slowest - ours, 5s) << "a clock was set since";
}

TEST(ClockWatch, TimestampsFollowAnotherProxyUnlessTheClusterContradictsIt) {
    testing::FakeCluster source{"4.1.9"}, target{"5.0.5"};
    source.down = true;
    testing::FakeDataPlane data_plane;
    Nanos ahead = 400ms;
    ClockWatch::Options options;
    options.proxies_ahead = [&ahead] { return ahead; };
    ClockWatch watch{source, target, data_plane, std::move(options)};
    const ManualClock clock;
    Shard shard("control", clock);
    run_here(shard, watch.measure());
    EXPECT_EQ(data_plane.leads[0].fastest, 400ms);
    EXPECT_EQ(data_plane.leads[1].fastest, 1ms);
    ahead = 100ms;
    run_here(shard, watch.follow_own_clock());
    EXPECT_EQ(data_plane.leads[0].fastest, 100ms);
    ahead = std::chrono::hours(2);
    run_here(shard, watch.follow_own_clock());
    EXPECT_EQ(data_plane.leads[0].fastest, 0ns) << "that one is wrong";
}

TEST(ClockWatch, AnAnswerThatWasLongOnItsWayIsNotBelievedOverASharperOne) {
    Watched world;
    const UnsetClock clock;
    world.target.ahead = 30ms;
    world.measure(clock);
    const auto lead = world.data_plane.leads[1].fastest;
    EXPECT_GE(lead, 30ms);
    EXPECT_LT(lead, 60ms);
    // It hears of the request at the end of a stall, so that its clock seems to be half of that further ahead.
    world.target.slow = 200ms;
    world.measure(clock);
    EXPECT_NEAR(static_cast<double>(world.data_plane.leads[1].fastest.count()), static_cast<double>(lead.count()), 1e6);
}

TEST(ClockWatch, WhenOurOwnClockIsSetWhatWasMeasuredIsSetWithIt) {
    Watched world;
    ManualClock clock;
    Shard shard("control", clock);
    run_here(shard, world.watch.measure());
    EXPECT_EQ(world.data_plane.leads[0].fastest, 0ns);
    clock.set_wall(clock.wall_micros() - 300'000);
    run_here(shard, world.watch.follow_own_clock());
    EXPECT_GE(world.data_plane.leads[0].fastest, 300ms) << "the clusters' clocks are where they were";
    EXPECT_LT(world.data_plane.leads[0].fastest, 310ms);
    clock.set_wall(clock.wall_micros() + 300'000);
    run_here(shard, world.watch.follow_own_clock());
    EXPECT_EQ(world.data_plane.leads[0].fastest, 0ns);
}

TEST(ClockWatch, AClockThatIsWrongIsNotFollowed) {
    Watched world;
    world.target.ahead = std::chrono::hours(2);
    world.measure();
    EXPECT_EQ(world.data_plane.leads[1].fastest, 0ns);
    metrics::MetricWriter out;
    world.watch.collect(out);
    EXPECT_NE(out.text().find("penumbra_cluster_clock_ahead_seconds{cluster=\"target\"} 7"), std::string::npos)
        << out.text();
    EXPECT_NE(out.text().find("penumbra_timestamp_lead_seconds{cluster=\"target\"} 0"), std::string::npos);
}

/// The fake clusters tell the host's time plus their `ahead`.
struct Steered {
    ManualClock host;
    OwnClock own{host};
    Shard shard{"control", own};
    testing::FakeCluster source{"4.1.9"}, target{"5.0.5"};
    testing::FakeDataPlane data_plane;
    ClockWatch watch{source, target, data_plane, {.own_clock = &own}};
    const std::int64_t began = host.wall_micros();

    void measure() { run_here(shard, watch.measure()); }
    void look() { run_here(shard, watch.follow_own_clock()); }
    void step_all(Micros by) { host.set_wall(host.wall_micros() + by.count()); }
    void step_host(Micros by) {
        step_all(by);
        source.ahead -= by;
        target.ahead -= by;
    }
    Micros moved() const { return Micros(own.wall_micros() - began); }
};

TEST(ClockWatch, AStepAwayFromTheClustersIsReportedAndNotFollowed) {
    for (const Micros step : {Micros(1h), Micros(20s), Micros(-20s)}) {
        Steered world;
        world.measure();
        world.step_host(step);
        world.look();
        world.measure();
        EXPECT_EQ(world.moved(), 0us);
        EXPECT_EQ(world.data_plane.leads[0].fastest, 0ns);
        EXPECT_EQ(world.watch.of(Side::source)->ahead, -step) << "the alert is about the host";
        world.step_host(-step);
        world.look();
        EXPECT_EQ(world.moved(), 0us);
        EXPECT_EQ(world.watch.of(Side::source)->ahead, 0ns);
    }
}

TEST(ClockWatch, AStepWithinTheAllowedSkewIsFollowedWithoutAQuestion) {
    Steered world;
    world.measure();
    world.source.down = true;
    world.target.down = true;
    world.step_host(-300ms);
    world.look();
    EXPECT_EQ(world.moved(), -300ms);
    EXPECT_GE(world.data_plane.leads[0].fastest, 300ms);
}

TEST(ClockWatch, AStepTowardsTheClustersIsFollowed) {
    Steered world;
    world.source.ahead = 30s;
    world.target.ahead = 25s;
    world.measure();
    EXPECT_EQ(world.moved(), 0us);
    world.step_host(20s);
    world.look();
    EXPECT_EQ(world.moved(), 20s);
    EXPECT_LT(world.data_plane.leads[0].fastest, 11s);
}

TEST(ClockWatch, TheStepAfterAPauseOfTheMachineRequiresOneFreshReading) {
    Steered world;
    world.measure();
    world.source.down = true;
    world.target.down = true;
    world.step_all(20s);
    world.look();
    EXPECT_EQ(world.moved(), 0us);
    world.target.down = false;
    world.look();
    EXPECT_EQ(world.moved(), 20s);
    EXPECT_FALSE(world.watch.of(Side::source)) << "it was measured before the pause";
}

TEST(ClockWatch, WithoutReadingsEveryStepIsFollowed) {
    Steered world;
    world.source.down = true;
    world.target.down = true;
    world.measure();
    world.step_host(1h);
    world.look();
    EXPECT_EQ(world.moved(), 1h);
}

TEST(ClockWatch, TheTimeOfTwoClustersThatAgreeReplacesAWrongOne) {
    Steered world;
    world.source.ahead = -1h;
    world.measure();
    EXPECT_EQ(world.moved(), 0us) << "one cluster may be wrong itself";
    world.target.ahead = -1h + 100ms;
    world.measure();
    world.look();
    EXPECT_EQ(world.moved(), -1h);
    EXPECT_GE(world.data_plane.leads[1].fastest, 100ms);
    EXPECT_EQ(world.watch.of(Side::source)->ahead, -1h);
    world.step_host(-1h + 50ms);
    world.look();
    EXPECT_EQ(world.own.wall_micros(), world.host.wall_micros());
}

TEST(ClockWatch, AProxyThatStartsSecondsOffTakesTheClustersTime) {
    for (const Micros ahead : {Micros(20s), Micros(-20s)}) {
        Steered world;
        world.source.ahead = world.target.ahead = ahead;
        world.measure();
        EXPECT_EQ(world.moved(), ahead);
        EXPECT_FALSE(world.watch.is_disputed());
    }
}

TEST(ClockWatch, TheTimeOfTheOnlyClusterIsDisputedUntilTheOtherOneDecides) {
    for (const Micros target_ahead : {Micros(1h), Micros(0)}) {
        Steered world;
        world.source.ahead = 1h;
        world.target.ahead = target_ahead;
        world.target.down = true;
        world.measure();
        world.look();
        EXPECT_EQ(world.moved(), 1h);
        EXPECT_TRUE(world.watch.is_disputed());
        const auto seen = world.watch.dispute_ended().version();
        world.target.down = false;
        world.measure();
        world.look();
        EXPECT_EQ(world.moved(), target_ahead);
        EXPECT_FALSE(world.watch.is_disputed());
        EXPECT_NE(world.watch.dispute_ended().version(), seen);
    }
}

TEST(ClockWatch, ACorrectedHostEndsTheDispute) {
    Steered world;
    world.source.ahead = -1h;
    world.target.down = true;
    world.measure();
    world.step_host(-1h);
    world.measure();
    EXPECT_EQ(world.moved(), -1h);
    EXPECT_FALSE(world.watch.is_disputed());
}

TEST(ClockWatch, TheOnlyClusterDoesNotSetTheTimeBeforeAnEarlierWrite) {
    Steered world;
    ClockWatch watch{
        world.source, world.target, world.data_plane, {.own_clock = &world.own, .written_at = world.began}};
    world.source.ahead = -1h;
    world.target.down = true;
    run_here(world.shard, watch.measure());
    EXPECT_EQ(world.moved(), 0us);
    EXPECT_TRUE(watch.is_disputed());
}

}  // namespace
}  // namespace penumbra::control
