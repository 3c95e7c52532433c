#include <cstdlib>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "fleet/tests/world.h"

namespace penumbra::fleet::simulation {
namespace {

/// PENUMBRA_FLEET_SEEDS=N runs N schedules, PENUMBRA_FLEET_SEED=N begins with that one.
std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
    const char* text = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): tests have one thread
    return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

/// Leaves out what the failure does not need, and tells the rest.
std::string explain(Schedule schedule, std::optional<Rule> broken) {
    for (std::size_t i = schedule.faults.size(); i-- > 0;) {
        auto less = schedule;
        less.faults.erase(less.faults.begin() + static_cast<std::ptrdiff_t>(i));
        if (World(less, broken).run()) schedule = less;
    }
    World world(schedule, broken, true);
    auto text = fmt::format("seed {}: {}\n", schedule.seed, world.run().value_or("nothing is wrong"));
    const auto& trace = world.trace();
    constexpr std::size_t kLines = 90;
    for (std::size_t i = trace.size() > kLines ? trace.size() - kLines : 0; i < trace.size(); ++i)
        text += trace[i] + '\n';
    return text;
}

TEST(Simulation, EveryScheduleEndsWell) {
    const auto first = from_environment("PENUMBRA_FLEET_SEED", 1);
    const auto count = from_environment("PENUMBRA_FLEET_SEEDS", 2000);
    World::Figures sum;
    for (auto seed = first; seed < first + count; ++seed) {
        const auto schedule = Schedule::random(seed);
        World world(schedule);
        if (world.run()) FAIL() << explain(schedule, std::nullopt);
        const auto& figures = world.figures();
        sum.events += figures.events;
        sum.done += figures.done;
        sum.refused += figures.refused;
        sum.unknown += figures.unknown;
        sum.changes += figures.changes;
        sum.handed_over += figures.handed_over;
        sum.take_overs += figures.take_overs;
    }
    EXPECT_GT(sum.handed_over, count / 10);
    fmt::print("{} schedules: {} events, {} requests done, {} refused, {} unknown, {} changes of phase, {} leaders\n",
               count, sum.events, sum.done, sum.refused, sum.unknown, sum.changes, sum.take_overs);
}

/// Nothing is slow by itself, so every refusal and every doubt has a cause in the schedule.
World::Figures run_calmly(std::uint64_t seed, Nanos lasts, std::vector<Fault> faults) {
    const Schedule schedule{seed, lasts, std::move(faults), true};
    World world(schedule);
    const auto wrong = world.run();
    EXPECT_EQ(wrong, std::nullopt) << explain(schedule, std::nullopt);
    return world.figures();
}

TEST(Simulation, ALostLeaderIsReplacedWithinTwoSeconds) {
    Nanos longest{};
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const auto at = Seconds(8) + Millis(seed * 7);
        const auto figures = run_calmly(seed, Seconds(14), {{FaultKind::crash, at, Seconds(60), kLeader}});
        EXPECT_EQ(figures.take_overs, 2);
        longest = std::max(longest, figures.leaderless);
    }
    EXPECT_GT(longest, kSilence);
    EXPECT_LT(longest, Seconds(2));
}

TEST(Simulation, HandingOverFailsNoRequest) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        const auto figures = run_calmly(seed, Seconds(12),
                                        {{FaultKind::hand_over, Seconds(6), Nanos(0), kFollower},
                                         {FaultKind::hand_over, Seconds(8), Nanos(0), kFollower},
                                         {FaultKind::hand_over, Seconds(10), Nanos(0), kOtherFollower}});
        EXPECT_GE(figures.take_overs, 3);
        EXPECT_EQ(figures.doubts, 0);
        EXPECT_EQ(figures.refused + figures.unknown, 0);
        EXPECT_LT(figures.leaderless, Millis(300));
    }
}

TEST(Simulation, TheStoreIsAwayForAnHourAndNoRequestFails) {
    const auto figures = run_calmly(1, Seconds(3660), {{FaultKind::store_away, Seconds(30), Seconds(3600)}});
    EXPECT_GT(figures.done, 10000);
    EXPECT_EQ(figures.refused + figures.unknown, 0);
    EXPECT_EQ(figures.take_overs, 1);
    EXPECT_GT(figures.last_change, Seconds(3630)) << "the scopes do not move once it is back";
}

TEST(Simulation, AFullStoreStopsNoLeaderWhoseFollowerDies) {
    const auto figures = run_calmly(
        1, Seconds(200),
        {{FaultKind::store_full, Seconds(10), Seconds(180)}, {FaultKind::crash, Seconds(15), Seconds(170), kFollower}});
    EXPECT_EQ(figures.take_overs, 1);
    EXPECT_LT(figures.leaderless, kLease);
}

/// What shows that a rule is missing.
Incident incident_for(Rule rule) {
    switch (rule) {
        case Rule::lease_holds:
        case Rule::silence_before_take_over:
        case Rule::every_member_answered:
        case Rule::scope_stands_still:
        case Rule::every_member_settled:
        case Rule::change_is_decided:
            return Incident::stopped;
        case Rule::members_take_over:
            return Incident::removed_unheard;
        case Rule::candidacy_stands:
            return Incident::late_take_over;
        case Rule::undecided_members_count:
            return Incident::entered_unawares;
        case Rule::terms_are_known:
            return Incident::forgotten_terms;
        case Rule::hand_over_is_fresh:
            return Incident::late_offer;
        case Rule::membership_is_sure:
        case Rule::echo_has_lease:
            return Incident::split;
        case Rule::removed_have_stopped:
            return Incident::cut_off;
        case Rule::former_life_is_over:
        case Rule::old_requests_arrived:
            return Incident::crashed_in_request;
        case Rule::request_is_young:
            return Incident::stopped_in_request;
        case Rule::minority_reads_store:
        case Rule::former_lease_is_over:
            return Incident::minority;
        case Rule::announcement_is_heard:
            return Incident::missed_beats;
        case Rule::writes_are_announced:
        case Rule::journals_are_present:
        case Rule::journal_is_awaited:
            return Incident::journal_left;
        case Rule::forwarded_lately:
            return Incident::late_requests;
        case Rule::was_not_stopped:
            return Incident::stopped_for_long;
    }
    return Incident::stopped;
}

class Broken : public testing::TestWithParam<std::size_t> {};

TEST_P(Broken, IsFound) {
    const auto rule = static_cast<Rule>(GetParam());
    const auto count = from_environment("PENUMBRA_FLEET_SEEDS", 8000);
    for (std::uint64_t seed = 1; seed <= count; ++seed) {
        const auto schedule = Schedule::with(incident_for(rule), seed);
        if (const auto wrong = World(schedule, rule).run()) {
            EXPECT_EQ(World(schedule).run(), std::nullopt) << "seed " << seed << " ends badly with all rules too";
            fmt::print("without {}, seed {}: {}\n", to_string(rule), seed, *wrong);
            return;
        }
    }
    FAIL() << "the simulation does not notice that '" << to_string(rule) << "' is missing";
}

INSTANTIATE_TEST_SUITE_P(Rules, Broken, testing::Range(std::size_t{0}, kRules),
                         [](const auto& rule) { return std::string(to_string(static_cast<Rule>(rule.param))); });

}  // namespace
}  // namespace penumbra::fleet::simulation
