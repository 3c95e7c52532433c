#include "sync/evidence/ttl_rules.h"

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

TEST(CollectionTtlRules, TheFirstMatchDecides) {
    TtlRules rules;
    rules.set(parse_ttl_rules({"shop.carts=24h", "shop.locks=1500ms", "shop.users=none", "shop.*=row"}).value());
    EXPECT_EQ(rules.find("shop", "carts").value().kind, TtlRule::Kind::fixed);
    EXPECT_EQ(rules.find("shop", "carts").value().seconds, 86'400);
    EXPECT_EQ(rules.find("shop", "locks").value().seconds, 2) << "nothing ends early";
    EXPECT_EQ(rules.find("shop", "users").value().kind, TtlRule::Kind::none);
    EXPECT_EQ(rules.find("shop", "orders").value().kind, TtlRule::Kind::row);
    EXPECT_FALSE(rules.find("other", "carts"));
}

TEST(CollectionTtlRules, ATtlThatNoServerTakesIsRefused) {
    for (const auto* text : {"shop.carts", "shop.carts=", "shop.carts=soon", "shop.carts=0s", "shop.carts=175201h"}) {
        const auto parsed = parse_ttl_rules({text});
        ASSERT_FALSE(parsed) << text;
        EXPECT_TRUE(parsed.error().what.starts_with(std::string("'") + text + "' is not a rule"));
    }
    EXPECT_TRUE(parse_ttl_rules({"shop.carts=1s", "shop.carts=175200h"}));
}

}  // namespace
}  // namespace penumbra::sync
