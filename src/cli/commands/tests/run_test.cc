// `penumbra run` as the client of a rollout. The steps themselves are tested in control/rollout.
#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr const char* kPlanned = R"({"id": 3, "state": "running", "waves_total": 2, "there_before": 1, "soak_ms": 5000,
    "waves": [{"migrations": ["acme", "b"]}, {"migrations": ["c"]}]})";
constexpr const char* kRefusedB =
    R"({"state": "stopped", "waves_done": 0, "members": [{"name": "acme", "state": "arrived",
    "why": null}, {"name": "b", "state": "failed", "why": "b stays in source_only", "refusal": {"name": "b",
    "from": "source_only", "error": {"message": "b stays in source_only"},
    "gates": [{"gate": "schemas_agree", "passed": false, "detail": "no"}]}}]})";

/// Four migrations, and a rollout that gives these answers in turn.
FakeServer::Handler rollout_of(std::vector<Answered> answers) {
    return [polls = in_turn(std::move(answers)),
            played = ManyMigrations{{{}, {.name = "b"}, {.name = "c"}, {.name = "d"}}}](
               const Asked& asked) mutable -> Answered {
        if (asked.line == "POST /v1/rollouts") return {200, kPlanned};
        if (asked.line == "GET /v1/jobs/5") return {200, kVerifyDifferent};
        if (!asked.line.starts_with("GET /v1/rollouts/3")) return played(asked);
        played.all[0].phase = "target_primary";
        return polls(asked);
    };
}

TEST(Run, SendsItsFlagsAndDetaches) {
    FakeServer server(rollout_of({{}}));
    const auto ran =
        run_at(server, {"run",       "acme-id",     "b",        "--wave",         "2",   "--soak",    "1h",
                        "--timeout", "30m",         "--wait",   "--allow-errors", "3",   "--max-p99", "20ms",
                        "--window",  "22:00-06:00", "--repair", "--copy-batch",   "100", "--rate",    "500",
                        "--detach"});
    EXPECT_THAT(ran.out, HasSubstr("`penumbra rollout show 3`")) << ran.err;
    EXPECT_EQ(boost::json::parse(server.asked().back().body), boost::json::parse(R"({"migrations": ["acme", "b"],
        "until": "target_primary", "wave": 2, "soak_ms": 3600000, "timeout_ms": 1800000, "wait": true, "allowed_errors": 3,
        "max_p99_ms": 20, "windows": ["22:00-06:00"], "repair": true, "copy_batch": 100, "rows_per_second": 500})"));
    EXPECT_EQ(run_at(server, {"run", "acme", "--until", "target_only"}).exit, Exit::usage) << "there is no way back";
    EXPECT_EQ(run_at(server, {"run", "acme", "--timeout", "soon"}).exit, Exit::usage);
}

TEST(Run, TellsEachStepAndOutlastsAChangeOfLeader) {
    const auto first = fmt::format(R"({{"state": "running", "events": [{{"number": 7, "kind": "wave", "summary": "W"}},
        {{"number": 8, "kind": "waiting", "summary": "not yet"}}, {{"number": 9, "job": {}}}]}})",
                                   kCopyDone);
    FakeServer server(rollout_of({{200, first}, {503, "{}"}, {.hang_up = true}, {200, R"({"state": "done", "events": [
        {"number": 10, "change": {"name": "acme", "from": "shadow_sync", "to": "target_primary", "epoch": 7,
         "wait_ms": 1.9, "held_requests": 3}}]})"}}));
    auto around = quick();
    around.patience = Seconds(30);
    const auto ran = run_at(server, {"run", "acme"}, around);
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_EQ(ran.out,
              "acme: 1,200 rows copied\n"
              "acme: shadow_sync → target_primary, epoch 7; requests waited 1.9 ms (3 held)\n"
              "acme is in target_primary; next: penumbra complete acme\n");
    EXPECT_THAT(ran.err, HasSubstr("penumbra: waiting: not yet\n"));
    EXPECT_THAT(lines_of(server), ::testing::Contains("GET /v1/rollouts/3?after=9"));
    EXPECT_EQ(boost::json::parse(run_at(server, {"run", "acme", "-o", "json"}).out).at("phase"), "target_primary");
}

TEST(Run, ShowsTheGateThatStoppedIt) {
    const FakeServer server(rollout_of({{200, kRefusedB}}));
    const auto one = run_at(server, {"run", "b", "-o", "json"});
    EXPECT_EQ(one.exit, Exit::refused);
    EXPECT_EQ(boost::json::parse(one.out).at("gates").at(0).at("gate"), "schemas_agree");
    EXPECT_THAT(one.err, HasSubstr("the same command resumes from source_only"));

    const auto many = run_at(server, {"run", "--wave", "2", "-o", "json"});
    EXPECT_EQ(many.exit, Exit::refused);
    EXPECT_THAT(many.err, HasSubstr("penumbra: b stays in source_only\n"));
    EXPECT_THAT(many.err, HasSubstr("Not started: c\nThe same command resumes from here.\n"));
    EXPECT_EQ(boost::json::parse(many.out), boost::json::parse(R"({"until": "target_primary", "done": false,
        "there_before": 1, "not_begun": ["c"], "waves": [{"trouble": null, "migrations": [{"name": "acme",
        "arrived": true, "why": null}, {"name": "b", "arrived": false, "why": "b stays in source_only"}]}]})"));
}

TEST(Run, ShowsDifferencesAndTrouble) {
    const FakeServer server(
        rollout_of({{200, R"({"state": "stopped", "members": [{"name": "b", "state": "failed", "job": 5}]})"},
                    {200, R"({"state": "stopped", "trouble": "errors", "members": [{"state": "arrived"}]})"}}));
    EXPECT_THAT(run_at(server, {"run", "b"}).err, HasSubstr("With --repair"));
    const auto ran = run_at(server, {"run", "--wave", "2"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out,
                HasSubstr("3 migrations to target_primary in 2 waves, each watched for 5 s; 1 there already\n"));
    EXPECT_THAT(ran.err, HasSubstr("stopped during the wave's soak: errors\n"));
}

/// A dry run of `run x --create`, whose plan has this estimate.
Ran dry_run_with(const std::string& estimate, const char* format = "table") {
    FakeServer server([&estimate, played = ManyMigrations()](const Asked& asked) mutable -> Answered {
        if (asked.line != "POST /v1/rollouts") return played(asked);
        return {200, fmt::format(R"({{"waves": [{{"migrations": ["x"]}}], "estimate": {}}})", estimate)};
    });
    auto ran = run_at(server, {"run", "x", "--create", "--dry-run", "-o", format});
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_EQ(boost::json::parse(server.asked().back().body), boost::json::parse(R"({"migrations": [], "dry_run": true,
        "until": "target_primary", "estimate": true, "would_create": ["x"], "new_tenants": ["x"]})"));
    return ran;
}

TEST(Run, ADryRunPrintsTheEstimate) {
    const std::string estimate = R"({"passes": ["copy", "verify"], "tables": 3, "rows": 22500000, "bytes": 3221225472,
        "hours": 2.5, "rows_per_second": 5000, "rate_assumed": true, "unknown": []})";
    EXPECT_THAT(dry_run_with(estimate).out,
                ::testing::EndsWith("Estimate, from a sample of the source:\n"
                                    "  size    about 22,500,000 rows and 3.0 GiB in 3 tables\n"
                                    "  passes  2 (copy, verify); `penumbra complete` takes one more\n"
                                    "  time    about 2.5 hours (2 h 30 min) at an assumed 5,000 rows a second\n"
                                    "Nothing was changed.\n"));
    EXPECT_EQ(boost::json::parse(dry_run_with(estimate, "json").out).at("estimate"), boost::json::parse(estimate));
}

TEST(Run, ADryRunSaysWhatIsUnknown) {
    const auto partly = dry_run_with(R"({"passes": ["verify"], "tables": 1, "rows": 7, "bytes": 70, "hours": 0.5,
        "rows_per_second": 20, "unknown": ["shop.events: no time was left"]})");
    EXPECT_THAT(partly.out, HasSubstr("at least 7 rows and 70 B in 1 table\n"));
    EXPECT_THAT(partly.out, HasSubstr("at the limit of 20 rows a second\n  unknown  shop.events: no time was left\n"));
    EXPECT_THAT(dry_run_with(R"({"passes": ["verify"], "rows": null, "unknown": ["the source is down"]})").out,
                HasSubstr("  time     unknown\n  unknown  the source is down\n"));
}

TEST(Run, DoesNotGoBack) {
    FakeServer server(OneMigration{.phase = "target_primary"});
    const auto ran = run_at(server, {"run", "acme", "--until", "shadow_sync"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("`penumbra reverse acme` takes it back."));
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/migrations/acme"));
}

TEST(Run, WhatNobodyMovesIsMadeOnlyWhenAskedFor) {
    FakeServer server(rollout_of({{200, R"({"state": "done"})"}}));
    const auto ran = run_at(server, {"run", "x", "y"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("no migration has the name or tenant x, y"));
    EXPECT_THAT(run_at(server, {"run", "x", "y", "--create", "--dry-run"}).out,
                HasSubstr("2 migrations would be created"));
    const auto made = run_at(server, {"run", "x", "y", "--create"});
    EXPECT_EQ(made.exit, Exit::done) << made.err;
    EXPECT_THAT(made.out, HasSubstr("2 migrations created\n"));
    EXPECT_THAT(lines_of(server), ::testing::Contains(HasSubstr("POST /v1/rollouts")));
    EXPECT_EQ(run_at(server, {"run"}).exit, Exit::usage);
    EXPECT_EQ(run_at(server, {"run", "--wave", "0"}).exit, Exit::usage);
}

}  // namespace
}  // namespace penumbra::cli
