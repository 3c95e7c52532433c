#include <gmock/gmock.h>

#include "control/tests/stories.h"
#include "storage/sqlite.h"

namespace penumbra::control {

namespace {

using routing::Phase;
using routing::Side;
using testing::World;

Task<void> add_migration(World* w, std::string name, Phase phase) {
    const auto created = co_await w->create(name, name + "-id");
    EXPECT_TRUE(created);
    const auto ready = co_await w->take_to(name, phase);
    EXPECT_TRUE(ready);
    if (phase != Phase::shadow_sync) co_return;
    const auto verified = co_await w->finish_job(name, JobKind::verify);
    EXPECT_TRUE(verified);
}

/// The verdicts, or the error.
Task<std::string> verdicts_of(World* w, FailoverOrder order) {
    const auto report = co_await w->coordinator->failover().run(order);
    if (!report) co_return report.error().what;
    std::string verdicts;
    for (const auto& item : report.value().items) verdicts.append(to_string(item.verdict)).append(" ");
    co_return verdicts;
}

Task<std::string> fail_over(World* w, Side to, std::string pattern = "*", bool dry_run = false) {
    return verdicts_of(w, {to, {std::move(pattern)}, dry_run});
}

/// Fails all migrations over to the target.
Task<std::string> force_failover(World* w, Expectation expectation = std::nullopt) {
    return verdicts_of(w, {.force = true, .expectation = std::move(expectation)});
}

Task<void> moves_only_whole_tenants(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_async);
    co_await add_migration(&w, "c", Phase::target_primary);
    w.owed.set(Side::target, w.migration("a").id, 3);
    w.source.down = w.data_plane.stuck = true;
    EXPECT_EQ(w.coordinator->health().of(w.migration("a")).next_command, "penumbra failover a --to target");
    EXPECT_EQ(w.coordinator->health().of(w.migration("b")).severity, Severity::down);
    auto verdicts = co_await fail_over(&w, Side::source);
    EXPECT_THAT(verdicts, ::testing::HasSubstr("the source is down"));
    verdicts = co_await fail_over(&w, Side::target, "x*");
    EXPECT_THAT(verdicts, ::testing::HasSubstr("matches no migration"));
    verdicts = co_await fail_over(&w, Side::target, "a-id", true);
    EXPECT_EQ(verdicts, "pending ");
    EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync);
    verdicts = co_await fail_over(&w, Side::target);
    EXPECT_EQ(verdicts, "pending not_copied already ");
    EXPECT_EQ(w.migration("a").phase, Phase::target_primary);
    EXPECT_EQ(w.migration("b").phase, Phase::shadow_async);
    EXPECT_TRUE(w.data_plane.paused.empty());
}

TEST(Failover, MovesOnlyTenantsThatTheSurvivorHoldsWhole) {
    testing::in_world(moves_only_whole_tenants);
}

Task<void> dies_after_the_decision(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    const auto id = w.migration("a").id;
    co_await w.stop();
    EXPECT_TRUE(StateStore::open(w.place).value().set_failover({Side::target, {id}, 1}));
    w.owed.set(Side::target, id, 3);
    w.promotion_waits = true;
    auto started = co_await w.start();
    EXPECT_TRUE(started);
    EXPECT_EQ(w.migration("a").phase, Phase::target_primary);
    EXPECT_TRUE(w.data_plane.paused.contains(id));
    EXPECT_FALSE(w.coordinator->health().of(w.migration("a")).is_served);
    w.promotion_waits = false;
    while (!w.data_plane.paused.empty()) co_await yield();
    const auto back = co_await w.command("a", Command::reverse);
    EXPECT_FALSE(back.refusal);
    co_await w.stop();
    started = co_await w.start();
    EXPECT_TRUE(started);
    EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync) << "the record applies once";
}

TEST(Failover, ContinuesAfterARestart) {
    testing::in_world(dies_after_the_decision);
}

void refuse_rows_of(const World& w, const std::string& table) {
    auto db = storage::Database::open(w.place.directory / "state.db").value();
    EXPECT_TRUE(db.execute("CREATE TRIGGER full_" + table + " BEFORE INSERT ON " + table +
                           " BEGIN SELECT RAISE(ABORT, 'the disk is full'); END"));
}

Task<void> cannot_store_the_details(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    w.source.down = true;
    refuse_rows_of(w, "audit");
    const FailoverOrder order{Side::target, {"a"}};
    const auto report = co_await w.coordinator->failover().run(order);
    EXPECT_TRUE(report) << report.error().what;
    if (!report) co_return;
    EXPECT_EQ(to_string(report.value().items.at(0).verdict), "safe");
    EXPECT_TRUE(report.value().items.at(0).is_moved);
    EXPECT_THAT(report.value().error.value().what, ::testing::HasSubstr("its details are not stored"));

    refuse_rows_of(w, "notes");
    const auto refusal = co_await fail_over(&w, Side::target, "b");
    EXPECT_THAT(refusal, ::testing::HasSubstr("the failover did not take effect"));
}

TEST(Failover, OneThatIsInEffectHasAVerdictAlthoughItsDetailsAreNotStored) {
    testing::in_world(cannot_store_the_details);
}

Task<void> refills_a_rebuilt_source(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    w.source.down = true;
    w.source.replacement.emplace_back("new");
    const ClusterOrder order{.cluster = Side::source, .force = true, .reason = "the other tenants have no rows"};
    auto adopted = co_await w.coordinator->lifecycle().adopt(order);
    EXPECT_FALSE(adopted) << "it is still a primary";
    co_await fail_over(&w, Side::target);
    w.work.waits = true;
    adopted = co_await w.coordinator->lifecycle().adopt(order);
    EXPECT_TRUE(adopted);
    w.source.down = false;
    EXPECT_FALSE(w.migration("a").sync.proven_at);
    const auto verdicts = co_await fail_over(&w, Side::source);
    EXPECT_EQ(verdicts, "not_copied ");
    auto back = co_await w.command("a", Command::reverse);
    EXPECT_TRUE(back.refusal);
    w.work.waits = false;
    while (w.migration("a").sync.is_in_doubt()) co_await yield();
    back = co_await w.command("a", Command::reverse);
    EXPECT_FALSE(back.refusal);
}

TEST(Failover, ARebuiltClusterIsNoPrimaryUntilItIsRefilled) {
    testing::in_world(refills_a_rebuilt_source);
}

Task<void> keeps_what_a_lost_journal_may_have_had(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    const std::set both{w.migration("a").id, w.migration("b").id};
    w.source.down = true;
    for (const auto id : both) w.coordinator->book().note(id, event::WriterDied{"the leader was lost"});
    const auto verdicts = co_await fail_over(&w, Side::target, "a");
    EXPECT_EQ(verdicts, "safe ");
    for (const auto id : both) w.coordinator->book().note(id, event::JournalLost{});
    EXPECT_EQ(w.coordinator->health().of(w.migration("b")).sync, SyncState::unknown);
    EXPECT_FALSE(w.migration("a").sync.doubts.begin()->cause == Doubt::Cause::shadow_lost);
    EXPECT_TRUE(w.migration("b").sync.doubts.begin()->cause == Doubt::Cause::shadow_lost);
}

TEST(Failover, NoAutomaticRepairDiscardsValuesAfterAFailoverWithoutTheJournal) {
    testing::in_world(keeps_what_a_lost_journal_may_have_had);
}

/// Polls until an automatic failover has paused its migrations, and `meanwhile` has run.
Task<void> fail_over_automatically(World* w, std::function<void()> meanwhile) {
    w->coordinator->set_failover_policy({.after = Nanos(1)});
    w->source.down = true;
    w->work.waits = true;
    w->data_plane.on_next_pause = std::move(meanwhile);
    while (w->data_plane.on_next_pause) {
        co_await sleep(Millis(1));
        co_await w->coordinator->failover().poll();
    }
}

Task<void> proof_ends_during_the_pause(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    const auto id = w.migration("a").id;
    const std::function<void()> lose_proof = [&w, id] { w.coordinator->book().note(id, event::WritesLost{"a loss"}); };
    co_await fail_over_automatically(&w, lose_proof);
    EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync);
    EXPECT_FALSE(w.data_plane.paused.contains(id));
    EXPECT_FALSE(w.coordinator->is_failing_over(id));
    EXPECT_EQ(w.migration("b").phase, Phase::target_primary);
}

TEST(Failover, AnAutomaticOneLeavesOutAShadowThatBecameUnknownMeanwhile) {
    testing::in_world(proof_ends_during_the_pause);
}

Task<void> primary_returns_during_the_pause(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    const std::function<void()> come_back = [&w] { w.source.down = false; };
    co_await fail_over_automatically(&w, come_back);
    EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync);
    EXPECT_TRUE(w.data_plane.paused.empty());
}

TEST(Failover, AnAutomaticOneIsCalledOffIfThePrimaryReturnsMeanwhile) {
    testing::in_world(primary_returns_during_the_pause);
}

Task<void> verdicts_change_during_the_pause(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    w.source.down = true;
    w.work.waits = true;
    w.data_plane.on_next_pause = [&w] {
        w.coordinator->book().note(w.migration("a").id, event::WritesLost{"a loss"});
        w.coordinator->book().note(w.migration("b").id, event::ClusterRebuilt{Side::target});
    };
    const auto verdicts = co_await fail_over(&w, Side::target);
    EXPECT_EQ(verdicts, "unknown not_copied ");
    EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync);
    EXPECT_TRUE(w.data_plane.paused.empty());
    EXPECT_EQ(w.migration("b").phase, Phase::shadow_sync);
}

TEST(Failover, AManualOneGoesByTheVerdictsAtItsDecision) {
    testing::in_world(verdicts_change_during_the_pause);
}

Task<void> forces_only_what_was_shown(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    co_await add_migration(&w, "unseen", Phase::shadow_sync);
    w.source.down = true;
    w.work.waits = true;
    w.coordinator->book().note(w.migration("a").id, event::WritesLost{"a loss"});
    w.data_plane.on_next_pause = [&w] { w.coordinator->book().note(w.migration("b").id, event::WritesLost{"a loss"}); };
    const Situations shown{{"a", {Phase::shadow_sync, FailoverVerdict::unknown}},
                           {"b", {Phase::shadow_sync, FailoverVerdict::safe}}};
    const auto verdicts = co_await force_failover(&w, shown);
    EXPECT_EQ(verdicts, "unknown unknown safe ");
    EXPECT_EQ(w.migration("a").phase, Phase::target_primary);
    EXPECT_THAT(w.migration("a").unsafe_failover.value_or({}).why, ::testing::HasSubstr("a loss"));
    EXPECT_EQ(w.migration("b").phase, Phase::shadow_sync);
    EXPECT_FALSE(w.migration("b").unsafe_failover);
    EXPECT_EQ(w.migration("unseen").phase, Phase::shadow_sync);
}

TEST(Failover, ForceCoversOnlyTheVerdictsThatWereShown) {
    testing::in_world(forces_only_what_was_shown);
}

Task<void> dies_after_an_unsafe_decision(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    const auto id = w.migration("a").id;
    co_await w.stop();
    const FailoverRecord record{.scopes = {id}, .at = 1, .risks = {{id, "a gate was closed"}}};
    EXPECT_TRUE(StateStore::open(w.place).value().set_failover(record));
    const auto started = co_await w.start();
    EXPECT_TRUE(started);
    EXPECT_TRUE(w.migration("a").unsafe_failover);
    const auto entries = co_await w.coordinator->audit("a", 100);
    const auto reports_loss = [](const AuditEntry& entry) { return entry.reason.contains("may have lost writes"); };
    EXPECT_TRUE(entries && std::ranges::any_of(*entries, reports_loss));
}

TEST(Failover, AnUnsafeOneIsMarkedAlthoughTheProcessDiesAfterTheDecision) {
    testing::in_world(dies_after_an_unsafe_decision);
}

Task<void> waits_for_an_ordinary_change(World& w) {
    co_await add_migration(&w, "a", Phase::shadow_sync);
    co_await add_migration(&w, "b", Phase::shadow_sync);
    w.source.down = true;
    w.coordinator->book().set_changing(w.migration("a").id);
    w.data_plane.on_next_pause = [&w] {
        Shard::here().call_in(Millis(100), [&w] {
            EXPECT_EQ(w.migration("a").phase, Phase::shadow_sync);
            w.coordinator->book().set_changing(std::nullopt);
        });
        EXPECT_THAT(w.data_plane.paused, ::testing::ElementsAre(w.migration("b").id));
    };
    const auto verdicts = co_await fail_over(&w, Side::target);
    EXPECT_EQ(verdicts, "safe safe ");
    EXPECT_EQ(w.migration("a").phase, Phase::target_primary);
}

TEST(Failover, AMigrationInAnOrdinaryChangeFollowsTheOthers) {
    testing::in_world(waits_for_an_ordinary_change);
}

Task<void> refuses_while_stopping(World& w) {
    co_await w.coordinator->failover().stop();
    const auto refusal = co_await fail_over(&w, Side::target);
    EXPECT_EQ(refusal, "penumbra is stopping");
}

TEST(Failover, NoneBeginsWhileTheProcessStops) {
    testing::in_world(refuses_while_stopping);
}

}  // namespace

}  // namespace penumbra::control
