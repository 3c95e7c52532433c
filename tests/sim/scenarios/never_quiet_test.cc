// Some request is always slow, and some write has always just timed out. A switch, a resync and a verify wait only for
// what they depend on.

#include <atomic>
#include <csignal>
#include <list>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "base/capacities.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

constexpr auto kAppend = "UPDATE shop.feeds SET events = events + [1] WHERE tenant_id = 'acme' AND id = 1";
constexpr auto kAppendTo = "UPDATE shop.feeds SET events = events + [1] WHERE tenant_id = 'acme' AND id = {}";
constexpr auto kEvents = "SELECT events FROM shop.feeds WHERE tenant_id = 'acme' AND id = 1";
constexpr auto kCount = "UPDATE shop.clicks SET n = n + 1 WHERE tenant_id = 'acme' AND id = 1";
constexpr auto kClicks = "SELECT n FROM shop.clicks WHERE tenant_id = 'acme' AND id = 1";
constexpr auto kReport = "SELECT id AS report FROM shop.feeds WHERE tenant_id = 'acme'";
constexpr auto kNote = "UPDATE shop.notes SET n = 77 WHERE tenant_id = 'acme' AND id = 1";
constexpr Millis kSlow{3500};
/// The clusters report a timeout after 2 s. Its first resync follows at once, and its follow-up 5 s later.
constexpr Millis kLate{3000};

/// The tenant acme in shadow_sync and verified, with tables that have no model.
class BusyTenant {
  public:
    explicit BusyTenant(Scenario& scenario, bool is_migrated = true) : scenario_(scenario), world_(scenario.world()) {
        for (const auto* table : {"feeds (n int, events list<int>", "clicks (n counter", "notes (n int"}) {
            source()
                .execute(
                    fmt::format("CREATE TABLE shop.{}, tenant_id text, id int, PRIMARY KEY (tenant_id, id))", table))
                .value();
        }
        source()
            .execute(
                "CREATE TABLE shop.pages (n int, events list<int>, tenant_id text, id int, PRIMARY KEY ((tenant_id, "
                "id)))")
            .value();
        succeed(world_, {"schema", "copy"});
        if (!is_migrated) return;
        scenario.begin("acme", Phase::shadow_sync);
        succeed(world_, {"verify", "acme"});
    }
    BusyTenant(const BusyTenant&) = delete;
    ~BusyTenant() { join(); }

    Cluster& source() { return world_.site(Side::source).cluster(); }
    Cluster& target() { return world_.site(Side::target).cluster(); }

    Result<ResultSet> send(const std::string& text) {
        return Client(world_.deployment.contact_points()).execute({text});
    }
    std::string read(const std::string& text) { return send(text).value().print(); }
    /// Returns while the request is in flight.
    void start(const std::string& text) {
        threads_.emplace_back([this, text] { ++(send(text) ? successes : errors); });
        std::this_thread::sleep_for(Millis(20));
    }
    /// Starts the request after each pause until join(), so several slow ones are always in flight. A number replaces
    /// {}.
    void keep_starting(const std::string& text, Millis pause = Millis(480)) {
        repeaters_.emplace_back([this, text, pause] {
            for (int number = 0; !is_stopped_; std::this_thread::sleep_for(pause))
                start(fmt::format(fmt::runtime(text), ++number));
        });
        std::this_thread::sleep_for(Seconds(3));
    }
    void join() {
        is_stopped_ = true;
        for (auto& thread : std::exchange(repeaters_, {})) thread.join();
        for (auto& thread : std::exchange(threads_, {})) thread.join();
    }

    /// The capacities of the journal take effect at a start.
    void restart(const Capacities& values, const Words& flags = {}) {
        auto& proxy = world_.deployment.proxies().front();
        ASSERT_TRUE(world_.deployment.stop(proxy));
        set_capacities(values);
        world_.deployment.launch(proxy, flags);
        world_.deployment.start_all();
        std::this_thread::sleep_for(Seconds(3));
    }
    /// A batch that appends to these rows times out. The source applies it that long after its arrival.
    void time_out_appends(int rows, Nanos applied_after) {
        std::string batch = "BEGIN UNLOGGED BATCH ";
        for (int id = 0; id < rows; ++id) batch += fmt::format(fmt::runtime(kAppendTo), id) + "; ";
        source().time_out_writes(1, applied_after);
        ASSERT_FALSE(send(batch + "APPLY BATCH"));
    }

    std::int64_t pending() { return scenario_.get("/v1/status").at("journal").at("owed").to_number<std::int64_t>(); }
    /// The first command must succeed.
    void switch_quickly(const std::string& phase = "target_primary") {
        succeed(world_, {"switch", "acme", "--to", phase});
        const auto last = scenario_.get("/v1/migrations/acme").at("last_switch").as_object();
        EXPECT_LT(last.at("wait_ms").to_number<double>(), 100);
    }
    void expect_equal_in_the_end(const std::string& query) {
        join();
        std::this_thread::sleep_for(4 * kLateWrites);
        EXPECT_EQ(pending(), 0);
        EXPECT_EQ(source().read(query).value().print(), target().read(query).value().print());
    }

    int successes = 0;
    int errors = 0;

  private:
    Scenario& scenario_;
    World& world_;
    std::list<std::thread> threads_;
    std::list<std::thread> repeaters_;
    bool is_stopped_ = false;
};

void play(const std::function<void(BusyTenant&, World&)>& story) {
    Scenario::play({}, [&](Scenario& scenario) {
        BusyTenant tenant(scenario);
        story(tenant, scenario.world());
    });
}

TEST(NeverQuiet, ASlowReadDelaysNeitherAResyncNorASwitch) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().delay_reads_with(" AS report ", kSlow);
        tenant.keep_starting(kReport);
        ASSERT_TRUE(tenant.send(kAppend));
        std::this_thread::sleep_for(Millis(200));
        EXPECT_EQ(tenant.pending(), 0);
        tenant.switch_quickly();
        tenant.join();
        EXPECT_EQ(tenant.errors, 0);
    });
}

TEST(NeverQuiet, AFailoverRunsASlowReadAgain) {
    play([](BusyTenant& tenant, World& world) {
        tenant.source().delay_reads_with(" AS report ", kSlow);
        tenant.start(kReport);
        succeed(world, {"failover", "acme", "--to", "target"});
        tenant.join();
        EXPECT_EQ(tenant.successes, 1);
    });
}

TEST(NeverQuiet, AResyncWaitsOnlyForTheWritesOfItsRow) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().delay_responses_to_writes_with("n = 77", Millis(3900));
        tenant.start("UPDATE shop.feeds SET n = 77 WHERE tenant_id = 'acme' AND id = 2");
        tenant.target().time_out_writes(1, std::nullopt);  // The repair of a list requires a hold.
        ASSERT_TRUE(tenant.send(kAppend));
        std::this_thread::sleep_for(Millis(200));
        EXPECT_EQ(tenant.pending(), 0);

        // This resync finds the row equal, and requires no hold.
        tenant.source().time_out_writes(1, std::nullopt);
        ASSERT_FALSE(tenant.send("UPDATE shop.feeds SET n = 2 WHERE tenant_id = 'acme' AND id = 2 IF n > 0"));
        std::this_thread::sleep_for(Millis(200));
        EXPECT_EQ(tenant.pending(), 1);
        tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
    });
}

TEST(NeverQuiet, AReadOfTheShadowGivesWayToAResyncOfItsTable) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.switch_quickly();
        ASSERT_TRUE(tenant.send(kAppend));
        const auto began = elapsed();
        EXPECT_TRUE(tenant.send("SELECT sum(n) FROM shop.feeds"));
        EXPECT_LT(elapsed() - began, Millis(200));
    });
}

TEST(NeverQuiet, SlowWritesSucceedAcrossASwitch) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().delay_responses_to_writes_with("n = 77", Millis(2500));
        tenant.keep_starting(kNote);
        tenant.switch_quickly();
        tenant.expect_equal_in_the_end("SELECT n, writetime(n) FROM shop.notes");
        EXPECT_EQ(tenant.errors, 0);
    });
}

TEST(NeverQuiet, AChangeBetweenShadowModesAwaitsNoWrite) {
    play([](BusyTenant& tenant, World& /*world*/) {
        // All updates take this long, so none counts as slow.
        tenant.source().delay_responses_to_writes_with("n = n + 1", Millis(400));
        tenant.keep_starting(kCount, Millis(10));
        tenant.switch_quickly("shadow_async");
        tenant.switch_quickly("shadow_sync");
        tenant.expect_equal_in_the_end(kClicks);
        EXPECT_EQ(tenant.errors, 0);
    });
}

TEST(NeverQuiet, SlowAppendsSucceedAcrossASwitch) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().delay_responses_to_writes_with("events + [1]", Millis(2500));
        tenant.keep_starting(kAppendTo);
        tenant.switch_quickly();
        tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
        EXPECT_EQ(tenant.errors, 0);
        EXPECT_EQ(tenant.read("SELECT count(*) FROM shop.feeds WHERE tenant_id = 'acme'"),
                  fmt::format("({})", tenant.successes));
        EXPECT_THAT(tenant.read("SELECT events FROM shop.feeds"), testing::Not(testing::HasSubstr("1, 1")));
    });
}

TEST(NeverQuiet, ASwitchResyncsManyTimedOutRowsBeforeItsHold) {
    play([](BusyTenant& tenant, World& world) {
        tenant.restart({.pending_window = 8}, {"--late-writes", "60s"});
        world.set_distance(Side::target, Millis(4));
        tenant.time_out_appends(150, Nanos(0));
        Scenario::await("the first resyncs", Seconds(10), [&] { return tenant.pending() == 0; });
        tenant.switch_quickly();
        EXPECT_EQ(tenant.read("SELECT count(*) FROM shop.feeds WHERE tenant_id = 'acme'"), "(150)");
        tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
    });
}

TEST(NeverQuiet, WritesToSeveralPartitionsThatAlwaysTimeOutAllowASwitch) {
    for (const auto* change : {"events = events + [1]", "n = 1"}) {
        play([change](BusyTenant& tenant, World& /*world*/) {
            tenant.source().time_out_writes_with(" IN ", Nanos(0));
            const auto write = fmt::format("UPDATE shop.pages SET {} WHERE tenant_id = 'acme' AND id IN ", change);
            for (const auto* ids : {"(1, 2)", "(2, 3)"}) {
                ASSERT_FALSE(tenant.send(write + ids));
                Scenario::await("the resyncs", Seconds(20), [&] { return tenant.pending() == 0; });
            }
            const auto seen = tenant.read("SELECT * FROM shop.pages WHERE tenant_id = 'acme' AND id IN (1, 2, 3)");
            tenant.switch_quickly();
            EXPECT_EQ(tenant.read("SELECT * FROM shop.pages WHERE tenant_id = 'acme' AND id IN (1, 2, 3)"), seen);
            tenant.source().time_out_writes_with("", std::nullopt);
            tenant.expect_equal_in_the_end("SELECT * FROM shop.pages");
        });
    }
}

TEST(NeverQuiet, ATimedOutWriteToSeveralMigrationsAllowsASwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        scenario.begin("birch", Phase::shadow_sync);
        const std::string rows = " WHERE tenant_id IN ('acme', 'birch') AND id = 1";
        tenant.source().time_out_writes(1, Nanos(0));
        ASSERT_FALSE(tenant.send("UPDATE shop.feeds SET events = events + [1]" + rows));
        Scenario::await("the resyncs", Seconds(20), [&] { return tenant.pending() == 0; });
        tenant.switch_quickly();
        EXPECT_EQ(tenant.read(kEvents), "([1])");
        tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
    });
}

/// The target is the primary of birch, so the journal has to complete this batch.
std::string batch_with_birch(Scenario& scenario, const std::string& of_acme) {
    scenario.begin("birch", Phase::target_primary);
    return "BEGIN BATCH " + of_acme + "; UPDATE shop.notes SET n = 5 WHERE tenant_id = 'birch' AND id = 1; APPLY BATCH";
}

TEST(NeverQuiet, ABatchWithListElementsThatTimedOutAllowsASwitch) {
    Scenario::play({}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        const auto batch = batch_with_birch(scenario, kAppend);
        tenant.restart({}, {"--late-writes", "15s"});
        tenant.source().time_out_writes(1, kLate);
        ASSERT_FALSE(tenant.send(batch));
        std::this_thread::sleep_for(Millis(1100));
        ASSERT_EQ(tenant.read(kEvents), "([1])");
        tenant.switch_quickly();
        EXPECT_EQ(tenant.read(kEvents), "([1])");
        tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
        EXPECT_EQ(tenant.read(kEvents) + tenant.read("SELECT n FROM shop.notes WHERE tenant_id = 'birch'"), "([1])(5)");
    });
}

/// The target is the primary of acme, and the source is that of birch.
constexpr auto kBatchWithBirch =
    "BEGIN BATCH UPDATE shop.feeds SET n = 1, events = events + [1] WHERE tenant_id = 'acme' AND id = {0}; "
    "UPDATE shop.notes SET n = 5 WHERE tenant_id = 'birch' AND id = {0}; APPLY BATCH";

/// The application sees each batch once and whole, or not at all. Returns how many it sees.
std::size_t count_whole_batches(BusyTenant& tenant) {
    tenant.expect_equal_in_the_end("SELECT * FROM shop.feeds");
    const auto ids = tenant.send("SELECT id FROM shop.notes WHERE tenant_id = 'birch'").value();
    EXPECT_EQ(tenant.read("SELECT id FROM shop.feeds WHERE tenant_id = 'acme'"), ids.print());
    EXPECT_THAT(tenant.read("SELECT n, events FROM shop.feeds WHERE tenant_id = 'acme'"),
                testing::MatchesRegex(R"((\(1, \[1\]\) ?)+)"));
    return ids.rows.size();
}

TEST(NeverQuiet, AReverseWaitsOnlyForABatchThatThePrimaryDidNotConfirm) {
    for (const auto side : routing::kSides) {
        play([side](BusyTenant& tenant, World& world) {
            tenant.switch_quickly();
            (side == Side::source ? tenant.source() : tenant.target()).time_out_writes(1, kLate);
            ASSERT_FALSE(tenant.send(fmt::format(kBatchWithBirch, 1)));
            const auto began = elapsed();
            succeed(world, {"reverse", "acme"});
            EXPECT_EQ(elapsed() - began > Seconds(2), side == Side::target);
            EXPECT_EQ(count_whole_batches(tenant), 1U);
        });
    }
}

TEST(NeverQuiet, BatchesWithListElementsThatAlwaysTimeOutAllowAReverse) {
    play([](BusyTenant& tenant, World& world) {
        tenant.switch_quickly();
        // The replay sends the other cells with an empty list, and finds the elements there.
        tenant.target().time_out_writes_with("events + [1]", Nanos(0));
        tenant.keep_starting(kBatchWithBirch);
        const auto began = elapsed();
        succeed(world, {"reverse", "acme"});
        EXPECT_LT(elapsed() - began, 4 * kLateWrites);
        tenant.target().time_out_writes_with("", std::nullopt);
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_GT(tenant.successes, 0) << "the refusals end with the switch";
        EXPECT_GT(count_whole_batches(tenant), 10U);
    });
}

TEST(NeverQuiet, ASwitchWaitsForABatchWithTheRowOfALateWrite) {
    Scenario::play({}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        const auto batch =
            batch_with_birch(scenario, "UPDATE shop.feeds SET n = 1 WHERE tenant_id = 'acme' AND id = 2");
        tenant.restart({}, {"--late-writes", "15s"});
        tenant.source().time_out_writes(1, kLate);
        ASSERT_FALSE(tenant.send(kAppend));
        tenant.target().time_out_writes_with("n = 5", std::nullopt);
        ASSERT_FALSE(tenant.send(batch));
        ASSERT_EQ(tenant.read(kEvents), "([1])");
        const std::jthread recovery([&] {
            std::this_thread::sleep_for(Seconds(6));
            tenant.target().time_out_writes_with("", std::nullopt);
        });
        tenant.switch_quickly();
        EXPECT_EQ(tenant.read(kEvents), "([1])");
    });
}

TEST(NeverQuiet, FollowUpsPastTheirCapacityCloseTheGate) {
    play([](BusyTenant& tenant, World& world) {
        tenant.restart({.follow_ups = 2});
        tenant.time_out_appends(5, kLate);
        std::this_thread::sleep_for(Millis(1100));
        const auto seen = tenant.read("SELECT * FROM shop.feeds WHERE tenant_id = 'acme'");
        EXPECT_THAT(world.command({"switch", "acme", "--to", "target_primary"}).errors,
                    testing::HasSubstr("journal_drained"));
        std::this_thread::sleep_for(kLateWrites);
        tenant.switch_quickly();
        EXPECT_EQ(tenant.read("SELECT * FROM shop.feeds WHERE tenant_id = 'acme'"), seen);
    });
}

TEST(NeverQuiet, ALateWriteThatIsReadDuringASwitchStays) {
    play([](BusyTenant& tenant, World& world) {
        world.explain_differences();
        tenant.source().time_out_writes(2, std::nullopt);
        tenant.start(kCount);
        ASSERT_FALSE(tenant.send(kAppend));
        tenant.join();
        std::this_thread::sleep_for(Millis(200));
        // The append arrives after the switch has resynced its row, while the counter's resync still runs.
        tenant.source().delay_reads_with("clicks", Millis(200));
        std::thread reader([&] {
            while (tenant.pending() != 1) std::this_thread::sleep_for(Millis(20));
            tenant.source().execute(kAppend).value();
            EXPECT_EQ(tenant.read(kEvents), "([1])");
        });
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        reader.join();
        EXPECT_EQ(tenant.read(kEvents), "([1])");
    });
}

TEST(NeverQuiet, CounterUpdatesThatAlwaysTimeOutOnTheShadowAllowASwitch) {
    play([](BusyTenant& tenant, World& world) {
        tenant.target().time_out_writes_with("n = n + 1", kLate);
        tenant.keep_starting(kCount);
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        tenant.target().time_out_writes_with("", std::nullopt);
        tenant.expect_equal_in_the_end(kClicks);
        EXPECT_EQ(tenant.read(kClicks), fmt::format("({})", tenant.successes + tenant.errors));
    });
}

TEST(NeverQuiet, CountersWhoseRepairsKeepTimingOutAllowASwitch) {
    for (const auto* policy : {"journal", "strict"}) {
        play([policy](BusyTenant& tenant, World& world) {
            tenant.restart({}, {"--on-shadow-failure", policy});
            std::atomic<bool> is_switched = false;
            std::jthread faults([&] {
                for (; !is_switched; std::this_thread::sleep_for(Seconds(1)))
                    tenant.target().time_out_writes(1, Nanos(0));
            });
            tenant.keep_starting("UPDATE shop.clicks SET n = n + 1 WHERE tenant_id = 'acme' AND id = {}", Millis(180));
            const auto switched = world.deployment.run({"switch", "acme", "--to", "target_primary"}, Seconds(60));
            is_switched = true;
            faults.join();
            EXPECT_EQ(switched.status, 0) << switched.errors;
            tenant.target().time_out_writes(0, Nanos(0));
            tenant.expect_equal_in_the_end("SELECT * FROM shop.clicks");
            EXPECT_TRUE(tenant.send("UPDATE shop.clicks SET n = n + 1 WHERE tenant_id = 'acme' AND id = 0"));
            EXPECT_THAT(tenant.read("SELECT n FROM shop.clicks WHERE tenant_id = 'acme'"),
                        testing::MatchesRegex(R"((\(1\) ?)+)"));
        });
    }
}

TEST(NeverQuiet, AResyncSendsAStalledReadAgain) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().delay_reads_with("feeds", kSlow);
        ASSERT_TRUE(tenant.send(kAppend));
        std::this_thread::sleep_for(Millis(200));
        ASSERT_EQ(tenant.pending(), 1);
        tenant.source().delay_reads_with("", Nanos(0));
        std::this_thread::sleep_for(Seconds(1));
        EXPECT_EQ(tenant.pending(), 0);
    });
}

/// Each cluster always has writes in flight that will time out. A number from 1 to 3 replaces {0} in `write`.
void switch_beside_steady_timeouts(const std::string& write, const std::string& slow_words, const std::string& all,
                                   Seconds within = Seconds(18)) {
    play([&](BusyTenant& tenant, World& world) {
        tenant.source().time_out_writes_with(fmt::format(fmt::runtime(slow_words), 2), kLate);
        tenant.target().time_out_writes_with(fmt::format(fmt::runtime(slow_words), 3), kLate);
        for (const int number : {1, 2, 3}) tenant.keep_starting(fmt::format(fmt::runtime(write), number), Millis(180));
        std::this_thread::sleep_for(Seconds(90));
        const auto began = elapsed();
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        EXPECT_LT(elapsed() - began, within);
        std::this_thread::sleep_for(Seconds(10));
        succeed(world, {"reverse", "acme"});
        tenant.source().time_out_writes_with("", std::nullopt);
        tenant.target().time_out_writes_with("", std::nullopt);
        tenant.expect_equal_in_the_end(all);
    });
}

TEST(NeverQuiet, ManyCountersWhoseUpdatesTimeOutOnBothClustersAllowASwitch) {
    switch_beside_steady_timeouts("UPDATE shop.clicks SET n = n + {0} WHERE tenant_id = 'acme' AND id = {{}}",
                                  "n + {0}", "SELECT * FROM shop.clicks", Seconds(30));
}

TEST(NeverQuiet, AHotCounterWhoseUpdatesTimeOutAllowsASwitch) {
    switch_beside_steady_timeouts("UPDATE shop.clicks SET n = n + {0} WHERE tenant_id = 'acme' AND id = 1", "n + {0}",
                                  kClicks);
}

TEST(NeverQuiet, AHotListWhoseAppendsTimeOutAllowsASwitch) {
    switch_beside_steady_timeouts("UPDATE shop.feeds SET events = events + [{0}] WHERE tenant_id = 'acme' AND id = 1",
                                  "feeds SET events = events + [{0}]", kEvents);
}

TEST(NeverQuiet, AHotListWithThousandsOfPendingComparisonsAllowsASwitch) {
    play([](BusyTenant& tenant, World& world) {
        tenant.source().delay_responses_to_writes_with("events + [2]", kSlow);
        tenant.keep_starting("UPDATE shop.feeds SET events = events + [2] WHERE tenant_id = 'acme' AND id = 1");
        Client client(world.deployment.contact_points());
        for (int appends = 0; appends < 3000 && tenant.pending() < 1100; appends += 100) {
            for (int i = 0; i < 100; ++i) ASSERT_TRUE(client.execute({kAppend}));
        }
        ASSERT_GE(tenant.pending(), 1100);
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        tenant.source().delay_responses_to_writes_with("", Nanos(0));
        tenant.expect_equal_in_the_end(kEvents);
    });
}

TEST(NeverQuiet, AHotRowWhoseConditionalWritesTimeOutAllowsASwitch) {
    switch_beside_steady_timeouts("UPDATE shop.notes SET n = {0} WHERE tenant_id = 'acme' AND id = 1 IF n != 0",
                                  "SET n = {0}", "SELECT * FROM shop.notes");
}

TEST(NeverQuiet, ARowWhoseRepairOutlastsItsHoldIsTriedAgainSoon) {
    // A pause of a minute would cover one of these two moments.
    for (const auto slow_for : {Seconds(400), Seconds(435)}) {
        play([slow_for](BusyTenant& tenant, World& /*world*/) {
            tenant.source().delay_reads_with("clicks", Millis(500));
            tenant.source().time_out_writes(1, Nanos(0));
            ASSERT_FALSE(tenant.send(kCount));
            tenant.keep_starting(kCount, Millis(250));
            // Other resyncs succeed meanwhile, so the row's failures would count as its own.
            tenant.keep_starting(kAppendTo, Seconds(2));
            std::this_thread::sleep_for(slow_for);
            ASSERT_GT(tenant.pending(), 0);
            tenant.source().delay_reads_with("", Nanos(0));
            Scenario::await("the resync", Seconds(8), [&] { return tenant.pending() == 0; });
        });
    }
}

TEST(NeverQuiet, RefusedWritesThatAlwaysTimeOutOnTheShadowAllowASwitch) {
    play([](BusyTenant& tenant, World& world) {
        Client client(world.deployment.contact_points());
        const Request write{.text = kNote, .is_prepared = true};
        ASSERT_TRUE(client.execute(write));
        tenant.source().refuse_statements_with("n = 77");
        tenant.target().time_out_writes_with("n = 77", kLate);
        std::atomic<bool> is_switched = false;
        const std::jthread application([&] {
            for (; !is_switched; std::this_thread::sleep_for(Millis(500))) EXPECT_FALSE(client.execute(write));
        });
        std::this_thread::sleep_for(3 * kLateWrites);
        succeed(world, {"switch", "acme", "--to", "target_primary", "--dry-run"});
        is_switched = true;
    });
}

TEST(NeverQuiet, AReadOfTheShadowWaitsOnlyForTheWritesOfItsTable) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.switch_quickly();
        tenant.source().time_out_writes_with("n = n + 1", kLate);
        tenant.keep_starting(kCount);
        ASSERT_GT(tenant.pending(), 0);
        const auto began = elapsed();
        EXPECT_TRUE(tenant.send("SELECT sum(n) FROM shop.feeds"));
        EXPECT_LT(elapsed() - began, Millis(2500));
        EXPECT_FALSE(tenant.send("SELECT sum(n) FROM shop.clicks"));
    });
}

constexpr auto kAppendToPages = "UPDATE shop.pages SET events = events + [1] WHERE tenant_id = 'acme' AND id IN (1, 2)";
constexpr auto kPages = "SELECT events FROM shop.pages WHERE tenant_id = 'acme' AND id IN (1, 2)";

TEST(NeverQuiet, AWriteToListedPartitionsResyncsOnlyThose) {
    Scenario::play({}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        for (int id = 10; id < 1000; ++id)
            ASSERT_TRUE(
                tenant.send(fmt::format("UPDATE shop.pages SET n = 1 WHERE tenant_id = 'acme' AND id = {}", id)));
        const auto rows_read = [&] {
            return scenario.metric(R"(penumbra_background_rows_read_total{cluster="source"})").value();
        };
        const auto before = rows_read();
        tenant.target().time_out_writes(1, std::nullopt);
        ASSERT_TRUE(tenant.send(kAppendToPages));
        Scenario::await("the resync", Seconds(20), [&] { return tenant.pending() == 0; });
        EXPECT_EQ(tenant.target().read(kPages).value().print(), "([1]) ([1])");
        EXPECT_LT(rows_read() - before, 500);
    });
}

/// Only the source has the write when it is lost.
void fail_over_after(Scenario& scenario, const std::string& write, const std::string& query,
                     const std::string& expected) {
    BusyTenant tenant(scenario);
    scenario.world().disturbances.mark();
    scenario.set_links(Side::target, network::cut);
    std::this_thread::sleep_for(Seconds(40));
    ASSERT_TRUE(tenant.send(write));
    scenario.set_links(Side::source, network::cut);
    scenario.set_links(Side::target, network::open);
    std::this_thread::sleep_for(Seconds(40));
    succeed(scenario.world(), {"failover", "acme", "--to", "target"});
    EXPECT_EQ(tenant.read(query), expected);
    EXPECT_EQ(scenario.migration("acme").at_risk_listed, 0);
}

TEST(NeverQuiet, AFailoverAppliesAWriteOnceToEachListedPartition) {
    Scenario::play({}, [](Scenario& scenario) { fail_over_after(scenario, kAppendToPages, kPages, "([1]) ([1])"); });
}

TEST(NeverQuiet, AFailoverCountsOnceInEachListedPartition) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& source = scenario.world().site(Side::source).cluster();
        source.execute("CREATE TABLE shop.tallies (n counter, tenant_id text, id int, PRIMARY KEY ((tenant_id, id)))")
            .value();
        const std::string rows = " WHERE tenant_id = 'acme' AND id IN (1, 2)";
        fail_over_after(scenario, "UPDATE shop.tallies SET n = n + 1" + rows, "SELECT n FROM shop.tallies" + rows,
                        "(1) (1)");
    });
}

TEST(NeverQuiet, AnUpdateThatASwitchDefersWaitsForOneThatMayArrive) {
    play([](BusyTenant& tenant, World& world) {
        tenant.target().time_out_writes(1, Seconds(5));
        ASSERT_TRUE(tenant.send(kCount));
        std::this_thread::sleep_for(Seconds(1));
        std::thread client([&] {
            std::this_thread::sleep_for(Seconds(2));
            EXPECT_TRUE(tenant.send(kCount));
            std::this_thread::sleep_for(Millis(1500));
            EXPECT_EQ(tenant.target().read(kClicks).value().print(), "(1)") << "a failover would keep a surplus";
        });
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        client.join();
        EXPECT_EQ(tenant.read(kClicks), "(2)");
    });
}

TEST(NeverQuiet, ACounterNeverGoesBackWhileItsUpdatesTimeOut) {
    play([](BusyTenant& tenant, World& world) {
        tenant.source().time_out_writes_with("n = n + 1", Nanos(0));
        tenant.keep_starting(kCount);
        std::atomic<bool> is_switched = false;
        std::thread reader([&] {
            for (std::int64_t seen = 0; !is_switched; std::this_thread::sleep_for(Millis(10))) {
                const auto rows = tenant.send(kClicks).value().rows;
                const auto count = rows.empty() ? 0 : load_be<std::int64_t>(rows.front().front()->data());
                EXPECT_GE(count, std::exchange(seen, count));
            }
        });
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        tenant.source().time_out_writes_with("", std::nullopt);
        std::this_thread::sleep_for(Seconds(3));
        is_switched = true;
        reader.join();
        tenant.expect_equal_in_the_end(kClicks);
    });
}

TEST(NeverQuiet, ASlowCounterUpdateThatWasReadStaysAcrossASwitch) {
    play([](BusyTenant& tenant, World& world) {
        tenant.source().delay_responses_to_writes_with("n = n + 1", kSlow);
        tenant.keep_starting("UPDATE shop.clicks SET n = n + 1 WHERE tenant_id = 'acme' AND id = {}");
        std::atomic<bool> is_switched = false;
        const std::jthread reader([&] {
            for (std::size_t seen = 0; !is_switched; std::this_thread::sleep_for(Millis(50))) {
                const auto rows =
                    tenant.send("SELECT id FROM shop.clicks WHERE tenant_id = 'acme'").value().rows.size();
                EXPECT_GE(rows, std::exchange(seen, rows));
            }
        });
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        std::this_thread::sleep_for(Seconds(1));
        is_switched = true;
    });
}

TEST(NeverQuiet, ALateWriteThatWasReadStays) {
    for (const auto& [write, query] : {std::pair(kAppend, kEvents), std::pair(kCount, kClicks)}) {
        play([write = write, query = query](BusyTenant& tenant, World& /*world*/) {
            const auto before = tenant.read(query);
            tenant.source().time_out_writes(1, kLate);
            ASSERT_FALSE(tenant.send(write));
            std::this_thread::sleep_for(Millis(1100));
            const auto seen = tenant.read(query);
            ASSERT_NE(seen, before);
            tenant.switch_quickly();
            EXPECT_EQ(tenant.read(query), seen);
            tenant.expect_equal_in_the_end(query);
            EXPECT_EQ(tenant.read(query), seen);
        });
    }
}

TEST(NeverQuiet, AWriteThatArrivesAfterTheSwitchIsNeverRead) {
    for (const auto& [write, query] : {std::pair(kAppend, kEvents), std::pair(kCount, kClicks)}) {
        play([write = write, query = query](BusyTenant& tenant, World& /*world*/) {
            ASSERT_TRUE(tenant.send(write));
            const auto before = tenant.read(query);
            tenant.source().time_out_writes(1, kLate + Seconds(1));
            ASSERT_FALSE(tenant.send(write));
            tenant.source().delay_reads_with(" AS report ", kSlow);
            tenant.start(write == kAppend ? kReport : "SELECT n AS report FROM shop.clicks WHERE tenant_id = 'acme'");
            tenant.switch_quickly();
            std::this_thread::sleep_for(Millis(100));
            EXPECT_EQ(tenant.successes, 1) << "the source could have shown the write to the report";
            tenant.expect_equal_in_the_end(query);
            EXPECT_EQ(tenant.read(query), before);
        });
    }
}

TEST(NeverQuiet, AnOldCursorDoesNotShowAWriteThatArrivedAfterTheSwitch) {
    play([](BusyTenant& tenant, World& world) {
        ASSERT_TRUE(tenant.send("UPDATE shop.feeds SET n = 0 WHERE tenant_id = 'acme' AND id = 0"));
        ASSERT_TRUE(tenant.send(kAppend));
        Client client(world.deployment.contact_points());
        Request page{.text = "SELECT events FROM shop.feeds WHERE tenant_id = 'acme'", .page_size = 1};
        page.paging_state = client.execute(page).value().paging_state;
        tenant.source().time_out_writes(1, kLate);
        ASSERT_FALSE(tenant.send(kAppend));
        tenant.switch_quickly();
        std::this_thread::sleep_for(Millis(1500));
        EXPECT_FALSE(client.execute(page));
        tenant.expect_equal_in_the_end(kEvents);
        EXPECT_EQ(client.execute(page).value().print(), "([1])");
    });
}

TEST(NeverQuiet, AnUpdateThatTheShadowAppliesLateCountsOnce) {
    play([](BusyTenant& tenant, World& world) {
        tenant.target().time_out_writes(1, kLate);
        ASSERT_TRUE(tenant.send(kCount));
        const auto seen = tenant.read(kClicks);
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        tenant.expect_equal_in_the_end(kClicks);
        EXPECT_EQ(tenant.read(kClicks), seen);
    });
}

TEST(NeverQuiet, AWriteThatAlwaysTimesOutDoesNotStayPending) {
    play([](BusyTenant& tenant, World& /*world*/) {
        tenant.source().time_out_writes_with("n = 77", std::nullopt);
        ASSERT_FALSE(tenant.send(kNote));
        tenant.switch_quickly();
        tenant.expect_equal_in_the_end("SELECT * FROM shop.notes");
    });
}

TEST(NeverQuiet, AWriteThatOutlivesACancelLeavesNothingPending) {
    play([](BusyTenant& tenant, World& world) {
        tenant.target().time_out_writes_with("n = 77", std::nullopt);
        tenant.start(kNote);
        succeed(world, {"cancel", "acme"});
        tenant.join();
        EXPECT_EQ(tenant.successes, 1);
        EXPECT_EQ(tenant.pending(), 0);
    });
}

TEST(NeverQuiet, AWriteThatAResyncHasHalfCopiedIsAtRisk) {
    Scenario::play({}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        tenant.source().time_out_writes(1, Nanos(0));
        tenant.target().time_out_writes_with("events + ", std::nullopt);
        ASSERT_FALSE(
            tenant.send("UPDATE shop.feeds SET n = 5, events = events + [1] WHERE tenant_id = 'acme' AND id = 1"));
        std::this_thread::sleep_for(Millis(500));
        ASSERT_EQ(tenant.target().read("SELECT n, events FROM shop.feeds").value().print(), "(5, null)");
        scenario.set_links(Side::source, network::cut);
        std::this_thread::sleep_for(Seconds(40));
        scenario.world().command({"failover", "acme", "--to", "target", "--force"});
        EXPECT_EQ(scenario.migration("acme").at_risk_listed, 1);
    });
}

TEST(NeverQuiet, ALeaderThatStopsKeepsTheProof) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        auto& former = scenario.leader();
        scenario.avoid(former);
        tenant.source().delay_reads_with(" AS report ", kSlow);
        tenant.source().time_out_writes_with("[1]", std::nullopt);
        tenant.keep_starting(kAppend);
        tenant.start(kReport);
        ASSERT_TRUE(scenario.deployment().stop(former));
        tenant.join();
        EXPECT_NE(&scenario.leader(), &former);
        succeed(scenario.world(), {"switch", "acme", "--to", "target_primary"});
        tenant.expect_equal_in_the_end(kEvents);
    });
}

TEST(NeverQuiet, SlowWritesSucceedAcrossAHandover) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        auto& former = scenario.leader();
        scenario.avoid(former);
        const auto verify = scenario.get("/v1/migrations/acme").at("verify");
        tenant.source().delay_responses_to_writes_with("acme", Seconds(3));
        // Each kind of write goes through each proxy.
        std::list<std::jthread> clients;
        for (int id = 0; const auto& proxy : scenario.deployment().contact_points()) {
            const auto insert =
                fmt::format("INSERT INTO shop.notes (tenant_id, id) VALUES ('acme', {}) IF NOT EXISTS", ++id + 1);
            for (const auto& text : {insert, std::string(kCount), std::string(kAppend), std::string(kNote)})
                clients.emplace_back([=] { EXPECT_TRUE(Client({proxy}).execute({text})) << text; });
        }
        std::this_thread::sleep_for(Millis(500));
        tenant.source().delay_responses_to_writes_with("", Nanos(0));
        ASSERT_TRUE(scenario.deployment().stop(former));
        clients.clear();
        EXPECT_NE(&scenario.leader(), &former);
        for (const auto* all : {"SELECT * FROM shop.notes", kClicks, kEvents}) tenant.expect_equal_in_the_end(all);
        EXPECT_EQ(tenant.read(kClicks) + tenant.read(kEvents), "(3)([1, 1, 1])");
        EXPECT_EQ(scenario.get("/v1/migrations/acme").at("verify"), verify);
        tenant.switch_quickly();
    });
}

TEST(NeverQuiet, AResyncWaitsForTheWritesThatAFollowersReportOmits) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        set_capacities({.reported_writes = 1});
        const bool does_first_lead = &scenario.leader() == &scenario.deployment().proxies().front();
        const auto follower = scenario.deployment().contact_points().at(does_first_lead ? 1 : 0);
        const auto write = [follower] { EXPECT_TRUE(Client({follower}).execute({kNote})); };
        // The first writes of a shape and a table go through the leader.
        for (int count = 0; count < 10; ++count, std::this_thread::sleep_for(Millis(200))) write();
        tenant.source().delay_responses_to_writes_with("n = 77", Millis(2500));
        std::list<std::jthread> clients;
        for (int count = 0; count < 4; ++count) clients.emplace_back(write);
        std::this_thread::sleep_for(Millis(500));
        ASSERT_TRUE(tenant.send("INSERT INTO shop.notes (tenant_id, id) VALUES ('acme', 2) IF NOT EXISTS"));
        std::this_thread::sleep_for(Millis(700));
        EXPECT_GT(scenario.metric(R"(penumbra_capacity_exceeded_total{capacity="reported_writes"})"), 0);
        EXPECT_GT(tenant.pending(), 0) << "an omitted write may be of any row";
        clients.clear();
        tenant.expect_equal_in_the_end("SELECT * FROM shop.notes");
    });
}

TEST(NeverQuiet, ALeaderThatDiesAfterItsHandoverLeavesNoDifference) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        auto& former = scenario.leader();
        scenario.avoid(former);
        scenario.world().disturbances.mark();
        tenant.source().delay_responses_to_writes_with("n = n + 1", kSlow);
        tenant.start(kCount);
        former.process->signal(SIGTERM);
        std::this_thread::sleep_for(Seconds(2));
        scenario.deployment().kill(former);
        scenario.deployment().start_all();
        tenant.expect_equal_in_the_end(kClicks);
    });
}

TEST(NeverQuiet, APausedLeaderSendsNoCounterUpdateAfterTheRepair) {
    Scenario::play({"fleet"}, [](Scenario& scenario) {
        BusyTenant tenant(scenario);
        auto& former = scenario.leader();
        const auto on_target = [&] { return tenant.target().read(kClicks).value().print(); };
        ASSERT_TRUE(tenant.send(kCount));
        // The leader pauses between the primary and the shadow.
        tenant.source().delay_responses_to_writes_with("n + 1", Millis(500));
        tenant.start(kCount);
        scenario.world().disturbances.mark();
        former.process->freeze();
        ASSERT_EQ(on_target(), "(1)");
        Scenario::await("the next leader repairs the row", Seconds(90), [&] { return on_target() == "(2)"; });
        former.process->thaw();
        std::this_thread::sleep_for(Millis(20));  // A later resync would hide the fault.
        EXPECT_EQ(on_target(), "(2)");
    });
}

TEST(NeverQuiet, ACounterThatTimesOutInACopyIsResynced) {
    for (const auto applied_after : {std::optional<Nanos>(), std::optional<Nanos>(kLate)}) {
        Scenario::play({}, [applied_after](Scenario& scenario) {
            BusyTenant tenant(scenario, false);
            auto& world = scenario.world();
            ASSERT_TRUE(tenant.send(kCount));
            succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--table", "shop.clicks"});
            succeed(world, {"switch", "acme", "--to", "shadow_async"});
            tenant.target().time_out_writes(1, applied_after);
            succeed(world, {"copy", "acme"});
            succeed(world, {"verify", "acme"});
            EXPECT_EQ(tenant.target().read(kClicks).value().print(), "(1)");
        });
    }
}

TEST(NeverQuiet, AVerifyExcusesOnlyTheRowOfALateWrite) {
    play([](BusyTenant& tenant, World& world) {
        world.explain_differences();
        tenant.source().time_out_writes(1, kLate);
        ASSERT_FALSE(tenant.send(kAppend));
        std::this_thread::sleep_for(Millis(1100));
        succeed(world, {"verify", "acme"});
        std::this_thread::sleep_for(Millis(200));
        EXPECT_EQ(tenant.target().read(kEvents).value().print(), tenant.read(kEvents));

        tenant.source().execute("INSERT INTO shop.feeds (tenant_id, id, events) VALUES ('acme', 2, [5])").value();
        EXPECT_FALSE(world.command({"verify", "acme"}).succeeded());
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
