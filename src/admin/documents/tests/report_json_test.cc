#include "admin/documents/report_json.h"

#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace penumbra::admin {
namespace {

using ::testing::ElementsAre;

std::vector<std::string> commands_in(const boost::json::value& entries) {
    std::vector<std::string> commands;
    for (const auto& entry : entries.as_array()) commands.emplace_back(entry.at("command").as_string());
    return commands;
}

class ReportJson : public ::testing::Test {
  protected:
    control::AuditEntry& add(const char* migration, const char* command, const char* outcome = "done") {
        auto& entry = log_.emplace_back();
        entry.id = log_.size();
        entry.migration = migration;
        entry.command = command;
        entry.outcome = outcome;
        return entry;
    }
    control::AuditEntry& complete(bool is_compared, const char* outcome = "done") {
        auto& entry = add("acme", "complete", outcome);
        entry.to = routing::Phase::target_only;
        entry.gates.push_back({control::MoveGate::source_compared, is_compared, ""});
        return entry;
    }
    boost::json::object report() const { return report_json(control::Migration(), log_); }

  private:
    std::vector<control::AuditEntry> log_;
};

TEST_F(ReportJson, HasTheDecisionsFromTheCreationToTheCompletion) {
    add("acme", "create");
    add("acme", "cancel").forced = true;
    add("acme", "delete");
    add("", "take tables");
    add("acme", "create");
    add("acme", "reverse", "refused").forced = true;
    add("acme", "switch").forced = true;
    add("", "set collection-ttl");
    add("acme", "verify").reason = "job 3, with repair, discards newer values";
    complete(true).facts = R"({"build": "0.2.0"})";
    complete(false, "refused");
    add("", "set accept-new-rights");
    add("acme", "cleanup").forced = true;
    const auto made = report();
    EXPECT_EQ(made.at("verdict"), "equal");
    EXPECT_EQ(made.at("build"), "0.2.0");
    EXPECT_EQ(made.at("log_is_whole"), true);
    EXPECT_THAT(commands_in(made.at("overrides")), ElementsAre("take tables", "switch", "verify"));
    EXPECT_THAT(commands_in(made.at("rule_changes")), ElementsAre("set collection-ttl"));
    EXPECT_THAT(commands_in(made.at("history")), ElementsAre("create", "reverse", "switch", "verify", "complete"));
}

TEST_F(ReportJson, ARestoreDoesNotReplaceTheCompletion) {
    add("acme", "create");
    complete(true);
    add("", "restore");
    complete(false).forced = true;
    EXPECT_EQ(report().at("verdict"), "equal");
}

TEST_F(ReportJson, ClaimsNothingThatTheLogLacks) {
    EXPECT_EQ(report().at("verdict"), "unproven");
    EXPECT_TRUE(report().at("completion").is_null());
    complete(false).forced = true;
    const auto made = report();
    EXPECT_EQ(made.at("verdict"), "unproven");
    EXPECT_EQ(made.at("log_is_whole"), false);
    EXPECT_FALSE(made.contains("build"));
    EXPECT_THAT(commands_in(made.at("overrides")), ElementsAre("complete"));
}

}  // namespace
}  // namespace penumbra::admin
