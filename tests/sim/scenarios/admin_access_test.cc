// Who gets into the admin API, and what a running proxy does with a bad file.

#include <csignal>
#include <cstdlib>
#include <fstream>
#include <optional>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "http/client.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using testing::HasSubstr;

constexpr unsigned kRootUser = 0;
constexpr unsigned kOtherUser = 4242;

/// A GET of a program of this user on the host. The status is 0 if there is no response.
http::Response get_as(unsigned user, Host host, int port, const std::string& path) {
    http::Response response{.status = 0};
    const auto process = Process::spawn(host, "curl", [&] {
        Process::current().set_user(user);
        http::Client client({.addresses = {Endpoint::parse(fmt::format("127.0.0.1:{}", port)).value()}});
        response = client.send({"GET", path}, Deadline::in(Clock::system(), Seconds(10))).value_or(response);
        return 0;
    });
    EXPECT_TRUE(process.wait(Seconds(20)));
    return response;
}

void await_admin(Host host, int port) {
    Scenario::await("the admin API serves", Seconds(60),
                    [&] { return get_as(kRootUser, host, port, "/v1/status").status == 200; });
}

TEST(AdminAccess, AnotherLocalUserGetsOnlyProbesAndMetricsWithoutNames) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", routing::Phase::shadow_async);
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--admin=127.0.0.1:8080", "--admin-tokens="});
        await_admin(proxy.host, 8080);

        for (const auto* path : {"/v1/status", "/v1/events", "/v1/fleet", "/v1/migrations/acme"}) {
            const auto refused = get_as(kOtherUser, proxy.host, 8080, path);
            EXPECT_EQ(refused.status, 403U) << path;
            EXPECT_THAT(refused.body, HasSubstr("root and members of the group penumbra; you are the user 4242"));
        }
        EXPECT_EQ(get_as(kOtherUser, proxy.host, 8080, "/readyz").status, 200U);
        EXPECT_THAT(get_as(kRootUser, proxy.host, 8080, "/metrics").body, HasSubstr(R"({migration="acme")"));
        const auto metrics = get_as(kOtherUser, proxy.host, 8080, "/metrics").body;
        EXPECT_FALSE(metrics.contains("acme"));
        EXPECT_THAT(metrics, HasSubstr(R"({migration="id:1")"));
        EXPECT_THAT(get_as(kRootUser, proxy.host, 8080, "/v1/migrations/id:1").body, HasSubstr(R"("name":"acme")"));
        EXPECT_EQ(get_as(kRootUser, proxy.host, 8080, "/v1/at-risk?migration=id:1").status, 200U);
    });
}

TEST(AdminAccess, AFollowerOnTheLeadersHostDoesNotLendItsUser) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxies = deployment.proxies();
        for (const std::size_t at : {2U, 1U, 0U}) ASSERT_TRUE(deployment.stop(proxies[at]));
        const auto host = proxies[0].host;
        deployment.launch(proxies[0], {"--admin=127.0.0.1:8080", "--admin-tokens="});
        await_admin(host, 8080);

        Deployment::Proxy follower{host};
        const auto follow = [&](const Words& access) {
            Words flags{"--admin=127.0.0.1:8081", "--listen=10.0.0.1:9043", "--fleet-address=10.0.0.1:9043",
                        "--data=" + Deployment::directory_of(follower) + "-2"};
            flags.append_range(access);
            deployment.launch(follower, flags);
        };
        follow({"--admin-tokens="});
        await_admin(host, 8081);
        EXPECT_EQ(get_as(kOtherUser, host, 8081, "/v1/status").status, 403U);

        // While tokens are introduced, a follower with them passes unknown callers on to a leader without.
        ASSERT_TRUE(deployment.stop(follower));
        follow({});
        Scenario::await("the leader refuses", Seconds(60),
                        [&] { return get_as(kOtherUser, host, 8081, "/v1/status").status == 403; });
    });
}

TEST(AdminAccess, ATokenFileIsReadAsPeopleSaveItAndNamedInErrors) {
    Scenario::play({}, [](Scenario& scenario) {
        // NOLINTBEGIN(concurrency-mt-unsafe): the simulation has one real thread
        const std::string file = Host::current().directory() / "my token.txt";
        ::unsetenv("PENUMBRA_TOKEN");
        ::setenv("PENUMBRA_TOKEN_FILE", file.c_str(), 1);
        // NOLINTEND(concurrency-mt-unsafe)
        const auto status = [&] { return scenario.deployment().run({"status"}, Seconds(20)); };
        EXPECT_THAT(status().errors, HasSubstr("cannot read " + file));
        std::ofstream(file) << "a wrong token\n";
        EXPECT_THAT(status().errors, HasSubstr("does not know the token in PENUMBRA_TOKEN_FILE " + file));

        const std::string tokens = Host::current().directory() / "tokens.yaml";
        const auto& proxy = *scenario.deployment().proxies().front().process;
        const auto reload = [&](const char* text, const char* logged) {
            std::ofstream(tokens) << text;
            proxy.signal(SIGHUP);
            Scenario::await(logged, Seconds(10), [&] { return proxy.errors().contains(logged); });
        };
        reload("alice: {role: operator, token: at least 16 characters}\r\n", "admin-tokens read again");
        reload("alice: &a\n  role: *a\n", "the former tokens stay valid");
        std::ofstream(file) << "\xEF\xBB\xBF" << "at least 16 characters \r\n\r\n";
        EXPECT_EQ(status().errors, "");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
