#include "control/model/shadow_state.h"

#include <map>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "control/model/health.h"

namespace penumbra::control {
namespace {

using routing::Phase;
using routing::Side;

/// What the clusters may really hold, in the worst case that the events allow.
struct Truth {
    bool has_all_rows = false;
    bool may_differ = false;
    bool is_copying = false;
    bool is_verifying = false;
    bool verify_sees_all = false;  ///< nothing has made the clusters differ since the verify began
    bool has_lone_write = false;   ///< an unacknowledged write may be on only one cluster

    bool is_whole() const { return has_all_rows && !may_differ; }
    void damage() {
        may_differ = true;
        verify_sees_all = false;
    }
    /// A migration has one job at a time, so a copy changes nothing behind a running verify.
    void copy() {
        is_copying = true;
        may_differ |= has_lone_write;
    }
};

struct State {
    Migration migration;
    Truth truth;
    std::string path;  ///< one of the sequences that lead here
    std::uint64_t sequences = 1;

    /// Equal keys mean equal futures. A text or a time matters only as present or absent.
    std::string key() const {
        const auto& [id, name, scope, phase, epoch, created, since, copy, verify, last, sync, purpose, follows] =
            migration;
        const bool changed_in_doubt =
            last && last->at >= sync.doubt_since && routing::primary_of(last->from) != routing::primary_of(last->to);
        std::string key = fmt::format("{} {} {} {} ", fmt::underlying(phase), fmt::underlying(copy.state),
                                      fmt::underlying(verify.state), fmt::underlying(sync.cause));
        for (const bool bit :
             {copy.outdated.empty(), verify.outdated.empty(), verify.started_at >= copy.finished_at, sync.is_partial,
              sync.doubt.empty(), sync.is_promoting, sync.proven_at.has_value(), sync.differences.empty(),
              sync.has_only_copy, sync.is_unconfirmed, sync.is_rebuilt, changed_in_doubt, truth.has_all_rows,
              truth.may_differ, truth.is_copying, truth.is_verifying, truth.verify_sees_all, truth.has_lone_write})
            key += bit ? '1' : '0';
        return key;
    }
};

struct Letter {
    std::string name;
    Event event;
    void (*effect)(Truth&) = [](Truth& /*truth*/) {};
};

std::vector<Letter> alphabet(WallMicros now) {
    const auto damage = [](Truth& truth) { truth.damage(); };
    const auto stop_jobs = [](Truth& truth) {
        truth.damage();
        truth.is_copying = truth.is_verifying = false;
    };
    const auto end_copy = [](Truth& truth) { truth.has_all_rows |= std::exchange(truth.is_copying, false); };
    const auto epoch = routing::Epoch(static_cast<std::uint64_t>(now));
    std::vector<Letter> letters{
        {"async_into_empty", event::PhaseChanged{Phase::shadow_async, true}},
        {"async_after_timeout", event::PhaseChanged{Phase::shadow_async, true, 0, true}},
        {"hold", event::HoldMeasured{}},
        {"failover", event::FailedOver{Side::target, epoch}},
        {"failback_in_fleet", event::FailedOver{Side::source, epoch, true, true}},
        {"promoted", event::PromotionEnded{}},
        {"promoted_with_gaps", event::PromotionEnded{true}, damage},
        {"copy", event::CopyBegan{}, [](Truth& truth) { truth.copy(); }},
        {"copy_resumes", event::CopyBegan{1, true},
         [](Truth& truth) {
             truth.copy();
             truth.may_differ |= !truth.has_all_rows;
         }},
        {"copied", event::CopyEnded{}, end_copy},
        {"copied_inexactly", event::CopyEnded{.is_exact = false},
         [](Truth& truth) {
             if (std::exchange(truth.is_copying, false)) truth.damage();
         }},
        {"copy_failed", event::CopyEnded{CopyState::failed}, [](Truth& truth) { truth.is_copying = false; }},
        {"verify", event::VerifyBegan{now}, [](Truth& truth) { truth.is_verifying = truth.verify_sees_all = true; }},
        {"clean", event::VerifyEnded{},
         [](Truth& truth) {
             if (!std::exchange(truth.is_verifying, false) || !truth.verify_sees_all) return;
             truth.has_all_rows = true;
             truth.may_differ = truth.has_lone_write = false;
         }},
        {"differences", event::VerifyEnded{VerifyState::differences, 1, 1},
         [](Truth& truth) {
             if (std::exchange(truth.is_verifying, false)) truth.damage();
         }},
        {"verify_failed", event::VerifyEnded{VerifyState::failed}, [](Truth& truth) { truth.is_verifying = false; }},
        {"sample_differs", event::DifferencesSeen{"why"}, damage},
        {"table_changed", event::TableChanged{"why"}, damage},
        {"writer_died", event::WriterDied{"why"},
         [](Truth& truth) {
             truth.may_differ |= !truth.has_all_rows || truth.is_copying;
             truth.has_lone_write = true;
         }},
        {"journal_lost", event::JournalLost{}, damage},
        {"writes_lost", event::WritesLost{"why"}, damage},
        {"restored", event::StateRestored{"why", false}, stop_jobs},
        {"confirmed", event::PhaseConfirmed{}},
        {"standby", event::PurposeChanged{Purpose::standby}},
    };
    for (const auto phase : routing::kPhases)
        letters.push_back({std::string(to_string(phase)), event::PhaseChanged{phase}});
    for (const auto side : routing::kSides) {
        letters.push_back({fmt::format("{}_restarted", to_string(side)), event::ClusterRestarted{side}, damage});
        letters.push_back({fmt::format("{}_rebuilt", to_string(side)), event::ClusterRebuilt{side}, stop_jobs});
    }
    return letters;
}

State after(State state, const Letter& letter, WallMicros now) {
    const bool was_shadowed = routing::is_shadowed(state.migration.phase);
    apply(state.migration, letter.event, now);
    letter.effect(state.truth);
    if (was_shadowed != routing::is_shadowed(state.migration.phase)) {
        const auto& change = std::get<event::PhaseChanged>(letter.event);
        state.truth = {.may_differ = !change.shadow_was_empty || change.has_late_writes};
    }
    state.path += " " + letter.name;
    return state;
}

void check(const State& state, WallMicros now) {
    auto migration = state.migration;
    EXPECT_TRUE(!migration.sync.proven_at || state.truth.is_whole()) << "a false proof after" << state.path;
    if (!routing::is_shadowed(migration.phase)) return;
    EXPECT_TRUE(!is_verified(migration) || state.truth.is_whole()) << "a false verify after" << state.path;
    apply(migration, event::VerifyBegan{now + 1}, now + 1);
    apply(migration, event::VerifyEnded{}, now + 2);
    EXPECT_TRUE(migration.sync.proven_at && migration.sync.doubt.empty() && is_verified(migration))
        << "a clean verify proves nothing after" << state.path;
}

/// Sequences that reach the same state are followed once.
std::uint64_t explore(const State& start, int length) {
    std::map<std::string, State> states{{start.key(), start}};
    for (WallMicros now = 100; now < 100 + length; ++now) {
        std::map<std::string, State> next;
        for (const auto& letter : alphabet(now)) {
            for (const auto& [key, state] : states) {
                auto reached = after(state, letter, now);
                const auto [known, is_new] = next.try_emplace(reached.key(), reached);
                if (is_new) check(reached, now);
                if (!is_new) known->second.sequences += reached.sequences;
            }
        }
        states = std::move(next);
    }
    std::uint64_t sequences = 0;
    for (const auto& [key, state] : states) sequences += state.sequences;
    return sequences;
}

State after_letters(const std::vector<std::string>& names) {
    State state;
    WallMicros now = 0;
    for (const auto& name : names) {
        const auto letters = alphabet(++now);
        state = after(state, *std::ranges::find(letters, name, &Letter::name), now);
    }
    return state;
}

TEST(ShadowState, NoSequenceOfFiveEventsProvesAShadowThatMayNotBeWhole) {
    const auto letters = alphabet(0);
    std::set<std::size_t> kinds;
    for (const auto& letter : letters) kinds.insert(letter.event.index());
    EXPECT_EQ(kinds.size(), std::variant_size_v<Event>);
    const auto count = letters.size();
    const auto proven = after_letters({"async_into_empty", "copy", "copied", "shadow_sync", "verify", "clean"});
    for (const auto& start : {State(), proven}) EXPECT_EQ(explore(start, 5), count * count * count * count * count);
}

TEST(ShadowState, OnlyTheFirstCopyIntoAnEmptyScopeIsAProof) {
    EXPECT_TRUE(after_letters({"async_into_empty", "copy", "copied"}).migration.sync.proven_at);
    EXPECT_FALSE(after_letters({"shadow_async", "copy", "copied"}).migration.sync.proven_at);
    EXPECT_FALSE(
        after_letters({"async_into_empty", "copy", "copy_failed", "copy_resumes", "copied"}).migration.sync.proven_at);
}

TEST(ShadowState, KnownDifferencesOutlastTheStartOfAnotherJob) {
    const auto state = after_letters(
        {"async_into_empty", "copy", "copied", "verify", "differences", "verify", "verify_failed", "copy", "copied"});
    EXPECT_FALSE(state.migration.sync.proven_at);
    EXPECT_EQ(state.migration.sync.differences, "the last verify found 1 difference");
}

TEST(ShadowState, AnEarlierReleaseProvesOnlyWhatItVerified) {
    Migration copied;
    copied.phase = Phase::shadow_sync;
    copied.shadow_since = 1;
    copied.copy = {CopyState::done, 10, 2};
    auto verified = copied;
    verified.verify = {VerifyState::clean, 10, 0, 3, 4};
    derive_proof(copied);
    derive_proof(verified);
    EXPECT_FALSE(copied.sync.proven_at);
    EXPECT_FALSE(copied.sync.is_partial);
    EXPECT_EQ(verified.sync.proven_at, 4);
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

}  // namespace
}  // namespace penumbra::control
