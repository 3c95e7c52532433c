#include "control/coordinator.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using namespace std::chrono_literals;
using routing::Phase;
using routing::Side;
using ::testing::Contains;
using ::testing::ElementsAre;
using testing::gate;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using testing::routed_phase;
using testing::run_here;
using ::testing::SizeIs;
using testing::TempDirectory;
using testing::with_two_tenants;
using testing::World;

TEST(Coordinator, TellsWhichScopesAreCopied) {
    static std::optional<std::set<routing::ScopeId>> told;
    told.reset();
    CoordinatorOptions options;
    options.watch_interval = 1ms;
    options.copied = [](std::set<routing::ScopeId> scopes) { told = std::move(scopes); };
    with_two_tenants(
        [](World& w) -> Task<void> {
            const auto acme = w.migration("acme").id;
            auto report = co_await w.switch_to("acme", Phase::shadow_async);
            EXPECT_FALSE(report.refusal);
            co_await sleep(5ms);
            EXPECT_FALSE(told) << "shadowed, not copied";
            auto copied = co_await w.finish_job("acme", JobKind::copy);
            EXPECT_TRUE(copied);
            while (!told) co_await sleep(1ms);
            EXPECT_THAT(*told, ElementsAre(acme));
            told.reset();
            report = co_await w.command("acme", Command::cancel);
            EXPECT_FALSE(report.refusal);
            while (!told) co_await sleep(1ms);
            EXPECT_THAT(*told, IsEmpty());
        },
        std::move(options));
}

TEST(Coordinator, TakesATenantAllTheWay) {
    with_two_tenants([](World& w) -> Task<void> {
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::source_only);
        std::uint64_t epoch = w.coordinator->epoch().value();

        auto report = co_await w.switch_to("acme", Phase::shadow_async);
        EXPECT_FALSE(report.refusal);
        EXPECT_GT(report.epoch.value(), epoch);
        epoch = report.epoch.value();
        EXPECT_EQ(report.wait, 1900us);
        EXPECT_EQ(report.held_requests, 3u);
        EXPECT_TRUE(w.data_plane.published_inside_hold);
        EXPECT_THAT(w.data_plane.held, IsEmpty());
        EXPECT_EQ(w.data_plane.settled.front(), routing::kDefaultScope);
        EXPECT_EQ(w.data_plane.router->epoch().value(), epoch);
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::shadow_async);
        EXPECT_EQ(routed_phase(w, "other-id"), Phase::source_only);
        const auto shadowed = w.migration("acme");
        EXPECT_TRUE(shadowed.shadow_since.has_value());

        auto copied = co_await w.finish_job("acme", JobKind::copy);
        EXPECT_TRUE(copied);
        EXPECT_EQ(w.migration("acme").copy.state, CopyState::done);
        EXPECT_EQ(w.migration("acme").copy.rows, 40u);
        EXPECT_EQ(w.work.unknown_timestamp, *shadowed.shadow_since - 1'000'000);

        report = co_await w.switch_to("acme", Phase::shadow_sync);
        EXPECT_FALSE(report.refusal);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        EXPECT_EQ(w.migration("acme").verify.state, VerifyState::clean);
        report = co_await w.switch_to("acme-id", Phase::target_primary);
        EXPECT_FALSE(report.refusal) << report.refusal->what;
        EXPECT_EQ(report.migration, "acme") << "a tenant stands for the migration that moves it";
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::target_primary);
        EXPECT_EQ(w.migration("acme").shadow_since, shadowed.shadow_since);

        report = co_await w.command("acme", Command::reverse);
        EXPECT_FALSE(report.refusal);
        EXPECT_EQ(w.migration("acme").phase, Phase::shadow_sync);
        report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal) << "copied and verified still stand";
        EXPECT_THAT(w.owed.forgotten, Not(Contains(w.migration("acme").id)));
        report = co_await w.command("acme", Command::complete);
        EXPECT_FALSE(report.refusal);
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::target_only);
        EXPECT_THAT(w.owed.forgotten, Contains(w.migration("acme").id));
        report = co_await w.command("acme", Command::cancel);
        EXPECT_EQ(report.refusal->code, Errc::conflict);

        auto log = co_await w.coordinator->audit("acme", 100);
        std::vector<std::string> commands;
        for (const auto& entry : log.value()) commands.push_back(entry.command + " " + entry.outcome);
        EXPECT_THAT(commands, ElementsAre("cancel refused", "complete done", "verify done", "switch done",
                                          "reverse done", "switch done", "verify done", "switch done", "copy done",
                                          "switch done", "create done"));
        EXPECT_EQ(log.value()[1].wait, 1900us);
    });
}

/// The rest of a fleet, which agrees to everything.
class Agreeing final : public Others {
  public:
    Task<Status> leave(routing::ScopeId, Phase, Deadline) override { co_return ok(); }
    Task<Status> decide(routing::ScopeId) override { co_return ok(); }
    Task<Status> fail_over(std::vector<routing::ScopeId>, Phase) override { co_return ok(); }
    bool agree_that_down(routing::Side) const override { return true; }
    void withdraw(routing::ScopeId) override {}
    void give_up(const Error&) override {}
    bool awaits_journal(routing::ScopeId) const override { return false; }
    bool awaits_any_journal() const override { return false; }
    bool leads() const override { return true; }
    bool may_resync(routing::ScopeId) const override { return true; }
    std::optional<Phase> phase_of(routing::ScopeId) const override { return decided; }

    std::optional<Phase> decided;
};

TEST(Coordinator, InAFleetNoClientWaitsForWhatIsStored) {
    static std::vector<std::string> steps;
    CoordinatorOptions options;
    options.at_step = [](std::string_view step) { steps.emplace_back(step); };
    const testing::TempDirectory state;
    Shard shard("control");
    Agreeing others;
    World world(state.path(), options);
    world.others = &others;
    run_here(shard, [](World& w) -> Task<void> {
        const auto started = co_await w.start();
        EXPECT_TRUE(started);
        auto created = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(created);
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready) << ready.error().what;
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        steps.clear();
        const auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal) << report.refusal->what;
        EXPECT_EQ(report.wait, 1900us);
        EXPECT_THAT(steps, ElementsAre("audited", "held", "drained", "decided", "served", "released", "deciding",
                                       "persisted", "published"));
        EXPECT_EQ(routed_phase(w, "acme-id"), Phase::target_primary);
        EXPECT_EQ(report.epoch, w.coordinator->epoch());
        co_await w.stop();
        const auto again = co_await w.start();
        EXPECT_TRUE(again);
        EXPECT_EQ(w.migration("acme").phase, Phase::target_primary) << "it was stored";
        co_await w.stop();
    }(world));
}

TEST(Coordinator, TheLogHasTheTimeOfEachStepOfAHold) {
    ::testing::internal::CaptureStderr();
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
    });
    EXPECT_THAT(::testing::internal::GetCapturedStderr(),
                ::testing::ContainsRegex("to=shadow_sync [^\n]* steps_ms=held:[0-9.]+,deciding:[0-9.]+,"
                                         "persisted:[0-9.]+,published:[0-9.]+,released:[0-9.]+\n"));
}

TEST(Coordinator, AClosedGateChangesNothing) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        const auto holds = w.data_plane.holds;
        const auto epoch = w.coordinator->epoch();
        auto report = co_await w.switch_to("acme", Phase::shadow_sync);
        EXPECT_EQ(report.refusal->code, Errc::conflict);
        EXPECT_THAT(report.refusal->what,
                    HasSubstr("acme stays in shadow_async: copied: not copied since shadowing began"));
        EXPECT_FALSE(gate(report, MoveGate::copied)->passed);
        EXPECT_TRUE(gate(report, MoveGate::clusters_reachable)->passed);
        EXPECT_EQ(w.data_plane.holds, holds) << "nobody waited for it";
        EXPECT_EQ(w.coordinator->epoch(), epoch);
        EXPECT_EQ(w.migration("acme").phase, Phase::shadow_async);
    });
}

TEST(Coordinator, GatesSeeTheWorld) {
    with_two_tenants([](World& w) -> Task<void> {
        ChangeOrder dry;
        dry.migration = "acme";
        dry.to = Phase::shadow_async;
        dry.dry_run = true;
        auto report = co_await w.coordinator->change(dry);
        EXPECT_FALSE(report.refusal);
        EXPECT_TRUE(all_passed(report.gates));
        EXPECT_EQ(w.migration("acme").phase, Phase::source_only);

        w.target.down = true;
        report = co_await w.coordinator->change(dry);
        EXPECT_FALSE(gate(report, MoveGate::clusters_reachable)->passed);
        EXPECT_THAT(gate(report, MoveGate::clocks_agree)->detail, HasSubstr("not checked"));
        w.target.down = false;
        w.source.ahead = 3s;
        report = co_await w.coordinator->change(dry);
        EXPECT_THAT(gate(report, MoveGate::clocks_agree)->detail, HasSubstr("clock of the source is"));
        w.source.ahead = 0s;
        w.target.made_meanwhile = std::exchange(w.target.tables, testing::shop_schema(false));
        report = co_await w.coordinator->change(dry);
        EXPECT_TRUE(gate(report, MoveGate::schemas_agree)->passed) << "made a moment ago";
        w.target.hides_schema = true;
        report = co_await w.coordinator->change(dry);
        EXPECT_THAT(gate(report, MoveGate::schemas_agree)->detail,
                    HasSubstr("could not be measured: the check of the target's schema timed out"));
        w.target.hides_schema = false;
        w.target.tables = testing::shop_schema(false);
        report = co_await w.coordinator->change(dry);
        EXPECT_THAT(gate(report, MoveGate::schemas_agree)->detail, HasSubstr("total"));
        w.target.tables = nullptr;
        report = co_await w.coordinator->change(dry);
        EXPECT_THAT(gate(report, MoveGate::schemas_agree)->detail, HasSubstr("schema of the target is not known"));
        w.target.tables = std::make_shared<cql::Schema>();
        w.source.tables = std::make_shared<cql::Schema>();
        report = co_await w.coordinator->change(dry);
        EXPECT_THAT(gate(report, MoveGate::schemas_agree)->detail,
                    HasSubstr("no table in scope has the tenant column"));
        auto log = co_await w.coordinator->audit("acme", 100);
        EXPECT_THAT(log.value(), SizeIs(1)) << "looking is not a command";
    });
}

TEST(Coordinator, ForceOverridesAndIsRemembered) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        ChangeOrder order;
        order.migration = "acme";
        order.to = Phase::shadow_sync;
        order.force = true;
        auto report = co_await w.coordinator->change(order);
        EXPECT_EQ(report.refusal->code, Errc::invalid_argument);
        EXPECT_THAT(report.refusal->what, HasSubstr("--reason"));
        report = co_await w.switch_to("acme", Phase::shadow_sync, "the copy was done by sstableloader");
        EXPECT_FALSE(report.refusal);
        EXPECT_FALSE(gate(report, MoveGate::copied)->passed);
        auto log = co_await w.coordinator->audit("acme", 1);
        EXPECT_TRUE(log.value()[0].forced);
        EXPECT_EQ(log.value()[0].reason, "the copy was done by sstableloader");
        EXPECT_EQ(log.value()[0].outcome, "done");
        EXPECT_FALSE(all_passed(log.value()[0].gates));
    });
}

CoordinatorOptions impatient() {
    CoordinatorOptions options;
    options.hold_timeout = 60ms;
    options.drain_patience = 10ms;
    return options;
}

TEST(Coordinator, TheFenceWaitsForTheJournal) {
    with_two_tenants(
        [](World& w) -> Task<void> {
            auto ready = co_await w.take_to("acme", Phase::shadow_sync);
            EXPECT_TRUE(ready);
            auto verified = co_await w.finish_job("acme", JobKind::verify);
            EXPECT_TRUE(verified);
            const auto id = w.migration("acme").id;
            w.owed.set(Side::target, id, 5);
            // Few enough for the gate, and never paid: the switch gives up, and nothing has changed.
            auto report = co_await w.switch_to("acme", Phase::target_primary);
            EXPECT_EQ(report.refusal->code, Errc::timeout);
            EXPECT_THAT(report.refusal->what, HasSubstr("5 writes still pending for the target"));
            EXPECT_THAT(w.data_plane.held, IsEmpty());
            EXPECT_EQ(routed_phase(w, "acme-id"), Phase::shadow_sync);
            EXPECT_EQ(w.migration("acme").phase, Phase::shadow_sync);
            auto log = co_await w.coordinator->audit("acme", 1);
            EXPECT_EQ(log.value()[0].outcome, "failed");

            // Everything is paid, but the rows of an order are still being made equal.
            w.data_plane.borrowed = true;
            w.data_plane.on_hold = [&w, id] { w.owed.set(Side::target, id, 0); };
            report = co_await w.switch_to("acme", Phase::target_primary);
            EXPECT_THAT(report.refusal->what, HasSubstr("were being repaired"));
            EXPECT_EQ(w.migration("acme").phase, Phase::shadow_sync);
            w.data_plane.borrowed = false;

            // Paid while the fence stands, under its hold: the switch goes through.
            w.data_plane.on_hold = [&w, id] {
                Shard::here().call_in(20ms, [&w, id] {
                    EXPECT_TRUE(w.data_plane.shared.contains(id));
                    w.owed.set(Side::target, id, 0);
                });
            };
            w.owed.set(Side::target, id, 5);
            report = co_await w.switch_to("acme", Phase::target_primary);
            EXPECT_FALSE(report.refusal);
            EXPECT_THAT(w.data_plane.shared, IsEmpty());

            // The way back asks what the source is owed.
            w.data_plane.on_hold = nullptr;
            w.owed.set(Side::source, id, 2);
            report = co_await w.command("acme", Command::reverse);
            EXPECT_EQ(report.refusal->code, Errc::timeout);
            ChangeOrder forced;
            forced.migration = "acme";
            forced.command = Command::cancel;
            forced.force = true;
            forced.reason = "hurry";
            report = co_await w.coordinator->change(forced);
            EXPECT_EQ(report.refusal->code, Errc::timeout) << "cancelling would forget what the source lacks";
            EXPECT_EQ(w.owed.of(Side::source, id).entries, 2u);
            forced.command = Command::reverse;
            report = co_await w.coordinator->change(forced);
            EXPECT_FALSE(report.refusal) << "it becomes a failover, which applies them";
            EXPECT_EQ(w.owed.of(Side::source, id).entries, 0u);
        },
        impatient());
}

TEST(Coordinator, ASwitchTimesOutASlowWriteOnlyAtItsThirdAttempt) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        w.data_plane.has_slow_write = true;
        auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal);
        using enum proxy::SlowWrites;
        EXPECT_THAT(w.data_plane.hand_overs, ElementsAre(await, await, time_out));
        EXPECT_THAT(w.data_plane.held, IsEmpty());
    });
}

TEST(Coordinator, TooMuchOwedDoesNotEvenHold) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        const auto holds = w.data_plane.holds;
        w.owed.set(Side::target, w.migration("acme").id, 5000, 1);
        auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(gate(report, MoveGate::journal_drained)->passed);
        EXPECT_FALSE(gate(report, MoveGate::nothing_set_aside)->passed);
        EXPECT_EQ(w.data_plane.holds, holds);
    });
}

TEST(Coordinator, NoVerifyIsTheLastWordWhileAWriteMayStillCome) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        auto verified = co_await w.finish_job("acme", JobKind::verify);
        EXPECT_TRUE(verified);
        w.owed.uncertain = w.migration("acme").id;
        auto report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_TRUE(report.refusal.has_value());
        EXPECT_FALSE(gate(report, MoveGate::journal_drained)->passed);
        w.owed.uncertain.reset();
        report = co_await w.switch_to("acme", Phase::target_primary);
        EXPECT_FALSE(report.refusal) << "its rows were compared again";
    });
}

TEST(Coordinator, RequestsThatDoNotEndStopAChange) {
    with_two_tenants([](World& w) -> Task<void> {
        w.data_plane.stuck = true;
        auto report = co_await w.switch_to("acme", Phase::shadow_async);
        EXPECT_EQ(report.refusal->code, Errc::timeout);
        EXPECT_THAT(report.refusal->what, HasSubstr("nothing changed: 2 requests are still under way"));
        EXPECT_EQ(w.migration("acme").phase, Phase::source_only);
        EXPECT_EQ(w.migration("acme").shadow_since, std::nullopt);
    });
}

TEST(Coordinator, CancelForgetsTheShadow) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        const auto id = w.migration("acme").id;
        w.owed.set(Side::target, id, 5000, 7);
        EXPECT_TRUE(w.coordinator->replay_scope(id).has_value());
        w.work.waits = true;
        auto job = co_await w.coordinator->start_job("acme", JobKind::copy, false);
        EXPECT_TRUE(job);
        auto report = co_await w.command("acme", Command::cancel);
        EXPECT_FALSE(report.refusal);
        EXPECT_TRUE(all_passed(report.gates));
        EXPECT_EQ(w.owed.of(Side::target, id).entries, 0u);
        EXPECT_FALSE(w.coordinator->replay_scope(id).has_value());
        auto ended = co_await w.coordinator->job(job.value().record.id);
        EXPECT_EQ(ended.value().record.state, JobState::cancelled);
        const auto after = w.migration("acme");
        EXPECT_EQ(after.phase, Phase::source_only);
        EXPECT_EQ(after.shadow_since, std::nullopt);
        EXPECT_EQ(after.copy, CopyRecord{});
        EXPECT_EQ(after.verify, VerifyRecord{});
        // A new beginning copies everything again.
        w.work.waits = false;
        w.work.portions_skipped = 0;
        ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
        EXPECT_EQ(w.work.portions_skipped, 0u);
    });
}

TEST(Coordinator, PreflightSaysWhatWouldKeepAMigrationFromBeginning) {
    with_two_tenants([](World& w) -> Task<void> {
        const auto verdict = [](const std::vector<Finding>& all, std::string_view about) {
            const auto found = std::ranges::find(all, about, &Finding::about);
            return found == all.end() ? "missing" : std::string(to_string(found->verdict));
        };
        auto looked = co_await w.coordinator->preflight();
        EXPECT_TRUE(looked);
        for (const auto* about : {"source", "target", "schemas", "clocks", "source_version", "target_version",
                                  "source_rights", "target_rights"})
            EXPECT_EQ(verdict(looked.value(), about), "good") << about;
        EXPECT_EQ(verdict(looked.value(), "tables"), "advice") << "no migration moves shop.settings";
        EXPECT_THAT(looked.value().back().detail, HasSubstr("shop.settings"));

        w.target.ahead = 2s;
        w.target.tables = testing::shop_schema(false);
        looked = co_await w.coordinator->preflight();
        EXPECT_EQ(verdict(looked.value(), "clocks"), "problem");
        EXPECT_EQ(verdict(looked.value(), "schemas"), "problem");
        w.target.down = true;
        looked = co_await w.coordinator->preflight();
        EXPECT_EQ(verdict(looked.value(), "target"), "problem");
        EXPECT_EQ(verdict(looked.value(), "target_rights"), "missing") << "nobody was there to be asked";
    });
}

TEST(Coordinator, PreflightNamesTheRightsThatAreMissing) {
    with_two_tenants([](World& w) -> Task<void> {
        const auto rights = [](const Result<std::vector<Finding>>& all) {
            return *std::ranges::find(all.value(), "target_rights", &Finding::about);
        };
        w.target.may = {"svc", false, {}};
        auto looked = co_await w.coordinator->preflight();
        EXPECT_EQ(rights(looked).verdict, Verdict::problem);
        EXPECT_THAT(rights(looked).detail, HasSubstr("GRANT MODIFY ON KEYSPACE shop TO svc;"));
        // Both migrations move shop.orders alone.
        for (const auto* right : {"SELECT", "MODIFY", "ALTER", "DROP"})
            w.target.may.given.add(right, "<table shop.orders>");
        w.target.may.given.add("CREATE", "<keyspace shop>");
        looked = co_await w.coordinator->preflight();
        EXPECT_EQ(rights(looked).verdict, Verdict::advice);
        EXPECT_THAT(rights(looked).detail, HasSubstr("and stale peers, the user svc needs: GRANT SELECT ON"));
    });
}

TEST(Coordinator, CommandsStandInLine) {
    with_two_tenants([](World& w) -> Task<void> {
        std::vector<Task<ChangeReport>> all;
        all.push_back(w.switch_to("acme", Phase::shadow_async));
        all.push_back(w.switch_to("other", Phase::shadow_async));
        all.push_back(w.switch_to("acme", Phase::shadow_async));
        auto reports = co_await when_all(std::move(all));
        EXPECT_FALSE(reports[0].refusal);
        EXPECT_FALSE(reports[1].refusal);
        EXPECT_TRUE(reports[2].refusal) << "it saw what the first had done";
        EXPECT_LT(reports[0].epoch, reports[1].epoch);
    });
}

TEST(Coordinator, ASchemaChangeKeepsTheEpoch) {
    with_two_tenants([](World& w) -> Task<void> {
        const auto before = w.data_plane.router;
        co_await w.coordinator->on_schema();
        EXPECT_NE(w.data_plane.router, before);
        EXPECT_EQ(w.data_plane.router->epoch(), before->epoch());
    });
}

TEST(Coordinator, RoutesByTheSchemaOfTheDefaultPhasesPrimary) {
    for (const auto phase : {Phase::source_only, Phase::target_only}) {
        const TempDirectory directory;
        Shard shard("control");
        CoordinatorOptions options;
        options.default_phase = phase;
        World world(directory.path(), options);
        world.target.tables = testing::shop_schema(false);
        run_here(shard, [](World& w) -> Task<void> {
            const auto started = co_await w.start();
            EXPECT_TRUE(started);
            const bool target = w.data_plane.router->default_phase() == Phase::target_only;
            auto& authority = target ? w.target : w.source;
            auto& other = target ? w.source : w.target;
            EXPECT_EQ(w.data_plane.router->schema(), authority.tables);
            authority.tables = nullptr;  // It has not told yet, and what the other knows is better than nothing.
            co_await w.coordinator->on_schema();
            EXPECT_EQ(w.data_plane.router->schema(), other.tables);
            co_await w.stop();
        }(world));
    }
}

TEST(Coordinator, TellsItsNumbers) {
    with_two_tenants([](World& w) -> Task<void> {
        auto ready = co_await w.take_to("acme", Phase::shadow_async);
        EXPECT_TRUE(ready);
        metrics::MetricWriter out;
        w.coordinator->collect(out);
        const auto text = out.text();
        EXPECT_THAT(text, HasSubstr("penumbra_migration_phase{migration=\"acme\",phase=\"shadow_async\"} 1\n"));
        EXPECT_THAT(text, HasSubstr("penumbra_phase_changes_total{outcome=\"done\"} 1\n"));
        EXPECT_THAT(text, HasSubstr("penumbra_phase_change_wait_seconds_count 1\n"));
    });
}

TEST(Coordinator, ANewLeaderStoresThePhaseThatItsFleetHasDecided) {
    const testing::TempDirectory state;
    testing::live(state.path(), [](World& w) -> Task<void> {
        auto created = co_await w.create("acme", "acme-id");
        EXPECT_TRUE(created);
        auto ready = co_await w.take_to("acme", Phase::shadow_sync);
        EXPECT_TRUE(ready);
    });
    Shard shard("control");
    Agreeing others;
    others.decided = Phase::target_primary;
    World world(state.path());
    world.others = &others;
    run_here(shard, [](World& w) -> Task<void> {
        const auto started = co_await w.start();
        EXPECT_TRUE(started);
        EXPECT_EQ(testing::routed_phase(w, "acme-id"), Phase::target_primary);
        co_await w.stop();
    }(world));
    EXPECT_EQ(StateStore::peek(state.path()).value().at(0).phase, Phase::target_primary);
}

}  // namespace
}  // namespace penumbra::control
