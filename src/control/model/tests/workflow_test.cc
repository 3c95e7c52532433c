#include "control/model/workflow.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/capacities.h"
#include "base/tests/excess.h"
#include "control/model/data_gates.h"
#include "control/model/shadow_state.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Phase;
using routing::Side;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr auto so = Phase::source_only, sa = Phase::shadow_async, ss = Phase::shadow_sync, tp = Phase::target_primary,
               tn = Phase::target_only;

TEST(Plan, EveryPhaseAndCommand) {
    // What each phase allows; everything that is not here is refused.
    struct Case {
        Phase from;
        Command command;
        std::optional<Phase> wanted;
        Phase leads_to;
    };
    const std::vector<Case> allowed{
        {so, Command::switch_, sa, sa}, {sa, Command::switch_, so, so}, {sa, Command::switch_, ss, ss},
        {ss, Command::switch_, sa, sa}, {ss, Command::switch_, tp, tp}, {tp, Command::switch_, ss, ss},
        {tp, Command::switch_, tn, tn}, {tp, Command::reverse, {}, ss}, {tp, Command::complete, {}, tn},
        {sa, Command::cancel, {}, so},  {ss, Command::cancel, {}, so},  {tp, Command::cancel, {}, so},
    };
    std::size_t met = 0;
    for (const auto from : routing::kPhases) {
        for (const auto command : {Command::switch_, Command::reverse, Command::complete, Command::cancel}) {
            std::vector<std::optional<Phase>> wishes{std::nullopt};
            if (command == Command::switch_)
                wishes.insert(wishes.end(), routing::kPhases.begin(), routing::kPhases.end());
            for (const auto& wish : wishes) {
                const auto planned = plan(from, command, wish);
                const auto found = std::ranges::find_if(allowed, [&](const Case& one) {
                    return one.from == from && one.command == command && one.wanted == wish;
                });
                SCOPED_TRACE(std::string(routing::to_string(from)) + " " + std::string(to_string(command)));
                if (found != allowed.end()) {
                    ++met;
                    ASSERT_TRUE(planned);
                    EXPECT_EQ(planned.value(), (Move{from, found->leads_to}));
                } else {
                    ASSERT_FALSE(planned);
                    EXPECT_EQ(planned.error().code,
                              command == Command::switch_ && !wish ? Errc::invalid_argument : Errc::conflict);
                    EXPECT_FALSE(planned.error().what.empty());
                }
            }
        }
    }
    EXPECT_EQ(met, allowed.size());
}

TEST(Plan, RefusalsSayWhatCanBeDone) {
    EXPECT_THAT(plan(sa, Command::switch_, tp).error().what, HasSubstr("can switch to source_only or shadow_sync"));
    EXPECT_THAT(plan(tn, Command::switch_, tp).error().what, HasSubstr("it is final"));
    EXPECT_THAT(plan(tp, Command::switch_, so).error().what, HasSubstr("cancel goes back to source_only"));
    EXPECT_THAT(plan(ss, Command::switch_, ss).error().what, HasSubstr("already"));
    EXPECT_THAT(plan(ss, Command::reverse, {}).error().what, HasSubstr("it is in shadow_sync"));
}

TEST(Move, WhatEachOneMeans) {
    EXPECT_TRUE((Move{ss, tp}.changes_primary()));
    EXPECT_TRUE((Move{tp, ss}.changes_primary()));
    EXPECT_TRUE((Move{tp, so}.changes_primary()));
    EXPECT_FALSE((Move{tp, tn}.changes_primary()));
    EXPECT_EQ((Move{ss, tp}.creditor()), Side::target);
    EXPECT_EQ((Move{tp, ss}.creditor()), Side::source);
    EXPECT_EQ((Move{tp, so}.creditor()), Side::source);
    EXPECT_EQ((Move{sa, ss}.creditor()), Side::target);
    EXPECT_EQ((Move{tp, tn}.creditor()), Side::target);
    EXPECT_EQ((Move{sa, so}.creditor()), Side::source);
    EXPECT_EQ((Move{ss, sa}.creditor()), std::nullopt);
    EXPECT_TRUE((Move{ss, tp}.must_drain()));

    // These forget what is owed, which must then be nothing that the remaining cluster lacks.
    EXPECT_TRUE((Move{tp, tn}.must_drain()));
    EXPECT_TRUE((Move{tp, so}.must_drain()));
    EXPECT_TRUE((Move{sa, so}.must_drain()));
}

TEST(Gates, OfEveryMove) {
    using enum MoveGate;
    EXPECT_THAT(gates_of({so, sa}), ElementsAre(clusters_reachable, schemas_agree, clocks_agree, tombstones_kept));
    EXPECT_THAT(gates_of({sa, ss}), ElementsAre(clusters_reachable, schemas_agree, copied, no_job_running,
                                                nothing_set_aside, journal_drained));
    EXPECT_THAT(gates_of({ss, tp}),
                ElementsAre(clusters_reachable, schemas_agree, clocks_agree, copied, verified, no_job_running,
                            nothing_set_aside, journal_drained, tombstones_kept, ttls_known, other_clients, in_step,
                            users_ready, statements_ready, indexes_built));
    EXPECT_THAT(gates_of({tp, tn}),
                ElementsAre(target_reachable, verified, no_job_running, nothing_set_aside, journal_drained,
                            lifetimes_over, ttls_known, reads_mergeable, other_clients, source_compared));
    EXPECT_THAT(gates_of({tp, ss}), ElementsAre(clusters_reachable, schemas_agree, clocks_agree, no_job_running,
                                                nothing_set_aside, journal_drained, ttls_known, other_clients, in_step,
                                                users_ready, statements_ready, indexes_built));
    EXPECT_THAT(gates_of({tp, so}), ElementsAre(clusters_reachable, schemas_agree, clocks_agree, no_job_running,
                                                nothing_set_aside, journal_drained, ttls_known, other_clients, in_step,
                                                users_ready, statements_ready, indexes_built, lifetimes_over));
    for (const auto& move : {Move{sa, so}, Move{ss, so}})
        EXPECT_THAT(gates_of(move), ElementsAre(nothing_set_aside, journal_drained, lifetimes_over));
    EXPECT_THAT(gates_of({ss, sa}), IsEmpty());
}

/// Facts with which every gate is open.
Facts good() {
    Facts facts;
    facts.source.ahead = 3ms;
    facts.target.ahead = -4ms;
    facts.allowed_skew = 500ms;
    facts.copy = {CopyState::done, 1200, 1'763'830'920'000'000};
    facts.verify = {VerifyState::clean, 1200, 0, 1'763'830'930'000'000, 1'763'830'940'000'000};
    facts.health.is_copied = facts.health.is_verified = true;
    facts.owed_allowed = 10;
    using enum MoveGate;
    for (const auto gate : {tombstones_kept, ttls_known, other_clients, reads_mergeable, source_compared, users_ready,
                            statements_ready, indexes_built, lifetimes_over})
        facts.decided.push_back({gate, true, "checked"});
    return facts;
}

GateResult with(MoveGate gate, Move move, const std::function<void(Facts&)>& change) {
    auto facts = good();
    change(facts);
    facts.health.is_verified = is_verified({.copy = facts.copy, .verify = facts.verify});
    facts.health.is_copied = facts.copy.state == CopyState::done;
    return check(gate, move, facts);
}

TEST(Gates, OpenWhenAllIsWell) {
    for (const auto from : routing::kPhases) {
        for (const auto target : routing::kPhases) {
            for (const auto& gate : check_all({from, target}, good()))
                EXPECT_TRUE(gate.passed) << to_string(gate.gate) << ": " << gate.detail;
        }
    }
    EXPECT_THAT(check(MoveGate::copied, {sa, ss}, good()).detail,
                HasSubstr("1200 rows copied at 2025-11-22T17:02:00Z"));
    EXPECT_THAT(check(MoveGate::clocks_agree, {so, sa}, good()).detail, HasSubstr("source +3 ms, target -4 ms"));
}

TEST(Gates, NoneClaimsWhatItHasNotChecked) {
    auto facts = good();
    facts.health.is_verified = false;
    facts.health.sync = SyncState::unknown;
    EXPECT_EQ(check(MoveGate::in_step, {ss, tp}, facts).detail, "not checked, because the target is not verified");
    EXPECT_FALSE(check(MoveGate::verified, {ss, tp}, facts).passed);
}

TEST(Gates, EachClosesForItsReason) {
    const Move forward{ss, tp};
    const auto closed = [&](MoveGate gate, const std::function<void(Facts&)>& change) {
        const auto result = with(gate, forward, change);
        EXPECT_FALSE(result.passed) << to_string(gate);
        return result.detail;
    };
    using enum MoveGate;
    EXPECT_EQ(closed(clusters_reachable, [](Facts& f) { f.source.problem = "no node answers"; }),
              "source: no node answers");
    EXPECT_EQ(closed(clusters_reachable, [](Facts& f) { f.target.problem = "no node answers"; }),
              "target: no node answers");
    EXPECT_EQ(closed(target_reachable, [](Facts& f) { f.target.problem = "gone"; }), "target: gone");
    EXPECT_TRUE(with(target_reachable, {tp, tn}, [](Facts& f) { f.source.problem = "gone"; }).passed);
    EXPECT_EQ(closed(schemas_agree,
                     [](Facts& f) {
                         f.schema_differences = {"shop.orders is missing", "b"};
                     }),
              "shop.orders is missing (and 1 more)");
    EXPECT_THAT(closed(clocks_agree, [](Facts& f) { f.target.ahead = 2s; }),
                HasSubstr("target is 2000 ms ahead of this host's"));
    EXPECT_THAT(closed(clocks_agree, [](Facts& f) { f.source.ahead = -2s; }),
                HasSubstr("source is 2000 ms behind this host's"));
    EXPECT_TRUE(with(clocks_agree, forward, [](Facts& f) { f.target.ahead = f.target.uncertainty = 750ms; }).passed)
        << "a slow answer";
    EXPECT_THAT(closed(clocks_agree, [](Facts& f) { f.source.ahead.reset(); }), HasSubstr("not known"));
    EXPECT_THAT(closed(copied, [](Facts& f) { f.copy = {}; }), HasSubstr("not copied since shadowing began"));
    EXPECT_THAT(closed(copied, [](Facts& f) { f.copy.state = CopyState::running; }), HasSubstr("under way"));
    EXPECT_THAT(closed(copied, [](Facts& f) { f.copy.state = CopyState::failed; }), HasSubstr("failed"));
    EXPECT_THAT(closed(verified, [](Facts& f) { f.verify = {}; }), HasSubstr("never verified"));
    EXPECT_THAT(closed(verified, [](Facts& f) { f.verify.state = VerifyState::running; }), HasSubstr("under way"));
    EXPECT_THAT(closed(verified, [](Facts& f) { f.verify.state = VerifyState::failed; }), HasSubstr("failed"));
    EXPECT_THAT(closed(verified,
                       [](Facts& f) {
                           f.verify.state = VerifyState::differences;
                           f.verify.differences = 7;
                       }),
                HasSubstr("7 differences"));
    EXPECT_THAT(closed(verified, [](Facts& f) { f.verify.started_at = 1; }), HasSubstr("before the copy had finished"));
    EXPECT_THAT(closed(verified, [](Facts& f) { f.verify.outdated = "the target was away"; }),
                HasSubstr("since then the target was away; run `penumbra verify` again"));
    EXPECT_THAT(closed(journal_drained, [](Facts& f) { f.uncertain_for = 29500ms; }),
                HasSubstr("may still be applied; its rows are compared again in 30 s"));
    EXPECT_THAT(closed(journal_drained, [](Facts& f) { f.owed.entries = 11; }),
                HasSubstr("11 writes pending for the target"));
    EXPECT_TRUE(with(journal_drained, forward, [](Facts& f) { f.owed.entries = 10; }).passed);
    EXPECT_THAT(with(journal_drained, {tp, ss}, [](Facts& f) { f.owed.entries = 11; }).detail,
                HasSubstr("pending for the source"));
    EXPECT_THAT(closed(nothing_set_aside, [](Facts& f) { f.owed.set_aside = 2; }),
                HasSubstr("2 writes were rejected by the target"));
    EXPECT_EQ(closed(lifetimes_over,
                     [](Facts& f) {
                         f.decided = {{lifetimes_over, false, "ks.locks may end"}};
                     }),
              "ks.locks may end");
    EXPECT_THAT(closed(no_job_running, [](Facts& f) { f.running = JobKind::copy; }), HasSubstr("a copy is running"));
}

TEST(Jobs, RunWhileShadowed) {
    for (const auto kind : {JobKind::copy, JobKind::verify}) {
        EXPECT_FALSE(may_run(kind, so));
        EXPECT_TRUE(may_run(kind, sa));
        EXPECT_TRUE(may_run(kind, ss));
        EXPECT_TRUE(may_run(kind, tp));
        EXPECT_FALSE(may_run(kind, tn));
    }
    EXPECT_THAT(may_run(JobKind::copy, so).error().what, HasSubstr("switch to shadow_async first"));
}

TEST(Gates, AReadPastTheCapacityStillClosesTheGateOfItsTable) {
    const Excess excess;
    const cql::Table carts{"shop", "carts"};
    sync::Observations seen;
    set_capacities({.observations_per_kind = 1});
    seen.add({sync::Observation::Kind::unmergeable_read, "shop", "carts", "select sum(a)"}, 1);
    seen.add({sync::Observation::Kind::unmergeable_read, "shop", "orders", "select sum(b)"}, 2);
    const auto version = seen.version();
    seen.add({sync::Observation::Kind::unmergeable_read, "shop", "orders", "select sum(c)"}, 2);
    set_capacities({});
    EXPECT_EQ(seen.version(), version) << "a further shape causes no write to the store";
    const cql::Table orders{"shop", "orders"};
    EXPECT_FALSE(reads_gate({&orders}, seen.all(), UnmergeableReads::gate, 3).passed);
    EXPECT_FALSE(reads_gate({&carts}, seen.all(), UnmergeableReads::gate, 3).passed);
    EXPECT_EQ(excess.of(Capacity::observations_per_kind), 2U);
}

TEST(Gates, CellsFromTheFutureCloseTheClocksWhereConditionsAreUsed) {
    using routing::Side;
    const cql::Table accounts{"shop", "accounts"};
    Migration migration;
    migration.id = routing::ScopeId(1);
    sync::Observations::Seen seen;
    const auto see = [&](Side side, WallMicros until) {
        seen[{sync::Observation::future_cells_on(side), "shop", "accounts", {}, migration.id}] = until;
    };
    const auto gate = [&](Move move, const Tables& conditional, WallMicros now) {
        return with(MoveGate::clocks_agree, move, [&](Facts& f) {
            f.decided = {
                future_cells_gate({&accounts}, conditional, migration, routing::primary_of(move.to), seen, now)};
        });
    };
    see(Side::source, 2000);
    EXPECT_FALSE(gate({ss, tp}, {&accounts}, 1000).passed);
    EXPECT_EQ(gate({ss, tp}, {&accounts}, 1000).remedy, Remedy::in_detail);
    EXPECT_TRUE(gate({ss, tp}, {&accounts}, 2000).passed);
    EXPECT_TRUE(gate({ss, tp}, {}, 1000).passed);
    EXPECT_THAT(gate({ss, tp}, {}, 1000).detail, HasSubstr("cells from the future are in shop.accounts"));
    see(Side::target, 2000);
    EXPECT_TRUE(gate({tp, ss}, {&accounts}, 1000).passed) << "they came from the source";
    see(Side::target, 3000);
    EXPECT_FALSE(gate({tp, ss}, {&accounts}, 1000).passed);
    const auto is_for_all = HasSubstr("recorded for all migrations");
    EXPECT_THAT(gate({ss, tp}, {&accounts}, 1000).detail, ::testing::Not(is_for_all));
    seen[{sync::Observation::future_cells_on(Side::source), "shop", "accounts"}] = 4000;
    EXPECT_THAT(gate({ss, tp}, {&accounts}, 1000).detail, is_for_all);
}

}  // namespace
}  // namespace penumbra::control
