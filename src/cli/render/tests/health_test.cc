#include "cli/render/health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/render/remedy.h"
#include "cli/render/render.h"

namespace penumbra::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;
namespace json = boost::json;

constexpr const char* kOutage = R"({"default_phase": "source_only", "rest_served": true, "migrations": [
 {"name": "fine", "health": {"severity": "ok", "sync": "in_step", "rpo_seconds": 0}},
 {"name": "a", "health": {"severity": "down", "summary": "no database", "sync": "behind", "rpo_seconds": 0.2,
  "at_risk": 2, "client_errors": 1500, "next_action": "failover", "next_command": "penumbra failover a --to source"}},
 {"name": "b", "health": {"severity": "down", "next_action": "failover"}}]})";

TEST(Health, TenantsWithoutADatabaseStandFirst) {
    const auto status = json::parse(kOutage);
    const auto plain = render_status(status, {});
    EXPECT_THAT(plain, StartsWith("NO DATABASE for 2 of 3 migrations; next: penumbra failover --all --to source\n"));
    EXPECT_THAT(plain, HasSubstr("STATE\na          -      behind   <1 s        0        2   1,500  no database\n"));
    EXPECT_THAT(plain, Not(HasSubstr("\x1b")));
    EXPECT_THAT(render_status(status, {.colours = true}), HasSubstr("  \x1b[1;31mno database\x1b[0m\n"));
    EXPECT_THAT(render_migrations(status, {.colours = true}), HasSubstr("  \x1b[1;31mno database\x1b[0m\n"));
}

TEST(Health, AnOutageShowsTheVerdictOfItsFailover) {
    auto status = json::parse(R"({"clusters": {"source": {"state": "up"}}, "serving": {"shadows": [
        {"migration": "a", "migrations": 3, "not_ready": 1, "failover": {"to": "target", "verdict": "at_risk",
         "detail": "why", "ready": false, "since": "T"}}]}})");
    EXPECT_THAT(serving_of(status), ::testing::IsEmpty()) << "a move in its ordinary course";
    status.at_pointer("/serving/shadows/0").as_object()["standbys"] = 3;
    EXPECT_THAT(serving_of(status), ::testing::ElementsAre("The standby is NOT READY since T for 1 of 3; a: why"));
    status.at_pointer("/clusters/source/state") = "down";
    EXPECT_THAT(serving_of(status), ::testing::ElementsAre("A failover to the target now: at risk for 1 of 3; a: why"));
}

TEST(Health, ARetiredClusterRaisesNoAlarm) {
    auto status = json::parse(R"({"default_phase": "source_only", "rest_served": false,
        "clusters": {"source": {"state": "retired", "nodes": 1, "down": [{"node": "n1", "why": "refused"}]}}})");
    EXPECT_TRUE(alarms_of(status).empty());
    EXPECT_THAT(render_status(status, {}), Not(HasSubstr("down")));
    status.at_pointer("/clusters/source/state") = "replaced";
    EXPECT_THAT(alarms_of(status), ::testing::ElementsAre(HasSubstr("outside migrations"), HasSubstr("adopt source")));
}

TEST(Health, AMissingMemberShowsDashes) {
    const auto migration = json::parse(R"({"name": "acme", "phase": "shadow_sync"})");
    for (const auto column : {sync_of, rpo_of, at_risk_of, client_errors_of, next_step})
        EXPECT_EQ(column(migration), "-");
    EXPECT_THAT(render_migration(migration, Glyphs::of(false)), Not(HasSubstr("at risk")));
}

TEST(Health, AnUnreachablePrimaryPointsToFailover) {
    const auto remedy = [](const char* from, const char* to) {
        auto refusal = json::parse(R"({"name": "acme", "gates": [{"gate": "clusters_reachable", "passed": false}]})");
        refusal.as_object().insert({{"from", from}, {"to", to}});
        return remedy_of(refusal, {});
    };
    EXPECT_THAT(remedy("shadow_sync", "target_primary"), HasSubstr("penumbra failover acme --to target"));
    EXPECT_THAT(remedy("target_primary", "shadow_sync"), HasSubstr("penumbra failover acme --to source"));
    EXPECT_THAT(remedy("target_primary", "shadow_sync"), HasSubstr("--force"));
    EXPECT_THAT(remedy("shadow_async", "shadow_sync"), Not(HasSubstr("failover")));
    const auto to_lost = json::parse(R"({"from": "target_primary", "to": "shadow_sync",
        "gates": [{"gate": "clusters_reachable", "passed": false, "detail": "source: no node responds"}]})");
    EXPECT_THAT(remedy_of(to_lost, {}), Not(HasSubstr("failover")));
}

}  // namespace
}  // namespace penumbra::cli
