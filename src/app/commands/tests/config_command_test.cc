#include "app/commands/config_command.h"

#include <cstdlib>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "app/settings/settings_page.h"
#include "cli/tests/fake_server.h"
#include "config/settings_file.h"

namespace penumbra::app {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

struct Said {
    int status;
    std::string out, err;
};
Said config(const std::vector<std::string>& args) {
    std::ostringstream out, err;
    const int status = run_config({}, args, out, err);
    return {status, out.str(), err.str()};
}

std::string file(const std::string& text) {
    auto path = testing::TempDir() + "penumbra_config_command.yaml";
    std::ofstream(path) << text;
    return path;
}

const std::string kRight = "source: 10.0.0.1\ntarget: 10.0.0.2\nlisten: 10.0.0.3:9042\nstate: /var/lib/penumbra\n";

TEST(ConfigCommand, ChecksWhatServeWouldTake) {
    const auto right = config({"check", file(kRight)});
    EXPECT_EQ(right.status, 0) << right.err;
    EXPECT_THAT(right.out, HasSubstr("4 settings, no errors"));
    const auto wrong = config({"check", file(kRight + "hold-timeuot: 2s\nshards: many\n")});
    EXPECT_EQ(wrong.status, 1);
    EXPECT_THAT(wrong.err, AllOf(HasSubstr(":5:1: unknown setting 'hold-timeuot'; did you mean 'hold-timeout'?"),
                                 HasSubstr(":6:9: shards: 'many' is not a whole number")));
    EXPECT_THAT(config({"check", file(kRight + "login-map: /nonexistent\n")}).err, HasSubstr("/nonexistent"));
    EXPECT_THAT(config({"check", file(kRight + "listen-tls.cert: /nonexistent\nlisten-tls.key: /nonexistent\n")}).err,
                HasSubstr("/nonexistent"));
    EXPECT_THAT(config({"check", file(kRight + "listen-tls.cert: /nonexistent\n")}).err,
                HasSubstr("--listen-tls.key is missing"));
    const auto addresses = config({"check", file(kRight + "advertise: 10.0.0\nadmin: '[::1'\n")}).err;
    EXPECT_THAT(addresses, AllOf(HasSubstr(":5:12: advertise"), HasSubstr(":6:8: admin"))) << "both at once";
    EXPECT_EQ(config({"check", file(kRight + "advertise: penumbra-0.nowhere.example\n")}).status, 0) << "no DNS here";
    EXPECT_EQ(config({"check"}).status, 2);
}

TEST(ConfigCommand, ShowsValuesWithTheirOriginAndNoSecrets) {
    const auto path = file(kRight + "source-password: hunter2\n");
    const auto shown = config({"show", path, "--hold-timeout", "3s"});
    EXPECT_EQ(shown.status, 0) << shown.err;
    EXPECT_THAT(shown.out, AllOf(HasSubstr("hold-timeout: 3s"), HasSubstr("# --hold-timeout"),
                                 HasSubstr("# " + path + ":1"), Not(HasSubstr("hunter2")), Not(HasSubstr("shards"))));
    EXPECT_THAT(config({"show", path, "--all"}).out, HasSubstr("shards: 0"));
}

TEST(ConfigCommand, ExplainsOneSetting) {
    EXPECT_THAT(config({"explain", "hold-timeout"}).out,
                AllOf(HasSubstr("default      2s"), HasSubstr("at most 1m"), HasSubstr("SIGHUP")));
    EXPECT_THAT(config({"explain", "source-password"}).out, HasSubstr("PENUMBRA_SOURCE_PASSWORD"));
    EXPECT_THAT(config({"explain", "hold_timeot"}).err, HasSubstr("did you mean 'hold-timeout'?"));
}

std::string in_tree(const std::string& path) {
    const char* root = std::getenv("PENUMBRA_SOURCE_DIR");  // NOLINT(concurrency-mt-unsafe): one thread
    return config::read_settings_file(std::string(root ? root : ".") + "/" + path).value();
}

TEST(ConfigCommand, TheReferenceIsCurrent) {
    EXPECT_THAT(config({"reference"}).out,
                AllOf(HasSubstr("| `hold-timeout` | DURATION | `2s` | at least 1ms, at most 1m; live |"),
                      HasSubstr("| `source` | A,B,... | required |"), HasSubstr("As `source-tls.*`.")));
    EXPECT_TRUE(in_tree("deploy/package/penumbra.yaml") == example_file())
        << "a declaration has changed: build/release/penumbra config example > deploy/package/penumbra.yaml";
}

TEST(ConfigCommand, TheChartsSchemaIsCurrent) {
    const auto schema = config({"schema"}).out;
    EXPECT_THAT(schema, AllOf(HasSubstr(R"("x-minimum":"1ms","x-maximum":"1m","x-live":true)"),
                              HasSubstr(R"("source-password-file")")));
    EXPECT_TRUE(in_tree("deploy/helm/penumbra/files/settings.schema.json") == schema)
        << "a declaration has changed: tools/chart-schema build/release/penumbra";
}

TEST(ConfigCommand, ChecksWhatOnlyAStartWouldRefuse) {
    EXPECT_THAT(config({"check", file(kRight + "failover.after: 1s\n")}).err, HasSubstr("at least 5s"));
    EXPECT_THAT(config({"check", file(kRight + "accept-schema-loss: x\n")}).err, HasSubstr("accept-schema-loss"));
    EXPECT_THAT(config({"check", file(kRight + "force: on\n")}).err, HasSubstr("requires --reason"));
    EXPECT_THAT(config({"check", file(kRight + "fleet-address: 10.0.0.3\n")}).err, HasSubstr("a fleet requires"));
}

TEST(ConfigCommand, ChecksTheLiveConfig) {
    const auto live = testing::TempDir() + "penumbra_live_config.yaml";
    const auto check = [&](const char* text) {
        std::ofstream(live) << text;
        return config({"check", file(kRight), "--live-config", live});
    };
    EXPECT_EQ(check("hold-timeout: 3s\n").status, 0);
    EXPECT_THAT(check("shards: 3\n").err, HasSubstr(":1: shards is not a live setting"));
    EXPECT_THAT(check("failover.after: 1s\n").err, HasSubstr("at least 5s"));
}

TEST(ConfigCommand, ReplacesASingleProxy) {
    const cli::testing::FakeServer running([](const cli::testing::Asked& asked) -> cli::testing::Answered {
        if (asked.line != "GET /v1/status") return {200, R"({"etcd":null,"settings":[]})"};
        // The check contacts no retired cluster.
        return {200, R"({"clusters":{"source":{"state":"retired"},"target":{"state":"retired"}}})"};
    });
    const auto checked = config({"check", file(kRight), "--replaces", running.address(), "--restarts-all"});
    EXPECT_EQ(checked.status, 0) << checked.err;
}

TEST(ConfigCommand, TheExampleIsRight) {
    const auto checked = config({"check", file(example_file())});
    EXPECT_EQ(checked.status, 0) << checked.err;
    // Every comment that is a setting is right too.
    std::istringstream lines(example_file());
    std::string all;
    for (std::string line; std::getline(lines, line);) {
        const bool is_setting = line.size() > 1 && line[0] == '#' && line[1] != ' ' &&
                                line.find("-file: /etc/") == std::string::npos &&
                                line.find("''") == std::string::npos && line.find("[]") == std::string::npos;
        all += (is_setting ? line.substr(1) : line) + "\n";
    }
    const auto uncommented = config({"check", file(all)});
    EXPECT_EQ(uncommented.status, 0) << uncommented.err;
}

}  // namespace
}  // namespace penumbra::app
