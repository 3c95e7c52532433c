#include "base/enum_names.h"

#include <gtest/gtest.h>

namespace penumbra {
namespace {

enum class Fruit { apple = 3, blood_orange = 0x1000, default_ = -1 };
ENUM_NAMES(Fruit, apple, blood_orange, default_);

struct Crate {
    enum class Fill { empty, full };
};
ENUM_NAMES(Crate::Fill, empty, full);

TEST(EnumNames, NamesEachEnumeratorWhateverItsValue) {
    EXPECT_EQ(enum_name(Fruit::apple), "apple");
    EXPECT_EQ(enum_name(Fruit::blood_orange), "blood_orange");
    EXPECT_EQ(enum_name(Crate::Fill::full), "full");
}

TEST(EnumNames, OmitsTheUnderscoreAfterAKeyword) {
    EXPECT_EQ(enum_name(Fruit::default_), "default");
    EXPECT_EQ(parse_enum<Fruit>("default"), Fruit::default_);
    EXPECT_EQ(parse_enum<Fruit>("default_"), std::nullopt);
}

TEST(EnumNames, GivesTheFallbackForOtherValues) {
    EXPECT_EQ(enum_name(static_cast<Fruit>(4)), "unknown");
    EXPECT_EQ(enum_name(static_cast<Fruit>(4), "fruit"), "fruit");
}

TEST(EnumNames, ParsesExactNamesOnly) {
    EXPECT_EQ(parse_enum<Fruit>("blood_orange"), Fruit::blood_orange);
    EXPECT_EQ(parse_enum<Crate::Fill>("empty"), Crate::Fill::empty);
    for (const auto* text : {"", "Apple", "app", "apple ", "full"})
        EXPECT_EQ(parse_enum<Fruit>(text), std::nullopt) << text;
}

}  // namespace
}  // namespace penumbra
