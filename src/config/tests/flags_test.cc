#include "config/flags.h"

#include <gtest/gtest.h>

#include "config/setting.h"

namespace penumbra::config {
namespace {

std::string parsed(const std::vector<std::string>& args) {
    const struct {
        Registry registry;
        Setting<std::string> text{registry, "a.text", "", ""};
        Setting<bool> force{registry, "force", "", false};
    } settings;
    const auto flags = parse_flags(settings.registry, args);
    if (!flags) return flags.error().what;
    std::string all;
    for (const auto& flag : flags.value()) all += flag.name + "<" + flag.value + ">";
    return all;
}

TEST(Flags, ValuesStayAsTyped) {
    for (const std::string value : {"", "-x", "-1", "[::1]", "[a,b]", "{}", "++", "%%", "a=b", "a=", "\"a b\"", "/x"}) {
        EXPECT_EQ(parsed({"--a.text", value, "--force", "off"}), "a.text<" + value + ">force<off>");
        EXPECT_EQ(parsed({"--a.text=" + value, "--force=off"}), "a.text<" + value + ">force<off>");
    }
    EXPECT_EQ(parsed({"--a.text=--force"}), "a.text<--force>");
}

TEST(Flags, RepeatedFlagsKeepTheirOrder) {
    EXPECT_EQ(parsed({"--a.text=", "--force", "--a.text", "b", "--force"}), "a.text<>force<on>a.text<b>force<on>");
}

TEST(Flags, AMistakeNamesItsWord) {
    EXPECT_EQ(parsed({"--config"}), "--config requires a value: --config FILE");
    EXPECT_EQ(parsed({"--config", "--a.text", "b"}), "--config requires a value: --config FILE");
    EXPECT_EQ(parsed({"--forse=secret"}), "unknown flag --forse; did you mean --force?");
    for (const std::string word : {"b", "-f", "--", "++"})
        EXPECT_TRUE(parsed({"--a.text", "a", word, "--force"}).starts_with("'" + word + "' is not a flag")) << word;
}

}  // namespace
}  // namespace penumbra::config
