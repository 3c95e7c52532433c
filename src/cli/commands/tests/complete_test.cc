// `penumbra complete --report` and `penumbra report`.
#include <filesystem>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/input_file.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr const char* kCompleted = R"({"name": "acme", "from": "target_primary", "to": "target_only"})";
constexpr const char* kAuditorsReport = R"json({"migration": "acme", "verdict": "equal", "tenants": ["a"],
    "build": "0.2.0 (8aa4295)", "tables": ["shop.orders"], "rules": {"collection-ttl": "shop.tags=none"},
    "source": {"name": "old", "release_version": "4.1.9", "scylla_version": ""}, "log_is_whole": true,
    "verify": {"state": "clean", "rows": 1200, "differences": 0}, "rule_changes": [], "history": [],
    "completion": {"at": "2026-11-22T17:01:00Z", "by": "alice", "gates": []},
    "overrides": [{"at": "2026-11-22T16:00:00Z", "by": "bob", "command": "switch", "forced": true, "outcome": "done",
                   "reason": "<INC-42>", "gates": [{"gate": "copied", "passed": true},
                   {"gate": "verified", "passed": false, "detail": "no verify"}]}]})json";

class CompleteWithReport : public ::testing::Test {
  protected:
    CompleteWithReport() { std::filesystem::create_directories(folder_); }
    ~CompleteWithReport() override { std::filesystem::remove_all(folder_); }

    Ran complete(const FakeServer& server) const {
        return run_at(server, {"complete", "acme", "--report", file_.string()});
    }

    const std::filesystem::path folder_ =
        std::filesystem::path(::testing::TempDir()) / fmt::format("complete-{}", ::getpid());
    const std::filesystem::path file_ = folder_ / "acme.json";
};

TEST_F(CompleteWithReport, WritesTheJsonAndAPage) {
    FakeServer server(in_turn({{200, kCompleted}, {200, kAuditorsReport}}));
    const auto ran = complete(server);
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_THAT(ran.out, HasSubstr("`penumbra report acme` prints"));
    EXPECT_EQ(lines_of(server).back(), "GET /v1/migrations/acme/report");
    EXPECT_EQ(boost::json::parse(read_typed_file(file_).value()), boost::json::parse(kAuditorsReport));
    EXPECT_THAT(read_typed_file(folder_ / "acme.html").value(), HasSubstr("&lt;INC-42&gt;"));
}

TEST_F(CompleteWithReport, ChangesNothingIfTheFileCannotBeWritten) {
    std::filesystem::remove(folder_);
    FakeServer server(always(kCompleted));
    const auto ran = complete(server);
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("Nothing was changed"));
    EXPECT_THAT(lines_of(server), IsEmpty());
}

TEST_F(CompleteWithReport, SucceedsIfTheFileFailsAfterTheChange) {
    const FakeServer server([this](const Asked& asked) {
        std::filesystem::remove(folder_);
        return Answered{200, asked.line.starts_with("POST") ? kCompleted : kAuditorsReport};
    });
    const auto ran = complete(server);
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(ran.err, HasSubstr("acme is complete, but the report was not saved"));
    EXPECT_THAT(ran.err, HasSubstr("`penumbra report acme` prints it"));
}

TEST_F(CompleteWithReport, WritesNothingAfterARefusal) {
    const FakeServer server(always(R"({"error": {"code": "conflict", "message": "acme stays"}})", 409));
    EXPECT_EQ(complete(server).exit, Exit::refused);
    EXPECT_FALSE(std::filesystem::exists(file_));
}

TEST(AuditorsReport, ShowsTheComparisonTheRulesAndTheClosedGates) {
    const FakeServer server(in_turn({{200, kAuditorsReport}, {200, R"({"verdict": "unproven"})"}}));
    const auto whole = run_at(server, {"report", "acme"}).out;
    for (const auto* part :
         {"equal: both clusters", "2026-11-22 17:01:00 UTC by alice", "penumbra 0.2.0 (8aa4295)",
          "old, Cassandra 4.1.9", "clean, 1,200 rows, 0 differences", "  collection-ttl: shop.tags=none\n",
          "Changes of rules\n  none\n", "by bob: switch --force (done): <INC-42>\n    verified: no verify\n"})
        EXPECT_THAT(whole, HasSubstr(part));
    const auto pruned = run_at(server, {"report", "acme"}).out;
    for (const auto* part : {"UNPROVEN", "The audit log lacks entries", "Rules at the completion\n  not recorded\n"})
        EXPECT_THAT(pruned, HasSubstr(part));
}

}  // namespace
}  // namespace penumbra::cli
