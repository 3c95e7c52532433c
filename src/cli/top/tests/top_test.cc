#include "cli/top/top.h"

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/render/standing.h"
#include "cli/tests/documents.h"
#include "cli/tests/ran.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
namespace json = boost::json;

constexpr std::int64_t kNow = 1795363200;  // 2026-11-22T16:00:00Z

json::value migration(std::string_view name, std::string_view phase, std::string_view members = "") {
    return json::parse(fmt::format(
        R"({{"name": "{}", "phase": "{}", "next": "shadow_sync", "tenants": ["{}-1", "{}-2"], "tables": {{"allow": ["*.*"], "deny": []}},
            "health": {{"severity": "ok", "next_action": "switch"}},
            "copy": {{"state": "none"}}, "verify": {{"state": "none"}}, "owed": 0, "set_aside": 0, "job": null{}{}}})",
        name, phase, name, name, members.empty() ? "" : ", ", members));
}

/// `members` wins over what a migration has by itself.
json::value with(json::value migration, std::string_view members) {
    const auto more = json::parse(fmt::format("{{{}}}", members));
    for (const auto& [key, value] : more.as_object()) migration.as_object()[key] = value;
    return migration;
}

TopData data() {
    TopData data;
    data.status = json::parse(testing::kStatus);
    data.status.as_object()["clusters"] = json::parse(R"({
        "source": {"name": "a", "release_version": "4.1.9", "scylla_version": null, "nodes": 3, "nodes_up": 3, "latency": {"p50_ms": 0.6, "p99_ms": 2.2}, "down": []},
        "target": {"name": "b", "release_version": "3.0.8", "scylla_version": "6.2.0", "nodes": 3, "nodes_up": 2, "latency": {"p50_ms": 0.4, "p99_ms": 1.1},
                   "down": [{"node": "10.0.0.3:9042", "why": "connection refused"}]}})");
    data.status.as_object()["journal"] = json::parse(R"({"owed": 11204, "oldest_owed_seconds": 130, "set_aside": 0})");
    json::array migrations;
    migrations.push_back(migration("calm", "source_only"));
    migrations.push_back(with(migration("copying", "shadow_async"),
                              R"("copy": {"state": "running"}, "owed": 11204, "oldest_owed_seconds": 130,
        "health": {"severity": "busy", "summary": "copy, 1 min 1 s left", "rpo_seconds": 130,
                   "next_command": "penumbra job watch copying"},
        "job": {"kind": "copy", "migration": "copying", "state": "running", "progress": {"done": 43, "total": 100, "seconds_left": 61}})"));
    migrations.push_back(
        with(migration("hurt", "shadow_sync"),
             R"("copy": {"state": "done"}, "verify": {"state": "failed", "error": "no node of the target is up"},
        "health": {"severity": "trouble", "summary": "verify failed: no node of the target is up",
                   "next_command": "penumbra verify hurt"})"));
    migrations.push_back(
        with(migration("proven", "shadow_sync"),
             R"("copy": {"state": "done"}, "verify": {"state": "clean", "finished_at": "2026-11-22T13:00:00Z"})"));
    data.migrations = json::object{{"migrations", migrations}};
    data.jobs = json::parse(
        R"({"jobs": [{"id": 7, "migration": "copying", "kind": "copy", "state": "running", "progress": {"done": 43, "total": 100, "rows": 5}}]})");
    data.address = "127.0.0.1:8080";
    data.now = kNow;
    return data;
}

std::vector<std::string> shown(const TopData& data, const TopView& view = {}, std::size_t width = 80,
                               std::size_t height = 24) {
    std::vector<std::string> texts;
    for (const auto& line : render_top(data, view, width, height, Glyphs::of(false))) texts.push_back(line.text);
    return texts;
}

std::string joined(const std::vector<std::string>& lines) {
    std::string out;
    for (const auto& line : lines) out += line + "\n";
    return out;
}

std::vector<std::string> names(const TopView& view, const TopData& data) {
    std::vector<std::string> out;
    for (const auto* row : view.rows(data)) out.push_back(text(*row, "name"));
    return out;
}

void type(TopView& view, const TopData& data, std::string_view bytes) {
    Keyboard keyboard;
    for (const auto& press : keyboard.feed(bytes)) ASSERT_TRUE(view.press(press, data));
}

TEST(Top, EightyColumnsShowWhatIsAskedAtNight) {
    const auto lines = shown(data());
    ASSERT_EQ(lines.size(), 24u);
    EXPECT_THAT(lines[0], HasSubstr("127.0.0.1:8080"));
    EXPECT_EQ(lines[2], "source       3/3      0.6 ms      2.2 ms  Cassandra 4.1.9");
    EXPECT_THAT(lines[3], StartsWith("target       2/3      0.4 ms      1.1 ms  ScyllaDB 6.2.0; 10.0.0.3:9042: "));
    EXPECT_EQ(lines[4], "pending 11,204 writes, the oldest for 2 min 10 s");
    EXPECT_EQ(lines[5], "          source_only  shadow_async  shadow_sync  target_primary  target_only");
    EXPECT_EQ(lines[6], "tenants             2             2            4               -            -");
    EXPECT_EQ(lines[7], "copied            0 %          43 %        100 %               -            -");
    EXPECT_EQ(lines[9], "MIGRATION PHASE            COPY  VERIFY  PENDING     RPO  WHY");
    EXPECT_EQ(lines[10], "hurt      shadow_sync     100 %  failed        0       -  verify failed: no nod.");
    EXPECT_EQ(lines[11], "copying   shadow_async     43 %       -   11,204   2 min  copy, 1 min 1 s left");
    EXPECT_EQ(lines[12], "calm      source_only         -       -        0       -  next: switch");
    EXPECT_EQ(lines[13], "proven    shadow_sync     100 %     3 h        0       -  next: switch");
    EXPECT_THAT(lines[22], StartsWith("1/4 hurt: verify failed: no node of the target is up; next: penumbra verify"));
    EXPECT_THAT(lines[23], AllOf(HasSubstr("q quit"), HasSubstr("s sort: urgency"), HasSubstr("/ filter")));
}

TEST(Top, AMigrationWithoutADatabaseIsFirstAndRed) {
    auto some = data();
    const auto lost = with(migration("zeta", "target_primary"),
                           R"("health": {"severity": "down", "summary": "no database", "sync": "in_step", "at_risk": 2,
                                         "client_errors": 7})");
    some.migrations.at("migrations").as_array().push_back(lost);
    some.status.at("migrations").as_array().push_back(lost);
    const auto lines = render_top(some, {}, 120, 24, Glyphs::of(false));
    EXPECT_THAT(lines[1].text, StartsWith("NO DATABASE for 1 of "));
    EXPECT_THAT(lines[11].text, AllOf(StartsWith("zeta"), HasSubstr("in step          2       7  no database")));
    EXPECT_EQ(lines[11].tone, Tone::chosen_down);
}

TEST(Top, NoSizeOfTerminalBreaksIt) {
    auto some = data();
    auto& migrations = some.migrations.at("migrations").as_array();
    for (int i = 0; i < 30; ++i) migrations.push_back(migration(fmt::format("名前-größe-{:040}", i), "shadow_async"));
    TopView one, jobs;
    type(one, some, "\r");
    type(jobs, some, "\t");
    for (const auto* view : {&one, &jobs}) {
        for (std::size_t width = 0; width < 200; width += 23) {
            for (std::size_t height = 0; height < 60; ++height) {
                const auto lines = shown(some, *view, width, height);
                ASSERT_LE(lines.size(), height);
                for (const auto& line : lines) ASSERT_LE(display_width(line), width) << line;
            }
        }
    }
    for (std::size_t height = 0; height < 60; ++height) {
        const auto lines = shown(some, {}, 61, height);
        ASSERT_EQ(lines.size(), height);
        for (const auto& line : lines) ASSERT_LE(display_width(line), 61u) << line;
    }
}

TEST(Top, TheChosenMigrationStaysChosenAndInSight) {
    auto some = data();
    auto& migrations = some.migrations.at("migrations").as_array();
    for (int i = 0; i < 100; ++i) migrations.push_back(migration(fmt::format("m{:03}", i), "source_only"));
    TopView view;
    type(view, some, "s");  // by name
    type(view, some, std::string(50, 'j'));
    const auto chosen = text(*view.rows(some)[50], "name");
    const auto marked = [&] {
        std::string found;
        for (const auto& line : render_top(some, view, 80, 24, Glyphs::of(false))) {
            if (line.tone == Tone::chosen) found = line.text;
        }
        return found;
    };
    EXPECT_THAT(marked(), StartsWith(chosen));
    migrations.erase(migrations.begin() + 4, migrations.begin() + 20);
    EXPECT_THAT(marked(), StartsWith(chosen));
}

TEST(Top, SortsAndFilters) {
    const auto some = data();
    TopView view;
    EXPECT_THAT(names(view, some), ElementsAre("hurt", "copying", "calm", "proven"));
    type(view, some, "s");
    EXPECT_THAT(names(view, some), ElementsAre("calm", "copying", "hurt", "proven"));
    type(view, some, "ss");
    EXPECT_EQ(view.sort(), TopView::Sort::pending);
    EXPECT_EQ(names(view, some).front(), "copying");
    type(view, some, "/SHADOW_sync ur");
    EXPECT_TRUE(view.is_typing());
    EXPECT_THAT(names(view, some), ElementsAre("hurt"));
    type(view, some, "\x7f\x7f\x7f\r");
    EXPECT_THAT(names(view, some), ElementsAre("hurt", "proven"));
    type(view, some,
         "/\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f\x7f"
         "copying-2\r");  // a tenant
    EXPECT_THAT(names(view, some), ElementsAre("copying"));
    Keyboard keyboard;
    keyboard.feed("\x1b");
    for (const auto& press : keyboard.flush()) view.press(press, some);
    EXPECT_EQ(names(view, some).size(), 4u);
}

TEST(Top, LooksAtOneMigrationAndAtJobs) {
    const auto some = data();
    TopView view;
    type(view, some, "\x1b[B\r");
    EXPECT_THAT(joined(shown(some, view)),
                AllOf(HasSubstr("copying: copy, 1 min 1 s left"), HasSubstr("'copying-1', 'copying-2'"),
                      HasSubstr("penumbra job watch copying")));
    type(view, some, "\t");
    EXPECT_THAT(joined(shown(some, view)), HasSubstr("  7  copying    copy"));
    EXPECT_FALSE(view.press({Key::character, "q"}, some));
}

TEST(Top, TellsThatTheServerIsAwayAndThatItIsBack) {
    auto some = data();
    some.trouble = "Connection refused";
    some.silent_for = 12;
    const auto lines = render_top(some, {}, 80, 24, Glyphs::of(false));
    EXPECT_EQ(lines[0].text, "NO RESPONSE for 12 s, retrying: Connection refused");
    EXPECT_EQ(lines[0].tone, Tone::trouble);
    some.trouble.clear();
    some.silence_ended = 14;
    EXPECT_THAT(shown(some)[0], HasSubstr("reachable again after 14 s"));
}

TEST(Top, WhatUsersWroteCannotSteerTheTerminal) {
    auto some = data();
    auto& first = some.migrations.at("migrations").as_array()[0].as_object();
    first["name"] =
        "\x1b]0;owned\x07 \xc2\x9b"
        "2J \xe2\x80\xae";
    first["health"] = json::object{{"severity", "trouble"}, {"summary", "\x1b[2J\r\n"}};
    some.trouble.clear();
    TopView view;
    for (int i = 0; i < 2; ++i) {
        const auto all = joined(shown(some, view, 200));
        EXPECT_THAT(all, AllOf(HasSubstr("\\x1b"), Not(HasSubstr("\x1b")), Not(HasSubstr("\r")),
                               Not(HasSubstr("\xc2\x9b")), Not(HasSubstr("\xe2\x80\xae"))));
        type(view, some, "\r");
    }
}

TEST(Top, ASequenceMayComeInPieces) {
    Keyboard keyboard;
    EXPECT_TRUE(keyboard.feed("\x1b").empty());
    EXPECT_TRUE(keyboard.waits());
    EXPECT_TRUE(keyboard.feed("[").empty());
    const auto up = keyboard.feed("Aq\xc3");
    ASSERT_EQ(up.size(), 2u);
    EXPECT_EQ(up[0].key, Key::up);
    EXPECT_EQ(up[1].text, "q");
    EXPECT_EQ(keyboard.feed("\xa9").at(0).text, "é");
    EXPECT_TRUE(keyboard.feed("\x1b[200;3~").empty()) << "one that is not known is no key";
    EXPECT_TRUE(keyboard.flush().empty());
}

TEST(Top, WithoutATerminalItIsOnePicture) {
    const auto some = data();
    testing::FakeServer server([&](const testing::Asked& asked) {
        const auto& document = asked.line == "GET /v1/status" ? some.status
                               : asked.line == "GET /v1/jobs" ? some.jobs
                                                              : some.migrations;
        return testing::Answered{200, json::serialize(document)};
    });
    const auto ran = testing::run_at(server, {"top"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(ran.out,
                AllOf(HasSubstr("\nhurt "), HasSubstr("\nproven "), Not(HasSubstr("q quit")), Not(HasSubstr("\x1b"))));
    const auto document = json::parse(testing::run_at(server, {"top", "-o", "json"}).out);
    EXPECT_EQ(list(document, "migrations").size(), 4u);
    EXPECT_EQ(count(document, "status/epoch"), 7u);
    server.stop();
    EXPECT_EQ(testing::run_at(server, {"top"}).exit, Exit::unreachable);
}

TEST(Words, TheMiddleOfAnIdIsCut) {
    EXPECT_EQ(cut_middle("5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10", 18), "5f0c2a52..1d2b7a10");
    EXPECT_EQ(cut_middle("short", 18), "short");
    EXPECT_EQ(cut_middle("名前名前名前名前", 9), "名前..前");
    for (std::size_t width = 0; width < 20; ++width) {
        EXPECT_LE(display_width(cut_middle("名前a名前b名前c名前", width)), width);
        EXPECT_LE(display_width(cut_middle("e\xcc\x81"
                                           "abcdefghijklmnopqrstuvw",
                                           width)),
                  width);
    }
}

TEST(Words, AgesForANarrowColumn) {
    EXPECT_EQ(short_age(-3), "0 s");
    EXPECT_EQ(short_age(59.4), "59 s");
    EXPECT_EQ(short_age(3599), "59 min");
    EXPECT_EQ(short_age(90000), "25 h");
    EXPECT_EQ(short_age(864000), "10 d");
    EXPECT_EQ(seconds_of("2026-11-22T16:00:00Z"), kNow);
    EXPECT_EQ(seconds_of("2026-13-22T16:00:00Z"), std::nullopt);
    EXPECT_EQ(seconds_of("-"), std::nullopt);
}

TEST(Top, TheCauseOfAnOutageIsRedAndWhole) {
    auto lost = data();
    lost.status.at_pointer("/clusters/target/nodes_up") = 0;
    lost.status.at_pointer("/clusters/target/down/0/why") =
        "the node has refused the login of the user penumbra: the password is incorrect";
    const auto lines = render_top(lost, {}, 80, 24, Glyphs::of(false));
    EXPECT_THAT(lines[3].text + " " + lines[4].text, HasSubstr("user penumbra: the password is incorrect"));
    EXPECT_EQ(lines[3].tone, Tone::trouble);
}

TEST(Top, AnOutageAndItsCommandAreNeverCut) {
    auto lost = data();
    const std::string name = "5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10";
    const auto command = "penumbra failover " + name + " --to source";
    lost.status.as_object()["serving"] = json::object{{"summary", "No tenant is served"}};
    const auto health = fmt::format(
        R"("health": {{"severity": "down", "summary": "no database: the target is down", "next_command": "{}"}})",
        command);
    lost.migrations.at("migrations").as_array().push_back(with(migration(name, "target_primary"), health));
    for (const std::size_t width : {80U, 120U}) {
        EXPECT_THAT(joined(shown(lost, {}, width)),
                    AllOf(HasSubstr("  no database: the target is down\n"), HasSubstr(command + "\n"),
                          HasSubstr("\nNo tenant is served\n")));
    }
}

}  // namespace
}  // namespace penumbra::cli
