// Stories of a primary that returns without its last writes.

#include <atomic>
#include <iterator>
#include <sstream>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::HasSubstr;

std::string update(std::string_view table, std::string_view change, int id, std::string_view condition = {}) {
    return fmt::format("UPDATE shop.{} SET {} WHERE tenant_id = 'acme' AND id = {} {}", table, change, id, condition);
}

std::string deletion_of(std::string_view columns, int id) {
    return fmt::format("DELETE {} FROM shop.feeds WHERE tenant_id = 'acme' AND id = {}", columns, id);
}

const Words kBusyWrites{update("feeds", "events = events + [7]", 1), update("clicks", "n = n + 1", 1),
                        update("feeds", "n = 8", 2, "IF EXISTS"), update("feeds", "tags = tags + {8}", 3, "IF EXISTS")};

/// The tenant acme in shadow_sync, with tables that have no model. Its first rows are on disk.
class Standby {
  public:
    explicit Standby(Scenario& scenario) : scenario_(scenario), world_(scenario.world()) {
        for (const auto* table : {"feeds (n int, tags set<int>, events list<int>", "clicks (n counter"}) {
            world_.site(Side::source)
                .execute(
                    fmt::format("CREATE TABLE shop.{}, tenant_id text, id int, PRIMARY KEY (tenant_id, id))", table));
        }
        succeed(world_, {"schema", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        for (int id = 1; id <= 5; ++id) write({update("feeds", "n = 1, tags = {1, 2}, events = [1]", id)});
        write({update("clicks", "n = n + 5", 1)});
        std::this_thread::sleep_for(Seconds(20));
    }
    Standby(const Standby&) = delete;
    ~Standby() { stop_writing(); }

    void write(const Words& statements) {
        Client client(world_.deployment.contact_points());
        for (const auto& text : statements) EXPECT_TRUE(client.execute({text})) << text;
    }
    /// These writes may fail.
    void keep_writing(Words statements) {
        writer_ = std::thread([this, all = std::move(statements)] {
            for (Client client(world_.deployment.contact_points()); !is_stopped_;) {
                for (const auto& text : all) acknowledged_ += client.execute({text}) ? 1 : 0;
                std::this_thread::sleep_for(Millis(200));
            }
        });
    }
    void stop_writing() {
        is_stopped_ = true;
        if (writer_.joinable()) writer_.join();
    }
    int acknowledged() const { return acknowledged_; }

    void kill(Side side, Seconds lost) {
        world_.disturbances.mark();
        world_.explain_differences();
        world_.site(side).kill_all();
        if (lost > Seconds(0)) world_.site(side).cluster().lose_last_writes(lost);
        std::this_thread::sleep_for(Seconds(2));
    }
    void restart(Side side, Seconds lost) {
        kill(side, lost);
        world_.site(side).start();
    }
    std::string rows_on(Side side) {
        auto& cluster = world_.site(side).cluster();
        return cluster.read("SELECT * FROM shop.feeds").value().print() +
               cluster.read("SELECT * FROM shop.clicks").value().print();
    }
    std::string health(const std::string& member) {
        return cli::text(scenario_.get("/v1/migrations/acme"), "health/" + member);
    }
    void await(const std::string& member, const std::string& value) {
        Scenario::await(member + " is " + value, Seconds(60), [&] { return health(member) == value; });
    }
    void await_choice() {
        await("divergence/lost_on", "source");
        await("next_action", "failover");
    }
    void run(const std::string& member) {
        std::istringstream line(health(member));
        const Words words(++std::istream_iterator<std::string>(line), {});
        succeed(world_, words);
    }
    void expect_on_both(const std::string& rows) {
        await("sync", "in_step");
        Scenario::await("the replay", Seconds(30), [&] { return scenario_.migration("acme").pending == 0; });
        for (const auto side : routing::kSides) EXPECT_EQ(rows_on(side), rows) << to_string(side);
    }

  private:
    Scenario& scenario_;
    World& world_;
    std::atomic<bool> is_stopped_ = false;
    std::atomic<int> acknowledged_ = 0;
    std::thread writer_;
};

/// Returns the rows that the application has written.
std::string lose_writes_of_each_kind(Standby& standby) {
    standby.write({deletion_of("", 1), deletion_of("n", 2), update("feeds", "tags = tags - {1}", 3),
                   update("feeds", "n = 2", 4), update("feeds", "n = 1", 6), update("clicks", "n = n + 2", 1)});
    auto rows = standby.rows_on(Side::target);
    standby.restart(Side::source, Seconds(10));
    return rows;
}

TEST(LostWrites, TheAdvisedFailoverKeepsThem) {
    Scenario::play({"automatic_failover"}, [](Scenario& scenario) {
        Standby standby(scenario);
        const auto rows = lose_writes_of_each_kind(standby);
        standby.await_choice();
        EXPECT_EQ(standby.health("divergence/only_on_source"), "3");
        EXPECT_THAT(standby.health("summary"), HasSubstr("1 row or value only on the target, 3 only on the source, 2"));
        EXPECT_EQ(standby.health("why_not_armed"), "-");
        auto& world = scenario.world();
        EXPECT_FALSE(world.command({"verify", "acme", "--repair"}).succeeded());
        EXPECT_FALSE(world.command({"copy", "acme"}).succeeded());
        const auto refused = world.command({"switch", "acme", "--to", "target_primary"});
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("penumbra failover acme --to target"));
        EXPECT_EQ(standby.rows_on(Side::target), rows);

        standby.run("next_command");
        standby.expect_on_both(rows);
        EXPECT_THAT(world.command({"undo", "restore", "acme", "--all"}).output,
                    ::testing::HasSubstr("kept in the undo log"));
        standby.expect_on_both(rows);
    });
}

TEST(LostWrites, ACancelWaitsForTheChoice) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        lose_writes_of_each_kind(standby);
        standby.await_choice();
        const auto refused = scenario.world().command({"cancel", "acme"});
        ASSERT_FALSE(refused.succeeded());
        EXPECT_THAT(refused.output + refused.errors, HasSubstr("penumbra failover acme --to target"));
        standby.run("other_command");
        succeed(scenario.world(), {"cancel", "acme"});
    });
}

TEST(LostWrites, TheResyncOfANewTableDoesNotExplainThem) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        standby.write({"CREATE TABLE shop.fresh (n int, tenant_id text, id int, PRIMARY KEY (tenant_id, id))",
                       update("fresh", "n = 1", 1)});
        standby.restart(Side::source, Seconds(10));
        standby.await_choice();
        // The pending resync of that table is at risk.
        succeed(scenario.world(), {"failover", "acme", "--to", "target", "--force"});
        standby.await("sync", "in_step");
        for (const auto side : routing::kSides)
            EXPECT_EQ(scenario.world().site(side).cluster().read("SELECT n FROM shop.fresh").value().print(), "(1)");
    });
}

TEST(LostWrites, UndoTakesBackTheirDiscarding) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        const auto rows = lose_writes_of_each_kind(standby);
        standby.await_choice();
        const auto without = standby.rows_on(Side::source);
        standby.run("other_command");
        standby.expect_on_both(without);
        succeed(scenario.world(), {"undo", "restore", "acme", "--all"});
        standby.expect_on_both(rows);
    });
}

TEST(LostWrites, AResyncNeitherRemovesNorHidesThem) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        standby.write({update("feeds", "events = events + [42]", 1)});
        std::this_thread::sleep_for(Seconds(1));
        standby.restart(Side::source, Seconds(10));
        standby.keep_writing({update("feeds", "events = events + [7]", 1)});
        standby.await_choice();
        std::this_thread::sleep_for(Seconds(20));
        standby.stop_writing();
        EXPECT_GT(standby.acknowledged(), 50);
        EXPECT_LT(scenario.migration("acme").pending, 10U);
        const auto rows = standby.rows_on(Side::target);
        EXPECT_THAT(rows, HasSubstr("42"));
        standby.run("next_command");
        standby.expect_on_both(rows);
    });
}

/// The resync is pending when the source returns, so it runs before the nodes have been asked.
TEST(LostWrites, APendingResyncWaitsForTheCheckOfTheNodes) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Standby standby(scenario);
        standby.write({update("feeds", "n = 42", 1)});
        scenario.set_links(Side::target, network::cut);
        standby.write({update("feeds", "tags = tags + {43}", 1, "IF EXISTS")});
        standby.kill(Side::source, Seconds(10));
        scenario.set_links(Side::target, network::open);
        world.site(Side::source).cluster().delay_reads_with("gossip_generation", Millis(900));
        world.site(Side::source).start();
        standby.await_choice();
        standby.run("next_command");
        const auto rows = standby.rows_on(Side::target);
        EXPECT_THAT(rows, ::testing::AllOf(HasSubstr("42"), HasSubstr("43")));
        standby.expect_on_both(rows);
    });
}

/// Some capacities take effect only at a start.
Standby standby_with(const Capacities& capacities, Scenario& scenario) {
    auto& deployment = scenario.deployment();
    EXPECT_TRUE(deployment.stop(deployment.proxies().front()));
    set_capacities(capacities);
    deployment.start_all();
    std::this_thread::sleep_for(Seconds(3));
    return Standby(scenario);
}

/// The source loses a write while more are pending than `capacities` allow. The verify then does not know their rows,
/// so it takes every difference for theirs, except a later value on the shadow.
void lose_write_behind_backlog(const Capacities& capacities, const std::function<void(Scenario&, Standby&)>& check,
                               const std::string& lost = update("feeds", "tags = tags + {4242}", 1)) {
    Scenario::play({}, [&](Scenario& scenario) {
        auto& world = scenario.world();
        Standby standby = standby_with(capacities, scenario);
        standby.write({lost});
        scenario.set_links(Side::target, network::cut);
        for (const int id : {2, 3, 4, 5, 2, 3, 4, 5, 1})
            standby.write({update("feeds", "tags = tags + {43}", id, "IF EXISTS")});
        standby.kill(Side::source, Seconds(10));
        scenario.set_links(Side::target, network::open);
        world.site(Side::source).start();
        check(scenario, standby);
    });
}

void expect_in_undo_log(Scenario& scenario, Standby& standby) {
    standby.expect_on_both(standby.rows_on(Side::source));
    succeed(scenario.world(), {"undo", "restore", "acme", "--all"});
    EXPECT_THAT(standby.rows_on(Side::source), HasSubstr("4242"));
}

TEST(LostWrites, NoResyncRemovesThemWhileTheUndoLogIsFull) {
    lose_write_behind_backlog({.pending_window = 2, .undo_bytes = 1}, [](Scenario& scenario, Standby& standby) {
        Scenario::await("the rejection", Seconds(120), [&] { return scenario.migration("acme").rejected > 0; });
        EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("4242"));
    });
}

TEST(LostWrites, TheResyncOfASpilledEntrySavesThem) {
    lose_write_behind_backlog({.pending_window = 2}, expect_in_undo_log);
}

TEST(LostWrites, SpilledWritesDoNotExplainALostOverwrite) {
    const auto check = [](Scenario& /*scenario*/, Standby& standby) {
        standby.await("divergence/lost_on", "source");
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("4242"));
    };
    lose_write_behind_backlog({.pending_window = 2}, check, update("feeds", "n = 4242", 1));
}

TEST(LostWrites, ABacklogOfOtherRowsDoesNotHideThem) {
    const auto check = [](Scenario& /*scenario*/, Standby& standby) {
        std::this_thread::sleep_for(Seconds(40));  // The replay and two verifies end.
        EXPECT_EQ(standby.health("sync"), "unknown");
        EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("4242"));
    };
    lose_write_behind_backlog({.pending_window = 2}, check, update("feeds", "n = 4242", 6));
}

TEST(LostWrites, TheResyncOfARangeSavesThem) {
    lose_write_behind_backlog({.pending_entries = 2}, expect_in_undo_log, update("feeds", "n = 4242", 1));
}

/// The source dies before it has answered `timed_out`. It has applied that write unless it loses its last ones.
void kill_during_write(Scenario& scenario, Standby& standby, const std::string& timed_out, Seconds lost) {
    auto& world = scenario.world();
    scenario.set_links(Side::source, network::blackhole);
    std::thread writer([&] { EXPECT_FALSE(Client(world.deployment.contact_points()).execute({timed_out})); });
    std::this_thread::sleep_for(Millis(300));
    if (lost == Seconds(0)) world.site(Side::source).execute(timed_out);
    scenario.set_links(Side::source, network::reset);
    standby.kill(Side::source, lost);
    writer.join();
    scenario.set_links(Side::source, network::open);
}

void restart_during_write(Scenario& scenario, Standby& standby, const std::string& timed_out, Seconds lost) {
    kill_during_write(scenario, standby, timed_out, lost);
    scenario.world().site(Side::source).start();
}

TEST(LostWrites, ATimedOutWriteDoesNotHideThemFromANewLeader) {
    for (const auto& timed_out :
         {update("feeds", "events = events + [7]", 1), update("feeds", "tags = tags + {8}", 1, "IF EXISTS"),
          update("feeds", "tags = tags + {8}", 1)}) {
        SCOPED_TRACE(timed_out);
        Scenario::play({"fleet"}, [&timed_out](Scenario& scenario) {
            Standby standby(scenario);
            standby.write({update("feeds", "n = 4242", 1)});
            std::this_thread::sleep_for(Seconds(1));
            kill_during_write(scenario, standby, timed_out, Seconds(10));
            // The entries pass two handovers, as in a rolling upgrade.
            for (int handover = 0; handover < 2; ++handover) {
                auto& former = scenario.leader();
                scenario.avoid(former);
                EXPECT_TRUE(scenario.deployment().stop(former));
                scenario.deployment().start_all();
                std::this_thread::sleep_for(Seconds(3));
            }
            scenario.leader();
            scenario.world().site(Side::source).start();
            standby.await_choice();
            std::this_thread::sleep_for(Seconds(30));
            EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("4242"));
        });
    }
}

TEST(LostWrites, ATimedOutWriteToTheirRowDoesNotHideThem) {
    const auto append = update("feeds", "events = events + [7]", 1);
    const std::vector<std::pair<std::string, std::string>> lost_and_timed_out{
        {update("feeds", "events = events + [42]", 1), append},
        {update("feeds", "n = 42", 1), append},
        {deletion_of("", 1), append},
        {deletion_of("n", 1), update("feeds", "tags = tags + {8}", 1, "IF EXISTS")},
        {update("feeds", "tags = tags + {42}", 1), update("feeds", "n = null", 1, "IF EXISTS")},
        {update("feeds", "n = 42", 9), update("feeds", "n = 8", 9, "IF n = 42")}};
    for (const auto& writes : lost_and_timed_out) {
        SCOPED_TRACE(writes.first);
        Scenario::play({}, [&writes](Scenario& scenario) {
            Standby standby(scenario);
            standby.write({writes.first});
            std::this_thread::sleep_for(Seconds(1));
            const auto rows = standby.rows_on(Side::target);
            restart_during_write(scenario, standby, writes.second, Seconds(10));
            standby.await_choice();
            standby.run("next_command");
            standby.expect_on_both(rows);
        });
    }
}

// The follow-up names the row, and the spilled entries explain a missing element. The row's first resync follows the
// verify.
TEST(LostWrites, TheResyncOfASpilledTimeoutSavesThem) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby = standby_with({.pending_window = 2}, scenario);
        standby.write({update("feeds", "tags = tags + {4242}", 1)});
        scenario.set_links(Side::target, network::cut);
        for (const int id : {2, 3, 2, 3}) standby.write({update("feeds", "tags = tags + {43}", id, "IF EXISTS")});
        restart_during_write(scenario, standby, update("feeds", "events = events + [7]", 1), Seconds(10));
        scenario.set_links(Side::target, network::open);
        standby.expect_on_both(standby.rows_on(Side::source));
        // The value may be the failed write's, so `undo restore --all` would keep it in the log.
        EXPECT_THAT(scenario.world().command({"undo", "list", "acme", "-o", "json"}).output, HasSubstr("4242"));
    });
}

TEST(LostWrites, TheFollowUpOfAnAcknowledgedWriteDoesNotHideItsLoss) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        scenario.set_links(Side::target, network::blackhole);
        standby.write({update("feeds", "events = events + [42]", 1)});
        scenario.set_links(Side::target, network::reset);
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(12), [&] { return scenario.migration("acme").pending == 0; });
        standby.restart(Side::source, Seconds(18));
        standby.await_choice();
        EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("42"));
    });
}

TEST(LostWrites, ATimedOutWriteThatThePrimaryAppliedIsNone) {
    for (const auto& timed_out :
         {update("feeds", "events = events + [7]", 1), update("feeds", "events = events - [1]", 1),
          update("feeds", "n = null, tags = {9}", 1, "IF EXISTS"), deletion_of("", 1) + " IF EXISTS",
          update("feeds", "n = 8", 9, "IF n = null"), update("clicks", "n = n + 1", 1)}) {
        SCOPED_TRACE(timed_out);
        Scenario::play({}, [&timed_out](Scenario& scenario) {
            Standby standby(scenario);
            restart_during_write(scenario, standby, timed_out, Seconds(0));
            std::this_thread::sleep_for(Seconds(15));
            standby.expect_on_both(standby.rows_on(Side::source));
        });
    }
}

TEST(LostWrites, ABusyPrimaryThatLostNoneIsInStepWithinAMinute) {
    Scenario::play({}, [](Scenario& scenario) {
        Standby standby(scenario);
        standby.keep_writing(kBusyWrites);
        std::this_thread::sleep_for(Seconds(3));
        const auto verified = [&] { return cli::text(scenario.get("/v1/migrations/acme"), "verify/finished_at"); };
        const auto before = verified();
        standby.restart(Side::source, Seconds(0));
        Scenario::await("a verify", Seconds(15), [&] { return verified() != before; });
        standby.await("sync", "in_step");
        standby.stop_writing();
        standby.expect_on_both(standby.rows_on(Side::source));
    });
}

TEST(LostWrites, TheResyncsOfAShadowWithoutACopyGoOn) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        scenario.write("acme");
        world.disturbances.mark();
        world.site(Side::source).kill_all();
        world.site(Side::source).start();
        Scenario::await("the doubt", Seconds(15), [&] { return scenario.migration("acme").is_primary_suspect; });
        scenario.write("acme");
        Scenario::await("the replay", Seconds(30), [&] { return scenario.migration("acme").pending == 0; });
        succeed(world, {"run", "acme"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(LostWrites, ARepairOnlyAddsIfBothClustersHaveLostSome) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        Standby standby(scenario);
        const auto on_target = [&](const std::string& text) { world.site(Side::target).execute(text); };
        standby.write({deletion_of("", 1), deletion_of("events", 2), update("clicks", "n = n + 2", 1)});
        std::this_thread::sleep_for(Seconds(1));
        standby.kill(Side::source, Seconds(10));
        world.site(Side::source).execute(update("feeds", "n = 88", 7));  // as if the target had lost it
        const auto before = standby.rows_on(Side::target);
        standby.restart(Side::target, Seconds(0));
        std::this_thread::sleep_for(Seconds(2));
        world.site(Side::source).start();
        standby.await("next_action", "discard_newer");
        EXPECT_THAT(standby.rows_on(Side::target), HasSubstr("88"));
        on_target(deletion_of("", 7));
        EXPECT_EQ(standby.rows_on(Side::target), before);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
