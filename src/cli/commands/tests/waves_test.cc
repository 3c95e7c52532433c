#include "cli/commands/waves.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/commands/soak.h"
#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

OneMigration called(std::string name, std::string phase = "source_only", std::string switched_at = "") {
    OneMigration one;
    one.name = std::move(name);
    one.phase = std::move(phase);
    one.switched_at = std::move(switched_at);
    return one;
}

boost::json::array documents(const std::vector<OneMigration>& all) {
    boost::json::array documents;
    for (const auto& one : all) documents.push_back(boost::json::parse(one.document()));
    return documents;
}

std::vector<std::string> names_of(const boost::json::array& migrations) {
    std::vector<std::string> names;
    for (const auto& one : migrations) names.push_back(boost::json::value_to<std::string>(one.at("name")));
    return names;
}

/// Looks at once, so that a soak of some milliseconds has several.
Surroundings soaking() {
    auto around = quick();
    around.soak_interval = Millis(5);
    return around;
}

TEST(Waves, APatternStandsForAnyRun) {
    for (const auto* fits : {"*", "shop-*", "*-17", "sh*-*7", "shop-17", "s**7"})
        EXPECT_TRUE(matches(fits, "shop-17")) << fits;
    for (const auto* other : {"", "shop", "shop-1", "*-8", "hop*", "shop-17*7"})
        EXPECT_FALSE(matches(other, "shop-17")) << other;
}

TEST(Waves, AreChosenByNameTenantAndPattern) {
    const auto all = documents({called("acme"), called("shop-1"), called("shop-2"), called("bolt")});
    EXPECT_THAT(names_of(choose(all, {"bolt-id", "shop-*", "shop-1"}).migrations),
                ElementsAre("bolt", "shop-1", "shop-2"));
    EXPECT_THAT(choose(all, {"nobody", "x*"}).unknown, ElementsAre("nobody", "x*"));
    EXPECT_EQ(choose(all, {}).migrations.size(), 4u);
}

TEST(Waves, AnInterruptedOneIsTakenUpFirst) {
    const auto now = 1'800'000'000;  // 2027-01-15T08:00:00Z
    const auto all =
        documents({called("fresh-1"), called("watched", "target_primary", "2027-01-15T07:50:00Z"),
                   called("old", "target_primary", "2027-01-14T07:50:00Z"), called("gone", "target_only"),
                   called("halfway", "shadow_sync", "2027-01-15T07:50:00Z"), called("fresh-2"), called("fresh-3")});
    const auto plan = plan_waves(all, "target_primary", 2, 3600, now);
    EXPECT_THAT(plan.waves, ElementsAre(ElementsAre("watched", "halfway"), ElementsAre("fresh-1", "fresh-2"),
                                        ElementsAre("fresh-3")));
    EXPECT_EQ(plan.there, 2u);
    EXPECT_EQ(plan_waves(all, "target_primary", 2, 0, now).there, 3u) << "nothing is watched without --soak";
}

TEST(Waves, ErrorsOfClustersCountAndThoseOfApplicationsWhereTheyAreNew) {
    const auto counts = errors_in(
        "# TYPE penumbra_errors_total counter\npenumbra_errors_total{code=\"invalid\"} 7\n"
        "penumbra_errors_total{code=\"write_timeout\"} 2\nother{code=\"x\"} 9\n");
    EXPECT_EQ(counts, (ErrorCounts{{"invalid", 7}, {"write_timeout", 2}}));
    ErrorWatch watch(counts);
    watch.begin(counts);
    EXPECT_FALSE(watch.seen(counts, 0));
    EXPECT_FALSE(watch.seen({{"invalid", 9}, {"write_timeout", 2}, {"unprepared", 5}}, 0)) << "it got them before";
    EXPECT_EQ(watch.seen({{"invalid", 9}, {"write_timeout", 3}}, 0), "1 x write_timeout");
    EXPECT_FALSE(watch.seen({{"write_timeout", 3}}, 1));
    EXPECT_EQ(watch.seen({{"unauthorized", 4}}, 0), "4 x unauthorized");
    EXPECT_EQ(watch.seen({{"write_timeout", 1}}, 0), "1 x write_timeout") << "since a restart";
}

TEST(Waves, AGateThatClosesIsLookedAtAgain) {
    GateWatch watch(Seconds(5), Seconds(60));
    const auto look = [&](const char* gate, bool passed, int at) {
        const boost::json::value change{
            {"gates", {boost::json::object{{"gate", gate}, {"passed", passed}, {"detail", "why"}}}}};
        return watch.look("acme", change, SteadyTime(Seconds(at)));
    };
    EXPECT_FALSE(look("verified", false, 0));
    EXPECT_FALSE(look("verified", false, 600)) << "it never was open";
    EXPECT_FALSE(look("schemas_agree", true, 0));
    EXPECT_FALSE(look("schemas_agree", false, 5));
    EXPECT_EQ(look("schemas_agree", false, 10), "schemas_agree: why");
    EXPECT_FALSE(look("journal_drained", true, 0));
    EXPECT_FALSE(look("journal_drained", false, 5));
    EXPECT_FALSE(look("journal_drained", false, 30)) << "it opens by itself";
    EXPECT_TRUE(look("journal_drained", false, 65));
}

TEST(Waves, OneAfterTheOther) {
    const FakeServer server(ManyMigrations{{called("a"), called("b"), called("c"), called("d", "target_only")}});
    const auto ran = run_at(server, {"run", "--wave", "2", "--soak", "20ms"}, soaking());
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_THAT(ran.out,
                HasSubstr("3 migrations to target_primary in 2 waves, each watched for 1 s; 1 there already\n"));
    const auto second = ran.out.find("Wave 2 of 2: c\n");
    for (const auto* name : {"a", "b"}) {
        const auto arrived = ran.out.find(std::string(name) + ": shadow_sync → target_primary");
        EXPECT_LT(arrived, second) << ran.out;
    }
    EXPECT_LT(second, ran.out.find("c: source_only → shadow_async"));
    EXPECT_THAT(ran.out, HasSubstr("All are in target_primary.\n"));
    // Called again it finds nothing to do.
    const auto again = run_at(server, {"run", "--wave", "2"});
    EXPECT_EQ(again.exit, Exit::done);
    EXPECT_THAT(again.out, HasSubstr("0 migrations to target_primary in 0 waves; 4 there already"));
}

TEST(Waves, AClosedGateStopsTheRunAfterItsWave) {
    auto stuck = called("b");
    stuck.broken_gate = "schemas_agree";
    const FakeServer server(ManyMigrations{{called("a"), stuck, called("c")}});
    const auto ran = run_at(server, {"run", "a", "b", "c", "--wave", "2", "-o", "json"}, soaking());
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("penumbra: b stays in source_only\n"));
    EXPECT_THAT(ran.err, HasSubstr("Not begun: c\nThe same command goes on from here.\n"));
    const auto report = boost::json::parse(ran.out);
    EXPECT_EQ(report.at("done"), false);
    const auto& wave = report.at("waves").at(0).at("migrations");
    EXPECT_EQ(wave.at(0).at("arrived"), true);
    EXPECT_EQ(wave.at(1).at("why"), "b stays in source_only");
    EXPECT_EQ(report.at("not_begun"), boost::json::array{"c"});
}

TEST(Waves, ErrorsDuringTheSoakStopTheRun) {
    ManyMigrations many{{called("a"), called("b")}};
    many.fails_once_there = "a";
    const FakeServer server(many);
    const auto ran = run_at(server, {"run", "a", "b", "--wave", "1", "--soak", "10s"}, soaking());
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("stopped while the wave was watched: applications got errors: "));
    EXPECT_THAT(ran.err, HasSubstr("x write_timeout\n"));
    EXPECT_THAT(ran.err, HasSubstr("`penumbra reverse a` lets the source answer again."));
    EXPECT_THAT(ran.out, Not(HasSubstr("b: source_only")));
}

TEST(Waves, RejectedWritesStopTheRun) {
    auto rejected = called("a", "target_primary", "2999-01-01T00:00:00Z");
    rejected.rejected = 3;
    const FakeServer server(ManyMigrations{{rejected}});
    const auto ran = run_at(server, {"run", "a", "--soak", "10s"}, soaking());
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("a cluster rejected 3 writes of a\n`penumbra rejected list a` shows them."));
}

TEST(Waves, WhatNobodyMovesIsMadeOnlyWhenAskedFor) {
    const FakeServer server(ManyMigrations{});
    const auto ran = run_at(server, {"run", "x", "y"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("no migration is called, or moves, x, y"));
    const auto made = run_at(server, {"run", "x", "y", "--create", "--until", "shadow_async"});
    EXPECT_EQ(made.exit, Exit::done) << made.err;
    EXPECT_THAT(made.out, HasSubstr("2 migrations made\n"));
    EXPECT_EQ(run_at(server, {"run"}).exit, Exit::usage);
    EXPECT_EQ(run_at(server, {"run", "--wave", "0"}).exit, Exit::usage);
}

}  // namespace
}  // namespace penumbra::cli
