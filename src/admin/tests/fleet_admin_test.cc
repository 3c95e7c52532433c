#include <atomic>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/dispatcher.h"
#include "admin/tests/support/contract.h"
#include "admin/tests/support/options.h"
#include "http/problem.h"
#include "http/tests/support/raw_client.h"

namespace penumbra::admin {
namespace {

using control::FleetStatus;
using http::testing::loopback;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

/// Another proxy's admin listener. Without a response it acts as a frozen process.
struct OtherProxy {
    explicit OtherProxy(const std::optional<http::Response>& response) {
        http::ServerOptions options;
        options.listen = loopback();
        const auto handler = [this, response](const http::Request&, const http::Server::Reply& reply) {
            ++requests;
            if (response) reply(*response);
        };
        server = http::Server::start(options, handler).value();
        address = to_string(server->local());
    }
    ~OtherProxy() { kill(); }
    OtherProxy(const OtherProxy&) = delete;
    void kill() {
        if (server) std::exchange(server, nullptr)->stop(Nanos(0));
    }

    std::atomic<int> requests = 0;
    std::unique_ptr<http::Server> server;
    std::string address;
};

/// The test's thread is the control shard. It runs only inside until() and finish().
class FleetAdminTest : public ::testing::Test {
  protected:
    using Pending = std::shared_ptr<std::optional<http::Response>>;

    void start(Nanos leader_wait = Seconds(60), Access access = {}) {
        finish(start_world());
        auto options = testing::options_for(world_);
        options.guard.access = std::move(access);
        const auto leader = [this] {
            ++lookups_;
            return leader_;
        };
        options.fleet = {leader, [this] { return is_ready_; }, [this] { return fleet_; }, leader_wait};
        server_.emplace(control_, std::move(options));
        at_ = server_->listen(loopback()).value();
    }
    Task<void> start_world() {
        const auto started = co_await world_.start();
        EXPECT_TRUE(started);
        api_ = std::make_unique<Api>(*world_.coordinator, ApiOptions());
    }
    void TearDown() override {
        finish(server_->stop());
        finish(world_.stop());
    }

    void finish(Task<void> task) { control::testing::run_here(control_, std::move(task)); }
    static Task<void> poll(std::function<bool()> condition) {
        while (!condition()) co_await sleep(Millis(1));  // other threads make some conditions true
    }
    void until(std::function<bool()> condition) { finish(poll(std::move(condition))); }
    void on_control(const std::function<void()>& action) {
        until([&] {
            action();
            return true;
        });
    }
    void elect(const std::string& leader) {
        leader_ = leader;
        on_control([this] { server_->leader_changed(); });
    }
    void attach() {
        on_control([this] { server_->attach(*api_); });
    }

    Pending send(const std::string& method, const std::string& target, http::Headers headers = {}) {
        auto pending = std::make_shared<std::optional<http::Response>>();
        client_.send({{at_}}, {method, target, std::move(headers), method == "POST" ? R"({"name": "acme"})" : ""},
                     Deadline::in(Clock::system(), Seconds(20)), [this, pending](Result<http::Response> result) {
                         auto response = result ? result.value() : http::Response{0, "", result.error().what};
                         control_.post([pending, response] { *pending = response; });
                     });
        return pending;
    }
    /// Returns once the request has looked for a leader.
    Pending send_and_hold(const std::string& method, http::Headers headers = {}) {
        lookups_ = 0;
        auto pending = send(method, "/v1/migrations", std::move(headers));
        until([&] { return lookups_ > 0 || pending->has_value(); });
        return pending;
    }
    http::Response answer_to(const Pending& pending) {
        until([&] { return pending->has_value(); });
        return **pending;
    }
    http::Response get(const std::string& target, http::Headers headers = {}) {
        return answer_to(send("GET", target, std::move(headers)));
    }
    boost::json::value document(const std::string& target, unsigned status = 200) {
        const auto response = get(target);
        EXPECT_EQ(response.status, status);
        auto body = boost::json::parse(response.body);
        EXPECT_EQ(testing::Contract().mistake_in("GET", target, response.status, body), "");
        return body;
    }

    static FleetStatus troubled_fleet() {
        FleetStatus fleet;
        fleet.term = 7;
        fleet.proxies = {{"a1", "a:9042", "a:8080", "0.1.0", "dc1", FleetStatus::Proxy::Role::follower, true},
                         {"", "b:9042"}};
        fleet.journals = {{"b:9042", 6, false, {"acme"}}};
        fleet.etcd = {FleetStatus::Etcd::State::down, "e:2379", "etcd e:2379: connection refused", 4096};
        return fleet;
    }

    control::testing::TempDirectory directory_;
    Shard control_{"control"};
    control::testing::World world_{directory_.path()};
    std::unique_ptr<Api> api_;
    std::string leader_;
    int lookups_ = 0;
    bool is_ready_ = true;
    FleetStatus fleet_ = troubled_fleet();
    std::optional<AdminServer> server_;
    Endpoint at_;
    OtherProxy next_{http::Response{200, "text/plain", "next"}};
    OtherProxy frozen_{std::nullopt};
    http::AsyncClient client_;
};

TEST_F(FleetAdminTest, AnswersProbesPagesAndTheFleetWithoutALeader) {
    start();
    EXPECT_EQ(get("/readyz").status, 200U);
    is_ready_ = false;
    EXPECT_EQ(get("/readyz").status, 503U);
    EXPECT_EQ(get("/livez").status, 200U);
    EXPECT_EQ(get("/app.js").status, 200U);
    const auto fleet = document("/v1/fleet");
    EXPECT_TRUE(fleet.at("leader").is_null());
    EXPECT_EQ(fleet.at("journals").at(0).at("state"), "missing");
    std::vector<std::string> problems;
    for (const auto& one : fleet.at("problems").as_array()) problems.emplace_back(one.at("summary").as_string());
    EXPECT_THAT(problems, ::testing::ElementsAre("the fleet has no leader", "etcd is unreachable",
                                                 "the journal of b:9042 is missing", "proxy b:9042 is lost"));
}

TEST_F(FleetAdminTest, OnlyTheWorkflowsMetricsNeedTheLead) {
    start();
    const auto metrics = get("/metrics").body;
    for (const auto* sample : {"requests_total 1000", "cluster_nodes_up{cluster=\"target\"} 1", "fleet_leader 0",
                               "fleet_term 7", "fleet_members 2", "fleet_members_lost 1", "fleet_journals_missing 1",
                               "etcd_state{state=\"down\"} 1", "etcd_state{state=\"ok\"} 0", "etcd_bytes 4096"})
        EXPECT_THAT(metrics, HasSubstr(fmt::format("\npenumbra_{}\n", sample)));
    EXPECT_THAT(metrics, Not(HasSubstr("penumbra_epoch")));
    fleet_.proxies[0].role = FleetStatus::Proxy::Role::leader;
    attach();
    EXPECT_THAT(get("/metrics").body, AllOf(HasSubstr("penumbra_epoch"), HasSubstr("\npenumbra_fleet_leader 1\n")));
}

TEST_F(FleetAdminTest, SaysWhyNoLeaderCame) {
    start(Millis(20));
    const auto refusal = document("/v1/status", 503);
    EXPECT_EQ(refusal.at("detail"), "no proxy leads the fleet now: etcd e:2379: connection refused");
    EXPECT_EQ(refusal.at("executed"), false);
    EXPECT_EQ(refusal.at("fleet").at("term"), 7);
}

TEST_F(FleetAdminTest, ShowsTheFleetOnlyToKnownCallers) {
    Access access;
    access.add({"eve", Role::viewer}, "token");
    start(Seconds(60), access);
    for (const auto* target : {"/v1/fleet", "/metrics", "/v1/status"}) EXPECT_EQ(get(target).status, 401U) << target;
    const http::Headers viewer{{"Authorization", "Bearer token"}};
    EXPECT_EQ(get("/v1/fleet", viewer).status, 200U);
    EXPECT_EQ(answer_to(send("POST", "/v1/migrations", viewer)).status, 403U);
    elect(next_.address);
    EXPECT_EQ(get("/v1/status", {{"Authorization", "Bearer newer"}}).body, "next") << "the leader decides";
}

TEST_F(FleetAdminTest, GainsAndLosesTheWorkflowRepeatedly) {
    start();
    for (int round = 0; round < 3; ++round) {
        elect("");
        const auto relayed = send_and_hold("GET", {{std::string(http::kRelayedHeader), std::string(http::kVouched)}});
        attach();
        EXPECT_THAT(answer_to(relayed).body, HasSubstr("\"migrations\""));
        EXPECT_EQ(document("/v1/status").at("fleet").at("term"), 7);
        finish(server_->detach());
        const auto command = send_and_hold("POST");
        elect(next_.address);
        EXPECT_EQ(answer_to(command).body, "next");
    }
}

TEST_F(FleetAdminTest, DetachWaitsForRequestsInTheApi) {
    start();
    const auto create = send_and_hold("POST");
    const auto lead_briefly = [](AdminServer* server, Api* api, control::Coordinator* coordinator) -> Task<void> {
        server->attach(*api);
        co_await yield();  // the request enters the Api and waits for the store
        EXPECT_FALSE(coordinator->find("acme"));
        co_await server->detach();
        EXPECT_TRUE(coordinator->find("acme"));
    };
    finish(lead_briefly(&*server_, api_.get(), world_.coordinator.get()));
    api_.reset();
    EXPECT_EQ(answer_to(create).status, 201U);
}

TEST_F(FleetAdminTest, RepeatsACommandThatWasNotCarriedOut) {
    start();
    OtherProxy stopping(stopping_response());
    OtherProxy follower(http::error_response({Errc::unavailable, "in any words"}, "", 0, {{"executed", false}}));
    frozen_.kill();
    elect(frozen_.address);
    const auto command = send_and_hold("POST");
    for (auto* proxy : {&stopping, &follower}) {
        elect(proxy->address);
        until([&] { return proxy->requests > 0 || command->has_value(); });
    }
    elect(next_.address);
    EXPECT_EQ(answer_to(command).body, "next");
    EXPECT_EQ(next_.requests, 1);
}

TEST_F(FleetAdminTest, PassesOnTheLeadersOwn503) {
    start();
    const OtherProxy leader(http::error_response({Errc::unavailable, "the target is down"}));
    elect(leader.address);
    EXPECT_THAT(answer_to(send_and_hold("POST")).body, HasSubstr("the target is down"));
    EXPECT_EQ(leader.requests, 1);
}

class FormerLeaderTest : public FleetAdminTest, public ::testing::WithParamInterface<bool> {};

TEST_P(FormerLeaderTest, OnlyItsReadsAreRepeated) {
    start(Millis(200));
    elect(frozen_.address);
    const auto read = send_and_hold("GET");
    const auto command = send_and_hold("POST");
    until([this] { return frozen_.requests == 2; });
    if (GetParam()) {
        frozen_.kill();
    }
    elect(next_.address);
    EXPECT_EQ(answer_to(read).body, "next");
    EXPECT_THAT(answer_to(command).body, HasSubstr("may have executed the request"));
    EXPECT_EQ(next_.requests, 1);
}
INSTANTIATE_TEST_SUITE_P(FrozenOrKilled, FormerLeaderTest, ::testing::Bool());

TEST_F(FleetAdminTest, NamesALeaderThatItCannotAskItself) {
    start();
    elect("https://" + next_.address);  // our own listener has no TLS
    const auto response = get("/v1/status?deep=1");
    EXPECT_EQ(response.status, 307U);
    EXPECT_THAT(response.headers, ::testing::Contains(::testing::Pair("Location", leader_ + "/v1/status?deep=1")));
}

TEST_F(FleetAdminTest, RelaysARequestOnlyOnce) {
    start();
    elect(next_.address);
    EXPECT_EQ(get("/v1/status", {{std::string(http::kRelayedHeader), std::string(http::kVouched)}}).status, 503U);
    EXPECT_EQ(next_.requests, 0);
}

TEST_F(FleetAdminTest, StopEndsTheWait) {
    start();
    const auto read = send_and_hold("GET");
    finish(server_->stop());
    EXPECT_THAT(answer_to(read).body, HasSubstr("penumbra is stopping"));
}

}  // namespace
}  // namespace penumbra::admin
