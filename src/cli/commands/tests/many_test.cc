#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

ManyMigrations shops() {
    return {{{.phase = "shadow_sync", .name = "shop-1"},
             {.phase = "source_only", .name = "shop-2"},
             {.phase = "target_primary", .name = "shop-3"},
             {.phase = "target_primary", .name = "acme"}}};
}

TEST(ManyChanges, APatternSelectsWhatStillHasToChange) {
    FakeServer server(shops());
    const auto ran = run_at(server, {"cancel", "shop-*"});
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_THAT(ran.out, HasSubstr("2 of 2 migrations changed; 1 needed no change.\n"));
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/migrations", "POST /v1/migrations/shop-1/cancel",
                                              "POST /v1/migrations/shop-3/cancel"));
}

TEST(ManyChanges, AnUnknownNameChangesNothing) {
    FakeServer server(shops());
    EXPECT_EQ(run_at(server, {"reverse", "acme", "shp-*"}).exit, Exit::refused);
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/migrations"));
}

TEST(ManyChanges, ARefusalDoesNotStopTheOthers) {
    const FakeServer server([played = shops()](const Asked& asked) mutable {
        return asked.line.ends_with("shop-3/reverse") ? Answered{409, R"({"error": {"message": "no"}})"}
                                                      : played(asked);
    });
    const auto ran = run_at(server, {"reverse", "*", "-o", "json"});
    EXPECT_EQ(ran.exit, Exit::refused);
    const auto report = boost::json::parse(ran.out);
    EXPECT_EQ(report.at("changes").as_array().size(), 2U);
    EXPECT_EQ(report.at("not_done"), boost::json::array{"shop-3"});
}

TEST(ManyChanges, CompleteAsksOnATerminal) {
    FakeServer server(shops());
    std::istringstream typed("yes\n");
    auto around = quick();
    around.terminal.input_is_terminal = true;
    around.input = &typed;
    EXPECT_THAT(run_at(server, {"complete", "acme", "shop-3"}, around).err, HasSubstr("'yes' is not 2"));
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/migrations"));
}

TEST(DryRun, OnlyReads) {
    FakeServer server([played = shops()](const Asked& asked) mutable {
        const auto answer = played(asked);
        return answer.status != 404 ? answer : Answered{200, R"({"total": 1, "set_aside": [{"entry": 7}],
                                                        "entries": [{"entry": 7}], "at_risk": [{"entry": 7}]})"};
    });
    const auto said = [&](std::vector<std::string> words, Exit expected) {
        words.emplace_back("--dry-run");
        const auto ran = run_at(server, words);
        EXPECT_EQ(ran.exit, expected) << words[0] << ran.err;
        return ran.out;
    };
    EXPECT_THAT(said({"copy", "acme"}, Exit::done), HasSubstr("acme would be copied to the source"));
    EXPECT_THAT(said({"verify", "shop-1", "--repair"}, Exit::done), HasSubstr("repaired on the target"));
    said({"copy", "shop-2"}, Exit::refused);
    said({"migration", "delete", "shop-2"}, Exit::done);
    said({"migration", "delete", "acme"}, Exit::refused);
    for (const auto* order : {"pause", "resume", "stop"}) said({"job", order, "acme"}, Exit::refused);
    said({"job", "pace", "acme", "--rate", "5"}, Exit::refused);
    said({"rejected", "retry", "--entry", "8"}, Exit::refused);
    said({"rejected", "resync"}, Exit::done);
    EXPECT_THAT(said({"rejected", "drop", "--all"}, Exit::done), HasSubstr("1 rejected write would be dropped"));
    EXPECT_THAT(said({"undo", "restore", "acme", "--all"}, Exit::done), HasSubstr("1 saved value would be restored"));
    said({"undo", "drop", "acme", "--entry", "7"}, Exit::done);
    said({"at-risk", "drop", "--all"}, Exit::done);
    said({"rehearse"}, Exit::done);
    said({"rollout", "cancel", "7"}, Exit::refused);
    EXPECT_THAT(lines_of(server), Each(StartsWith("GET ")));
}

TEST(RunCreate, ChecksEveryTenantBeforeItCreatesOne) {
    FakeServer server([played = ManyMigrations()](const Asked& asked) mutable {
        return asked.body.find("bad") != std::string::npos ? Answered{400, R"({"error": {"message": "no uuid"}})"}
                                                           : played(asked);
    });
    EXPECT_EQ(run_at(server, {"run", "good", "bad", "--create"}).exit, Exit::refused);
    for (const auto& asked : server.asked())
        EXPECT_TRUE(asked.line.starts_with("GET") || asked.body.find("\"dry_run\":true") != std::string::npos);
}

}  // namespace
}  // namespace penumbra::cli
