#include "control/model/shadow_state.h"

#include <algorithm>
#include <array>
#include <functional>
#include <random>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "control/model/health.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using routing::Side;
using sync::Extent;
using sync::Treatment;

const std::array<Extent::TableName, 2> kTables{{{"ks", "a"}, {"ks", "b"}}};
const cql::Token kToken(7);

Extent table(std::size_t index) {
    return Extent::of_table(kTables[index]);
}

/// What the clusters may really hold in one table, in the worst case that the events allow.
struct Truth {
    bool shadow_lacks = false;
    bool primary_lacks = false;
    bool has_lone_write = false;  ///< an unacknowledged write may be on only one cluster

    bool is_equal() const { return !shadow_lacks && !primary_lacks && !has_lone_write; }
};

struct State {
    Migration migration;
    std::array<Truth, 2> tables;
    std::array<std::optional<Truth>, 2> since_verify;  ///< what has happened to a table that the running verify reads
    bool is_copying = false;
    std::string path;

    void damage(const Extent& rows, bool Truth::* how) {
        for (std::size_t i = 0; i < tables.size(); ++i) {
            if (!rows.contains(kTables[i], kToken)) continue;
            tables[i].*how = true;
            if (since_verify[i]) (*since_verify[i]).*how = true;
        }
    }
    void end_verify(const Extent& unequal) {
        for (std::size_t i = 0; i < tables.size(); ++i) {
            const auto later = std::exchange(since_verify[i], std::nullopt);
            if (!later) continue;
            if (!unequal.contains(kTables[i], kToken)) {
                tables[i] = *later;
            } else if (!tables[i].primary_lacks) {
                tables[i].shadow_lacks = true;
            }
        }
    }
};

struct Letter {
    std::string name;
    Event event;
    std::function<void(State&)> effect = [](State& /*state*/) {};
};

auto damage(Extent rows, bool Truth::* how = &Truth::shadow_lacks) {
    return [rows = std::move(rows), how](State& state) { state.damage(rows, how); };
}

void add_job_letters(std::vector<Letter>& letters, WallMicros now) {
    const auto begin_copy = [](State& state) { state.is_copying = true; };
    const auto end_copy = [](State& state) { state.is_copying = false; };
    const auto begin_verify = [](State& state) {
        const auto rows = rows_to_verify(state.migration);
        for (std::size_t i = 0; i < kTables.size(); ++i)
            state.since_verify[i] = rows.contains(kTables[i], kToken) ? std::optional(Truth()) : std::nullopt;
    };
    const auto differences = [](Extent rows, bool repaired) {
        return event::VerifyEnded{
            .state = VerifyState::differences, .differences = 1, .repaired = repaired, .unequal = std::move(rows)};
    };
    const std::vector<Letter> jobs{
        {"copy", event::CopyBegan{}, begin_copy},
        {"copy_resumes", event::CopyBegan{1, true}, begin_copy},
        {"copied", event::CopyEnded{}, end_copy},
        {"copied_inexactly", event::CopyEnded{.is_exact = false},
         [](State& state) {
             if (std::exchange(state.is_copying, false)) state.damage(Extent::all(), &Truth::shadow_lacks);
         }},
        {"copy_failed", event::CopyEnded{CopyState::failed}, end_copy},
        {"verify", event::VerifyBegan{now}, begin_verify},
        {"verify_doubts", event::VerifyBegan{now, false, true}, begin_verify},
        {"clean", event::VerifyEnded{}, [](State& state) { state.end_verify({}); }},
        {"a_differs", differences(table(0), false), [](State& state) { state.end_verify(table(0)); }},
        {"b_outlasts_repair", differences(table(1), true), [](State& state) { state.end_verify(table(1)); }},
        {"verify_failed", event::VerifyEnded{VerifyState::failed}, [](State& state) { state.since_verify = {}; }},
    };
    letters.insert(letters.end(), jobs.begin(), jobs.end());
}

std::vector<Letter> alphabet(WallMicros now) {
    const auto all = Extent::all();
    const auto damage_both = [](State& state) {
        state.damage(Extent::all(), &Truth::shadow_lacks);
        state.damage(Extent::all(), &Truth::primary_lacks);
    };
    const auto epoch = routing::Epoch(static_cast<std::uint64_t>(now));
    std::vector<Letter> letters{
        {"async_into_empty", event::PhaseChanged{Phase::shadow_async, true}},
        {"async_after_timeout", event::PhaseChanged{Phase::shadow_async, true, 0, true}},
        {"hold", event::HoldMeasured{}},
        {"failover", event::FailedOver{Side::target, epoch}},
        {"unsafe_failover", event::FailoverWasUnsafe{"its verdict was unknown"}},
        {"loss_accepted", event::LossAccepted{}},
        {"failback_in_fleet", event::FailedOver{Side::source, epoch, true, true}},
        {"promoted", event::PromotionEnded{}},
        {"failover_ended", event::FailoverEnded{}},
        {"promoted_with_gaps", event::PromotionEnded{true}, damage_both},
        {"a_sample_differs", event::DifferencesSeen{"why", table(0)}, damage(table(0))},
        {"replicas_lack_b", event::ReplicasLackRows{"why", table(1)}, damage(table(1))},
        {"ring_changed", event::ShadowRingChanged{}},
        {"b_changed", event::TableChanged{"why", table(1)}, damage(table(1))},
        {"writer_died", event::WriterDied{"why"}, damage(all, &Truth::has_lone_write)},
        {"a_writer_died", event::WriterDied{"why", table(0)}, damage(table(0), &Truth::has_lone_write)},
        {"journal_lost", event::JournalLost{}, damage(all)},
        {"b_journal_lost", event::JournalLost{table(1)}, damage(table(1))},
        {"writes_lost", event::WritesLost{"why"}, damage(all)},
        {"restored", event::StateRestored{"why", false},
         [damage_both](State& state) {
             damage_both(state);
             state.is_copying = false;
             state.since_verify = {};
         }},
        {"confirmed", event::PhaseConfirmed{}},
        // This client writes nothing. Listing it must not end a doubt that has another cause.
        {"reader_came", event::ClientsSeen{Side::source, {{"reader", "10.0.0.7", "cqlsh"}}}},
        {"reader_left", event::ClientsSeen{Side::source}},
        {"reader_listed", event::ClientsListed{{"*"}}},
        {"verify_stopped", event::VerifyStopped{}},
        {"standby", event::PurposeChanged{Purpose::standby}},
    };
    add_job_letters(letters, now);
    for (const auto phase : routing::kPhases)
        letters.push_back({std::string(to_string(phase)), event::PhaseChanged{phase}});
    for (const auto side : routing::kSides) {
        const auto lose = [side](const Extent& rows) {
            return [side, rows](State& state) {
                const bool is_primary = routing::primary_of(state.migration.phase) == side;
                state.damage(rows, is_primary ? &Truth::primary_lacks : &Truth::shadow_lacks);
            };
        };
        const auto name = to_string(side);
        letters.push_back({fmt::format("{}_restarted", name), event::ClusterRestarted{side}, lose(all)});
        letters.push_back({fmt::format("{}_lost_a", name), event::ClusterRestarted{side, table(0)}, lose(table(0))});
        letters.push_back(
            {fmt::format("{}_replicas_lost_b", name), event::ReplicasLost{side, "why", table(1)}, lose(table(1))});
        letters.push_back(
            {fmt::format("{}_rebuilt", name), event::ClusterRebuilt{side}, [lose, all, side](State& state) {
                 // What only that cluster had is gone.
                 const bool is_shadow = routing::primary_of(state.migration.phase) != side;
                 for (auto& truth : state.tables) truth.primary_lacks &= !is_shadow;
                 if (is_shadow) state.since_verify = {};
                 lose(all)(state);
                 state.is_copying &= state.migration.copy.state == CopyState::running;
             }});
    }
    return letters;
}

State after(State state, const Letter& letter, WallMicros now) {
    const auto from = state.migration.phase;
    apply(state.migration, letter.event, now);
    letter.effect(state);
    const auto to = state.migration.phase;
    // A change of the primary stops the verify.
    if (routing::is_shadowed(from) != routing::is_shadowed(to) || routing::primary_of(from) != routing::primary_of(to))
        state.since_verify = {};
    for (auto& truth : state.tables) {
        if (routing::is_shadowed(from) != routing::is_shadowed(to)) {
            truth = {.shadow_lacks = true};
            state.is_copying = state.migration.copy.state == CopyState::running;
        } else if (routing::primary_of(from) != routing::primary_of(to)) {
            std::swap(truth.shadow_lacks, truth.primary_lacks);
        }
        // A migration has one job at a time, so a copy changes nothing behind a running verify.
        truth.shadow_lacks |= state.is_copying && truth.has_lone_write;
    }
    state.path += " " + letter.name;
    return state;
}

void check(const State& state, WallMicros now) {
    auto migration = state.migration;
    if (!routing::is_shadowed(migration.phase)) return;
    const auto& sync = migration.sync;
    for (std::size_t i = 0; i < kTables.size(); ++i) {
        const auto& truth = state.tables[i];
        ASSERT_TRUE(!sync.proven_at || !truth.shadow_lacks) << "a false proof after" << state.path;
        ASSERT_TRUE(truth.is_equal() || sync.doubts.rows().contains(kTables[i], kToken))
            << "a lost doubt after" << state.path;
        const auto treatment = treatment_of(sync, RepairMandate::automatic, kTables[i], kToken);
        ASSERT_TRUE(!truth.primary_lacks || (sync.proven_at ? Treatment::protect : Treatment::add) >= treatment)
            << "an only copy is overwritten after" << state.path;
    }
    apply(migration, event::VerifyBegan{now + 1, false, true}, now + 1);
    apply(migration, event::VerifyEnded{}, now + 2);
    ASSERT_TRUE(migration.sync.proven_at && is_verified(migration))
        << "a clean verify proves nothing after" << state.path;
}

const std::vector<Letter>& letters_at(WallMicros now) {
    static std::map<WallMicros, std::vector<Letter>> known;
    if (!known.contains(now)) known[now] = alphabet(now);
    return known[now];
}

void explore(const State& state, WallMicros now, WallMicros end) {
    check(state, now);
    for (const auto& letter : letters_at(now)) {
        if (now < end && !testing::Test::HasFailure()) explore(after(state, letter, now), now + 1, end);
    }
}

State after_letters(const std::vector<std::string>& names, State state = {}, WallMicros now = 0) {
    for (const auto& name : names) {
        const auto& letters = letters_at(++now);
        state = after(state, *std::ranges::find(letters, name, &Letter::name), now);
    }
    return state;
}

State proven() {
    return after_letters({"async_into_empty", "copy", "copied", "shadow_sync", "verify", "clean"});
}

Migration proven_and(const std::vector<std::string>& names) {
    return after_letters(names, proven(), 50).migration;
}

TEST(ShadowState, NoSequenceOfEventsProvesRowsThatMayDiffer) {
    std::set<std::size_t> kinds;
    for (const auto& letter : letters_at(0)) kinds.insert(letter.event.index());
    EXPECT_EQ(kinds.size(), std::variant_size_v<Event>);
    for (const auto& start : {State(), proven()}) explore(start, 100, 103);

    std::mt19937 dice(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): each run plays the same sequences
    for (int walk = 0; walk < 20'000 && !HasFailure(); ++walk) {
        auto state = proven();
        for (WallMicros now = 100; now < 112; ++now) {
            state = after(std::move(state), letters_at(now)[dice() % letters_at(now).size()], now);
            check(state, now);
        }
    }
}

TEST(ShadowState, ACopyIsNoProof) {
    const auto copied = after_letters({"async_into_empty", "copy", "copied"}).migration;
    EXPECT_FALSE(copied.sync.proven_at);
    EXPECT_EQ(health_of(copied, {}).next_job, NextJob::verify);
    EXPECT_EQ(health_of(copied, {}).severity, Severity::busy);
    EXPECT_EQ(health_of(after_letters({"shadow_async", "copy", "copied"}).migration, {}).next_job, NextJob::repair);
}

TEST(ShadowState, UnevenReplicasOutlastACancel) {
    const auto reads_all_replicas = [](const std::vector<std::string>& names) {
        const auto migration = proven_and(names);
        return std::ranges::any_of(migration.sync.doubts, &Doubt::is_of_replicas);
    };
    EXPECT_FALSE(reads_all_replicas({"source_only", "async_into_empty"}));
    EXPECT_TRUE(reads_all_replicas({"source_only", "replicas_lack_b", "async_into_empty"}));
    EXPECT_TRUE(reads_all_replicas({"replicas_lack_b", "source_only", "async_into_empty"}));
    EXPECT_FALSE(reads_all_replicas({"replicas_lack_b", "verify", "clean", "source_only", "async_into_empty"}));
}

TEST(ShadowState, ANewRingMattersToTablesThatNoSampleReads) {
    const auto reads_all_replicas = [](const Migration& migration) {
        return std::ranges::any_of(migration.sync.doubts, &Doubt::is_of_replicas);
    };
    EXPECT_TRUE(reads_all_replicas(proven_and({"b_changed", "ring_changed"})));
    EXPECT_TRUE(proven_and({"ring_changed"}).sync.doubts.empty());
    EXPECT_FALSE(reads_all_replicas(after_letters({"async_into_empty", "copy", "copied", "ring_changed"}).migration));
}

TEST(ShadowState, AVerifyThatGaveWayToACopyIsRepeated) {
    auto state = after_letters({"async_into_empty", "copy", "copied", "verify"});
    apply(state.migration, event::VerifyEnded{.state = VerifyState::failed, .error = std::string(kStopped)}, 10);
    const HealthFacts later{.now = Micros(Seconds(60)).count()};
    EXPECT_FALSE(health_of(state.migration, later).starts_next_job);
    EXPECT_TRUE(health_of(after_letters({"copy", "copied"}, state, 50).migration, later).starts_next_job);
}

TEST(ShadowState, KnownDifferencesOutlastTheStartOfAnotherJob) {
    const auto migration = proven_and({"verify", "a_differs", "verify", "verify_failed", "copy", "copied"});
    EXPECT_FALSE(migration.sync.proven_at);
    EXPECT_EQ(migration.sync.doubts.begin()->why, "the last verify found 1 difference");
    EXPECT_EQ(migration.sync.doubts.rows(), table(0));
}

TEST(ShadowState, AVerifyReadsOnlyWhatIsInDoubt) {
    EXPECT_EQ(rows_to_verify(proven_and({"b_changed", "verify_doubts"})), table(1));
    EXPECT_EQ(rows_to_verify(proven_and({"b_changed", "verify"})), Extent::all());
    EXPECT_EQ(rows_to_verify(proven_and({"verify_doubts"})), Extent::all());
    EXPECT_TRUE(is_verified(proven_and({"b_changed", "verify_doubts", "clean"})));
}

TEST(ShadowState, ANewDoubtLeavesTheRestOfARunningVerifyValid) {
    const auto first = after_letters({"async_into_empty", "copy", "copied", "verify", "b_changed", "clean"});
    EXPECT_EQ(first.migration.sync.doubts.rows(), table(1));
    EXPECT_TRUE(health_of(first.migration, {}).starts_next_job);
    EXPECT_EQ(rows_to_verify(after_letters({"verify_doubts"}, first, 50).migration), table(1));
}

TEST(ShadowState, TheShadowOfASuspectPrimaryStaysWhole) {
    for (const auto& migration :
         {proven_and({"source_lost_a"}), proven_and({"source_lost_a", "verify", "a_differs"})}) {
        const auto health = health_of(migration, {});
        EXPECT_TRUE(health.is_whole);
        EXPECT_EQ(health.sync, SyncState::unknown);
        EXPECT_EQ(health.next_job, NextJob::verify);
    }
    const auto moved = proven_and({"source_lost_a", "verify_doubts", "a_differs", "failover"});
    EXPECT_TRUE(health_of(moved, {}).starts_next_job);
    EXPECT_FALSE(moved.sync.has_only_copy);
    EXPECT_EQ(treatment_of(moved.sync, RepairMandate::automatic, kTables[0], kToken), Treatment::overwrite);
}

TEST(ShadowState, AVerifyAheadOfSpilledStatementsClearsOnlyThePrimary) {
    auto migration = proven_and({"source_lost_a", "b_journal_lost", "verify_doubts"});
    apply(migration, event::VerifyEnded{.precedes_statements = true}, 60);
    EXPECT_FALSE(migration.sync.is_primary_suspect());
    EXPECT_EQ(migration.sync.doubts.rows(), table(1));
    EXPECT_FALSE(migration.sync.proven_at);
    EXPECT_TRUE(health_of(migration, {}).starts_next_job);
}

TEST(ShadowState, NoRepairIsAdvisedThatPenumbraIsAboutToRun) {
    const auto moved = proven_and({"source_lost_a", "verify_doubts", "a_differs", "failover"});
    HealthFacts facts;
    facts.pending[static_cast<std::size_t>(routing::Side::source)].entries = 5000;
    EXPECT_EQ(health_of(moved, facts).next_action, "wait");
    EXPECT_EQ(health_of(moved, facts).next_command, "penumbra journal status");
}

Migration after_loss(const std::vector<std::string>& names) {
    auto migration = proven_and(names);
    apply(migration, event::VerifyBegan{90, false, true}, 90);
    apply(migration,
          event::VerifyEnded{
              .state = VerifyState::differences, .differences = 6, .unequal = table(0), .divergence = {1, 3, 2}},
          91);
    return migration;
}

TEST(ShadowState, LostWritesHaveTwoWaysOut) {
    auto migration = after_loss({"source_lost_a"});
    migration.name = "acme";
    const auto health = health_of(migration, {});
    EXPECT_EQ(health.summary,
              "the source lacks writes that the target has: 1 row or value only on the target, 3 only on the source, 2 "
              "changed");
    EXPECT_EQ(health.next_command, "penumbra failover acme --to target");
    EXPECT_EQ(health.other_command, "penumbra verify acme --in-doubt --discard-newer");
    EXPECT_FALSE(health.starts_next_job);
    EXPECT_EQ(limit_of(migration.sync.doubts, kTables[0], kToken), Treatment::protect);
    EXPECT_EQ(limit_of(migration.sync.doubts, kTables[1], kToken), Treatment::overwrite);

    apply(migration, event::VerifyBegan{92, false, true, true}, 92);
    EXPECT_FALSE(health_of(migration, {}).is_whole);
    EXPECT_EQ(treatment_of(migration.sync, RepairMandate::discard_newer, kTables[0], kToken), Treatment::overwrite);
    EXPECT_EQ(treatment_of(migration.sync, RepairMandate::automatic, kTables[0], kToken), Treatment::add);
    apply(migration, event::ClusterRestarted{Side::source}, 93);
    EXPECT_EQ(treatment_of(migration.sync, RepairMandate::discard_newer, kTables[0], kToken), Treatment::add);
}

TEST(ShadowState, OnlyAnotherDoubtOfTheShadowEndsItsProofAfterALoss) {
    EXPECT_TRUE(health_of(after_loss({"source_lost_a", "a_writer_died"}), {}).is_whole);
    EXPECT_FALSE(health_of(after_loss({"source_lost_a", "a_sample_differs"}), {}).is_whole);
    const auto both = after_loss({"source_lost_a", "target_lost_a"});
    EXPECT_FALSE(health_of(both, {}).is_whole);
    EXPECT_EQ(treatment_of(both.sync, RepairMandate::keep_newer, kTables[0], kToken), Treatment::add);
}

TEST(ShadowState, LostWritesHaveTwoWaysOutIfARepairLeavesTheShadowInDoubt) {
    auto migration = proven_and({"b_changed", "source_restarted"});
    migration.name = "acme";
    const auto after_verify = [&migration](bool repairs, WallMicros now) {
        apply(migration, event::VerifyBegan{now, false, true}, now);
        apply(migration,
              event::VerifyEnded{.state = VerifyState::differences,
                                 .differences = 1,
                                 .repaired = repairs,
                                 .unequal = table(0) | table(1),
                                 .divergence = {0, 1, 0}},
              now + 1);
        return health_of(migration, {});
    };
    EXPECT_EQ(after_verify(false, 90).next_action, "repair");

    const auto health = after_verify(true, 92);
    EXPECT_FALSE(health.is_whole);
    EXPECT_TRUE(health.summary.starts_with("the source lacks writes that the target has")) << health.summary;
    EXPECT_EQ(health.next_command, "penumbra verify acme --discard-newer");
    EXPECT_EQ(health.other_command, "penumbra failover acme --to target");

    apply(migration, event::TableChanged{"why", table(1)}, 94);
    EXPECT_NE(health_of(migration, {}).next_action, "discard_newer");
}

TEST(ShadowState, ALostWitnessPutsEveryRowInDoubt) {
    for (const auto side : routing::kSides) {
        auto state = proven();
        apply(state.migration, event::ClusterRestarted{side, table(1), table(0)}, 10);
        EXPECT_TRUE(is_verified(after_letters({"verify_doubts", "clean"}, state, 50).migration));
        const auto lost = after_letters({"verify_doubts", "a_differs"}, state, 50).migration;
        EXPECT_EQ(lost.sync.doubts.rows(), Extent::all());
        EXPECT_FALSE(lost.sync.has_differences());
        EXPECT_TRUE(health_of(lost, {}).starts_next_job);
        EXPECT_EQ(health_of(lost, {}).is_whole, side == Side::source);
    }
}

TEST(ShadowState, ADifferenceOfSchemasIsNoLostWitness) {
    for (const auto side : routing::kSides) {
        auto migration = proven().migration;
        apply(migration, event::ClusterRestarted{side, {}, table(0)}, 10);
        apply(migration, event::VerifyBegan{50, false, true}, 50);
        apply(migration,
              event::VerifyEnded{
                  .state = VerifyState::differences, .differences = 1, .unequal = table(0), .schema_only = table(0)},
              51);
        EXPECT_EQ(migration.sync.doubts.rows(), table(0));
        EXPECT_FALSE(migration.sync.is_primary_suspect());
        EXPECT_TRUE(migration.sync.has_differences());
    }
}

TEST(ShadowState, ARejectedWriteExplainsItsWitnessIfAnotherOneIsEqual) {
    for (const auto side : routing::kSides) {
        const auto doubted = [side](const Extent& unequal, const Extent& rejected) {
            auto migration = proven().migration;
            apply(migration, event::ClusterRestarted{side, {}, table(0) | table(1)}, 10);
            apply(migration, event::VerifyBegan{50, false, true}, 50);
            apply(migration,
                  event::VerifyEnded{.state = VerifyState::differences,
                                     .differences = 1,
                                     .repaired = true,
                                     .unequal = unequal,
                                     .explained = rejected},
                  51);
            EXPECT_FALSE(migration.sync.has_differences());
            EXPECT_TRUE(health_of(migration, {}).starts_next_job);
            return migration.sync.doubts.rows();
        };
        EXPECT_EQ(doubted(table(0), table(0)), table(0));
        EXPECT_EQ(doubted(table(0), table(1)), Extent::all());
        EXPECT_EQ(doubted(table(0) | table(1), table(0) | table(1)), Extent::all());
    }
}

TEST(ShadowState, OnlyAnEarlyRestartMayCostTheRowsFromBeforeTheShadowing) {
    const auto doubts_old_rows = [](const State& state) {
        return std::ranges::any_of(state.migration.sync.doubts, &Doubt::is_of_old_rows);
    };
    const auto restarted = [](WallMicros synced_after_start) {
        auto state = proven();
        const auto synced_until = state.migration.shadow_since.value() + synced_after_start;
        apply(state.migration, event::ClusterRestarted{.rows = table(0), .synced_until = synced_until}, 50);
        return state;
    };
    EXPECT_TRUE(doubts_old_rows(restarted(0)));
    EXPECT_FALSE(doubts_old_rows(restarted(1)));
    EXPECT_FALSE(doubts_old_rows(after_letters({"journal_lost"}, proven(), 50)));
}

TEST(ShadowState, StatusEstimatesTheVerifyOfADoubt) {
    auto migration = proven().migration;
    migration.sync.full_verify = {0, Micros(Seconds(1000)).count(), 1'000'000, {{kTables[0], 100'000}}};
    apply(migration, event::TableChanged{"why", Extent::of_table(kTables[0], {cql::Token(0), cql::kMaxToken})}, 10);
    const auto size = report_doubts(migration, {}).value().size;
    EXPECT_EQ(to_text(size), "50 % of the ring in ks.a");
    EXPECT_NEAR(size.rows.value(), 50'000, 1);
    EXPECT_NEAR(size.seconds.value(), 50, 0.1);
}

TEST(ShadowState, HealthNamesTheTimeOfTheNextAutomaticJob) {
    auto migration = after_letters({"shadow_async", "copy", "copied", "verify"}).migration;
    apply(migration, event::VerifyEnded{VerifyState::differences, 10, 6, "the target cannot read ks.t", true}, 100);
    const auto due = health_of(migration, {.now = 100}).starts_next_job_at;
    ASSERT_TRUE(due);
    auto synced = migration;
    synced.phase = Phase::shadow_sync;
    EXPECT_EQ(health_of(synced, {.now = 100}).next_action, "repair") << "an operator can end the pause";
    EXPECT_FALSE(health_of(migration, {.now = *due - 1}).starts_next_job);
    EXPECT_TRUE(health_of(migration, {.now = *due}).starts_next_job);
    EXPECT_FALSE(health_of(migration, {.now = *due}).starts_next_job_at);
}

TEST(ShadowState, AVerifyThatCouldNotReadSomeRowsIsRepeated) {
    const auto is_repeated = [](std::string error, Micros took, Micros pause) {
        auto migration = after_letters({"shadow_async", "copy", "copied", "verify"}).migration;
        apply(migration, event::VerifyEnded{VerifyState::differences, 10, 6, std::move(error), true}, took.count());
        EXPECT_FALSE(migration.sync.proven_at);
        return health_of(migration, {.now = (took + pause).count()}).starts_next_job;
    };
    EXPECT_FALSE(is_repeated("the target cannot read ks.t", Seconds(1), Seconds(29)));
    EXPECT_TRUE(is_repeated("the target cannot read ks.t", Seconds(1), Seconds(31)));
    EXPECT_FALSE(is_repeated("the target cannot read ks.t", Seconds(100), Seconds(800)));
    EXPECT_TRUE(is_repeated("the target cannot read ks.t", Seconds(100), Seconds(901)));
    EXPECT_FALSE(is_repeated("", Seconds(1), Seconds(901)));
}

TEST(CopiedSince, EachClusterKeepsTheTimeOfItsOwnCopy) {
    Migration migration;
    const auto times = [&] {
        return std::pair(copied_since(migration, Side::source), copied_since(migration, Side::target));
    };
    using Times = std::pair<WallMicros, WallMicros>;
    apply(migration, event::PhaseChanged{Phase::shadow_async}, 10);
    apply(migration, event::PhaseChanged{Phase::target_primary}, 20);
    EXPECT_EQ(times(), Times(0, 10));
    apply(migration, event::ClusterRebuilt{Side::source}, 30);
    EXPECT_EQ(times(), Times(30, 10));
    apply(migration, event::PhaseChanged{Phase::shadow_sync}, 40);
    apply(migration, event::PhaseChanged{Phase::source_only}, 50);
    EXPECT_EQ(times().first, 30);
    apply(migration, event::PhaseChanged{Phase::shadow_async}, 60);
    EXPECT_EQ(times(), Times(30, 60));
}

}  // namespace
}  // namespace penumbra::control
