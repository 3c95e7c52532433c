#include "config/settings_file.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/typed_text.h"
#include "config/setting.h"

namespace penumbra::config {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;

std::string read(std::string_view bytes) {
    const auto text = decode_typed_text(bytes, "p.yaml");
    if (!text) return text.error().what;
    const auto entries = read_entries(text.value(), "p.yaml");
    if (!entries) return entries.error().what;
    std::string all;
    for (const auto& entry : entries.value()) all += entry.name + "=" + entry.text + ";";
    return all;
}

std::string utf16(std::string_view ascii, bool little, bool marked) {
    std::string out = !marked ? "" : little ? "\xFF\xFE" : "\xFE\xFF";
    for (const char one : ascii) out += little ? std::string{one, '\0'} : std::string{'\0', one};
    return out;
}

const std::string kFile = "# ours\nsource: [a:1, b]\njournal:\n  quota: 1GiB\nuser: \"M\xC3\xBCller\"\n";
const std::string kRead = "source=a:1,b;journal.quota=1GiB;user=M\xC3\xBCller;";

std::string with(std::string_view line_end) {
    std::string out;
    for (const char one : kFile) out += one == '\n' ? std::string(line_end) : std::string(1, one);
    return out;
}

TEST(SettingsFile, IsReadAsPeopleSaveIt) {
    EXPECT_EQ(read(kFile), kRead);
    EXPECT_EQ(read("\xEF\xBB\xBF" + kFile), kRead);
    EXPECT_EQ(read(with("\r\n")), kRead);
    EXPECT_EQ(read(with("\r")), kRead);
    for (const bool little : {true, false}) {
        for (const bool marked : {true, false}) EXPECT_EQ(read(utf16("a: 1\r\nb: 'x'\n", little, marked)), "a=1;b=x;");
    }
    EXPECT_EQ(read("a:\t1\t\n"), "a=1;");
    EXPECT_EQ(read(""), "");
    EXPECT_EQ(read("j:\n  a: 1\nj:\n  b: 2\n"), "j.a=1;j.b=2;") << "a section may be continued";
    EXPECT_EQ(read("# only comments\n"), "");
    EXPECT_EQ(read("password: \"it\xE2\x80\x99s\"\n"), "password=it\xE2\x80\x99s;") << "within quotes all is meant";
}

TEST(SettingsFile, WhatWouldBeMisreadIsRefusedWithItsCause) {
    EXPECT_THAT(read("a: 1\nuser: M\xFCller\n"), HasSubstr("p.yaml:2:8: byte 0xfc is not UTF-8"));
    EXPECT_THAT(read("journal:\n\tquota: 1GiB\n"), HasSubstr("p.yaml:2:1: a tab indents this line"));
    EXPECT_THAT(read("user: \xE2\x80\x9C"
                     "a\xE2\x80\x9D\n"),
                HasSubstr("p.yaml:1:7: "));
    EXPECT_THAT(read("user: \xE2\x80\x9C"
                     "a\xE2\x80\x9D\n"),
                HasSubstr("typographic quote"));
    EXPECT_THAT(read("a: 1\xC2\xA0\n"), HasSubstr("no-break space"));
    EXPECT_THAT(read("\xC2\xA0 a: 1\n"), HasSubstr("no-break space"));
    EXPECT_THAT(read("source:1.2.3.4\nb: 1\n"), HasSubstr("p.yaml:1:8: a space is missing after the colon"));
    EXPECT_THAT(read("a: 1\n---\nb: 2\n"), HasSubstr("p.yaml:3:1: this line begins a second document"));
    EXPECT_THAT(read("# settings\na:\xC2\xA0x\n# more\nb: 2\n"),
                ::testing::AllOf(HasSubstr("p.yaml:2:"), HasSubstr("no-break space")));
    EXPECT_THAT(read("a = 1\n"), HasSubstr("p.yaml:1:1: expected lines of `name: value`"));
    EXPECT_THAT(read("\xFF\xFE\x00\xD8"s), HasSubstr("starts with a UTF-16 byte order mark"));
}

TEST(SettingsFile, EveryMistakeIsNamedAtOnce) {
    EXPECT_EQ(read("a:\nb: c\nd: [{e: 1}]\n"),
              "p.yaml:1:1: 'a' has no value; remove the line to use the default\n"
              "p.yaml:3:5: 'd' takes a list of plain values");
}

struct Secrets {
    Registry registry;
    Setting<std::string> password{registry, "source-password", "It.", "", {.secret = true}};
    Setting<std::string> level{registry, "level", "How much.", "info", {.live = true}};
    Setting<unsigned> shards{registry, "shards", "Threads.", 0};
};

std::string secret_file(std::string_view text) {
    auto path = testing::TempDir() + "penumbra_secret";
    std::ofstream(path, std::ios::binary) << text;
    return path;
}

TEST(Secrets, ComeFromAFileOrTheEnvironment) {
    Secrets by_flag;
    ASSERT_TRUE(by_flag.registry.load({"--source-password-file", secret_file("from a file\r\n")}));
    EXPECT_EQ(by_flag.password(), "from a file");
    Secrets by_yaml;
    ASSERT_TRUE(by_yaml.registry.read_yaml("source-password-file: " + secret_file("in yaml"), "p.yaml"));
    EXPECT_EQ(by_yaml.password(), "in yaml");
    ::setenv("PENUMBRA_SOURCE_PASSWORD", "from outside", 1);  // NOLINT(concurrency-mt-unsafe): one thread
    Secrets by_environment, over_environment;
    ASSERT_TRUE(by_environment.registry.load({}));
    ASSERT_TRUE(over_environment.registry.load({"--source-password", "flag"}));
    ::unsetenv("PENUMBRA_SOURCE_PASSWORD");  // NOLINT(concurrency-mt-unsafe)
    EXPECT_EQ(by_environment.password(), "from outside");
    EXPECT_EQ(by_environment.password.origin(), "PENUMBRA_SOURCE_PASSWORD");
    EXPECT_EQ(over_environment.password(), "flag");
}

TEST(Secrets, AreReadAsPeopleSaveThem) {
    const auto from_powershell = utf16("a b \r\n\r\n", true, true);
    for (const auto& bytes : {"a b "s, "\xEF\xBB\xBF"s + "a b \r\n", "\na b \n\n \n"s, from_powershell}) {
        Secrets secrets;
        ASSERT_TRUE(secrets.registry.load({"--source-password-file", secret_file(bytes)})) << bytes;
        EXPECT_EQ(secrets.password(), "a b ");
    }
}

TEST(Secrets, AFileThatIsNoneIsRefused) {
    const auto why = [](const std::vector<std::string>& flags) {
        Secrets secrets;
        const auto loaded = secrets.registry.load(flags);
        return loaded ? "" : loaded.error().what;
    };
    EXPECT_THAT(why({"--source-password-file", "/nonexistent"}), HasSubstr("cannot read /nonexistent"));
    EXPECT_THAT(why({"--source-password-file", secret_file("")}), HasSubstr("is empty"));
    EXPECT_THAT(why({"--source-password-file", secret_file("a\nb\n")}), HasSubstr("more than one line"));
    EXPECT_THAT(why({"--level-file", "x"}), HasSubstr("unknown flag --level-file")) << "it is no secret";
}

TEST(Registry, TakesOverWhatIsLive) {
    Secrets running, changed;
    ASSERT_TRUE(running.registry.load({"--level", "info", "--shards", "1"}));
    ASSERT_TRUE(changed.registry.load({"--level", "debug", "--shards", "2"}));
    const auto changes = running.registry.adopt(changed.registry);
    EXPECT_THAT(changes.adopted, testing::ElementsAre("level"));
    EXPECT_THAT(changes.need_restart, testing::ElementsAre("shards"));
    EXPECT_EQ(running.level(), "debug");
    EXPECT_EQ(running.shards(), 1u);
}

}  // namespace
}  // namespace penumbra::config
