// What surrounds the verbs: completion, the man page, the bundle for support.
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/commands/archive.h"
#include "cli/commands/bundle.h"
#include "cli/tests/documents.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;
namespace fs = std::filesystem;

/// The words alone.
std::vector<std::string> first_words(const Ran& ran) {
    std::vector<std::string> words;
    std::istringstream lines(ran.out);
    for (std::string line; std::getline(lines, line);) words.push_back(line.substr(0, line.find('\t')));
    return words;
}

std::vector<std::string> offered(std::vector<std::string> typed) {
    typed.insert(typed.begin(), {"completion", "words"});
    return first_words(run_with(quick(), typed));
}

TEST(Completion, OffersVerbsOptionsAndTheirValues) {
    EXPECT_THAT(offered({"s"}), ElementsAre("schema", "serve", "status", "switch"));
    EXPECT_THAT(offered({"job", ""}), ElementsAre("pace", "pause", "resume", "stop", "watch"));
    EXPECT_THAT(offered({"verify", "acme", "--r"}), ElementsAre("--rate", "--repair", "--report", "--restart"));
    EXPECT_THAT(offered({"switch", "acme", "--to", "shadow"}), ElementsAre("shadow_async", "shadow_sync"));
    EXPECT_THAT(offered({"status", "-o", ""}), ElementsAre("json", "table"));
    EXPECT_THAT(offered({"migration", "create", "x", "--tenants-file", ""}), ElementsAre(":files"));
    EXPECT_THAT(offered({"debug", "bundle", ""}), ElementsAre(":files"));
    EXPECT_THAT(offered({"status", ""}), IsEmpty());
    EXPECT_THAT(offered({"nonsense", ""}), IsEmpty());
    EXPECT_THAT(offered({}), ::testing::Contains("migration"));
}

TEST(Completion, AsksTheServerForNames) {
    const FakeServer server([](const Asked& asked) {
        return Answered{200, asked.line == "GET /v1/tenants"
                                 ? R"({"tenants": [{"tenant": "t-1"}]})"
                                 : R"({"migrations": [{"name": "acme"}, {"name": "apex"}, {"name": "shop"}]})"};
    });
    EXPECT_THAT(first_words(run_at(server, {"completion", "words", "copy", "a"})), ElementsAre("acme", "apex"));
    EXPECT_THAT(first_words(run_at(server, {"completion", "words", "copy", "--rate", "5", "s"})), ElementsAre("shop"));
    EXPECT_THAT(first_words(run_at(server, {"completion", "words", "tenant", "show", ""})), ElementsAre("t-1"));
    EXPECT_THAT(first_words(run_at(server, {"completion", "words", "copy", "acme", ""})), IsEmpty()) << "one is enough";
    EXPECT_THAT(first_words(run_at(server, {"completion", "words", "migration", "create", ""})), IsEmpty())
        << "a new one";
}

TEST(Completion, EachShellHasItsScript) {
    for (const auto* shell : {"bash", "zsh", "fish"})
        EXPECT_THAT(run_with(quick(), {"completion", shell}).out, HasSubstr("completion words")) << shell;
    const auto wrong = run_with(quick(), {"completion", "tcsh"});
    EXPECT_EQ(wrong.exit, Exit::usage);
    EXPECT_THAT(wrong.err, HasSubstr("bash"));
}

TEST(ManPage, HasEveryVerbWithItsOptions) {
    const auto page = run_with(quick(), {"man"}).out;
    EXPECT_THAT(page, StartsWith(".TH PENUMBRA 1"));
    EXPECT_THAT(page, AllOf(HasSubstr(".SS migration create NAME\n"),
                            HasSubstr("\\fB\\-\\-tenants\\-file\\fR \\fIFILE\\fR"), HasSubstr(".SS serve\n")));
    std::istringstream lines(page);
    for (std::string line; std::getline(lines, line);) {
        if (line.starts_with('.')) {
            EXPECT_TRUE(std::isupper(line[1]) || line == ".nf" || line == ".fi") << line;
        }
        EXPECT_FALSE(line.starts_with('\'')) << line;
    }
}

std::string output_of(const std::string& command) {
    std::string out;
    auto* pipe = ::popen(command.c_str(), "r");  // NOLINT(bugprone-command-processor): the shell is under test
    char part[4096];
    while (const auto got = std::fread(part, 1, sizeof(part), pipe)) out.append(part, got);
    EXPECT_EQ(::pclose(pipe), 0) << command;
    return out;
}

TEST(Archive, IsWhatTarUnpacks) {
    const auto path = fs::path(::testing::TempDir()) / fmt::format("archive-{}.tar.gz", ::getpid());
    Archive archive("bundle", 1795363200);
    archive.add("empty", "");
    archive.add("exact", std::string(512, 'x'));
    archive.add("text", "a\nb\n");
    ASSERT_TRUE(archive.write(path));
    EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_read | fs::perms::owner_write);
    EXPECT_EQ(output_of("tar tzf " + path.string()), "bundle/empty\nbundle/exact\nbundle/text\n");
    EXPECT_EQ(output_of("tar xzOf " + path.string() + " bundle/text"), "a\nb\n");
    EXPECT_EQ(archive.write(path).error().detail, EEXIST) << "nothing is overwritten";
    fs::remove(path);
}

TEST(Bundle, HasTheFleetAndNoLogWithoutALeader) {
    const auto folder = fs::path(::testing::TempDir()) / fmt::format("leaderless-{}", ::getpid());
    fs::create_directories(folder);
    const auto log = folder / "penumbra.log";
    std::ofstream(log) << "I control: migration created tenants=secret-corp\n";
    FakeServer server(
        in_turn({{503, R"({"fleet": {}})"}, {200, R"({"term": 4711})"}, {200, "penumbra_fleet_leader 0"}}));
    const auto file = (folder / "out.tar.gz").string();
    EXPECT_EQ(run_at(server, {"debug", "bundle", file, "--log", log.string()}).exit, Exit::refused);
    EXPECT_THAT(lines_of(server), ::testing::ElementsAre("GET /v1/migrations", "GET /v1/fleet", "GET /metrics"));
    EXPECT_THAT(
        output_of("tar xzOf " + file),
        AllOf(HasSubstr("\"term\":4711"), HasSubstr("status.json: no proxy leads"), Not(HasSubstr("secret-corp"))));
    fs::remove_all(folder);
}

TEST(Bundle, HasNoMigrationThatIsNamedAfterItsTenant) {
    const auto migrations = boost::json::parse(R"({"migrations": [{"name": "move-Globex", "tenants": ["globex"]},
        {"name": "q7", "tenants": ["q7"], "health": {"next_command": "penumbra copy q7"}}]})");
    const auto audit = boost::json::parse(
        R"({"audit": [{"command": "delete", "migration": "initech", "reason": "tenants initech"}]})");
    Redactor redactor({});
    redactor.learn_tenants(migrations);
    redactor.learn_former_tenants(audit);
    const auto all = boost::json::serialize(redactor.document(migrations)) +
                     boost::json::serialize(redactor.document(audit)) +
                     redactor.lines("owed{migration=\"q7\"} 1\nowed{migration=\"move-Globex\"} 1\n");
    EXPECT_THAT(all, AllOf(Not(HasSubstr("lobex")), Not(HasSubstr("q7")), Not(HasSubstr("initech"))));
}

TEST(Bundle, HasNoSecretWhereverOneStood) {
    const std::string secret = "Geheim4711";
    const auto folder = fs::path(::testing::TempDir()) / fmt::format("bundle-{}", ::getpid());
    fs::create_directories(folder);
    const auto log = folder / "penumbra.log";
    std::ofstream(log) << "W cluster: refused error=\"Unable to make int from '" << secret << "'\"\n"
                       << "I admin: Authorization: Bearer " << secret << "\n"
                       << "I control: migration created tenants=" << secret << "-corp\n";
    const FakeServer server([&](const Asked& asked) {
        const auto body = [&]() -> std::string {
            if (asked.line == "GET /v1/migrations")
                return fmt::format(R"({{"migrations": [{{"name": "acme", "tenants": ["{0}-corp", "{0} and sons"],
                    "copy": {{"error": "Invalid STRING constant ({0}) for id"}}}}]}})",
                                   secret);
            if (asked.line == "GET /v1/jobs")
                return fmt::format(
                    R"({{"jobs": [{{"error": "cannot read '{0}'", "result": {{"samples": [{{"key": "{0}"}}]}}}}]}})",
                    secret);
            if (asked.line == "GET /v1/audit")
                return fmt::format(
                    R"({{"audit": [{{"reason": "tenants {0}-corp, {0} and sons", "error": "password={0}"}}]}})",
                    secret);
            if (asked.line == "GET /v1/settings")
                return fmt::format(R"({{"settings": [{{"name": "reason", "value": "{0}"}}]}})", secret + "-token");
            if (asked.line == "GET /metrics") return "penumbra_epoch 7\n";
            return std::string(kStatus);
        }();
        return Answered{200, body};
    });
    auto around = quick();
    around.token.text = secret + "-token";
    const auto file = (folder / "out.tar.gz").string();
    const auto ran = run_at(server, {"debug", "bundle", file, "--log", log.string()}, around);
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    const auto all = output_of("tar xzOf " + file);
    EXPECT_THAT(all, Not(HasSubstr(secret)));
    EXPECT_THAT(all,
                AllOf(HasSubstr("penumbra_epoch 7"), HasSubstr("tenants tenant-1, tenant-2"), HasSubstr("\"acme\""),
                      HasSubstr("tenants=tenant-1"), HasSubstr("kernel"), HasSubstr("4.1.9")));
    EXPECT_EQ(run_at(server, {"debug", "bundle", file}, around).exit, Exit::refused) << "it is there already";
    fs::remove_all(folder);
}

}  // namespace
}  // namespace penumbra::cli
