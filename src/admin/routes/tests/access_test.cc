#include "admin/routes/access.h"

#include <gtest/gtest.h>

namespace penumbra::admin {
namespace {

std::string name_of(const std::optional<Identity>& identity) {
    return identity ? identity->name : "nobody";
}

TEST(Access, ACertificateStandsInForATokenThatIsNotSent) {
    Access access;
    EXPECT_TRUE(access.is_open());
    access.add_certificate({"alice", Role::operator_}, "alice@example");
    EXPECT_FALSE(access.is_open());
    access.add({"prometheus", Role::viewer}, "a long secret");
    EXPECT_EQ(name_of(access.identify("", "alice@example")), "alice");
    EXPECT_EQ(name_of(access.identify("Bearer a long secret", "alice@example")), "prometheus");
    EXPECT_EQ(name_of(access.identify("Bearer wrong", "alice@example")), "nobody");
    EXPECT_EQ(name_of(access.identify("", "bob@example")), "nobody");
    EXPECT_EQ(name_of(access.identify("", "")), "nobody");
}

}  // namespace
}  // namespace penumbra::admin
