#include "control/model/lifetimes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/capacities.h"
#include "base/tests/excess.h"

namespace penumbra::control {
namespace {

using ::testing::HasSubstr;

class HiddenTimes : public ::testing::Test {
  protected:
    using Kind = sync::Observation::Kind;
    static constexpr WallMicros kSecond = 1'000'000, kCopied = 100'000 * kSecond;

    HiddenTimes() {
        migration.id = routing::ScopeId(2);
        migration.phase = routing::Phase::shadow_sync;
        migration.shadow_since = kCopied;
        migration.copy.state = CopyState::done;
        migration.copy.finished_at = migration.sync.proven_at = kCopied;
    }
    void guess(Kind kind) const { evidence.observations->add({kind, "ks", "t", {}, migration.id}, kCopied); }
    void see(Kind kind, std::string shape = {}) const {
        evidence.observations->add({kind, "ks", "t", std::move(shape)}, kCopied);
    }
    void set_rule(const std::string& rule) const { evidence.ttl_rules->set(sync::parse_ttl_rules({rule}).value()); }
    Guesses after(std::int64_t seconds) const { return {migration, side, evidence, kCopied + seconds * kSecond}; }
    GateResult ttls(std::int64_t seconds = 0, Nanos window = Seconds(86400)) const {
        return ttls_gate({&table}, after(seconds), window);
    }
    GateResult lifetimes(std::int64_t seconds = 0, const EndedRows::Tables& ended = {}) const {
        return lifetimes_gate({&table}, after(seconds), ended);
    }

    cql::Table table{"ks", "t"};
    routing::Side side = routing::Side::target;
    Migration migration;
    sync::Evidence evidence;
};

TEST_F(HiddenTimes, StatementsAloneCloseNoGate) {
    for (const auto kind : {Kind::marker_ttl, Kind::collection_ttl, Kind::late_write}) see(kind);
    EXPECT_TRUE(ttls().passed);
    EXPECT_TRUE(lifetimes().passed);
}

TEST_F(HiddenTimes, AStatementAfterTheCopyPutsItsElementsInDoubt) {
    guess(Kind::assumed_no_ttl_on_target);
    EXPECT_TRUE(ttls().passed);
    see(Kind::collection_ttl);
    EXPECT_THAT(ttls().detail, HasSubstr("elements of ks.t"));
    set_rule("ks.t=row");
    EXPECT_FALSE(ttls().passed) << "only a copy applies the rule";
    set_rule("ks.t=none");
    EXPECT_TRUE(ttls().passed);
}

TEST_F(HiddenTimes, AnUnknownTtlPastTheCapacityStillRequiresANewCopy) {
    const Excess excess;
    set_capacities({.observations_per_kind = 1});
    evidence.observations->add({Kind::unknown_ttl_on_target, "ks", "t", {}, routing::ScopeId(1)}, 1);
    guess(Kind::unknown_ttl_on_target);
    set_capacities({});
    set_rule("ks.t=row");
    EXPECT_FALSE(ttls().passed);
    evidence.observations->erase_if([&](const sync::Observation& one) { return one.scope == migration.id; });
    EXPECT_TRUE(ttls().passed) << "a new copy has begun";
    EXPECT_EQ(excess.of(Capacity::observed_pairs), 1U);
    EXPECT_EQ(excess.of(Capacity::observations_per_kind), 0U);
}

TEST_F(HiddenTimes, PastTheCapacityTheGateNamesEachTableThatKeepsItClosed) {
    const cql::Table other{"ks", "other"};
    const auto gate = [&] { return ttls_gate({&table, &other}, after(0), Seconds(86400)); };
    const auto copy = [&](const std::vector<std::string>& tables_without_rule) {
        evidence.observations->erase_if([&](const sync::Observation& one) { return one.scope == migration.id; });
        set_capacities({.observations_per_kind = 0});
        for (const auto& name : tables_without_rule)
            evidence.observations->add({Kind::assumed_no_ttl_on_target, "ks", name, {}, migration.id}, kCopied);
        set_capacities({});
    };
    copy({"t", "other"});
    see(Kind::collection_ttl);
    set_rule("ks.t=row");
    copy({"other"});
    EXPECT_THAT(gate().detail, HasSubstr("ks.other"));
    evidence.ttl_rules->set(sync::parse_ttl_rules({"ks.t=row", "ks.other=none"}).value());
    copy({});
    EXPECT_TRUE(gate().passed);
}

TEST_F(HiddenTimes, ALateWriterCountsUntilItHasPassedTheGuessOrStopped) {
    guess(Kind::guessed_timestamps_on_target);
    see(Kind::late_write, "4096");
    EXPECT_THAT(ttls(4000).detail, HasSubstr("collections of ks.t with timestamps from before the copy"));
    EXPECT_TRUE(ttls(4100).passed);
    EXPECT_TRUE(ttls(100, Seconds(60)).passed);
    side = routing::Side::source;
    EXPECT_TRUE(ttls().passed);
}

TEST_F(HiddenTimes, GuessedMarkersCountIfSuchRowsExpireAndOnlyARuleBoundsThem) {
    guess(Kind::guessed_markers_on_target);
    EXPECT_TRUE(lifetimes().passed);
    EXPECT_THAT(lifetimes().detail, HasSubstr("ks.t have no cells, and nothing shows"));
    see(Kind::marker_ttl);
    EXPECT_FALSE(lifetimes(1'000'000).passed);
    set_rule("ks.t=1h");
    EXPECT_FALSE(lifetimes(3600).passed);
    EXPECT_TRUE(lifetimes(3610).passed);
    set_rule("ks.t=none");
    EXPECT_TRUE(lifetimes().passed);
}

TEST_F(HiddenTimes, ACopyOfAnEarlierReleaseStillWaitsForTheDefaultTtl) {
    table.default_ttl = 3600;
    table.columns.resize(2);
    table.columns[0].kind = cql::ColumnKind::partition_key;
    table.columns[1].kind = cql::ColumnKind::regular;
    evidence.observations->add({Kind::records_key_only_rows, {}, {}}, kCopied + 10 * kSecond);
    EXPECT_TRUE(lifetimes(20).passed) << "the copy has found no row without cells";
    table.columns[1].kind = cql::ColumnKind::clustering;
    EXPECT_FALSE(lifetimes(20).passed) << "the table has only keys";
    table.columns[1].kind = cql::ColumnKind::regular;
    guess(Kind::guessed_markers_on_target);
    EXPECT_FALSE(lifetimes(3599).passed);
    EXPECT_TRUE(lifetimes(3600).passed);
    migration.shadow_since = migration.copy.finished_at = kCopied + 15 * kSecond;
    EXPECT_TRUE(lifetimes(20).passed) << "this release records whether the rows expire";
}

TEST_F(HiddenTimes, TheClusterWithTheOriginalMarkersNeedsNoWait) {
    guess(Kind::guessed_markers_on_target);
    see(Kind::marker_ttl);
    side = routing::Side::source;
    EXPECT_TRUE(lifetimes().passed);
}

TEST_F(HiddenTimes, AGuessCountsUntilTheNextCopyHasEndedWithoutIt) {
    auto& seen = *evidence.observations;
    const auto all = [](const sync::Observation&) { return true; };
    guess(Kind::unknown_ttl_on_target);
    EXPECT_TRUE(seen.begin_recheck(all));
    EXPECT_FALSE(ttls().passed) << "the copy may stop";
    guess(Kind::unknown_ttl_on_target);
    seen.end_recheck(all);
    EXPECT_FALSE(ttls().passed) << "the copy has guessed again";
    seen.begin_recheck(all);
    seen.end_recheck(all);
    EXPECT_TRUE(ttls().passed);
}

TEST_F(HiddenTimes, PreloadedMarkersThatExpireRequireACopy) {
    migration.copy = {};
    evidence.observations->add({Kind::preloaded, {}, {}, {}, migration.id}, kCopied);
    guess(Kind::guessed_markers_on_target);
    EXPECT_TRUE(ttls().passed);
    see(Kind::marker_ttl);
    EXPECT_THAT(ttls().detail, HasSubstr("preloaded rows without cells in ks.t"));
    migration.copy.state = CopyState::done;
    EXPECT_TRUE(ttls().passed);
}

TEST_F(HiddenTimes, ARowThatEndedWithItsLastCellDoublesTheWait) {
    migration.phase = routing::Phase::target_primary;
    migration.sync.switched_at = kCopied;
    const EndedRows::Tables ended{{"ks.t", kCopied + 100 * kSecond}};
    EXPECT_FALSE(lifetimes(199, ended).passed);
    EXPECT_TRUE(lifetimes(200, ended).passed);
}

}  // namespace
}  // namespace penumbra::control
