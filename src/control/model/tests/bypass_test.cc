#include "control/model/bypass.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "control/model/data_gates.h"
#include "control/model/shadow_state.h"
#include "control/model/verify_plan.h"

namespace penumbra::control {
namespace {

/// A verified migration whose primary is the source.
class BypassedMigration : public ::testing::Test {
  protected:
    void SetUp() override {
        happen(event::PhaseChanged{routing::Phase::shadow_sync, true});
        happen(event::CopyBegan{});
        happen(event::CopyEnded{});
        begin_verify();
        happen(event::VerifyEnded{});
        ASSERT_TRUE(is_verified(migration_));
    }
    void happen(const Event& what) { apply(migration_, what, ++time_); }
    void begin_verify() { happen(event::VerifyBegan{.started_at = time_, .skips_proven_rows = true}); }
    void connect(routing::Side side, const std::string& user) {
        happen(event::ClientsSeen{side, {{user, "10.0.0.7", "gocql"}}});
    }
    void visit(routing::Side side, const std::string& user) {
        connect(side, user);
        happen(event::ClientsSeen{side});
    }
    sync::Treatment treatment_by(RepairMandate mandate) const {
        return std::min(limit_for_clients(migration_, mandate),
                        treatment_of(migration_.sync, mandate, {"ks", "t"}, cql::Token(1)));
    }

    Migration migration_;
    WallMicros time_ = 0;
};

TEST_F(BypassedMigration, NoVerifyCountsThatBeganBeforeTheClientLeft) {
    connect(routing::Side::source, "job");
    begin_verify();
    happen(event::VerifyEnded{});
    EXPECT_FALSE(clients_gate(migration_.sync).passed);

    begin_verify();
    happen(event::ClientsSeen{routing::Side::source});
    happen(event::VerifyEnded{});
    EXPECT_FALSE(migration_.sync.proven_at);

    begin_verify();
    happen(event::VerifyEnded{});
    EXPECT_TRUE(is_verified(migration_));
    EXPECT_TRUE(migration_.sync.bypass_of(routing::Side::source).clients.empty());
}

TEST_F(BypassedMigration, ListingEndsTheDoubtOnlyWithTheLastClient) {
    visit(routing::Side::source, "job");
    visit(routing::Side::target, "backup");
    happen(event::ClientsListed{{"backup"}});
    EXPECT_FALSE(migration_.sync.proven_at);
    happen(event::ClientsListed{{"backup", "job@10.*"}});
    EXPECT_TRUE(is_verified(migration_));
    EXPECT_EQ(migration_.verify.outdated, "");
}

TEST_F(BypassedMigration, ListingLeavesOtherDoubtsAndKnownDifferences) {
    visit(routing::Side::source, "job");
    happen(event::WritesLost{"another cause"});
    happen(event::ClientsListed{{"*"}});
    EXPECT_FALSE(migration_.sync.proven_at);

    visit(routing::Side::target, "job");
    begin_verify();
    happen(event::VerifyEnded{.state = VerifyState::differences, .differences = 1});
    happen(event::ClientsListed{{"*"}});
    EXPECT_TRUE(migration_.sync.has_differences());
}

TEST_F(BypassedMigration, AVerifyThatOutlastsTheListingStillReportsItsDifferences) {
    visit(routing::Side::source, "job");
    begin_verify();
    happen(event::ClientsListed{{"job"}});
    EXPECT_TRUE(migration_.sync.proven_at);
    happen(event::VerifyEnded{.state = VerifyState::failed, .differences = 1});
    EXPECT_FALSE(migration_.sync.proven_at);
}

TEST_F(BypassedMigration, NoAutomaticRepairRemovesWhatTheShadowAloneHas) {
    visit(routing::Side::target, "job");
    EXPECT_EQ(treatment_by(RepairMandate::automatic), sync::Treatment::report);
    visit(routing::Side::source, "job");
    EXPECT_EQ(treatment_by(RepairMandate::automatic), sync::Treatment::add);
    happen(event::WriterDied{"a crash"});
    EXPECT_EQ(treatment_by(RepairMandate::automatic), sync::Treatment::add);
    EXPECT_EQ(treatment_by(RepairMandate::keep_newer), sync::Treatment::repair);
    EXPECT_EQ(treatment_by(RepairMandate::discard_newer), sync::Treatment::overwrite);
}

TEST_F(BypassedMigration, AForcedCompleteKeepsTheSourceAsAnOnlyCopy) {
    happen(event::PhaseChanged{routing::Phase::target_primary});
    connect(routing::Side::source, "job");
    happen(event::PhaseChanged{routing::Phase::target_only});
    EXPECT_TRUE(migration_.sync.has_only_copy);
}

TEST(ClientNames, ManyClientsShareNamesThatNoNarrowPatternMatches) {
    ClientNames many;
    for (int i = 0; i < 500; ++i) many.insert({fmt::format("user{:03}", i / 5), fmt::format("10.0.1.{}", i), "gocql"});
    ClientNames kept;
    add_clients(kept, many);
    EXPECT_LE(kept.size(), 41U);
    const auto is_covered_by = [&kept](const std::string& pattern) {
        return std::ranges::all_of(kept, [&](const auto& client) { return is_expected(client, {pattern}); });
    };
    EXPECT_FALSE(is_covered_by("user*"));
    EXPECT_TRUE(is_covered_by("*"));
}

}  // namespace
}  // namespace penumbra::control
