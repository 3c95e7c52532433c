// A crash or a power loss costs the rows that were being written. No test orders a verify.

#include <thread>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "cli/text/json_view.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

/// The tenant acme in shadow_sync, with two tables of one row per partition. Only `notes` gets writes.
class TwoTables {
  public:
    static constexpr std::uint64_t kRowsOfTable = 400;
    /// The witnesses, and a few partitions.
    static constexpr std::uint64_t kFewRows = 300;

    explicit TwoTables(Scenario& scenario) : scenario_(scenario), world_(scenario.world()) {
        auto& source = world_.site(Side::source);
        for (const auto* table : {"archive", "notes"}) {
            source.execute(fmt::format(
                "CREATE TABLE shop.{} (tenant_id text, id int, n int, PRIMARY KEY ((tenant_id, id)))", table));
            for (std::uint64_t id = 0; id < kRowsOfTable; ++id)
                source.execute(fmt::format("INSERT INTO shop.{} (tenant_id, id, n) VALUES ('acme', {}, 0)", table, id));
        }
        succeed(world_, {"schema", "copy"});
        scenario.begin("acme", Phase::shadow_sync);
        std::this_thread::sleep_for(Seconds(90));  // The copy is no recent write any more.
        see_verify();
    }

    void see_verify() { verified_at_ = verify("finished_at"); }

    bool write(int id, int n = 1) {
        const auto text = fmt::format("UPDATE shop.notes SET n = {} WHERE tenant_id = 'acme' AND id = {}", n, id);
        return Client(world_.deployment.contact_points()).execute({text}).has_value();
    }
    /// Only the source has the write when `interrupt` runs.
    void interrupt_write(const std::function<void()>& interrupt, int n = 1) {
        disturb();
        scenario_.set_links(Side::target, network::blackhole);
        std::thread writer([this, n] { write(7, n); });
        std::this_thread::sleep_for(Millis(300));
        interrupt();
        writer.join();
        scenario_.set_links(Side::target, network::reset);
        scenario_.set_links(Side::target, network::open);
        EXPECT_NE(rows_on(Side::source), rows_on(Side::target));
    }
    void lose_power_of_target() {
        disturb();
        world_.site(Side::target).kill_all();
        world_.site(Side::target).cluster().lose_last_writes(Seconds(10));
        EXPECT_NE(rows_on(Side::source), rows_on(Side::target));
        std::this_thread::sleep_for(Seconds(5));
    }
    void disturb() {
        world_.disturbances.mark();
        world_.explain_differences();
    }

    /// Returns the rows that the last verify has read.
    std::uint64_t await_repair(Seconds within = Seconds(60)) {
        Scenario::await("a verify has ended", within, [this] {
            const auto now = scenario_.migration("acme");
            const bool is_proven = now.rejected > 0 ? now.sync == "behind" : now.sync == "in_step" && now.pending == 0;
            return verify("finished_at") != verified_at_ && is_proven && !now.has_job;
        });
        EXPECT_EQ(rows_on(Side::source), rows_on(Side::target));
        return std::stoull(verify("rows"));
    }

  private:
    std::string verify(const std::string& member) {
        return cli::text(scenario_.get("/v1/migrations/acme"), "verify/" + member);
    }
    std::string rows_on(Side side) {
        return world_.site(side).cluster().read("SELECT * FROM shop.notes").value().print();
    }

    Scenario& scenario_;
    World& world_;
    std::string verified_at_;
};

void expect_only_notes(std::uint64_t rows) {
    EXPECT_GE(rows, TwoTables::kRowsOfTable);
    EXPECT_LT(rows, 2 * TwoTables::kRowsOfTable);
}

/// `meanwhile` happens during a long outage of the target, which has lost a write.
std::uint64_t rows_after_outage(Scenario& scenario, const std::function<void(Deployment::Proxy&)>& meanwhile) {
    TwoTables tables(scenario);
    EXPECT_TRUE(tables.write(1));
    tables.lose_power_of_target();
    for (int id = 2; id < 350; ++id) EXPECT_TRUE(tables.write(id));
    std::this_thread::sleep_for(Seconds(120));
    meanwhile(scenario.deployment().proxies().front());
    scenario.deployment().start_all();
    scenario.world().site(Side::target).start();
    return tables.await_repair();
}

TEST(RecentWrites, AKillCostsTheWritesInFlight) {
    Scenario::play({}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        for (int id = 10; id < 20; ++id) EXPECT_TRUE(tables.write(id));
        tables.interrupt_write([&] { scenario.deployment().kill(scenario.deployment().proxies().front()); });
        scenario.deployment().start_all();
        EXPECT_EQ(tables.await_repair(), 1U);
    });
}

TEST(RecentWrites, AStartThatFailsWithoutEtcdCostsNothingMore) {
    Scenario::play({"etcd_state"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        TwoTables tables(scenario);
        tables.interrupt_write([&] { deployment.kill(deployment.proxies().front()); });
        deployment.etcd().process().kill();
        for (int start = 0; start < 2; ++start) deployment.start_all();
        deployment.etcd().start();
        deployment.start_all();
        EXPECT_EQ(tables.await_repair(), 1U);
    });
}

TEST(RecentWrites, AStartThatIsKilledWhileEtcdHangsCostsNothingMore) {
    Scenario::play({"etcd_state"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxy = deployment.proxies().front();
        TwoTables tables(scenario);
        tables.interrupt_write([&] { deployment.kill(proxy); });
        deployment.etcd().process().freeze();
        deployment.launch(proxy);
        std::this_thread::sleep_for(Millis(100));
        ASSERT_TRUE(proxy.is_running());
        deployment.kill(proxy);
        deployment.etcd().process().thaw();
        deployment.start_all();
        EXPECT_EQ(tables.await_repair(), 1U);
    });
}

TEST(RecentWrites, AStartMayFailAtEachOfItsRequestsToEtcd) {
    Scenario::play({"etcd_state"}, [](Scenario& scenario) {
        auto& deployment = scenario.deployment();
        auto& proxy = deployment.proxies().front();
        TwoTables tables(scenario);
        int failed_starts = 0;
        int value = 0;
        // The last start does not reach the request that would fail.
        for (int failing = 1, requests = 0; requests >= failing - 1; ++failing) {
            for (const auto kind : {EtcdFault::Kind::refused, EtcdFault::Kind::failed_after}) {
                SCOPED_TRACE(fmt::format("request {}, fault {}", failing, static_cast<int>(kind)));
                tables.see_verify();
                tables.interrupt_write([&] { deployment.kill(proxy); }, ++value);
                requests = 0;
                deployment.etcd().set_faults([&](std::string_view, std::string_view) {
                    return EtcdFault{++requests == failing ? kind : EtcdFault::Kind::none};
                });
                deployment.start_all();
                deployment.etcd().set_faults({});
                failed_starts += proxy.is_running() ? 0 : 1;
                deployment.start_all();
                EXPECT_LT(tables.await_repair(), TwoTables::kFewRows);
            }
        }
        EXPECT_GT(failed_starts, 10);
    });
}

TEST(RecentWrites, ATableFromJustBeforeTheShadowingIsNotResynced) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        std::this_thread::sleep_for(Seconds(1));
        world.site(Side::source).execute("CREATE TABLE shop.fresh (tenant_id text PRIMARY KEY, n int)");
        world.site(Side::source).execute("INSERT INTO shop.fresh (tenant_id, n) VALUES ('acme', 1)");
        succeed(world, {"schema", "copy"});
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_TRUE(world.site(Side::target).cluster().read("SELECT n FROM shop.fresh").value().rows.empty())
            << "the row is left to the copy";
    });
}

TEST(RecentWrites, ARebootCostsTheWrittenTables) {
    Scenario::play({}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        tables.interrupt_write([&] { scenario.deployment().proxies().front().host.power_loss(); });
        scenario.deployment().start_all();
        expect_only_notes(tables.await_repair());
    });
}

TEST(RecentWrites, ALostLeaderCostsTheWrittenTables) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        auto& former = scenario.leader();
        tables.interrupt_write([&] { scenario.deployment().kill(former); });
        scenario.leader();
        expect_only_notes(tables.await_repair());
    });
}

TEST(RecentWrites, APowerLossCostsTheWritesBeforeIt) {
    Scenario::play({}, [](Scenario& scenario) {
        EXPECT_LT(rows_after_outage(scenario, [](Deployment::Proxy&) {}), TwoTables::kFewRows);
    });
}

TEST(RecentWrites, AStoppedProxyHandsThemOn) {
    Scenario::play({}, [](Scenario& scenario) {
        const auto stop = [&](Deployment::Proxy& proxy) { EXPECT_TRUE(scenario.deployment().stop(proxy)); };
        EXPECT_LT(rows_after_outage(scenario, stop), TwoTables::kFewRows);
    });
}

TEST(RecentWrites, AKilledProxyHandsThemOn) {
    Scenario::play({}, [](Scenario& scenario) {
        const auto kill = [&](Deployment::Proxy& proxy) { scenario.deployment().kill(proxy); };
        EXPECT_LT(rows_after_outage(scenario, kill), TwoTables::kFewRows);
    });
}

TEST(RecentWrites, ARebootDuringTheOutageLeavesTheirTables) {
    Scenario::play({}, [](Scenario& scenario) {
        expect_only_notes(rows_after_outage(scenario, [](Deployment::Proxy& proxy) { proxy.host.power_loss(); }));
    });
}

TEST(RecentWrites, AReplayedWriteIsOneOfThem) {
    Scenario::play({}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        tables.disturb();
        scenario.set_links(Side::target, network::cut);
        std::this_thread::sleep_for(Seconds(5));
        EXPECT_TRUE(tables.write(1));
        std::this_thread::sleep_for(Seconds(60));
        scenario.set_links(Side::target, network::open);
        Scenario::await("the replay", Seconds(30), [&] { return scenario.migration("acme").pending == 0; });
        tables.lose_power_of_target();
        scenario.world().site(Side::target).start();
        EXPECT_LT(tables.await_repair(), TwoTables::kFewRows);
    });
}

TEST(RecentWrites, ALostWitnessPutsEveryRowInDoubt) {
    Scenario::play({}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        auto& target = scenario.world().site(Side::target);
        const auto files = target.cluster().snapshot();
        EXPECT_TRUE(tables.write(1));
        std::this_thread::sleep_for(Seconds(120));
        tables.disturb();
        target.kill_all();
        target.cluster().restore(files);
        std::this_thread::sleep_for(Seconds(5));
        target.start();
        EXPECT_GE(tables.await_repair(), 2 * TwoTables::kRowsOfTable);
    });
}

TEST(RecentWrites, ARejectedWriteOfAWitnessCostsItsPartition) {
    Scenario::play({}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        auto& target = scenario.world().site(Side::target);
        EXPECT_TRUE(tables.write(1));
        tables.disturb();
        target.cluster().refuse_writes(Seconds(5));
        EXPECT_TRUE(tables.write(1, 2));
        Scenario::await("the rejection", Seconds(5), [&] { return scenario.migration("acme").rejected == 1; });
        std::this_thread::sleep_for(Seconds(120));
        tables.disturb();
        target.kill_all();
        std::this_thread::sleep_for(Seconds(5));
        target.start();
        EXPECT_LT(tables.await_repair(), TwoTables::kFewRows);
    });
}

TEST(RecentWrites, ARepairIsAnnouncedBeforeItProves) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        Scenario::play(features, [&features](Scenario& scenario) {
            TwoTables tables(scenario);
            auto& world = scenario.world();
            auto& proxy = features.empty() ? scenario.deployment().proxies().front() : scenario.leader();
            tables.disturb();
            world.site(Side::target).execute("UPDATE shop.notes SET n = 5 WHERE tenant_id = 'acme' AND id = 1");
            std::this_thread::sleep_for(Seconds(15));
            succeed(world, {"verify", "acme", "--repair", "--discard-newer"});
            tables.see_verify();
            proxy.host.power_loss();
            tables.lose_power_of_target();
            world.site(Side::target).start();
            scenario.deployment().start_all();
            if (!features.empty()) scenario.leader();
            tables.await_repair();
        });
    }
}

TEST(RecentWrites, AQuorumThatIsReplacedWhileTheProxyIsAwayTakesThem) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        TwoTables tables(scenario);
        auto& target = scenario.world().site(Side::target);
        tables.disturb();
        target.cluster().set_hint_delay(std::nullopt);
        target.cluster().miss_writes(0, Seconds(1));
        EXPECT_TRUE(tables.write(1));
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().front()));
        for (const std::size_t node : {1, 2}) target.kill(node);
        for (const std::size_t node : {1, 2}) target.cluster().remove(node);
        for (const std::size_t node : {3, 4}) target.cluster().join(node, Streaming::yes);
        target.start();
        scenario.deployment().start_all();
        EXPECT_LT(tables.await_repair(), TwoTables::kFewRows);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
