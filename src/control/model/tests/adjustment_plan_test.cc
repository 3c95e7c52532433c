#include "control/model/adjustment_plan.h"

#include <gmock/gmock.h>

namespace penumbra::control {
namespace {

using routing::Phase;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// The table k.t on both clusters, and one scope of tenants.
struct AdjustmentPlans : ::testing::Test {
    AdjustmentPlans() {
        for (auto* table : {&source, &target}) {
            table->keyspace = "k";
            table->name = "t";
            table->columns = {{"tenant", cql::scalar(cql::TypeKind::text), cql::ColumnKind::partition_key, 0},
                              {"v", cql::scalar(cql::TypeKind::int_)}};
        }
        scope.tenants = {"acme"};
        facts.tenant_column = "tenant";
    }
    static void set_cdc(cql::Table& table, bool is_on) {
        table.has_cdc_log = is_on;
        table.options["cdc"] = is_on ? "{'enabled': 'true', 'ttl': '9'}" : "{'enabled': 'false', 'ttl': '86399'}";
    }
    static void set_gc(cql::Table& table, const std::string& mode) {
        table.tombstone_gc = mode;
        table.options["tombstone_gc"] = "{'mode': '" + mode + "'}";
    }
    ScopeUse in(Phase phase, bool awaits_copy = false) const { return {&scope, phase, awaits_copy}; }

    /// Keeps the records as the adjuster does. Returns the statements, each after its cluster's name.
    std::vector<std::string> run(const std::vector<ScopeUse>& uses, std::optional<ScopeUse> intent = std::nullopt) {
        for (const auto side : routing::kSides) {
            const auto schema = std::make_shared<cql::Schema>();
            schema->add_table(side == routing::Side::source ? source : target);
            if (edit) edit(side, *schema);
            facts.schemas[static_cast<std::size_t>(side)] = schema;
        }
        facts.uses = [&uses] { return uses; };
        facts.intent = intent;
        const auto plan = plan_adjustments(facts, recorded, nullptr);
        conflicts = plan.conflicts;
        without_paxos = plan.without_paxos.size();
        std::vector<std::string> statements;
        for (const auto& step : plan.steps) {
            recorded.erase(step.adjustment.key());
            if (step.suspends) recorded.emplace(step.adjustment.key(), step.adjustment);
            if (!step.statement.empty())
                statements.push_back(std::string(routing::to_string(step.adjustment.side)) + ": " + step.statement);
        }
        return statements;
    }

    cql::Table source, target;
    routing::Scope scope;
    AdjustmentFacts facts;
    Adjustments recorded;
    std::vector<std::string> conflicts;
    std::size_t without_paxos = 0;
    std::function<void(routing::Side, cql::Schema&)> edit;
};

TEST_F(AdjustmentPlans, TombstoneGcIsNeverChangedAndAnEarlierChangeIsUndoneAtOnce) {
    set_gc(source, "repair");
    set_gc(target, "immediate");
    EXPECT_THAT(run({}, in(Phase::shadow_async, true)), IsEmpty());
    EXPECT_THAT(run({in(Phase::shadow_sync)}, in(Phase::target_primary)), IsEmpty());

    for (const auto side : routing::kSides) {
        const Adjustment record{side,
                                "k",
                                "t",
                                Adjustment::Kind::tombstone_gc,
                                {},
                                {},
                                "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'repair'}"};
        recorded.emplace(record.key(), record);
    }
    set_gc(source, "disabled");  // an operator's own choice stays
    set_gc(target, "timeout");
    EXPECT_THAT(run({in(Phase::shadow_sync)}),
                ElementsAre("target: ALTER TABLE k.t WITH tombstone_gc = {'mode': 'repair'}"));
    EXPECT_THAT(recorded, IsEmpty());
}

TEST_F(AdjustmentPlans, AnAlterThatTurnsCdcOffWinsOverItsSuspension) {
    set_cdc(target, true);
    const auto original = target.options;
    EXPECT_EQ(run({in(Phase::shadow_async, true)}).size(), 1U);
    set_cdc(target, false);
    run({in(Phase::shadow_async, true)});
    EXPECT_EQ(with_suspended_parts(facts.schemas[1], *facts.schemas[0], routing::Side::target, recorded)
                  ->table("k", "t")
                  ->options,
              original);
    target.options["cdc"] = "{'enabled': 'false', 'ttl': '86400'}";
    EXPECT_THAT(run({in(Phase::shadow_sync)}), IsEmpty());
    EXPECT_THAT(recorded, IsEmpty());
}

TEST_F(AdjustmentPlans, ACopiedShadowWithTabletsGetsThePaxosTablesThatItMayNeed) {
    std::array has_tablets{false, true}, has_paxos{false, false};
    edit = [&](routing::Side side, cql::Schema& schema) {
        schema.set_features({std::string(cql::feature::kConditionsWithTablets)});
        if (has_tablets[static_cast<std::size_t>(side)]) schema.edit_keyspace_options("k")["tablets"] = "{}";
        if (!has_paxos[static_cast<std::size_t>(side)]) return;
        auto paxos = source;
        paxos.name = "t$paxos";
        schema.add_table(paxos);
        paxos.keyspace = "system_schema";
        paxos.name = "scylla_tables";
        schema.add_table(paxos);
    };
    const auto lacking = [&](const ScopeUse& use) {
        run({use});
        return without_paxos;
    };
    EXPECT_EQ(lacking(in(Phase::shadow_async, true)), 0U);
    EXPECT_EQ(lacking(in(Phase::shadow_async)), 1U);
    EXPECT_EQ(lacking(in(Phase::target_primary)), 0U) << "a cluster that serves is left alone";
    target.name = "own";
    EXPECT_EQ(lacking(in(Phase::shadow_async)), 0U) << "so is a table that the source lacks";
    target.name = source.name;
    has_tablets[0] = true;
    EXPECT_EQ(lacking(in(Phase::shadow_sync)), 0U) << "the source shows that the table gets no conditional writes";
    has_paxos[0] = true;
    EXPECT_EQ(lacking(in(Phase::shadow_sync)), 1U);
    has_paxos[1] = true;
    EXPECT_EQ(lacking(in(Phase::shadow_sync)), 0U);
}

TEST_F(AdjustmentPlans, ARecordWhoseStatementNeverRanIsRepeatedOrDropped) {
    set_cdc(target, true);
    EXPECT_EQ(run({in(Phase::shadow_async, true)}).size(), 1U);
    EXPECT_EQ(run({in(Phase::shadow_async, true)}).size(), 1U);
    EXPECT_THAT(run({in(Phase::source_only)}), IsEmpty());
    EXPECT_THAT(recorded, IsEmpty());
}

TEST_F(AdjustmentPlans, AVectorIndexGoesBeforeCdcAndReturnsAfterIt) {
    set_cdc(target, true);
    target.indexes = {{"ann", "v", "vector_index", {}}};
    EXPECT_THAT(run({in(Phase::shadow_async, true)}),
                ElementsAre("target: DROP INDEX k.ann",
                            "target: ALTER TABLE k.t WITH cdc = {'enabled': false, 'ttl': '86399'}"));
    set_cdc(target, false);
    target.indexes.clear();
    EXPECT_THAT(run({in(Phase::shadow_async, true), in(Phase::shadow_sync)}, in(Phase::target_primary)), IsEmpty());
    EXPECT_THAT(conflicts, ElementsAre(HasSubstr("k.t=vector-index")));
    const auto whole = with_suspended_parts(facts.schemas[1], *facts.schemas[0], routing::Side::target, recorded);
    EXPECT_EQ(whole->table("k", "t")->indexes.at(0).target, "v");
    EXPECT_THAT(run({in(Phase::shadow_async)}),
                ElementsAre("target: ALTER TABLE k.t WITH cdc = {'enabled': 'true', 'ttl': '9'}",
                            "target: CREATE CUSTOM INDEX ann ON k.t (v) USING 'vector_index'"));
}

TEST_F(AdjustmentPlans, TheOnlyLogOfSomeChangesIsSuspendedOnlyWithConsent) {
    set_cdc(target, true);
    EXPECT_THAT(run({in(Phase::target_only)}, in(Phase::shadow_async, true)), IsEmpty());
    EXPECT_THAT(conflicts, ElementsAre(HasSubstr("k.t=cdc")));
    EXPECT_EQ(run({in(Phase::target_primary)}, in(Phase::shadow_async, true)).size(), 1U);
    set_cdc(target, false);
    run({in(Phase::target_primary), in(Phase::shadow_async, true)}, in(Phase::target_only));
    EXPECT_EQ(conflicts.size(), 1U) << "`complete` waits for the other copy";
    facts.accepted = schema::AcceptedLosses::parse(std::vector<std::string>{"k.*=cdc"}).value();
    run({in(Phase::target_primary), in(Phase::shadow_async, true)}, in(Phase::target_only));
    EXPECT_THAT(conflicts, IsEmpty());
    EXPECT_FALSE(schema::AcceptedLosses::parse(std::vector<std::string>{"k.*=all"}));
}

TEST_F(AdjustmentPlans, IndexesAreDeferredOnlyForATableThatServesNoReads) {
    source.indexes = target.indexes = {{"by_v", "v", "", {}}};
    const auto copying = in(Phase::shadow_async, true);
    EXPECT_THAT(run({copying}), IsEmpty());
    facts.defer_indexes = true;
    EXPECT_THAT(run({copying, in(Phase::target_only)}), IsEmpty());
    EXPECT_THAT(run({copying}), ElementsAre("target: DROP INDEX k.by_v"));
    target.indexes.clear();
    const auto deferred = recorded;
    EXPECT_THAT(run({copying}, in(Phase::shadow_sync)), ElementsAre("target: CREATE INDEX by_v ON k.t (v)"));
    recorded = deferred;
    source.indexes.clear();  // an application has dropped it meanwhile
    EXPECT_THAT(run({in(Phase::shadow_async)}), IsEmpty());
    EXPECT_THAT(recorded, IsEmpty());
}

}  // namespace
}  // namespace penumbra::control
