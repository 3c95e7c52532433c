#include "app/settings/admin_tokens.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "runtime/tests/support/certificates.h"

namespace penumbra::app {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;

/// Settings with a file of admin-tokens, and what comes of them.
class AdminTokens : public ::testing::Test {
  protected:
    Result<admin::Access> read(const std::string& text, std::vector<std::string> flags = {}) {
        flags.insert(flags.end(), {"--admin-tokens", files_.write("tokens.yaml", text).string()});
        return access(std::move(flags));
    }
    static Result<admin::Access> access(std::vector<std::string> flags) {
        flags.insert(flags.end(), {"--source", "127.0.0.1", "--target", "127.0.0.2", "--listen", "127.0.0.3:9042",
                                   "--state", "/var/lib/penumbra"});
        Settings settings;
        const auto loaded = settings.registry.load(flags);
        EXPECT_TRUE(loaded) << loaded.error().what;
        return admin_access(settings);
    }
    std::string complaint(const std::string& text, std::vector<std::string> flags = {}) {
        const auto refused = read(text, std::move(flags));
        return refused ? "none" : refused.error().what;
    }
    Directory files_;
};

TEST_F(AdminTokens, NamesTokensAndCertificates) {
    const auto read_file = read(
        "alice: {role: operator, token: a-long-enough-secret}\n"
        "prometheus: {role: viewer, common-name: prometheus.monitoring}\n",
        {"--admin-tls.client-auth", "optional"});
    ASSERT_TRUE(read_file) << read_file.error().what;
    const auto& access = read_file.value();
    EXPECT_EQ(access.identify("Bearer a-long-enough-secret", "")->name, "alice");
    const auto prometheus = access.identify("", "prometheus.monitoring");
    ASSERT_TRUE(prometheus);
    EXPECT_EQ(prometheus->name, "prometheus");
    EXPECT_EQ(prometheus->role, admin::Role::viewer);
}

TEST_F(AdminTokens, MistakesAreNamedWithTheirLine) {
    const std::vector<std::string> asked{"--admin-tls.client-auth", "required"};
    EXPECT_THAT(complaint("a: {role: viewer, common-name: x}\nb: {role: viewer, common-name: x}\n", asked),
                EndsWith("tokens.yaml:2: `b` has the same common-name as another user"));
    EXPECT_THAT(complaint("a: {role: viewer}\n"), EndsWith(":1: the token of `a` has fewer than 16 characters"));
    EXPECT_THAT(complaint("a: {role: viewer, token: short, common-name: x}\n", asked), HasSubstr("fewer than 16"));
    EXPECT_THAT(complaint("a: {role: viewer, certificate: x}\n"),
                EndsWith("unknown key `certificate`; expected role, token and common-name"));
    EXPECT_THAT(complaint("a: {role: viewer, common-name: x}\n"),
                HasSubstr("give --admin-tls.client-ca FILE and --admin-tls.client-auth optional"));
}

TEST_F(AdminTokens, WhatWouldBeMisreadIsRefused) {
    EXPECT_THAT(complaint("a: {role: viewer, role: operator, token: a-long-enough-secret}\n"),
                HasSubstr("tokens.yaml:1:19: the key 'role' appears twice"));
    EXPECT_THAT(complaint("a: &a {role: viewer, token: *a}\n"), HasSubstr("an anchor cannot contain its own alias"));
    EXPECT_THAT(complaint("a: {role: viewer, token: a-long-enough,secret}\n"), EndsWith("put them in quotes"));
}

TEST_F(AdminTokens, WithoutTheFileOnlyLoopbackIsAllowed) {
    EXPECT_TRUE(access({"--admin", "127.0.0.1:8080"}).value().is_open());
    const auto refused = access({"--admin", "0.0.0.0:8080"});
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().what, HasSubstr("restrict access with --admin-tokens FILE"));
}

}  // namespace
}  // namespace penumbra::app
