// Stories of an orchestrator that adds and removes proxies, and replaces their files without a signal.

#include <fstream>
#include <thread>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

bool has_logged(const Deployment::Proxy& proxy, std::string_view text) {
    return proxy.process->errors().find(text) != std::string::npos;
}

void await_log(const Deployment::Proxy& proxy, const std::string& text) {
    Scenario::await(text, Seconds(20), [&] { return has_logged(proxy, text); });
}

/// Takes the state into the directory of the first proxy.
Process move_out_of_etcd(Deployment& deployment) {
    const auto& first = deployment.proxies().front();
    auto moving = spawn_penumbra(
        first.host, "move",
        {"state", "move", "--if-any", "--from", deployment.etcd_place(), "--to", Deployment::directory_of(first)});
    EXPECT_TRUE(moving.wait(Seconds(30)));
    return moving;
}

void serve_alone(Deployment& deployment, const std::string& directory) {
    auto& first = deployment.proxies().front();
    deployment.launch(first, {"--fleet-address=", "--proxies=", "--data=", "--state", directory});
    await_log(first, "serving listen");
}

/// The first proxy stops last, and so gets every journal.
void stop_from_the_end(Scenario& scenario) {
    auto& proxies = scenario.deployment().proxies();
    for (auto proxy = proxies.rbegin(); proxy != proxies.rend(); ++proxy) {
        ASSERT_TRUE(scenario.deployment().stop(*proxy));
        std::this_thread::sleep_for(Seconds(10));
    }
}

/// What the check before an upgrade refuses. Without `changes`, the settings are those of a single proxy.
std::string refusal(Scenario& scenario, const Words& changes) {
    auto& world = scenario.world();
    Words words{"config",
                "check",
                "--listen=10.0.0.1",
                "--state=" + Deployment::directory_of(world.deployment.proxies()[0]),
                "--tenant-column=" + std::string(kTenantColumn),
                "--replaces",
                "10.0.0.1,10.0.0.2,10.0.0.3"};
    for (const auto side : routing::kSides) {
        words.push_back(fmt::format("--{}={}", to_string(side), world.site(side).contact_points()));
        if (!world.features.has(Feature::logins)) continue;
        words.push_back(fmt::format("--{}-user={}", to_string(side), kOwnUser));
        words.push_back(fmt::format("--{}-password={}", to_string(side), kFirstPassword));
    }
    words.insert(words.end(), changes.begin(), changes.end());
    const auto check = spawn_penumbra(Host::current(), "check", words);
    const auto ended = check.wait(Seconds(90));
    EXPECT_EQ(ended.value().code, check.errors().empty() ? 0 : 1) << check.errors();
    return check.errors();
}

Words as_fleet(Scenario& scenario, const std::string& proxies = "10.0.0.1,10.0.0.2,10.0.0.3") {
    return {"--state=" + scenario.deployment().etcd_place(), "--data=/data", "--fleet-address=10.0.0.1",
            "--proxies=" + proxies};
}

TEST(Orchestrator, NewProxiesPassClientsToASingleProcessUntilItFoundsTheFleet) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxies = deployment.proxies();
        const auto directory = Deployment::directory_of(proxies[0]);
        scenario.begin("acme", Phase::target_primary);
        scenario.write("acme");
        stop_from_the_end(scenario);
        EXPECT_THAT(move_out_of_etcd(deployment).output(), HasSubstr("rows moved"));
        EXPECT_THAT(move_out_of_etcd(deployment).output(), HasSubstr("nothing to move"));
        serve_alone(deployment, directory);

        proxies[2].host.lose_disk();
        for (auto* added : {&proxies[1], &proxies[2]}) {
            deployment.launch(*added);
            await_log(*added, "passes clients to it");
            scenario.use(*added);
            EXPECT_TRUE(deployment.get_text("/readyz"));
            scenario.write("acme");
        }
        std::this_thread::sleep_for(Seconds(40));  // longer than start-timeout
        ASSERT_TRUE(deployment.stop(proxies[0]));
        EXPECT_TRUE(deployment.run({"state", "move", "--from", directory, "--to", deployment.etcd_place()}, Seconds(30))
                        .succeeded());
        deployment.launch(proxies[0]);
        for (const auto& proxy : proxies) await_log(proxy, "serving listen");
        scenario.leader();
        EXPECT_THAT(boost::json::serialize(scenario.get("/v1/fleet")), HasSubstr(R"("host":"proxy3")"));
        scenario.write("acme");
        scenario.expect_nothing_lost("acme");
    });
}

TEST(Orchestrator, TheStateStaysInEtcdWhileAProxyRuns) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxies = deployment.proxies();
        ASSERT_EQ(&scenario.leader(), proxies.data());
        // The others serve on, and have not taken over yet.
        deployment.kill(proxies[0]);
        EXPECT_THAT(move_out_of_etcd(deployment).errors(), HasSubstr("still runs"));
    });
}

TEST(Orchestrator, ANewProxyJoinsNoFleetThatTheFirstOneHasLeftBehind) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& added = deployment.proxies()[1];
        stop_from_the_end(scenario);
        for (auto& proxy : deployment.proxies()) proxy.host.lose_disk();
        serve_alone(deployment, Deployment::directory_of(deployment.proxies().front()));
        EXPECT_THAT(refusal(scenario, as_fleet(scenario)), HasSubstr("the running proxy has another one"));
        deployment.launch(added);
        await_log(added, "has the state of a stopped fleet");
    });
}

TEST(Orchestrator, TheCheckRefusesWhatWouldEndTheService) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        const auto target = scenario.world().site(Side::target).contact_points();
        EXPECT_EQ(refusal(scenario, {}), "");
        EXPECT_EQ(refusal(scenario, as_fleet(scenario)), "");
        EXPECT_EQ(refusal(scenario, {"--tenant-column=other"}), "");
        EXPECT_THAT(refusal(scenario, {"--source=10.0.3.1:9042"}), HasSubstr("--source: "));
        EXPECT_THAT(refusal(scenario, {"--source=" + target}), HasSubstr("is not the cluster"));
        EXPECT_THAT(refusal(scenario, {"--target-password=wrong"}), HasSubstr("--target: "));
        EXPECT_THAT(refusal(scenario, {"--advertise=nowhere.example"}), HasSubstr("--advertise: "));
        EXPECT_THAT(refusal(scenario, {"--state=etcd://10.0.3.1:1/shop", "--data=/data"}), HasSubstr("--state: "));
        EXPECT_THAT(refusal(scenario, {"--phase=target_only"}), HasSubstr("--phase changes"));
        scenario.begin("acme", Phase::shadow_async);
        EXPECT_THAT(refusal(scenario, {"--tenant-column=other"}), HasSubstr("--tenant-column changes"));
        EXPECT_THAT(refusal(scenario, {"--map-keyspace=shop=other"}), HasSubstr("--map-keyspace changes"));
        EXPECT_EQ(refusal(scenario, {"--shards=2"}), "");

        auto& deployment = scenario.deployment();
        auto& proxy = deployment.proxies().front();
        const std::string tokens = Host::current().directory() / "other-tokens.yaml";
        std::ofstream(tokens) << "alice: {role: operator, token: the-token-of-alice}\n";
        ASSERT_TRUE(deployment.stop(proxy));
        deployment.launch(proxy, {"--admin-tokens", tokens});
        await_log(proxy, "serving listen");
        EXPECT_THAT(refusal(scenario, {}), testing::ContainsRegex("cannot be asked: .*token"));

        ASSERT_TRUE(deployment.stop(proxy));
        EXPECT_THAT(refusal(scenario, {"--state=etcd://10.0.3.1:1/shop", "--data=/data"}), HasSubstr("--state: "));
        EXPECT_EQ(refusal(scenario, {"--target-password=wrong"}), "") << "no service is left to end";
    });
}

TEST(Orchestrator, AClusterThatIsDownBlocksOnlyAChangeOfItsSettings) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.world().site(Side::target).kill_all();
        Scenario::await("the target is down", Seconds(20),
                        [&] { return scenario.get("/v1/status").at_pointer("/clusters/target/state") == "down"; });
        EXPECT_EQ(refusal(scenario, {"--shards=2"}), "");
        EXPECT_THAT(refusal(scenario, {"--target=10.0.3.1:9042"}), HasSubstr("--target: "));
    });
}

TEST(Orchestrator, TheCheckLetsAFleetShrinkOnlyToAProxyThatCanTakeOver) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxies = deployment.proxies();
        scenario.begin("acme", Phase::shadow_async);
        EXPECT_EQ(refusal(scenario, {}), "");
        const auto elsewhere = deployment.etcd().url("other");
        auto other_etcd = as_fleet(scenario);
        other_etcd.push_back("--state=" + elsewhere);
        EXPECT_THAT(refusal(scenario, other_etcd), HasSubstr("lacks the state"));
        const std::string backup = Host::current().directory() / "state.backup";
        succeed(scenario.world(), {"state", "backup", "--state", deployment.etcd_place(), "--to", backup});
        succeed(scenario.world(), {"state", "restore", "--state", elsewhere, "--from", backup});
        EXPECT_THAT(refusal(scenario, other_etcd), HasSubstr("lacks the state")) << "it has an earlier one";

        ASSERT_TRUE(deployment.stop(proxies[0]));
        EXPECT_THAT(refusal(scenario, {}), HasSubstr("its first proxy is down"));
        EXPECT_THAT(refusal(scenario, as_fleet(scenario, "10.0.0.1,10.0.0.2")), HasSubstr("its first proxy is down"));
        EXPECT_EQ(refusal(scenario, as_fleet(scenario)), "");
        deployment.start_all();
        std::this_thread::sleep_for(kFleetStart);
        EXPECT_EQ(refusal(scenario, {}), "");

        auto& leader = scenario.leader();
        ASSERT_NE(&leader, proxies.data());
        scenario.set_links(Side::target, network::cut);
        scenario.write("acme");
        deployment.kill(leader);
        scenario.leader();
        EXPECT_THAT(refusal(scenario, {}), HasSubstr("a journal is missing"));
        deployment.etcd().process().kill();
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(refusal(scenario, {}), HasSubstr("etcd is not usable"));
    });
}

TEST(Orchestrator, TheLiveConfigAppliesWithoutASignalAndAWrongOneStopsNoStart) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxy = deployment.proxies().front();
        const std::string file = Host::current().directory() / "live.yaml";
        const auto holds = [&](const char* value) {
            return deployment.get_text("/v1/settings").value_or("").find(value) != std::string::npos;
        };
        std::ofstream(file) << "copy.rows-per-second: 1234\n";
        ASSERT_TRUE(deployment.stop(proxy));
        EXPECT_TRUE(has_logged(proxy, "SIGTERM"));
        deployment.launch(proxy, {"--live-config", file});
        await_log(proxy, "serving listen");
        EXPECT_FALSE(has_logged(proxy, "crashed"));
        EXPECT_TRUE(holds("\"1234\""));
        std::ofstream(file) << "copy.rows-per-second: 4321\n";
        Scenario::await("the new value holds", Seconds(3), [&] { return holds("\"4321\""); });

        std::ofstream(file) << "of-a-newer-release: 1\n";
        await_log(proxy, "unknown setting");
        EXPECT_TRUE(holds("\"4321\""));
        deployment.kill(proxy);
        deployment.launch(proxy, {"--live-config", file});
        await_log(proxy, "serving listen");
        EXPECT_TRUE(has_logged(proxy, "crashed or was killed"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
