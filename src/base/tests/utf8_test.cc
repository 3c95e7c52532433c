#include "base/utf8.h"

#include <gtest/gtest.h>

namespace penumbra {
namespace {

TEST(WholeCharacters, ACutEndsBeforeTheCharacterThatItWouldSplit) {
    EXPECT_EQ(whole_characters("a€b", 1), "a");
    EXPECT_EQ(whole_characters("a€b", 3), "a");
    EXPECT_EQ(whole_characters("a€b", 4), "a€");
    EXPECT_EQ(whole_characters("€", 2), "");
    EXPECT_EQ(whole_characters("a€b", 9), "a€b");
}

}  // namespace
}  // namespace penumbra
