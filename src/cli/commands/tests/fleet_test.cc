#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr const char* kTroubledFleet = R"({"term": 7, "leader": "a:9042",
 "proxies": [{"address": "a:9042", "admin": "a:8080", "version": "0.2.0", "commit": "8aa4295", "datacenter": "dc1", "role": "leader",
              "host": "pod-0", "self": true, "clusters_down": ["target"]},
             {"address": "b:9042", "admin": null, "version": null, "datacenter": null, "role": "lost"}],
 "journals": [{"proxy": "b:9042", "term": 6, "state": "missing", "migrations": ["a", "b", "c", "d", "e", "f", "g"]}],
 "etcd": {"state": "ok", "address": "e:2379", "error": null, "bytes": 3145728},
 "problems": [{"summary": "the journal of b:9042 is missing", "remedy": "start that proxy"},
              {"summary": "proxy b:9042 is lost", "remedy": "start it"}]})";
constexpr const char* kVerifyBegun = R"({"id": 4, "kind": "verify", "migration": "acme", "state": "running"})";
constexpr const char* kVerifyCutOff =
    R"({"id": 4, "kind": "verify", "migration": "acme", "state": "failed", "error": "cut off by a restart"})";

Answered leaderless() {
    return {503, fmt::format(R"({{"error": {{"code": "unavailable", "message": "no proxy leads"}}, "fleet": {}}})",
                             kTroubledFleet)};
}

Surroundings with_patience() {
    auto around = quick();
    around.patience = Seconds(30);
    return around;
}

TEST(Fleet, ShowsProblemsProxiesAndJournals) {
    FakeServer server(always(kTroubledFleet));
    const auto ran = run_at(server, {"fleet"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/fleet"));
    EXPECT_EQ(ran.out,
              "the journal of b:9042 is missing: start that proxy\n"
              "proxy b:9042 is lost: start it\n\n"
              "leader  a:9042, term 7\n"
              "etcd    ok at e:2379, 3.0 MiB\n\n"
              "PROXY     ROLE    VERSION          DATACENTER  ADMIN   HOST   CANNOT REACH\n"
              "a:9042 *  leader  0.2.0 (8aa4295)  dc1         a:8080  pod-0  target\n"
              "b:9042    lost    -                -           -       -      -\n"
              "* served this request\n\n"
              "JOURNAL OF  TERM  STATE    MIGRATIONS\n"
              "b:9042         6  missing  a, b, c, d, e and 2 more\n");
    EXPECT_EQ(boost::json::parse(run_at(server, {"fleet", "-o", "json"}).out), boost::json::parse(kTroubledFleet));
    EXPECT_THAT(run_at(server, {"completion", "words", "fle"}).out, StartsWith("fleet"));
}

TEST(Fleet, ExplainsASingleProcess) {
    const FakeServer server(always(R"({"etcd": null})"));
    EXPECT_THAT(run_at(server, {"fleet"}).out, HasSubstr("not part of a fleet"));
}

TEST(Fleet, StatusShowsTheBuildOfEachProxy) {
    const FakeServer server(always(R"({"version": "0.2.1", "commit": "c7e6ffb", "fleet": {"proxies": [
        {"address": "a", "version": "0.2.0", "commit": null}, {"address": "b", "version": "0.2.1", "commit": "c7e6ffb"},
        {"address": "c", "version": "0.2.1", "commit": "c7e6ffb"}, {"address": "d", "version": null}]}})"));
    const auto out = run_at(server, {"status"}).out;
    EXPECT_THAT(out, HasSubstr("Penumbra 0.2.1 (c7e6ffb), up "));
    EXPECT_THAT(out, HasSubstr(" 0.2.0 on a; 0.2.1 (c7e6ffb) on b, c\n"));
}

TEST(Fleet, StatusAndTopNameTheWorstProblem) {
    const FakeServer server(always(fmt::format(R"({{"fleet": {}}})", kTroubledFleet)));
    for (const auto* verb : {"status", "top"})
        EXPECT_THAT(run_at(server, {verb}).out,
                    ::testing::AllOf(HasSubstr("FLEET: the journal of b:9042 is missing (and 1 more)"),
                                     HasSubstr("unknown: a journal is missing")));
}

TEST(Fleet, StatusPrintsTheFleetWithoutALeader) {
    const FakeServer server(in_turn({leaderless()}));
    const auto ran = run_at(server, {"status"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out, HasSubstr("b:9042    lost"));
    EXPECT_THAT(ran.err, HasSubstr("no proxy leads"));
    EXPECT_EQ(run_at(server, {"run", "acme"}).exit, Exit::refused) << "its patience ends";
}

TEST(LeaderChange, VerifyStartsAgain) {
    FakeServer server(in_turn({{202, kVerifyBegun}, leaderless(), {200, kVerifyCutOff}, {202, kVerifyClean}}));
    EXPECT_EQ(run_at(server, {"verify", "acme", "--repair"}, with_patience()).exit, Exit::done);
    EXPECT_EQ(server.asked().back().body, R"({"repair":true})");
}

TEST(LeaderChange, DiscardingNewerValuesIsNotRepeated) {
    FakeServer server(in_turn({{202, kVerifyBegun}, {200, kVerifyCutOff}, {202, kVerifyClean}}));
    EXPECT_EQ(run_at(server, {"verify", "acme", "--repair", "--discard-newer"}).exit, Exit::refused);
    EXPECT_EQ(server.asked().size(), 2U);
}

TEST(LeaderChange, WatchFollowsTheNextVerifyAndStartsNone) {
    const Answered busy{200, fmt::format(R"({{"name": "acme", "job": {}}})", kVerifyBegun)};
    FakeServer server(in_turn({leaderless(),
                               busy,
                               {500, R"({"error": {"code": "closed"}})"},
                               {200, kVerifyCutOff},
                               busy,
                               {200, kVerifyClean}}));
    EXPECT_EQ(run_at(server, {"job", "watch", "acme"}, with_patience()).exit, Exit::done);
    EXPECT_THAT(lines_of(server), ::testing::Each(StartsWith("GET")));
}

TEST(LeaderChange, ARedirectToADeadLeaderIsAskedAgain) {
    FakeServer dead(always("{}"));
    const FakeServer follower(in_turn({{307, fmt::format(R"({{"leader": "{}"}})", dead.address())}, {200, kStatus}}));
    dead.stop();
    EXPECT_EQ(run_at(follower, {"status"}).exit, Exit::done);
}

}  // namespace
}  // namespace penumbra::cli
