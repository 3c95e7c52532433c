#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/args/tenants_file.h"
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

TEST(Selection, IsTheSameForEveryVerb) {
    for (const auto& verb : std::vector<std::vector<std::string>>{{"switch", "--to", "shadow_async"},
                                                                  {"copy"},
                                                                  {"verify"},
                                                                  {"job", "stop"},
                                                                  {"cleanup", "--dry-run"},
                                                                  {"undo", "list"},
                                                                  {"undo", "export"},
                                                                  {"migration", "show"},
                                                                  {"migration", "delete"}}) {
        for (const auto& [selection, wanted] : {std::pair("--all", 4), {"shop-[12]", 2}}) {
            FakeServer server(shops());
            auto words = verb;
            words.emplace_back(selection);
            run_at(server, words);
            std::set<std::string> asked;
            for (const auto& line : lines_of(server)) {
                constexpr std::string_view kPrefix = "/v1/migrations/";
                if (const auto at = line.find(kPrefix); at != std::string::npos)
                    asked.insert(line.substr(0, line.find('/', at + kPrefix.size())).substr(at));
            }
            EXPECT_THAT(asked, ::testing::SizeIs(wanted)) << verb[0] << ' ' << selection;
        }
    }
    const FakeServer server(shops());
    for (const auto& words : std::vector<std::vector<std::string>>{{"copy", "acme", "--all"},
                                                                   {"undo", "drop", "--all"},
                                                                   {"undo", "drop", "*", "--entry", "1"},
                                                                   {"verify", "*", "--report", "r.json"},
                                                                   {"migration", "edit", "*", "--tenant", "a"}})
        EXPECT_EQ(run_at(server, words).exit, Exit::usage) << words[0] << ' ' << words[1];
}

TEST(ManyChanges, PrintASummaryAndDetailsOnRequest) {
    const FakeServer server(shops());
    EXPECT_EQ(run_at(server, {"cancel", "shop-*"}).out, "2 of 2 migrations changed; 1 needed no change.\n");
    EXPECT_THAT(run_at(server, {"cancel", "--all", "--verbose"}).out, StartsWith("acme: target_primary → source_only"));
}

TEST(ManyChanges, ACleanupIsConfirmedOnceByTheirNumber) {
    FakeServer server([played = shops()](const Asked& asked) mutable -> Answered {
        if (!asked.line.ends_with("/cleanup")) return played(asked);
        return {200, R"({"id": 1, "kind": "cleanup", "state": "done", "migration": "shop-2"})"};
    });
    for (const auto* wrong : {"shop-2", "3"}) {
        const auto ran = run_at(server, {"cleanup", "shop-2*", "--confirm", wrong});
        EXPECT_EQ(ran.exit, Exit::refused);
        EXPECT_THAT(ran.err, HasSubstr("--confirm 1"));
    }
    EXPECT_THAT(lines_of(server), Each(StartsWith("GET ")));
    EXPECT_EQ(run_at(server, {"cleanup", "shop-2*", "--confirm", "1"}).exit, Exit::done);
    EXPECT_THAT(server.asked().back().body, HasSubstr(R"("confirm":"shop-2")"));
}

TEST(DryRun, IsDecidedByTheServer) {
    for (const bool is_allowed : {true, false}) {
        FakeServer server([is_allowed](const Asked& asked) -> Answered {
            if (asked.line.starts_with("POST") && !is_allowed) return {409, R"({"error": {"message": "its reason"}})"};
            return {200, fmt::format(R"({{"allowed": true, "summary": "its words", "delete_refused": {0},
                                         "order_refused": {0}}})",
                                     is_allowed ? "null" : R"("its reason")")};
        });
        for (auto words : std::vector<std::vector<std::string>>{{"copy", "acme"},
                                                                {"verify", "acme", "--repair"},
                                                                {"migration", "delete", "acme"},
                                                                {"rejected", "retry", "--entry", "8"},
                                                                {"rejected", "resync"},
                                                                {"rejected", "drop", "--all"},
                                                                {"undo", "restore", "acme", "--all"},
                                                                {"undo", "drop", "acme", "--entry", "7"},
                                                                {"at-risk", "drop", "--all"},
                                                                {"rollout", "cancel", "7"}}) {
            words.emplace_back("--dry-run");
            const auto ran = run_at(server, words);
            EXPECT_EQ(ran.exit, is_allowed ? Exit::done : Exit::refused) << words[0] << ran.err;
            EXPECT_EQ(ran.out.starts_with("It would be refused: its reason."), !is_allowed) << ran.out;
        }
        for (const auto& asked : server.asked())
            EXPECT_TRUE(asked.line.starts_with("GET") || asked.body.find("\"dry_run\":true") != std::string::npos);
    }
}

TEST(DryRun, OfAJobOrderAndARehearsalOnlyReads) {
    FakeServer server(OneMigration{.phase = "shadow_async", .copy = "running"});
    for (const auto* order : {"pause", "resume", "stop"})
        EXPECT_THAT(run_at(server, {"job", order, "acme", "--dry-run"}).out, HasSubstr("(job 4) would be"));
    EXPECT_EQ(run_at(server, {"rehearse", "--dry-run"}).exit, Exit::done);
    EXPECT_THAT(lines_of(server), Each(StartsWith("GET ")));
}

TEST(RunPrepare, StartsNothingUnlessTheTargetIsReady) {
    FakeServer server(always(R"({"to": "target", "left": ["a function"]})"));
    const auto ran = run_at(server, {"run", "--all", "--create", "--prepare"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.out, HasSubstr("To do by hand:\n  a function"));
    EXPECT_THAT(lines_of(server), ElementsAre("GET /v1/migrations", "GET /v1/status", "POST /v1/migrations",
                                              "POST /v1/schema/copy", "POST /v1/roles/copy"));
    for (const auto& asked : server.asked())
        EXPECT_TRUE(asked.line.starts_with("GET") || asked.body.contains("\"dry_run\":true")) << asked.line;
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

TEST(Discover, ItsTableIsATenantsFile) {
    const FakeServer server(always(R"({"done": true, "tables": 2, "tables_done": 2, "notes": ["a note"], "tenants": [
        {"tenant": "Acme  2 B", "tables": 2, "rows": 1200000, "bytes": 3e9, "lower_bound": true, "migration": "m",
         "owners": [{"phase": "shadow_sync", "migration": "m"}]}, {"tenant": "7", "tables": 0}]})"));
    const auto printed = run_at(server, {"tenant", "discover"}).out;
    const auto tenants = TenantsFile::of("t.txt", printed).value().tenants("tenant_id");
    ASSERT_TRUE(tenants) << tenants.error().what;
    EXPECT_THAT(tenants.value(), ElementsAre(::testing::Field(&ListedTenant::name, "Acme  2 B"),
                                             ::testing::Field(&ListedTenant::name, "7")));
}

}  // namespace
}  // namespace penumbra::cli
