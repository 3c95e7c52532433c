#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

std::vector<std::string> orders_of(FakeServer& server) {
    std::vector<std::string> orders;
    for (const auto& one : server.asked()) {
        if (one.line.starts_with("POST") && one.body.find("dry_run") == std::string::npos) orders.push_back(one.line);
    }
    return orders;
}

TEST(Run, DoesEachStepThatIsDue) {
    FakeServer server{OneMigration()};
    const auto ran = run_at(server, {"run", "acme"});
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_EQ(ran.out,
              "acme: source_only → shadow_async, epoch 7; requests waited 1.9 ms (3 held)\n"
              "acme: 1,200 rows copied\n"
              "acme: shadow_async → shadow_sync, epoch 7; requests waited 1.9 ms (3 held)\n"
              "acme: 1,200 rows compared, no difference\n"
              "acme: shadow_sync → target_primary, epoch 7; requests waited 1.9 ms (3 held)\n"
              "acme is in target_primary; next: penumbra complete acme\n");
    const std::string at = "POST /v1/migrations/acme/";
    EXPECT_THAT(orders_of(server),
                ElementsAre(at + "switch", at + "copy", at + "switch", at + "verify", at + "switch"));
}

TEST(Run, EndsInThePhaseThatWasAskedFor) {
    FakeServer server{OneMigration()};
    const auto ran = run_at(server, {"run", "acme", "--until", "shadow_async"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_THAT(ran.out, HasSubstr("acme is in shadow_async; next: penumbra copy acme\n"));
    EXPECT_THAT(orders_of(server), ElementsAre("POST /v1/migrations/acme/switch"));
    EXPECT_EQ(run_at(server, {"run", "acme", "--until", "target_only"}).exit, Exit::usage) << "there is no way back";
}

TEST(Run, VerifiesAShadowOfUnknownState) {
    FakeServer server(OneMigration{.phase = "shadow_sync", .copy = "done", .sync_unknown = true});
    EXPECT_EQ(run_at(server, {"run", "acme"}).exit, Exit::done);
    EXPECT_THAT(orders_of(server), ElementsAre("POST /v1/migrations/acme/verify", "POST /v1/migrations/acme/switch"));
}

TEST(Run, StopsAtAGateThatNoJobOpens) {
    OneMigration migration;
    migration.phase = "shadow_async";
    migration.broken_gate = "schemas_agree";
    FakeServer server(migration);
    const auto ran = run_at(server, {"run", "acme"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("penumbra: acme stays in shadow_async\n"));
    EXPECT_THAT(ran.err, HasSubstr("schemas_agree"));
    EXPECT_THAT(ran.err, HasSubstr("the same command goes on from shadow_async"));
    EXPECT_THAT(orders_of(server), ElementsAre("POST /v1/migrations/acme/switch")) << "nothing is copied before";
}

TEST(Run, WaitsForWhatIsReplayedAndNotForever) {
    OneMigration migration;
    migration.broken_gate = "journal_drained";
    FakeServer server(migration);
    auto around = quick();
    around.gate_patience = Millis(30);
    const auto ran = run_at(server, {"run", "acme"}, around);
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("penumbra: waiting: not yet\n"));
    EXPECT_GT(server.asked().size(), 4u) << "it looks again while it waits";
}

TEST(Run, StopsAtDifferencesUnlessItMayRepairThem) {
    OneMigration migration;
    migration.phase = "shadow_sync";
    migration.copy = "done";
    migration.found = "differences";
    FakeServer server(migration);
    const auto looked = run_at(server, {"run", "acme"});
    EXPECT_EQ(looked.exit, Exit::refused);
    EXPECT_THAT(looked.err, HasSubstr("With --repair"));
    EXPECT_THAT(orders_of(server), Not(Contains("POST /v1/migrations/acme/switch")));
    const auto repaired = run_at(server, {"run", "acme", "--repair"});
    EXPECT_EQ(repaired.exit, Exit::done) << repaired.err;
    EXPECT_THAT(repaired.out, HasSubstr("acme is in target_primary"));
}

TEST(Run, WhatIsNotThereInTimeGoesBackToWhereItWas) {
    OneMigration migration;
    migration.copies_forever = true;
    FakeServer server(migration);
    const auto ran = run_at(server, {"run", "acme", "--timeout", "100ms"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("acme was not in target_primary after 100ms, and is in source_only again"));
    const std::string at = "POST /v1/migrations/acme/";
    EXPECT_THAT(orders_of(server), ElementsAre(at + "switch", at + "copy", "POST /v1/jobs/4/stop", at + "cancel"));
    EXPECT_EQ(run_at(server, {"run", "acme", "--timeout", "soon"}).exit, Exit::usage);
}

TEST(Run, WaitsAtAnyGateIfItIsToldTo) {
    OneMigration migration;
    migration.broken_gate = "schemas_agree";
    const FakeServer server([migration, looks = 0](const Asked& asked) mutable {
        if (asked.body.find("dry_run") != std::string::npos && ++looks == 4) migration.broken_gate.clear();
        return migration(asked);
    });
    const auto ran = run_at(server, {"run", "acme", "--wait", "--until", "shadow_async"});
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_THAT(ran.err, HasSubstr("waiting: not yet"));
}

TEST(Run, DoesNotGoBack) {
    OneMigration migration;
    migration.phase = "target_primary";
    FakeServer server(migration);
    const auto ran = run_at(server, {"run", "acme", "--until", "shadow_sync"});
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("`penumbra reverse acme` takes it back."));
    EXPECT_THAT(orders_of(server), IsEmpty());
}

TEST(Run, AsJsonIsTheMigrationAtItsEnd) {
    const FakeServer server{OneMigration()};
    const auto ran = run_at(server, {"run", "acme", "-o", "json"});
    EXPECT_EQ(ran.exit, Exit::done);
    EXPECT_EQ(boost::json::parse(ran.out).at("phase").as_string(), "target_primary");
}

}  // namespace
}  // namespace penumbra::cli
