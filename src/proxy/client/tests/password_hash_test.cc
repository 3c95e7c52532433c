#include "proxy/client/password_hash.h"

#include <gtest/gtest.h>

#include "proxy/shard/restricted_roles.h"

namespace penumbra::proxy {
namespace {

TEST(PasswordHash, ComparesWithTheHashesOfCassandraAndScylla) {
    // Cassandra uses bcrypt, and ScyllaDB SHA-crypt.
    const std::string bcrypt = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW";
    const std::string sha512 =
        "$6$saltstring$svn8UoSVapNtMuq1ukKS4tPQd8iKwSMHWjl/O817G3uBnIFNjnQJuesI68u4OTLiBFdcbYEdFCoEOfaS35inz1";
    EXPECT_EQ(has_password(*cluster::plain_login({"app", "U*U"}), bcrypt), true);
    EXPECT_EQ(has_password(*cluster::plain_login({"app", "Hello world!"}), sha512), true);
    for (const auto& hash : {bcrypt, sha512})
        EXPECT_EQ(has_password(*cluster::plain_login({"app", "U*"}), hash), false);
}

TEST(PasswordHash, KnowsNothingOfOtherHashes) {
    for (const auto* const hash : {"", "plain", "$2a$", "$2a$31$CCCCCCCCCCCCCCCCCCCCC.", "$6$rounds=999999999$salt$"})
        EXPECT_EQ(has_password(*cluster::plain_login({"app", "secret"}), hash), std::nullopt) << hash;
}

TEST(RestrictedRoles, SurviveARestart) {
    RestrictedRoles before;
    before.set(routing::Side::source, {.roles = {"ann", "odd \"name\"\n"}});
    before.set(routing::Side::target, {.denial = "no permission"});
    RestrictedRoles after;
    after.restore(before.encode());
    EXPECT_TRUE(after.refuses(routing::Side::source, "odd \"name\"\n", "user"));
    EXPECT_FALSE(after.refuses(routing::Side::source, "bob", "bob"));
    EXPECT_TRUE(after.refuses(routing::Side::target, "bob", "bob"));
    EXPECT_EQ(after.denial(routing::Side::target), "no permission");

    RestrictedRoles damaged;
    damaged.restore("0 \"\" 2 \"ann\"");
    EXPECT_FALSE(damaged.knows(routing::Side::source));
}

}  // namespace
}  // namespace penumbra::proxy
