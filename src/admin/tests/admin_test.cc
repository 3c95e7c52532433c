#include <functional>
#include <future>
#include <random>
#include <set>
#include <thread>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/server.h"
#include "admin/tests/support/contract.h"
#include "admin/tests/support/options.h"
#include "config/setting.h"
#include "control/tests/fakes.h"
#include "http/tests/support/raw_client.h"

namespace penumbra::admin {
namespace {

namespace json = boost::json;
using namespace std::chrono_literals;
using control::testing::TempDirectory;
using control::testing::World;
using http::testing::loopback;
using http::testing::RawClient;
using ::testing::HasSubstr;
using ::testing::StartsWith;

struct Answer {
    unsigned status = 0;
    std::string body;
    json::value json;
};

/// A control shard with a played world and the real server in front of it. Requests are made from the test's thread.
class AdminTest : public ::testing::Test {
  protected:
    void SetUp() override {
        control_.start();
        on_control([this] { return set_up(this); });
    }
    void TearDown() override {
        on_control([this] { return tear_down(this); });
        control_.stop();
    }

    static Task<Unit> set_up(AdminTest* self) {
        self->world_ = std::make_unique<World>(self->directory_.path());
        auto started = co_await self->world_->start();
        EXPECT_TRUE(started);
        ApiOptions options;
        options.version = "0.1.0";
        options.listen = Endpoint::parse("127.0.0.9:9042").value();
        options.started = Shard::here().clock().now();
        options.schema_changes = &self->schema_changes_;
        options.settings = &self->settings_;
        journal::Options journal;
        journal.directory = self->directory_.path() / "journal";
        self->journal_ = std::move(journal::Journal::open(journal, Clock::system())).value();
        self->set_aside_ =
            std::make_unique<control::SetAside>(*self->journal_, *self->world_->coordinator, self->world_->background);
        self->rollouts_ = std::make_unique<control::Rollouts>(*self->world_->coordinator,
                                                              [](std::string) -> Task<Status> { co_return ok(); });
        options.rollouts = self->rollouts_.get();
        options.set_aside = self->set_aside_.get();
        options.reads = [](routing::ScopeId) { return std::optional<proxy::ReadReport>(std::in_place); };
        options.answers = [](routing::Side side) {
            metrics::Histogram answers;
            if (side == routing::Side::source) answers.record(2ms);
            return answers.snapshot();
        };
        options.replay = [](routing::Side) {
            sync::ReplayCounts counts;
            counts.acknowledged = 7;
            counts.per_second = 1.5;
            return counts;
        };
        self->api_ = std::make_unique<Api>(*self->world_->coordinator, options);
        auto admin = testing::options_for(*self->world_);
        admin.guard = {self->access(), {"ours.example"}};
        self->server_ = std::make_unique<AdminServer>(self->control_, std::move(admin));
        self->server_->attach(*self->api_);
        http::ServerOptions http;
        http.max_body = 4096;
        http.idle_timeout = 300ms;
        http.max_connections = 8;
        self->at_ = self->server_->listen(loopback(), http).value();
        co_return Unit{};
    }
    virtual Access access() const { return {}; }
    static Task<Unit> tear_down(AdminTest* self) {
        co_await self->server_->stop();
        self->server_.reset();
        self->api_.reset();
        co_await self->rollouts_->stop();
        self->rollouts_.reset();
        self->set_aside_.reset();
        self->journal_.reset();
        co_await self->world_->stop();
        self->world_.reset();
        co_return Unit{};
    }

    static Task<Unit> turn_clock(AdminTest* self, Micros ahead) {
        self->world_->target.ahead = ahead;
        co_return Unit{};
    }

    /// Runs a coroutine on the control shard and waits for it here.
    void on_control(std::function<Task<Unit>()> make) {
        std::promise<void> done;
        control_.post([&] { gate_.spawn(tell(make(), &done)); });
        done.get_future().get();
    }
    routing::ScopeId id_of(std::string_view migration) {
        std::promise<routing::ScopeId> id;
        control_.post([&] { id.set_value(world_->migration(migration).id); });
        return id.get_future().get();
    }
    static Task<void> tell(Task<Unit> task, std::promise<void>* done) {
        co_await std::move(task);
        done->set_value();
    }

    Answer ask(std::string_view method, std::string_view target, std::string_view body = "",
               std::string_view headers = "", std::string_view host = "localhost") {
        RawClient client(at_);
        client.send(fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n{}Content-Length: {}\r\n\r\n{}",
                                method, target, host, headers, body.size(), body));
        auto answer = parse(client.read_all());
        EXPECT_EQ(contract_.mistake_in(method, target, answer.status, answer.json), "")
            << method << " " << target << " answered " << answer.status;
        return answer;
    }
    static Answer parse(const std::string& raw) {
        Answer answer;
        if (raw.size() > 12) answer.status = static_cast<unsigned>(std::atoi(raw.c_str() + 9));
        const auto end = raw.find("\r\n\r\n");
        if (end != std::string::npos) answer.body = raw.substr(end + 4);
        boost::system::error_code error;
        answer.json = json::parse(answer.body, error);
        return answer;
    }
    /// An order that the target refused for good; its entry.
    std::uint64_t set_aside(std::uint32_t scope) {
        std::uint64_t entry = 0;
        on_control([&]() { return refuse(journal_.get(), scope, &entry); });
        return entry;
    }
    static Task<Unit> refuse(journal::Journal* journal, std::uint32_t scope, std::uint64_t* entry) {
        Bytes payload;
        sync::encode_owed_resync({"shop", "settings", {Byte{0}, Byte{0}, Byte{0}, Byte{7}}}, payload);
        const OneShot<journal::EntryId> done;
        journal->append(1, scope, payload, [done](Result<journal::EntryId> id) { done.set(id.value()); });
        const auto id = co_await done;
        journal->set_aside(id, "unconfigured table settings");
        *entry = id.value();
        co_return Unit{};
    }
    std::string code(const Answer& answer) { return std::string(answer.json.at("error").at("code").as_string()); }
    std::string message(const Answer& answer) { return std::string(answer.json.at("error").at("message").as_string()); }
    json::value finish_job(const Answer& started, std::string_view headers = "") {
        const auto target = fmt::format("/v1/jobs/{}", started.json.at("id").to_number<int>());
        for (;;) {
            auto job = ask("GET", target, "", headers);
            if (job.json.at("state") != "running") return job.json;
            std::this_thread::sleep_for(5ms);
        }
    }

    const testing::Contract contract_;
    TempDirectory directory_;
    Shard control_{"control"};
    Gate gate_;
    config::Registry settings_;
    config::Setting<Millis> hold_timeout_{settings_, "hold-timeout", "Longest hold.", 2s};
    std::unique_ptr<World> world_;
    schema::SchemaChanges schema_changes_;
    std::unique_ptr<journal::Journal> journal_;
    std::unique_ptr<control::Rollouts> rollouts_;
    std::unique_ptr<control::SetAside> set_aside_;
    std::unique_ptr<Api> api_;
    std::unique_ptr<AdminServer> server_;
    Endpoint at_;
};

TEST_F(AdminTest, TellsWhatIsOwedToWhomAndHowOldItIs) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme-id"]})");
    const auto acme = id_of("acme");
    world_->owed.set(routing::Side::target, acme, 5, 2);
    const auto journal = ask("GET", "/v1/journal");
    ASSERT_EQ(journal.status, 200u) << journal.body;
    EXPECT_EQ(journal.json.at("owed").to_number<int>(), 5);
    EXPECT_EQ(journal.json.at("set_aside").to_number<int>(), 2);
    const auto& target = journal.json.at("clusters").at(1);
    EXPECT_EQ(target.at("cluster"), "target");
    EXPECT_EQ(target.at("owed").to_number<int>(), 5);
    EXPECT_GT(target.at("oldest_owed_seconds").as_double(), 1e6);
    EXPECT_EQ(target.at("replay").at("per_second").as_double(), 1.5);
    EXPECT_EQ(target.at("replay").at("seconds_left").as_double(), 2.0) << "three wait, at one and a half a second";
    EXPECT_EQ(journal.json.at("migrations").as_array().size(), 1u);
    EXPECT_EQ(journal.json.at("migrations").at(0).at("migration"), "acme");
    for (const auto* target_of : {"/v1/tenants/acme-id", "/v1/migrations/acme"}) {
        const auto seen = ask("GET", target_of);
        EXPECT_EQ(seen.json.at("set_aside").to_number<int>(), 2) << target_of;
        EXPECT_GT(seen.json.at("oldest_owed_seconds").as_double(), 1e6) << target_of;
    }
    const auto metrics = ask("GET", "/metrics");
    EXPECT_THAT(metrics.body, HasSubstr("penumbra_migration_set_aside{migration=\"acme\",cluster=\"target\"} 2"));
    EXPECT_THAT(metrics.body,
                HasSubstr("penumbra_migration_oldest_owed_seconds{migration=\"acme\",cluster=\"target\"} "));
}

TEST_F(AdminTest, WhatWasSetAsideIsListedRetriedAndDropped) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme-id"]})");
    const auto scope = id_of("acme").value();
    std::vector<std::uint64_t> ids;
    for (int i = 0; i < 3; ++i) ids.push_back(set_aside(scope));
    const auto listed = ask("GET", "/v1/migrations/acme/set-aside");
    ASSERT_EQ(listed.status, 200u) << listed.body;
    ASSERT_EQ(listed.json.at("set_aside").as_array().size(), 3u);
    const auto& first = listed.json.at("set_aside").at(0);
    EXPECT_EQ(first.at("entry").to_number<std::uint64_t>(), ids[0]);
    EXPECT_EQ(first.at("migration"), "acme");
    EXPECT_EQ(first.at("reason"), "unconfigured table settings");
    EXPECT_EQ(first.at("kind"), "resync");
    EXPECT_EQ(first.at("where"), "shop.settings id=7");
    EXPECT_EQ(first.at("cluster"), "target");
    EXPECT_EQ(ask("GET", "/v1/set-aside").json.at("set_aside").as_array().size(), 3u);
    EXPECT_EQ(ask("GET", "/v1/migrations/nobody/set-aside").status, 404u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/set-aside").status, 405u) << "no verb";
    EXPECT_EQ(ask("POST", "/v1/set-aside/eat").status, 404u);
    EXPECT_EQ(ask("GET", "/v1/migrations?phase=shadow-sync").status, 400u) << "not an empty list";

    const auto retried =
        ask("POST", "/v1/migrations/acme/set-aside/retry", fmt::format(R"({{"entries": [{}]}})", ids[0]));
    EXPECT_EQ(retried.status, 202u) << "nothing replays it here";
    EXPECT_EQ(retried.json.at("pending").as_array().size(), 1u) << retried.body;
    const auto unknown = ask("POST", "/v1/migrations/acme/set-aside/retry", R"({"entries": [4711]})");
    EXPECT_EQ(unknown.status, 409u);
    EXPECT_EQ(unknown.json.at("failed").as_array().size(), 1u) << unknown.body;
    EXPECT_EQ(retried.json.at("left").to_number<int>(), 2);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/set-aside/retry", R"({"entries": ["x"]})").status, 400u);

    for (const auto* body : {"", R"({"all": true})", R"({"all": true, "confirm": "acne"})", R"({"confirm": "acme"})"}) {
        const auto refused = ask("POST", "/v1/migrations/acme/set-aside/drop", body);
        EXPECT_EQ(refused.status, 400u) << body;
    }
    EXPECT_EQ(journal_->owed_total().set_aside, 2u) << "nothing went that was not confirmed";
    const auto dropped = ask("POST", "/v1/migrations/acme/set-aside/drop", R"({"all": true, "confirm": "acme"})");
    EXPECT_EQ(dropped.json.at("done").as_array().size(), 2u) << dropped.body;
    EXPECT_EQ(journal_->owed_total().set_aside, 0u);
    const auto audit = ask("GET", "/v1/migrations/acme/audit");
    EXPECT_EQ(audit.json.at("audit").at(0).at("command"), "set-aside drop");
}

TEST_F(AdminTest, TakesAMigrationAllTheWay) {
    auto made = ask("POST", "/v1/migrations",
                    R"({"name": "acme", "tenants": ["acme-id"], "tables": {"deny": ["*.migrations"]}})");
    ASSERT_EQ(made.status, 201u) << made.body;
    EXPECT_EQ(made.json.at("phase"), "source_only");
    EXPECT_EQ(made.json.at("next"), "shadow_async");
    EXPECT_EQ(made.json.at("tables").at("allow"), json::array({"*.*"}));
    EXPECT_EQ(made.json.at("tables").at("deny"), json::array({"*.migrations"}));
    EXPECT_TRUE(made.json.at("shadow_since").is_null());
    EXPECT_TRUE(made.json.at("last_switch").is_null());

    auto moved = ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})");
    ASSERT_EQ(moved.status, 200u) << moved.body;
    EXPECT_EQ(moved.json.at("from"), "source_only");
    EXPECT_EQ(moved.json.at("to"), "shadow_async");
    EXPECT_EQ(moved.json.at("wait_ms").as_double(), 1.9);
    EXPECT_EQ(moved.json.at("held_requests").to_number<int>(), 3);
    EXPECT_EQ(moved.json.at("dry_run"), false);
    EXPECT_EQ(moved.json.at("gates").as_array().size(), 4u);

    auto refused = ask("POST", "/v1/migrations/acme-id/switch", R"({"to": "shadow_sync"})");
    EXPECT_EQ(refused.status, 409u);
    EXPECT_EQ(code(refused), "conflict");
    bool copied = true;
    for (const auto& gate : refused.json.at("gates").as_array()) {
        if (gate.at("gate") != "copied") continue;
        copied = gate.at("passed").as_bool();
        EXPECT_EQ(gate.at("remedy"), "penumbra copy acme");
    }
    EXPECT_FALSE(copied) << "the gates come with the refusal";
    auto dry = ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_sync", "dry_run": true})");
    EXPECT_EQ(dry.status, 200u);
    EXPECT_EQ(dry.json.at("dry_run"), true);

    auto copy = ask("POST", "/v1/migrations/acme/copy");
    ASSERT_EQ(copy.status, 202u) << copy.body;
    auto job = finish_job(copy);
    EXPECT_EQ(job.at("kind"), "copy");
    EXPECT_EQ(job.at("state"), "done");
    EXPECT_EQ(job.at("result").at("rows").to_number<int>(), 40);
    EXPECT_EQ(job.at("progress").at("done").to_number<int>(), 4);
    EXPECT_TRUE(job.at("error").is_null());
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_sync"})").status, 200u);

    world_->work.differences = 1;
    auto verify = finish_job(ask("POST", "/v1/migrations/acme/verify", R"({"repair": false})"));
    EXPECT_EQ(verify.at("result").at("samples").at(0).at("kind"), "value");
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/switch", R"({"to": "target_primary"})").status, 409u);
    verify = finish_job(ask("POST", "/v1/migrations/acme/verify", R"({"repair": true})"));
    EXPECT_EQ(verify.at("result").at("repaired").to_number<int>(), 1);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/switch", R"({"to": "target_primary"})").status, 200u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/reverse").status, 200u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/cancel", "{}").status, 200u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/complete").status, 409u);

    auto audit = ask("GET", "/v1/migrations/acme/audit");
    EXPECT_EQ(audit.json.at("audit").at(0).at("command"), "complete");
    EXPECT_EQ(audit.json.at("audit").at(0).at("outcome"), "refused");
    EXPECT_EQ(audit.json.at("audit").at(1).at("command"), "cancel");
    EXPECT_EQ(ask("DELETE", "/v1/migrations/acme").status, 200u);
    EXPECT_EQ(ask("GET", "/v1/migrations/acme").status, 404u);
    EXPECT_EQ(ask("GET", "/v1/migrations/acme/audit").status, 200u);
}

TEST_F(AdminTest, EstimatesMigrationsThatDoNotExistYet) {
    const auto planned = ask("POST", "/v1/rollouts", R"({"migrations": [], "would_create": ["a", "b"],
        "new_tenants": ["x", "y"], "wave": 1, "rows_per_second": 1, "soak_ms": 880000, "dry_run": true,
        "estimate": true})");
    EXPECT_EQ(planned.json.at("estimate"), json::parse(R"({"passes": ["copy", "verify"], "tables": 1, "rows": 20,
        "bytes": 2000, "hours": 0.5, "rows_per_second": 1.0, "rate_assumed": false, "unknown": []})"));
    EXPECT_THAT(message(ask("POST", "/v1/rollouts", R"({"migrations": ["a"], "estimate": true})")),
                HasSubstr("requires \"dry_run\""));
}

TEST_F(AdminTest, ACompleteMigrationHasAReport) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme-id"]})");
    EXPECT_THAT(message(ask("GET", "/v1/migrations/acme/report")), HasSubstr("after `penumbra complete acme`"));
    ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})");
    finish_job(ask("POST", "/v1/migrations/acme/copy"));
    ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_sync", "force": true, "reason": "in a hurry"})");
    finish_job(ask("POST", "/v1/migrations/acme/verify"));
    ask("POST", "/v1/migrations/acme/switch", R"({"to": "target_primary"})");
    const auto completed = ask("POST", "/v1/migrations/acme/complete");
    ASSERT_EQ(completed.status, 200u) << completed.body;
    const auto report = ask("GET", "/v1/migrations/acme/report").json;
    EXPECT_EQ(report.at("verdict"), "equal");
    EXPECT_EQ(report.at("tables"), json::parse(R"(["shop.orders"])"));
    EXPECT_EQ(report.at_pointer("/verify/rows"), 40);
    EXPECT_EQ(report.at_pointer("/target/release_version"), "5.0.5");
    EXPECT_EQ(report.at_pointer("/overrides/0/reason"), "in a hurry");
}

TEST_F(AdminTest, TellsStatusTenantsAndMetrics) {
    EXPECT_EQ(ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["a/b c"]})").status, 201u);
    const auto status = ask("GET", "/v1/status");
    ASSERT_EQ(status.status, 200u);
    EXPECT_EQ(status.json.at("version"), "0.1.0");
    EXPECT_EQ(status.json.at("listen"), "127.0.0.9:9042");
    EXPECT_EQ(status.json.at("tenant_column"), "system_domain_id");
    EXPECT_EQ(status.json.at("default_phase"), "source_only");
    EXPECT_EQ(status.json.at("clusters").at("target").at("release_version"), "5.0.5");
    EXPECT_EQ(status.json.at("clusters").at("source").at("latency"), json::parse(R"({"p50_ms": 2e0, "p99_ms": 2e0})"));
    EXPECT_TRUE(status.json.at("clusters").at("target").at("latency").is_null()) << "nobody asked it anything";
    EXPECT_EQ(status.json.at("clients").at("connections").to_number<int>(), 3);
    EXPECT_EQ(status.json.at("requests").at("longest_hold_ms").as_double(), 2.1);
    EXPECT_EQ(status.json.at("journal").at("bytes").to_number<int>(), 4096);
    EXPECT_EQ(status.json.at("migrations").at(0).at("name"), "acme");

    const auto tenants = ask("GET", "/v1/tenants");
    EXPECT_EQ(tenants.json.at("tenants").at(0).at("tenant"), "a/b c");
    const auto tenant = ask("GET", "/v1/tenants/a%2Fb%20c");
    EXPECT_EQ(tenant.json.at("migration"), "acme");
    EXPECT_EQ(tenant.json.at("phase"), "source_only");
    EXPECT_EQ(ask("GET", "/v1/tenants/nobody").status, 404u);

    const auto list = ask("GET", "/v1/migrations/");
    EXPECT_EQ(list.json.at("migrations").as_array().size(), 1u);
    const auto metrics = ask("GET", "/metrics?x=1");
    EXPECT_EQ(metrics.status, 200u);
    EXPECT_THAT(metrics.body, HasSubstr("penumbra_migration_phase{migration=\"acme\",phase=\"source_only\"} 1\n"));
    EXPECT_THAT(metrics.body, HasSubstr("penumbra_jobs{kind=\"copy\",state=\"failed\"} 0\n"));
}

TEST_F(AdminTest, MistakesAreNamed) {
    const auto post = [&](std::string_view target, std::string_view body) { return ask("POST", target, body); };
    EXPECT_EQ(post("/v1/migrations", R"({"name": "acme", "tenants": ["x"]})").status, 201u);
    struct Case {
        std::string target, body;
        unsigned status;
        std::string says;
    };
    for (const auto& one : std::vector<Case>{
             {"/v1/migrations", "{", 400, "not JSON"},
             {"/v1/migrations", "[]", 400, "not a JSON object"},
             {"/v1/migrations", "{}", 400, "\"name\" is missing"},
             {"/v1/migrations", R"({"name": 5})", 400, "\"name\" must be a string"},
             {"/v1/migrations", R"({"name": "a b"})", 400, "not a valid migration name"},
             {"/v1/migrations", R"({"name": "b", "tenants": "x"})", 400, "list of strings"},
             {"/v1/migrations", R"({"name": "b", "tennants": ["x"]})", 400, "unknown member \"tennants\""},
             {"/v1/migrations", R"({"name": "b", "tables": {"allow": ["media"]}})", 400, "not a table pattern"},
             {"/v1/migrations", R"({"name": "b", "tenants": ["x"]})", 409, "overlaps that of migration 'acme'"},
             {"/v1/migrations", R"({"name": "acme"})", 409, "already"},
             {"/v1/migrations/acme/switch", "", 400, "\"to\" is missing"},
             {"/v1/migrations/acme/switch", R"({"to": "nowhere"})", 400, "'nowhere' is not a phase"},
             {"/v1/migrations/acme/switch", R"({"to": "shadow_async", "dryrun": true})", 400,
              "unknown member \"dryrun\""},
             {"/v1/migrations/acme/switch", R"({"to": "shadow_async", "dry_run": "yes"})", 400,
              "must be true or false"},
             {"/v1/migrations/acme/switch", R"({"to": "shadow_async", "force": true})", 400, "--reason"},
             {"/v1/migrations/acme/switch", R"({"to": "target_only"})", 409, "to target_only in one step"},
             {"/v1/migrations/nobody/switch", R"({"to": "shadow_async"})", 404, "no migration 'nobody'"},
             {"/v1/migrations/acme/copy", "", 409, "switch to shadow_async first"},
             {"/v1/migrations/acme/explode", "", 404, "there is no POST /v1/migrations/acme/explode"},
             {"/v1/status", "", 405, "/v1/status allows GET, not POST"},
         }) {
        const auto answer = post(one.target, one.body);
        EXPECT_EQ(answer.status, one.status) << one.target << " " << one.body << " " << answer.body;
        EXPECT_THAT(message(answer), HasSubstr(one.says)) << one.target << " " << one.body;
    }
    EXPECT_EQ(ask("GET", "/v1/jobs/7").status, 404u);
    EXPECT_EQ(ask("GET", "/v1/jobs/x").status, 404u);
    EXPECT_EQ(ask("GET", "/nowhere").status, 404u);
    EXPECT_EQ(ask("GET", "/v1/%zz").status, 400u);
    const auto foreign =
        ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})", "Origin: http://evil.example\r\n");
    EXPECT_EQ(foreign.status, 400u);
    EXPECT_EQ(
        ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})", "Origin: http://localhost\r\n").status,
        200u);
}

TEST_F(AdminTest, AStrangersPageIsNotTakenUnderANameOfItsOwn) {
    // Its name leads to our address, so that its origin is the host that its reader's browser asks.
    const auto from = [&](const std::string& host) {
        return ask("POST", "/v1/migrations/nobody/cancel", "", "Origin: http://" + host + "\r\n", host);
    };
    const auto refused = from("evil.example:8080");
    EXPECT_EQ(refused.status, 400u);
    EXPECT_THAT(refused.body, HasSubstr("--admin-names evil.example"));
    // Without tokens its GETs could read everything.
    EXPECT_EQ(ask("GET", "/v1/status", "", "", "evil.example:8080").status, 400u);
    EXPECT_EQ(ask("GET", "/livez", "", "", "evil.example:8080").status, 200u);
    EXPECT_EQ(ask("GET", "/v1/status", "", "", "ours.example").status, 200u);
    for (const auto* host : {"127.0.0.1:8080", "[::1]:8080", "localhost:8080", "10.0.0.5", "ours.example"})
        EXPECT_EQ(from(host).status, 404u) << host;
}

TEST_F(AdminTest, APageOfAnotherOriginCanOnlyLinkToUs) {
    const auto status_for = [&](std::string_view site, std::string_view use) {
        return ask("GET", "/v1/status", "", fmt::format("Sec-Fetch-Site: {}\r\nSec-Fetch-Dest: {}\r\n", site, use))
            .status;
    };
    EXPECT_EQ(status_for("cross-site", "script"), 400u);
    EXPECT_EQ(status_for("same-site", "iframe"), 400u);
    EXPECT_EQ(status_for("cross-site", "document"), 200u);
    EXPECT_EQ(status_for("same-origin", "empty"), 200u);
    EXPECT_EQ(ask("GET", "/v1/events", "", "Origin: http://localhost:3000\r\n").status, 400u);
}

class AdminTokensTest : public AdminTest {
  protected:
    Access access() const override {
        Access access;
        access.add({"alice", Role::operator_}, "a long secret of alice");
        access.add({"grafana", Role::viewer}, "a long secret of grafana");
        return access;
    }
    static constexpr std::string_view kAlice = "Authorization: Bearer a long secret of alice\r\n";
    static constexpr std::string_view kGrafana = "Authorization: Bearer a long secret of grafana\r\n";
};

TEST_F(AdminTokensTest, TheAuditLogSaysWhoDidWhatAndWhy) {
    EXPECT_EQ(ask("GET", "/v1/status").status, 401u);
    EXPECT_EQ(ask("GET", "/v1/openapi.json").status, 200u) << "how to ask is no secret";
    const std::string_view body = R"({"name": "acme", "tenants": ["x", "y"], "tables": {"deny": ["*.old"]}})";
    const auto refused = ask("POST", "/v1/migrations", body, kGrafana);
    EXPECT_EQ(refused.status, 403u);
    EXPECT_EQ(refused.json.at("remedy"), "use the token of an operator");
    EXPECT_EQ(ask("POST", "/v1/migrations", body, kAlice).status, 201u);
    const auto moved = ask("POST", "/v1/migrations/acme/switch",
                           R"({"to": "shadow_async", "reason": "the night of the move"})", kAlice);
    EXPECT_EQ(moved.status, 200u) << moved.body;
    finish_job(ask("POST", "/v1/migrations/acme/copy", "", kAlice), kAlice);
    const auto read = ask("GET", "/v1/migrations/acme/audit", "", kGrafana);
    const auto& audit = read.json.at("audit").as_array();
    ASSERT_EQ(audit.size(), 3u) << read.body;
    for (const auto& entry : audit) EXPECT_EQ(entry.at("by"), "alice");
    EXPECT_EQ(audit.at(0).at("command"), "copy");
    EXPECT_EQ(audit.at(1).at("from"), "source_only");
    EXPECT_EQ(audit.at(1).at("to"), "shadow_async");
    EXPECT_EQ(audit.at(1).at("reason"), "the night of the move");
    EXPECT_EQ(audit.at(2).at("reason"), "tenants x, y; without *.old");
}

TEST_F(AdminTokensTest, TheAuditLogNamesTheOperatorOfEveryCommand) {
    const auto done = [&](std::string_view method, std::string_view target, std::string_view body = "") {
        const auto answer = ask(method, target, body, kAlice);
        EXPECT_LT(answer.status, 300u) << method << " " << target << " " << answer.body;
    };
    done("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})");
    done("POST", "/v1/migrations/acme/edit", R"({"add_tenants": ["y"]})");
    done("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})");
    world_->work.waits = true;
    done("POST", "/v1/migrations/acme/copy");
    done("POST", "/v1/jobs/1/pause");
    done("POST", "/v1/jobs/1/pace", R"({"parallelism": 2})");
    done("POST", "/v1/jobs/1/resume");
    done("POST", "/v1/jobs/1/stop");
    done("POST", "/v1/migrations/acme/cancel");
    done("DELETE", "/v1/migrations/acme");
    std::vector<std::string> commands;
    const auto read = ask("GET", "/v1/migrations/acme/audit", "", kGrafana);
    for (const auto& entry : read.json.at("audit").as_array()) {
        commands.emplace_back(entry.at("command").as_string());
        EXPECT_EQ(entry.at("by"), "alice") << commands.back();
    }
    EXPECT_THAT(commands, ::testing::ElementsAre("delete", "cancel", "stop", "resume", "pace", "pause", "copy",
                                                 "switch", "edit", "create"));
}

TEST_F(AdminTokensTest, TheAuditLogHasAlsoWhatBelongsToNoMigration) {
    for (const auto* name : {"apple", "banana"})
        ask("POST", "/v1/migrations", fmt::format(R"({{"name": "{0}", "tenants": ["{0}"]}})", name), kAlice);
    const auto dropped =
        ask("POST", "/v1/set-aside/drop", R"({"all": true, "confirm": "all migrations", "reason": "tests"})", kAlice);
    EXPECT_EQ(dropped.status, 200u) << dropped.body;
    const auto read = ask("GET", "/v1/audit", "", kGrafana);
    const auto& audit = read.json.at("audit").as_array();
    ASSERT_EQ(audit.size(), 3u) << read.body;
    EXPECT_EQ(audit.at(0).at("command"), "set-aside drop");
    EXPECT_TRUE(audit.at(0).at("migration").is_null());
    EXPECT_EQ(audit.at(0).at("by"), "alice");
    EXPECT_EQ(audit.at(1).at("migration"), "banana");
    EXPECT_EQ(ask("GET", "/v1/audit?migration=apple", "", kGrafana).json.at("total").to_number<int>(), 1);
}

TEST_F(AdminTest, ErrorsNameARemedy) {
    const auto unknown = ask("GET", "/v1/migrations/nobody");
    EXPECT_EQ(unknown.json.at("status").to_number<int>(), 404);
    EXPECT_EQ(unknown.json.at("title"), "Not Found");
    EXPECT_EQ(unknown.json.at("detail"), unknown.json.at("error").at("message"));
    EXPECT_EQ(unknown.json.at("remedy"), "`penumbra migration list` shows all migrations");
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})");
    ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})");
    const auto closed = ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_sync"})");
    EXPECT_EQ(closed.status, 409u);
    EXPECT_EQ(closed.json.at("remedy"), "penumbra copy acme");
}

TEST_F(AdminTest, ListsHaveFiltersAndPages) {
    for (const auto* name : {"apple", "banana", "cherry"})
        ask("POST", "/v1/migrations", fmt::format(R"({{"name": "{0}", "tenants": ["{0}-1", "{0}-2"]}})", name));
    ask("POST", "/v1/migrations/banana/switch", R"({"to": "shadow_async"})");

    const auto first = ask("GET", "/v1/tenants?limit=4");
    EXPECT_EQ(first.json.at("total").to_number<int>(), 6);
    EXPECT_EQ(first.json.at("tenants").as_array().size(), 4u);
    EXPECT_EQ(first.json.at("next_offset").to_number<int>(), 4);
    const auto last = ask("GET", "/v1/tenants?limit=4&offset=4");
    EXPECT_EQ(last.json.at("tenants").as_array().size(), 2u);
    EXPECT_EQ(last.json.at("tenants").at(1).at("tenant"), "cherry-2");
    EXPECT_TRUE(last.json.at("next_offset").is_null());

    const auto shadowed = ask("GET", "/v1/migrations?phase=shadow_async");
    ASSERT_EQ(shadowed.json.at("migrations").as_array().size(), 1u) << shadowed.body;
    EXPECT_EQ(shadowed.json.at("migrations").at(0).at("name"), "banana");
    EXPECT_EQ(ask("GET", "/v1/tenants?q=AN%41").json.at("total").to_number<int>(), 2);
    EXPECT_EQ(ask("GET", "/v1/migrations/banana/audit?command=create").json.at("total").to_number<int>(), 1);

    const auto misspelt = ask("GET", "/v1/jobs?stade=failed");
    EXPECT_EQ(misspelt.status, 400u);
    EXPECT_THAT(message(misspelt),
                HasSubstr("unknown parameter 'stade'; valid parameters: limit, offset, q, migration, kind, state"));
    EXPECT_EQ(ask("GET", "/v1/audit?who=alice").status, 400u);
    EXPECT_EQ(ask("GET", "/v1/migrations?limit=0").status, 400u);
    EXPECT_EQ(ask("GET", "/v1/migrations?offset=-1").status, 400u);
}

TEST_F(AdminTest, ListsThatWereReleasedWithoutParametersIgnoreUnknownOnes) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})");
    const auto scope = id_of("acme").value();
    set_aside(scope);
    for (const auto& [target, member] : std::vector<std::pair<std::string, std::string>>{
             {"/v1/migrations", "migrations"},
             {"/v1/tenants", "tenants"},
             {"/v1/migrations/acme/audit", "audit"},
             {"/v1/migrations/acme/set-aside", "set_aside"},
             {"/v1/set-aside", "set_aside"},
         }) {
        for (const auto* query : {"?pretty=1", "?_=1703337600&x", "?x=%zz"}) {
            const auto answer = ask("GET", target + query);
            ASSERT_EQ(answer.status, 200u) << target << query << " " << answer.body;
            EXPECT_EQ(answer.json.at(member).as_array().size(), 1u) << target << query;
        }
    }
}

TEST_F(AdminTest, ARolloutIsCreatedFollowedAndOrdered) {
    ASSERT_EQ(ask("POST", "/v1/migrations", R"({"name": "a", "tenants": ["a"]})").status, 201u);
    for (const auto* wrong : {R"({})", R"({"migrations": ["a"], "until": "target_only"})",
                              R"({"migrations": ["a"], "wave": 0})", R"({"migrations": ["a"], "windows": ["night"]})"})
        EXPECT_EQ(ask("POST", "/v1/rollouts", wrong).status, 400u) << wrong;
    EXPECT_EQ(ask("POST", "/v1/rollouts", R"({"migrations": ["a"], "dry_run": true})").json.at("waves_total"), 1);
    EXPECT_EQ(ask("GET", "/v1/rollouts/1").status, 404u);
    EXPECT_EQ(ask("POST", "/v1/rollouts", R"({"migrations": ["a"], "soak_ms": 3600000})").json.at("id"), 1);
    auto followed = ask("GET", "/v1/rollouts/1?after=0").json;
    while (followed.at("state") == "running" && followed.at("stage") == "moving")
        followed = ask("GET", "/v1/rollouts/1?after=0").json;
    EXPECT_EQ(followed.at("events").as_array().size(), 7u) << "the wave, three switches, two jobs and the soak";
    EXPECT_EQ(ask("POST", "/v1/rollouts/1/pause").json.at("state"), "paused");
    EXPECT_EQ(ask("POST", "/v1/rollouts/1/cancel").json.at("state"), "cancelled");
    EXPECT_EQ(ask("POST", "/v1/rollouts/1/resume").status, 409u);
    EXPECT_EQ(ask("GET", "/v1/rollouts").json.at("rollouts").as_array().size(), 1u);
}

TEST_F(AdminTest, EveryRouteHasAHandler) {
    // What these ask is not part of this played world.
    const std::set<std::string_view> absent{"/v1/schema/diff", "/v1/schema/copy", "/v1/roles/diff", "/v1/roles/copy"};
    for (const auto& route : routes()) {
        if (absent.contains(route.path) || route.path == "/v1/events") continue;
        if (route.path.find("/undo") != std::string_view::npos) continue;  // requires clusters: see test_bypass.py
        if (route.path.starts_with("/v1/at-risk")) continue;               // see test_failover.py
        std::string target(route.path);
        for (auto at = target.find('{'); at != std::string::npos; at = target.find('{'))
            target.replace(at, target.find('}') + 1 - at, "7");
        const auto unhandled = fmt::format("there is no {} ", route.method);
        EXPECT_THAT(ask(route.method, target).body, ::testing::Not(HasSubstr(unhandled))) << target;
    }
}

Task<Unit> set_down(World* world, bool source, bool target) {
    world->source.down = source;
    world->target.down = target;
    co_return Unit{};
}

TEST_F(AdminTest, ADeadShadowDoesNotMakeTheProxyUnready) {
    const auto readiness = [&](bool source_down, bool target_down) {
        on_control([&] { return set_down(world_.get(), source_down, target_down); });
        EXPECT_EQ(ask("GET", "/livez").status, 200u);
        return ask("GET", "/readyz").status;
    };
    EXPECT_EQ(readiness(false, false), 200u);
    EXPECT_EQ(readiness(false, true), 200u);
    EXPECT_EQ(readiness(true, false), 503u) << "the target answers no application yet";
    EXPECT_EQ(readiness(true, true), 503u);
}

TEST_F(AdminTest, ASingleProcessIsItsOwnLeader) {
    const auto fleet = ask("GET", "/v1/fleet").json;
    EXPECT_EQ(fleet.at("leader"), "127.0.0.9:9042");
    EXPECT_EQ(fleet.at("proxies").at(0).at("version"), "0.1.0");
    EXPECT_TRUE(fleet.at("etcd").is_null());
    EXPECT_TRUE(fleet.at("problems").as_array().empty());
    EXPECT_TRUE(ask("GET", "/v1/status").json.at("fleet").is_null());
    const auto metrics = ask("GET", "/metrics").body;
    EXPECT_THAT(metrics, HasSubstr("penumbra_requests_total 1000\n"));
    EXPECT_THAT(metrics, ::testing::Not(HasSubstr("penumbra_fleet")));
}

TEST_F(AdminTest, EventsShowWhatThereIs) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})");
    RawClient client(at_);
    client.send("GET /v1/events HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const auto raw = client.read_until("\n\n");
    EXPECT_THAT(raw, HasSubstr("Content-Type: text/event-stream\r\n"));
    const auto data = raw.find("data: ");
    ASSERT_NE(data, std::string::npos) << raw;
    const auto event = json::parse(raw.substr(data + 6, raw.find('\n', data) - data - 6));
    EXPECT_EQ(contract_.mistake_in("GET", "/v1/events", 200, event), "");
    EXPECT_EQ(event.at("migrations").at(0).at("name"), "acme");
    EXPECT_EQ(event.at("role"), "operator");
}

TEST_F(AdminTest, TheOverviewHasOnePageAndTheTotalsOfAll) {
    ask("POST", "/v1/migrations", R"({"name": "a", "tenants": ["1", "2", "3", "4", "5", "Acme, Inc."]})");
    ask("POST", "/v1/migrations", R"({"name": "b", "tenants": ["x"]})");
    ask("POST", "/v1/migrations", R"({"name": "c", "tenants": ["y"]})");
    const auto page = ask("GET", "/v1/overview?limit=1&offset=1&names=true").json;
    ASSERT_EQ(page.at("migrations").as_array().size(), 1u);
    EXPECT_EQ(page.at_pointer("/migrations/0/name"), "b");
    EXPECT_EQ(page.at("names"), json::parse(R"(["a", "b", "c"])"));
    EXPECT_TRUE(page.at_pointer("/status/migrations").as_array().empty());

    const auto found = ask("GET", "/v1/overview?q=acme").json;
    EXPECT_EQ(found.at("total"), 1);
    EXPECT_EQ(found.at_pointer("/migrations/0/tenants"), json::parse(R"(["Acme, Inc.", "1", "2", "3", "4"])"));
    EXPECT_EQ(found.at_pointer("/migrations/0/tenants_total"), 6);
    EXPECT_EQ(found.at("counts"), json::parse(R"([{"phase": "source_only", "severity": "ok", "migrations": 3}])"));

    EXPECT_EQ(ask("GET", "/v1/overview?rollout=1").status, 404u);
    ask("POST", "/v1/rollouts", R"({"migrations": ["c", "b"], "wave": 1, "soak_ms": 3600000})");
    const auto members = ask("GET", "/v1/overview?rollout=1&names=true&sort=name").json;
    EXPECT_EQ(members.at("names"), json::parse(R"(["b", "c"])"));
    EXPECT_EQ(members.at_pointer("/rollouts/0/migrations_total"), 2);
}

TEST_F(AdminTest, TellsSettingsAndWhereTheyComeFrom) {
    EXPECT_EQ(ask("GET", "/v1/settings").json, json::parse(R"({"settings": [{"name": "hold-timeout", "value": "2s",
        "default": "2s", "from": "default", "help": "Longest hold."}]})"));
}

TEST_F(AdminTest, FinishTellsWhatIsLeft) {
    EXPECT_EQ(ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme-id"]})").status, 201u);
    const auto answer = ask("GET", "/v1/finish");
    EXPECT_EQ(answer.status, 200u);
    EXPECT_EQ(answer.json.at("can_go"), false);
    EXPECT_EQ(answer.json.at("left").at(0).at("migration"), "acme");
    EXPECT_TRUE(answer.json.at("left").at(0).at("table").is_null());
}

TEST_F(AdminTest, TellsWhatBecameOfSchemaChanges) {
    EXPECT_EQ(ask("GET", "/v1/schema/changes").json, json::parse(R"({"total": 0, "schema_changes": []})"));
    schema::SchemaChangeRecord record;
    record.at = 1'700'000'000'000'000;
    record.statement = "ALTER TABLE a.b WITH x = 1";
    record.cluster = "target";
    record.outcome = schema::SchemaChangeRecord::Outcome::nothing;
    record.changes = {{"x = 1 left out", "unknown there"}};
    schema_changes_.add(record);
    record.outcome = schema::SchemaChangeRecord::Outcome::failed;
    record.sent = {"ALTER TABLE a.b WITH y = 1"};
    record.changes.clear();
    record.error = "no such table \"\xff\"";
    schema_changes_.add(record);
    const auto told = ask("GET", "/v1/schema/changes");
    EXPECT_EQ(told.status, 200u);
    EXPECT_EQ(told.json.at("total").to_number<int>(), 2);
    EXPECT_EQ(
        told.json.at("schema_changes").at(0),
        json::parse(R"({"at": "2023-11-14T22:13:20Z", "statement": "ALTER TABLE a.b WITH x = 1", "cluster": "target",
                              "outcome": "nothing", "sent": [], "changes": [{"what": "x = 1 left out", "why": "unknown there"}]})"));
    EXPECT_EQ(told.json.at("schema_changes").at(1).at("outcome"), "failed");
    EXPECT_EQ(told.json.at("schema_changes").at(1).at("error"), "no such table \"\xEF\xBF\xBD\"");
    EXPECT_EQ(told.json.at("schema_changes").at(1).at("sent").at(0), "ALTER TABLE a.b WITH y = 1");
    EXPECT_EQ(ask("POST", "/v1/schema/changes").status, 405u);
}

TEST_F(AdminTest, JobsCanBeStopped) {
    EXPECT_EQ(ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})").status, 201u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})").status, 200u);
    world_->work.waits = true;
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/copy").status, 202u);
    while (world_->work.portions_done < 2) std::this_thread::sleep_for(1ms);
    const auto running = ask("GET", "/v1/jobs/1");
    EXPECT_EQ(running.json.at("state"), "running");
    EXPECT_EQ(running.json.at("progress").at("seconds_left").as_double(), 1.5);
    EXPECT_EQ(running.json.at("progress").at("done").to_number<int>(), 2);
    EXPECT_THAT(ask("GET", "/metrics").body, HasSubstr("penumbra_jobs{kind=\"copy\",state=\"running\"} 1\n"));
    const auto stopped = ask("POST", "/v1/jobs/1/stop");
    EXPECT_EQ(stopped.json.at("state"), "cancelled");
    EXPECT_EQ(ask("POST", "/v1/jobs/1/stop").status, 200u);
}

TEST_F(AdminTest, JobsCanBePausedAndPaced) {
    EXPECT_EQ(ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})").status, 201u);
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})").status, 200u);
    world_->work.waits = true;
    const auto begun = ask("POST", "/v1/migrations/acme/copy", R"({"rows_per_second": 500})");
    EXPECT_EQ(begun.status, 202u) << begun.body;
    EXPECT_EQ(begun.json.at("pace").at("rows_per_second").to_number<int>(), 500);
    EXPECT_TRUE(begun.json.at("pace").at("parallelism").is_null());
    EXPECT_EQ(ask("POST", "/v1/jobs/1/pause").json.at("paused"), true);
    const auto paced = ask("POST", "/v1/jobs/1/pace", R"({"parallelism": 2})");
    EXPECT_EQ(paced.json.at("pace").at("rows_per_second").to_number<int>(), 500) << "what is not said stays";
    EXPECT_EQ(paced.json.at("pace").at("parallelism").to_number<int>(), 2);
    EXPECT_EQ(ask("POST", "/v1/jobs/1/pace").status, 400u) << "nothing is said";
    EXPECT_EQ(ask("POST", "/v1/jobs/1/pace", R"({"parallelism": 65})").status, 400u);
    EXPECT_EQ(ask("POST", "/v1/jobs/1/pace", R"({"rows_per_second": -1})").status, 400u);
    EXPECT_EQ(ask("POST", "/v1/jobs/1/explode").status, 404u);
    world_->work.waits = false;
    const auto resumed = ask("POST", "/v1/jobs/1/resume");
    EXPECT_EQ(resumed.json.at("paused"), false);
    EXPECT_EQ(finish_job(resumed).at("state"), "done");
    EXPECT_EQ(ask("POST", "/v1/jobs/1/pause").status, 409u) << "it has ended";
}

TEST_F(AdminTest, ACheckSaysWhetherAMigrationCanBegin) {
    auto answer = ask("GET", "/v1/check");
    EXPECT_EQ(answer.status, 200u) << answer.body;
    EXPECT_EQ(answer.json.at("checks").at(0).at("check"), "source");
    EXPECT_EQ(answer.json.at("checks").at(0).at("verdict"), "good");
    on_control([this] { return turn_clock(this, 2s); });
    answer = ask("GET", "/v1/check");
    EXPECT_EQ(answer.json.at("can_begin"), false);
}

TEST_F(AdminTest, AScopeIsDraftedAndEdited) {
    const auto draft = ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"], "dry_run": true})");
    EXPECT_EQ(draft.status, 200u) << draft.body;
    EXPECT_EQ(draft.json.at("moves"), json::array({"shop.orders"}));
    EXPECT_EQ(draft.json.at("leaves").at(0).at("table"), "shop.settings");
    EXPECT_EQ(ask("GET", "/v1/migrations/acme").status, 404u) << "nothing was made";

    EXPECT_EQ(ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["x"]})").status, 201u);
    const auto edited = ask("POST", "/v1/migrations/acme/edit", R"({"add_tenants": ["y"], "remove_tenants": ["x"]})");
    EXPECT_EQ(edited.status, 200u) << edited.body;
    EXPECT_EQ(ask("GET", "/v1/migrations/acme").json.at("tenants"), json::array({"y"}));
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/edit").status, 400u) << "nothing is said";
    EXPECT_EQ(ask("POST", "/v1/migrations/nobody/edit", R"({"tenants": ["z"]})").status, 404u);
}

TEST_F(AdminTest, GarbageIsAnsweredOrHungUpOn) {
    for (const auto* garbage : {"\x16\x03\x01\x02garbage\r\n\r\n", "GET\r\n\r\n", "GET / HTTP/9.9\r\n\r\n",
                                "\r\n\r\n\r\n\r\n", "GET /v1/status HTTP/1.1\r\nContent-Length: x\r\n\r\n"}) {
        RawClient client(at_);
        client.send(garbage);
        const auto answer = client.read_all();
        EXPECT_TRUE(answer.empty() || answer.starts_with("HTTP/1.1 400")) << answer;
    }
    RawClient large(at_);
    large.send("POST /v1/migrations HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999999\r\n\r\n");
    EXPECT_THAT(large.read_all(), StartsWith("HTTP/1.1 413"));
    RawClient long_header(at_);
    long_header.send("GET /v1/status HTTP/1.1\r\nX: " + std::string(20'000, 'x') + "\r\n\r\n");
    const auto refused = long_header.read_all();
    EXPECT_TRUE(refused.empty() || refused.starts_with("HTTP/1.1 400")) << refused.substr(0, 80);
    std::mt19937 random(7);
    for (int i = 0; i < 50; ++i) {
        std::string noise(random() % 300, ' ');
        for (auto& c : noise) c = static_cast<char>(random());
        RawClient client(at_);
        client.send(noise + "\r\n\r\n");
        client.read_all();
    }
    EXPECT_EQ(ask("GET", "/v1/status").status, 200u) << "and the server still serves";
}

TEST_F(AdminTest, SlowClientsDoNotStayForever) {
    // More than the server takes at once, each with half a request: they are hung up on, and the next one is served.
    std::vector<std::unique_ptr<RawClient>> slow;
    for (int i = 0; i < 12; ++i) {
        slow.push_back(std::make_unique<RawClient>(at_));
        slow.back()->send("GET /v1/sta");
    }
    EXPECT_EQ(ask("GET", "/v1/status").status, 200u);
}

TEST_F(AdminTest, OneConnectionManyRequests) {
    RawClient client(at_);
    client.send(
        "GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\nGET /v1/migrations HTTP/1.1\r\nHost: "
        "localhost\r\nConnection: "
        "close\r\n\r\n");
    const auto both = client.read_all();
    EXPECT_THAT(both, HasSubstr("\"version\""));
    EXPECT_THAT(both, HasSubstr("\"migrations\":[]}"));
}

TEST_F(AdminTest, ATakenPortIsNamed) {
    const auto second = http::Server::start({.listen = at_}, [](http::Request, http::Server::Reply) {});
    ASSERT_FALSE(second);
    EXPECT_THAT(second.error().what, HasSubstr("cannot listen on " + to_string(at_)));
    EXPECT_THAT(second.error().what, HasSubstr("another program uses this port"));
    const auto foreign = http::Server::start({.listen = Endpoint::parse("192.0.2.1:80").value()},
                                             [](http::Request, http::Server::Reply) {});
    EXPECT_THAT(foreign.error().what, HasSubstr("does not have that address"));
}

TEST(Http, TargetsAndSegments) {
    EXPECT_THAT(http::split_target("/v1/tenants/a%2Fb?x=/y").value(), ::testing::ElementsAre("v1", "tenants", "a/b"));
    EXPECT_THAT(http::split_target("/").value(), ::testing::IsEmpty());
    EXPECT_THAT(http::split_target("/a/").value(), ::testing::ElementsAre("a"));
    for (const auto* bad : {"", "x", "/%", "/%1", "/%g0"}) EXPECT_FALSE(http::split_target(bad)) << bad;
    const http::Query query{{"q", "a b&c"}, {"", "x"}, {"flag", ""}};
    EXPECT_EQ(http::query_of("/v1/jobs?q=a+b%26c&&=x&flag"), query);
    EXPECT_EQ(http::query_of("/v1/jobs"), http::Query());
    const http::Query as_it_is{{"q", "%x%"}, {"r", "5% A"}};
    EXPECT_EQ(http::query_of("/v1/jobs?q=%x%&r=5%%20A"), as_it_is);
    EXPECT_EQ(http::encode_segment("a/b c\xc3\xa9"), "a%2Fb%20c%C3%A9");
}

TEST_F(AdminTest, ARestLeavesNothingToTheDefaultPhase) {
    ask("POST", "/v1/migrations", R"({"name": "shop", "tables": {"allow": ["shop.orders"]}})");
    EXPECT_EQ(ask("GET", "/v1/status").json.at("rest_migration"), nullptr);
    ask("POST", "/v1/migrations", R"({"name": "others", "rest": true})");
    EXPECT_EQ(ask("GET", "/v1/status").json.at("rest_migration"), "others");
    const auto failover = R"({"to": "target", "all": true, "dry_run": true})";
    EXPECT_EQ(ask("POST", "/v1/failover", failover).json.at("notes"), json::array());
    on_control([&] { return set_down(world_.get(), false, true); });
    EXPECT_EQ(ask("POST", "/v1/failover", failover).status, 503u) << "as the command itself";
}

TEST_F(AdminTest, AConfirmationDoesNotReverseTheSwitchOfAColleague) {
    const auto* path = "/v1/migrations/acme/switch";
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme"]})");
    ask("POST", path, R"({"to": "shadow_async"})");
    const auto shown = ask("POST", path, R"({"to": "shadow_sync", "dry_run": true})").json.at("expect");
    for (const auto* to : {"shadow_sync", "target_primary"})
        ask("POST", path, fmt::format(R"({{"to": "{}", "force": true, "reason": "a colleague"}})", to));
    const auto confirm = [&](const std::string& target, json::object body) {
        body["expect"] = shown;
        const auto answer = ask("POST", target, json::serialize(body));
        EXPECT_EQ(answer.status, 409u) << target;
        EXPECT_THAT(answer.body, HasSubstr("it was in shadow_async, and is now in target_primary")) << target;
    };
    confirm(path, {{"to", "shadow_sync"}, {"force", true}, {"reason", "an old dialog"}});
    confirm("/v1/migrations/acme/cancel", {{"force", true}, {"reason", "an old dialog"}});
    confirm("/v1/migrations/acme/verify", {{"discard_newer", true}});
    confirm("/v1/migrations/acme/set-aside/drop", {{"all", true}, {"confirm", "acme"}});
    confirm("/v1/rollouts", {{"migrations", json::array{"acme"}}});
    confirm("/v1/failover", {{"to", "source"}, {"all", true}, {"force", true}});
    EXPECT_EQ(ask("GET", "/v1/migrations/acme").json.at("phase"), "target_primary");
    for (const auto* wrong : {R"({"acme": 1})", R"({"acme": {"verdict": "fine"}})", R"({"acme": {"epoch": 1}})", "[]"})
        EXPECT_EQ(ask("POST", "/v1/migrations/acme/reverse", fmt::format(R"({{"expect": {}}})", wrong)).status, 400u);
}

TEST_F(AdminTest, AConfirmedForcePassesOnlyTheGatesThatWereShown) {
    const auto* path = "/v1/migrations/acme/switch";
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme"]})");
    ask("POST", path, R"({"to": "shadow_async"})");
    const auto shown = ask("POST", path, R"({"to": "shadow_sync", "dry_run": true})").json.at("expect");
    const auto forced =
        json::serialize(json::object{{"to", "shadow_sync"}, {"force", true}, {"reason", "x"}, {"expect", shown}});
    on_control([&] { return set_down(world_.get(), false, true); });
    EXPECT_THAT(ask("POST", path, forced).body, HasSubstr("another gate has closed: clusters_reachable"));
    on_control([&] { return set_down(world_.get(), false, false); });
    EXPECT_EQ(ask("POST", path, forced).status, 200u);
}

TEST_F(AdminTest, ADryRunIsTheDecisionWithoutTheEffect) {
    ask("POST", "/v1/migrations", R"({"name": "acme", "tenants": ["acme"]})");
    const auto dry = R"({"dry_run": true})";
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/copy", dry).body, ask("POST", "/v1/migrations/acme/copy").body);
    ask("POST", "/v1/migrations/acme/switch", R"({"to": "shadow_async"})");
    EXPECT_EQ(ask("POST", "/v1/migrations/acme/copy", dry).json.at("summary"), "acme would be copied to the target");
    EXPECT_EQ(ask("GET", "/v1/jobs").json.at("total"), 0);

    const auto entry = set_aside(1);
    const auto drop = [&](std::uint64_t id) {
        return ask("POST", "/v1/set-aside/drop", fmt::format(R"({{"dry_run": true, "entries": [{}]}})", id)).json;
    };
    EXPECT_EQ(drop(entry).at("summary"), "1 rejected write would be dropped");
    EXPECT_EQ(drop(entry + 1).at("allowed"), false);
    EXPECT_EQ(ask("GET", "/v1/set-aside").json.at("set_aside").as_array().size(), 1u);
}

TEST_F(AdminTest, StatusSaysWhichClusterServesAndWhatIsExposed) {
    const auto serving = [&](const char* member) { return ask("GET", "/v1/status").json.at("serving").at(member); };
    EXPECT_EQ(serving("summary"), "All tenants are served by the source");
    ask("POST", "/v1/migrations", R"({"name": "everyone", "purpose": "standby"})");
    ask("POST", "/v1/rollouts", R"({"migrations": ["everyone"], "until": "shadow_sync"})");
    while (ask("GET", "/v1/rollouts/1").json.at("state") == "running") std::this_thread::yield();
    EXPECT_EQ(serving("exposure"), nullptr);
    on_control([&] { return set_down(world_.get(), true, false); });
    EXPECT_EQ(serving("summary"), "No tenant is served");
    ask("POST", "/v1/failover", R"({"to": "target", "all": true})");
    EXPECT_THAT(std::string(serving("summary").as_string()),
                ::testing::MatchesRegex("Failed over at ..:.. UTC; all tenants are served by the target"));
    EXPECT_EQ(serving("exposure"), "1 migration on one cluster only");
    const auto shadow = serving("shadows").at(0);
    EXPECT_EQ(shadow.at("failed_over"), 1);
    EXPECT_EQ(shadow.at("failover").at("detail"), "the source is down");
    EXPECT_EQ(ask("GET", "/v1/overview?failed_over=true").json.at("total"), 1);
    EXPECT_EQ(ask("GET", "/v1/overview?failed_over=false").json.at("total"), 0);
    EXPECT_EQ(ask("GET", "/v1/history?seconds=18446744073709551615").status, 200u);
    EXPECT_EQ(ask("GET", "/v1/history?minutes=5").status, 400u);
}

}  // namespace
}  // namespace penumbra::admin
