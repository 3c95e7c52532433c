#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kFailoverPlan =
    R"({"to": "target", "dry_run": true, "notes": ["the source is down"], "migrations": [
 {"name": "acme", "tenants": ["a", "b"], "verdict": "safe"},
 {"name": "shop", "tenants": ["c"], "verdict": "at_risk", "pending": 1200, "at_risk": 2, "detail": "counters"},
 {"name": "new", "tenants": [], "verdict": "not_copied"}]})";

std::string failed_over(std::string_view members) {
    return fmt::format(R"({{"to": "source", "took_ms": 12.2, "migrations": [{{"moved": true, {}}}]}})", members);
}

TEST(Failover, ADryRunShowsTheWorstFirstAndFailsIfACopyIsMissing) {
    FakeServer server(always(kFailoverPlan));
    const auto ran = run_at(server, {"failover", "--all", "--to", "target", "--dry-run"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_EQ(ran.out,
              "MIGRATION  TENANTS  VERDICT     PENDING  AT RISK  DETAIL\n"
              "new        all      not copied        0        0  -\n"
              "shop       c        at risk       1,200        2  counters\n"
              "acme       a +1     safe              0        0  -\n\n"
              "Note: the source is down\n"
              "2 of 3 migrations would fail over to the target: 1 not copied, 1 at risk, 1 safe. Nothing was changed.\n"
              "The target has no complete copy of 1 migration. Those clients get errors while their primary is down.\n"
              "Next: the same command without --dry-run\n");
    EXPECT_EQ(server.asked().at(0).body, R"({"to":"target","dry_run":true,"all":true})");
    const auto as_json = run_at(server, {"failover", "--all", "--to", "target", "--dry-run", "-o", "json"});
    EXPECT_EQ(as_json.out, std::string(kFailoverPlan) + "\n");
    EXPECT_EQ(as_json.exit, Exit::refused);
}

TEST(Failover, IsOneRequestAndNamesTheNextCommand) {
    FakeServer server(always(failed_over(R"("verdict": "at_risk", "at_risk": 1, "served": true)")));
    const auto ran = run_at(server, {"failover", "acme", "shop-*", "--to", "source", "--reason", "fire"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(ran.out, EndsWith("failed over to the source in 12 ms: 1 at risk.\nNext: penumbra at-risk list\n"));
    EXPECT_THAT(lines_of(server), ElementsAre("POST /v1/failover"));
    EXPECT_EQ(server.asked().at(0).body,
              R"({"to":"source","dry_run":false,"migrations":["acme","shop-*"],"reason":"fire"})");
}

TEST(Failover, SaysThatRequestsStillWait) {
    const FakeServer server(always(failed_over(R"("verdict": "pending", "served": false)")));
    EXPECT_THAT(run_at(server, {"failover", "acme", "--to", "source"}).out, HasSubstr("Requests of 1 migration wait"));
}

TEST(Failover, ShowsTheVerdictsBesideAnError) {
    const auto* report = R"({"to": "source", "took_ms": 3, "error": {"message": "the disk is full"}, "migrations": [
 {"verdict": "unknown", "moved": true, "served": true}, {"verdict": "safe", "moved": false}]})";
    const FakeServer server(always(report, 500));
    const auto ran = run_at(server, {"failover", "--all", "--to", "source"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out,
                HasSubstr("Error: the disk is full\n1 of 2 migrations failed over to the source in 3 ms: 1 unknown"));
}

constexpr const char* kRefusedFailover = R"({"to": "source", "error": {"message": "acme requires --force"},
 "force_command": "penumbra failover acme --to source --force", "expect": {"acme": {"verdict": "unknown"}},
 "migrations": [{"name": "acme", "verdict": "unknown", "detail": "it lacks rows", "refusal": "acme requires --force"}]})";

Ran fail_over_on_a_terminal(const FakeServer& server, const std::string& answer) {
    std::istringstream typed(answer);
    auto around = quick();
    around.terminal.input_is_terminal = true;
    around.input = &typed;
    return run_at(server, {"failover", "acme", "--to", "source"}, around);
}

TEST(Failover, AScriptGetsTheCommandWithForce) {
    FakeServer server(always(kRefusedFailover, 409));
    const auto ran = run_at(server, {"failover", "acme", "--to", "source"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out, EndsWith("To accept that: penumbra failover acme --to source --force\n"));
    run_at(server, {"failover", "acme", "--to", "source", "--force"});
    ASSERT_EQ(server.asked().size(), 2U);
    EXPECT_THAT(server.asked().at(1).body, EndsWith(R"("force":true})"));
}

TEST(Failover, ATerminalShowsTheLossAndForcesOnlyThat) {
    const auto forced = failed_over(R"("verdict": "unknown", "served": true, "may_have_lost": "it lacks rows")");
    FakeServer server(in_turn({{409, kRefusedFailover}, {200, forced}}));
    const auto ran = fail_over_on_a_terminal(server, "yes\n");
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(ran.err, HasSubstr("it lacks rows"));
    EXPECT_THAT(ran.out, HasSubstr("the failover of 1 migration may have lost writes"));
    EXPECT_THAT(server.asked().at(1).body, EndsWith(R"("force":true,"expect":{"acme":{"verdict":"unknown"}}})"));
}

TEST(Failover, ATerminalAsksOnceAndOnlyIfWritesMayBeLost) {
    for (const auto* answer : {"", "\n", "no\nyes\n"}) {
        FakeServer server(always(kRefusedFailover, 409));
        EXPECT_EQ(fail_over_on_a_terminal(server, answer).exit, Exit::refused);
        EXPECT_EQ(server.asked().size(), 1U);
    }
    FakeServer safe(always(failed_over(R"("verdict": "safe", "served": true)")));
    EXPECT_EQ(fail_over_on_a_terminal(safe, "").err, "");
    EXPECT_EQ(safe.asked().size(), 1U);
}

TEST(Failover, AnAmbiguousCommandLineSendsNothing) {
    FakeServer server(always("{}"));
    const std::vector<std::vector<std::string>> wrong{{"failover", "--to", "target"},
                                                      {"failover", "acme"},
                                                      {"failover", "", "--to", "target"},
                                                      {"failover", "acme", "--all", "--to", "target"},
                                                      {"failover", "acme", "--to", "target_primary"},
                                                      {"at-risk", "drop"},
                                                      {"at-risk", "drop", "acme", "--all"},
                                                      {"cluster", "retire"},
                                                      {"cluster", "retire", "both"},
                                                      {"cluster", "adopt", "source", "--force"}};
    for (const auto& args : wrong) EXPECT_EQ(run_at(server, args).exit, Exit::usage) << ::testing::PrintToString(args);
    EXPECT_TRUE(server.asked().empty());
}

TEST(Failover, TheShellCompletesMigrationsAndClusters) {
    const FakeServer server(always(kFailoverPlan));
    EXPECT_EQ(run_at(server, {"completion", "words", "failover", "acme", "s"}).out, "shop\tmigration\n");
    EXPECT_EQ(run_at(server, {"completion", "words", "at-risk", "list", "a"}).out, "acme\tmigration\n");
    EXPECT_EQ(run_at(server, {"completion", "words", "cluster", "adopt", "s"}).out, "source\tcluster\n");
    EXPECT_THAT(run_at(server, {"completion", "words", "failover", "--to", "t"}).out, StartsWith("target\t"));
}

TEST(AtRisk, ListsEveryPageAndEscapesKeys) {
    FakeServer server(in_turn({{200, R"({"at_risk": [{"entry": 4, "table": "ks.t", "key": "id='\u001b'"}]})"},
                               {200, R"({"at_risk": [{"entry": 9, "table": "ks.u", "key": "", "cql": "A;\nB;\n"}]})"},
                               {200, R"({"at_risk": []})"}}));
    const auto ran = run_at(server, {"at-risk", "list", "a&b"});
    EXPECT_THAT(ran.out, HasSubstr("ks.t  id='\\x1b'\n"));
    EXPECT_THAT(ran.out, HasSubstr("ks.u  all rows\n"));
    EXPECT_THAT(ran.out, HasSubstr("\n        A;\n        B;\n\n2 writes may be missing"));
    EXPECT_EQ(lines_of(server).at(2), "GET /v1/at-risk?after=9&migration=a%26b");
    EXPECT_EQ(run_at(server, {"at-risk", "list", "-o", "json"}).out, "{\"at_risk\":[],\"failovers\":[]}\n");
}

TEST(AtRisk, DropsOneMigrationOrAll) {
    FakeServer server(always(R"({"done": 2})"));
    EXPECT_EQ(run_at(server, {"at-risk", "drop", "acme"}).out, "2 writes dropped from the at-risk list\n");
    EXPECT_EQ(run_at(server, {"at-risk", "drop", "--all", "-o", "json"}).out, "{\"done\": 2}\n");
    EXPECT_EQ(server.asked().at(0).body, R"({"migration":"acme"})");
    EXPECT_EQ(server.asked().at(1).body, R"({"all":true})");
}

TEST(ClusterVerbs, AScriptIsNotAsked) {
    FakeServer server(always(R"({"migrations": ["acme", "shop"], "notes": []})"));
    EXPECT_EQ(run_at(server, {"cluster", "adopt", "source", "--force", "--reason", "rebuilt"}).out,
              "The source is adopted. This affects 2 migrations: acme, shop.\nNext: penumbra status\n");
    EXPECT_THAT(lines_of(server), ElementsAre("POST /v1/clusters/source/adopt"));
    EXPECT_EQ(server.asked().at(0).body, R"({"dry_run":false,"force":true,"reason":"rebuilt"})");
}

TEST(ClusterVerbs, ADryRunFailsAtAClosedGate) {
    const FakeServer server(always(R"({"dry_run": true, "obstacles": ["acme: source_compared: it is down"]})"));
    const auto ran = run_at(server, {"cluster", "retire", "source", "--dry-run"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out, HasSubstr("It requires --force: acme: source_compared"));
    EXPECT_EQ(run_at(server, {"cluster", "retire", "source", "--dry-run", "--force", "--reason", "x"}).exit,
              Exit::done);
}

TEST(ClusterVerbs, ATerminalUserMustTypeTheCluster) {
    FakeServer server(always(R"({"expect": {}})"));
    std::istringstream typed("yes\ntarget\n");
    auto around = quick();
    around.terminal.input_is_terminal = true;
    around.input = &typed;
    EXPECT_EQ(run_at(server, {"cluster", "retire", "target"}, around).exit, Exit::refused);
    ASSERT_EQ(server.asked().size(), 1U);
    EXPECT_EQ(server.asked().at(0).body, R"({"dry_run":true})");
    EXPECT_EQ(run_at(server, {"cluster", "retire", "target"}, around).exit, Exit::done);
    EXPECT_EQ(server.asked().at(2).body, R"({"dry_run":false,"expect":{}})");
}

}  // namespace
}  // namespace penumbra::cli
