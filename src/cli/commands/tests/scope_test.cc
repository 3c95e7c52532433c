#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr const char* kDraft = R"({"name": "acme", "phase": "source_only", "tenants": ["a", "b"], "dry_run": true,
 "moves": ["shop.items", "shop.orders"], "leaves": [{"table": "shop.sessions", "why": "excluded"}]})";

/// A file that is gone with the test.
class File {
  public:
    explicit File(std::string_view text) { std::ofstream(path_) << text; }
    ~File() { std::filesystem::remove(path_); }
    File(const File&) = delete;
    std::string path() const { return path_.string(); }

  private:
    const std::filesystem::path path_ =
        std::filesystem::path(::testing::TempDir()) /
        (std::string(::testing::UnitTest::GetInstance()->current_test_info()->name()) + ".txt");
};

TEST(Scope, ADryRunShowsWhichTablesWouldMove) {
    FakeServer server(always(kDraft));
    const auto ran = run_at(server, {"migration", "create", "acme", "--tenant", "a", "--dry-run"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_EQ(ran.out,
              "acme would move 2 tables of 2 tenants:\n"
              "  shop.items\n"
              "  shop.orders\n"
              "1 table stays on the source:\n"
              "  shop.sessions  excluded\n"
              "Nothing was changed.\n");
    EXPECT_EQ(server.asked()[0].body, R"({"name":"acme","tenants":["a"],"dry_run":true})");
}

TEST(Scope, ACheckIsATableOrAPageAndHasAnExitStatus) {
    const FakeServer server(always(R"({"can_begin": false, "summary": "Fix the problems first", "checks": [
        {"check": "schemas", "verdict": "problem", "detail": "shop.<b> & \"c\" differ"}]})"));
    const auto table = run_at(server, {"check"});
    EXPECT_EQ(table.exit, Exit::refused);
    EXPECT_THAT(table.out, HasSubstr("schemas  problem  shop.<b> & \"c\" differ"));
    const auto page = run_at(server, {"check", "-o", "html"});
    EXPECT_EQ(page.exit, Exit::refused);
    EXPECT_THAT(page.out, HasSubstr("<h1>Fix the problems first</h1>"));
    EXPECT_THAT(page.out, HasSubstr("<td>shop.&lt;b&gt; &amp; &quot;c&quot; differ"));
    EXPECT_THAT(page.out, HasSubstr("Made by penumbra 0."));
    EXPECT_EQ(run_at(server, {"status", "-o", "html"}).exit, Exit::usage) << "only a check is something to send";
}

TEST(Scope, TenantsComeFromAFileToo) {
    FakeServer server(always(kDraft));
    const File file("b\r\n\n  c \n");
    run_at(server, {"migration", "create", "acme", "--tenant", "a", "--tenants-file", file.path()});
    EXPECT_EQ(server.asked().back().body, R"({"name":"acme","tenants":["a","b","c"]})");
}

TEST(Scope, AFileWithoutTenantsDoesNotMeanAll) {
    FakeServer server(always(kDraft));
    const File file("\n \n");
    const auto empty = run_at(server, {"migration", "create", "acme", "--tenants-file", file.path()});
    EXPECT_EQ(empty.exit, Exit::usage);
    EXPECT_THAT(empty.err, HasSubstr("names no tenant"));
    const auto missing = run_at(server, {"migration", "create", "acme", "--tenants-file", file.path() + ".missing"});
    EXPECT_EQ(missing.exit, Exit::usage);
    EXPECT_THAT(missing.err, HasSubstr("No such file"));
    EXPECT_THAT(server.asked(), IsEmpty());
}

TEST(Scope, AnEditSendsOnlyWhatIsToChange) {
    FakeServer server(always(kDraft));
    run_at(server, {"migration", "edit", "acme", "--add-tenant", "c", "--remove-tenant", "a", "--exclude-table",
                    "shop.sessions"});
    EXPECT_EQ(server.asked()[0].line, "POST /v1/migrations/acme/edit");
    EXPECT_EQ(server.asked()[0].body,
              R"({"tables":{"deny":["shop.sessions"]},"add_tenants":["c"],"remove_tenants":["a"]})");
    EXPECT_EQ(run_at(server, {"migration", "edit", "acme"}).exit, Exit::usage);
}

TEST(Check, AProblemEndsWithOneAndAdviceDoesNot) {
    const FakeServer bad(always(R"({"can_begin": false, "summary": "Fix the problems first", "checks": [
        {"check": "clocks", "verdict": "problem", "detail": "the clock of the target is 900 ms behind ours"}]})"));
    const auto ran = run_at(bad, {"check"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_EQ(ran.out,
              "CHECK   VERDICT  DETAIL\n"
              "clocks  problem  the clock of the target is 900 ms behind ours\n"
              "\n"
              "Fix the problems first, then check again.\n");
    FakeServer good(
        always(R"({"can_begin": true, "checks": [{"check": "disk", "verdict": "advice", "detail": "-"}]})"));
    EXPECT_EQ(run_at(good, {"check"}).exit, Exit::done);
    EXPECT_THAT(lines_of(good), ElementsAre("GET /v1/check"));
}

TEST(Scope, AMigrationIsDeletedByItsName) {
    FakeServer server(always(R"({"name": "acme", "phase": "source_only"})"));
    EXPECT_EQ(run_at(server, {"migration", "delete", "acme"}).out, "acme is deleted\n");
    EXPECT_THAT(lines_of(server), ElementsAre("DELETE /v1/migrations/acme"));
}

}  // namespace
}  // namespace penumbra::cli
