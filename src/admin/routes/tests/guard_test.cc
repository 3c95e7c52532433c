#include "admin/routes/guard.h"

#include <gtest/gtest.h>

#include "admin/routes/local_users.h"
#include "base/host_name.h"

namespace penumbra::admin {
namespace {

constexpr unsigned kAdmitted = 0;

unsigned refusal_of(const Guard& guard, const http::Request& request) {
    const auto admission = guard.admit(request);
    const auto* refusal = std::get_if<http::Response>(&admission);
    return refusal ? refusal->status : kAdmitted;
}

http::Request local_request(const char* method, const std::string& host, const std::string& origin = "") {
    return {.method = method, .host = host, .origin = origin, .peer = ok()};
}

TEST(Guard, WithoutTokensAPageOfAnotherOriginGetsNothing) {
    const Guard guard;
    for (const auto* method : {"GET", "POST"}) {
        for (const std::string host : {"evil.example", "evil.local:8080", "evil:8080", "a.internal", "127.0.0.1.test"})
            EXPECT_EQ(refusal_of(guard, local_request(method, host)), 400U) << host;
        for (const auto* origin : {"null", "http://localhost:3000", "http://localhost", "file://localhost:8080"})
            EXPECT_EQ(refusal_of(guard, local_request(method, "localhost:8080", origin)), 400U) << origin;
        for (const auto& host : {host_name(), std::string("LocalHost:8080"), std::string("[::1]:8080")})
            EXPECT_EQ(refusal_of(guard, local_request(method, host, "http://" + host)), kAdmitted) << host;
    }
}

TEST(Guard, WithTokensTheDashboardWorksUnderAPrivateName) {
    Guard guard;
    guard.access.add({"alice", Role::operator_}, "secret");
    const std::string host = "penumbra.shop.svc.cluster.local";
    http::Request request{.method = "POST", .host = host, .origin = "http://" + host};
    EXPECT_EQ(refusal_of(guard, request), 401U);
    EXPECT_FALSE(guard.is_from_other_user(request));
    request.authorization = "Bearer secret";
    EXPECT_EQ(refusal_of(guard, request), kAdmitted);
}

TEST(Guard, WithoutTokensTheUserMustBeKnown) {
    const Guard guard;
    EXPECT_EQ(refusal_of(guard, {.method = "GET"}), 403U);
    EXPECT_TRUE(guard.is_from_other_user({.method = "GET", .host = "localhost"}));
    EXPECT_FALSE(guard.is_from_other_user({.method = "GET", .host = "evil.local"}));

    auto relayed = local_request("GET", "localhost");
    relayed.relayed = true;
    EXPECT_EQ(refusal_of(guard, relayed), 403U) << "the user is that of the other proxy";
    relayed.vouched = true;
    EXPECT_EQ(refusal_of(guard, relayed), kAdmitted);
}

TEST(LocalUsers, AGroupHasOnlyItsMembers) {
    EXPECT_TRUE(is_in_group(0, "root"));
    EXPECT_FALSE(is_in_group(65534, "root"));
    EXPECT_FALSE(is_in_group(0, "no-such-group"));
}

}  // namespace
}  // namespace penumbra::admin
