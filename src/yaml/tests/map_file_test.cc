#include "yaml/map_file.h"

#include <algorithm>

#include <fmt/format.h>
#include <gmock/gmock.h>

namespace penumbra::yaml {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string refusal(const std::string& text) {
    const auto map = parse_map(text, "f.yaml", {.nodes = 10'000});
    return map ? "" : map.error().what;
}

std::string repeated(std::string_view text, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) all += text;
    return all;
}

TEST(MapFile, HasOneMap) {
    EXPECT_EQ(text_at(parse_map("---\na: &x {b: 1}\nc: *x\n---\n", "f.yaml").value(), "c.b"), "1");
    EXPECT_TRUE(parse_map("# nothing\n", "f.yaml").value().is_map());
    EXPECT_EQ(refusal("- a\n"), "f.yaml:1:1: expected lines of `name: value`");
    EXPECT_THAT(refusal("a: 1\n---\nb: 2\n"), HasSubstr("f.yaml:3:1: this line begins a second document"));
}

TEST(MapFile, AliasesCountAsWhatTheyExpandTo) {
    EXPECT_THAT(refusal("a: &a\n  b: *a\n"), HasSubstr("f.yaml:2:6: an alias to something that is not complete"));
    EXPECT_THAT(refusal("a: &a " + std::string(10'000, 'x') + "\nb:\n" + repeated("- *a\n", 100)),
                HasSubstr("more than 10000 values"));
    const auto open = std::string(40, '['), close = std::string(40, ']');
    EXPECT_THAT(refusal(fmt::format("a: &a {0}{1}\nb: {0}*a{1}\n", open, close)),
                HasSubstr("nested more than 64 deep"));
}

TEST(MapFile, IsRefusedBeforeTheParserHoldsAllOfIt) {
    EXPECT_EQ(refusal("a: " + std::string(10'001, '[')), "f.yaml: more than 10000 brackets and commas");
    EXPECT_EQ(read_map_file("/dev/zero").error().what, "cannot read /dev/zero: it must be a regular file");
}

TEST(MapFile, AnErrorIsShortAndQuotesNoValue) {
    for (const auto* text : {"password: !secret\n", "password: \u201Csecret\u201D\n", "password: \"secret\n: ]"}) {
        EXPECT_THAT(refusal(text), HasSubstr("f.yaml:")) << text;
        EXPECT_THAT(refusal(text), Not(HasSubstr("secret")));
    }
    EXPECT_EQ(std::ranges::count(refusal(repeated("a: 1\n", 500)), '\n'), 20);
}

}  // namespace
}  // namespace penumbra::yaml
