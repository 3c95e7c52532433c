// An application keeps writing while its schema changes. The writes are so dense that one meets each moment of the
// change.

#include <functional>
#include <list>
#include <map>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/simulation.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;

struct Change {
    std::string before;  ///< the columns of shop.busy, or empty if it does not exist
    std::vector<std::string> statements;
    std::string assignment;  ///< of each write, to its own row
    std::string value;       ///< of the column v after one write
    bool removes_rows = false;
};

std::string create_busy(std::string_view columns) {
    return fmt::format("CREATE TABLE shop.busy (tenant_id text, id int, {}, PRIMARY KEY (tenant_id, id))", columns);
}

class BusyChange {
  public:
    BusyChange(Scenario& scenario, const Change& change)
        : scenario_(scenario), world_(scenario.world()), change_(change) {}

    void prepare(Phase phase, Side distant) {
        if (!change_.before.empty()) send(0, {create_busy(change_.before)}).value();
        scenario_.begin("acme", phase);
        if (phase == Phase::shadow_sync) succeed(world_, {"verify", "acme"});
        world_.set_distance(distant, Millis(20));
        std::this_thread::sleep_for(Seconds(3));
    }

    /// `event` begins with the change.
    void write_across_change(const std::function<void()>& event = {}) {
        std::list<std::thread> threads;
        for (int id = 1; id < kChangeAt || !ended_ || elapsed() < *ended_ + Millis(200); ++id) {
            threads.emplace_back([this, id] { write(id); });
            if (id == kChangeAt) threads.emplace_back([this] { run_statements(); });
            if (id == kChangeAt && event) threads.emplace_back(event);
            std::this_thread::sleep_for(Millis(5));
        }
        for (auto& thread : threads) thread.join();
    }

    void expect_acknowledged_rows() {
        const auto rows = send(0, {kSelect}).value().print();
        int expected = 0;
        for (const auto& [id, write] : acknowledged_) {
            if (!change_.removes_rows || write.sent > *ended_) {
                ++expected;
                EXPECT_THAT(rows, testing::HasSubstr(fmt::format("({}, {})", id, change_.value)));
            } else if (write.answered < began_) {
                EXPECT_THAT(rows, testing::Not(testing::HasSubstr(fmt::format("({}, {})", id, change_.value))));
            }
        }
        EXPECT_GT(expected, 0);
    }

    void expect_equal_clusters() {
        std::this_thread::sleep_for(4 * kLateWrites);
        const auto migration = scenario_.migration("acme");
        EXPECT_EQ(migration.sync, "in_step");
        EXPECT_EQ(migration.rejected, 0);
        const auto rows_on = [this](Side side) { return world_.site(side).cluster().read(kSelect).value().print(); };
        EXPECT_EQ(rows_on(Side::source), rows_on(Side::target));
        succeed(world_, {"verify", "acme"});  // It also compares TTLs and timestamps.
    }

  private:
    static constexpr auto kSelect = "SELECT id, v FROM shop.busy WHERE tenant_id = 'acme'";
    static constexpr int kChangeAt = 40;

    struct Write {
        Nanos sent;
        Nanos answered;
    };

    Result<ResultSet> send(int number, const Request& request) {
        const auto proxies = world_.deployment.contact_points();
        return Client({proxies[static_cast<std::size_t>(number) % proxies.size()]}).execute(request);
    }

    void write(int id) {
        const auto text =
            fmt::format("UPDATE shop.busy SET {} WHERE tenant_id = 'acme' AND id = ?", change_.assignment);
        const Request request{text, {std::to_string(id)}, true};
        const auto sent = elapsed();
        if (send(id, id % 2 == 0 ? request : Request{request.inlined()})) acknowledged_[id] = {sent, elapsed()};
    }

    void run_statements() {
        began_ = elapsed();
        for (const auto& text : change_.statements) {
            const auto result = send(0, {text});
            EXPECT_TRUE(result) << text << ": " << result.error().what;
        }
        ended_ = elapsed();
    }

    Scenario& scenario_;
    World& world_;
    const Change& change_;
    std::map<int, Write> acknowledged_;
    Nanos began_{};
    std::optional<Nanos> ended_;
};

void play_everywhere(const Change& change) {
    for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) {
        for (const auto distant : routing::kSides) {
            for (const bool is_fleet : {false, true}) {
                SCOPED_TRACE(
                    fmt::format("{}, the {} is distant, fleet: {}", to_string(phase), to_string(distant), is_fleet));
                Scenario::play(is_fleet ? Words{"fleet"} : Words{}, [&](Scenario& scenario) {
                    BusyChange busy(scenario, change);
                    busy.prepare(phase, distant);
                    busy.write_across_change();
                    busy.expect_acknowledged_rows();
                    busy.expect_equal_clusters();
                });
            }
        }
    }
}

/// Plays the event beside a new table, a new list and a replaced table, with each cluster as the primary.
void play_beside_changes(void (*event)(Scenario&)) {
    const std::vector<Change> changes{
        {"", {create_busy("v int")}, "v = 7", "7"},
        {"n int", {"ALTER TABLE shop.busy ADD v list<int>"}, "v = v + [7]", "[7]"},
        {"v int", {"DROP TABLE shop.busy", create_busy("v int")}, "v = 7", "7", true},
    };
    for (const auto& change : changes) {
        for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) {
            SCOPED_TRACE(fmt::format("{}, {}", change.statements.front(), to_string(phase)));
            Scenario::play({"fleet", "replicas"}, [&](Scenario& scenario) {
                BusyChange busy(scenario, change);
                busy.prepare(phase, Side::source);
                busy.write_across_change([&] { event(scenario); });
                busy.expect_acknowledged_rows();
                busy.expect_equal_clusters();
            });
        }
    }
}

TEST(BusyDdl, ThePrimaryChangesMeanwhile) {
    play_beside_changes([](Scenario& scenario) { scenario.change_primary("acme"); });
}

TEST(BusyDdl, AnotherProxyRestartsMeanwhile) {
    play_beside_changes([](Scenario& scenario) {
        // The statements of the change go to the first proxy.
        EXPECT_TRUE(scenario.deployment().stop(scenario.deployment().proxies().back()));
        scenario.deployment().start_all();
    });
}

TEST(BusyDdl, AMissingTableHasTheServersError) {
    Scenario::play({}, [](Scenario& scenario) {
        scenario.begin("acme", Phase::target_primary);
        Client client(scenario.deployment().contact_points());
        const auto result = client.execute({"UPDATE shop.busy SET v = 7 WHERE tenant_id = 'acme' AND id = 1"});
        EXPECT_EQ(result.error().what, "invalid (0x2200): table busy does not exist");
    });
}

TEST(BusyDdl, ATableIsCreated) {
    play_everywhere({"", {create_busy("v int")}, "v = 7", "7"});
}

TEST(BusyDdl, ACounterTableIsCreated) {
    play_everywhere({"", {create_busy("v counter")}, "v = v + 7", "7"});
}

TEST(BusyDdl, AColumnIsAdded) {
    play_everywhere({"n int", {"ALTER TABLE shop.busy ADD v int"}, "v = 7", "7"});
}

TEST(BusyDdl, AListIsAdded) {
    play_everywhere({"n int", {"ALTER TABLE shop.busy ADD v list<int>"}, "v = v + [7]", "[7]"});
}

TEST(BusyDdl, ACounterIsAdded) {
    play_everywhere({"n counter", {"ALTER TABLE shop.busy ADD v counter"}, "v = v + 7", "7"});
}

TEST(BusyDdl, AColumnIsReplaced) {
    const std::vector<std::string> statements{"ALTER TABLE shop.busy DROP v", "ALTER TABLE shop.busy ADD v int"};
    play_everywhere({"v int, n int", statements, "v = 7", "7", true});
}

TEST(BusyDdl, ACopiedRowEndsWithItsLastColumn) {
    for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) {
        Scenario::play({}, [phase](Scenario& scenario) {
            Client client(scenario.deployment().contact_points());
            client.execute({create_busy("v int, n int")}).value();
            client.execute({"UPDATE shop.busy SET v = 7 WHERE tenant_id = 'acme' AND id = 1"}).value();
            client.execute({"INSERT INTO shop.busy (tenant_id, id, v) VALUES ('acme', 2, 7)"}).value();
            scenario.begin("acme", phase);
            succeed(scenario.world(), {"verify", "acme"});
            std::this_thread::sleep_for(Seconds(10));
            client.execute({"ALTER TABLE shop.busy DROP v"}).value();
            std::this_thread::sleep_for(Seconds(10));
            for (const auto side : routing::kSides)
                EXPECT_EQ(scenario.world().site(side).cluster().read("SELECT id FROM shop.busy").value().print(),
                          "(2)");
        });
    }
}

TEST(BusyDdl, ATableIsReplaced) {
    play_everywhere({"v int", {"DROP TABLE shop.busy", create_busy("v int")}, "v = 7", "7", true});
}

TEST(BusyDdl, ACounterTableIsReplaced) {
    play_everywhere({"v counter", {"DROP TABLE shop.busy", create_busy("v counter")}, "v = v + 7", "7", true});
}

TEST(BusyDdl, ACounterTableReplacesAPlainOne) {
    play_everywhere({"v int", {"DROP TABLE shop.busy", create_busy("v counter")}, "v = v + 7", "7", true});
}

TEST(BusyDdl, ANewDefaultTtlOvertakesNoWriteThatHasStalled) {
    const Change change{"v int", {"ALTER TABLE shop.busy WITH default_time_to_live = 86400"}, "v = 7", "7"};
    for (std::size_t node = 0; node < 3; ++node) {
        SCOPED_TRACE(node);
        Scenario::play({"replicas"}, [&](Scenario& scenario) {
            BusyChange busy(scenario, change);
            busy.prepare(Phase::shadow_sync, Side::target);
            busy.write_across_change([&] {
                auto& shadow = scenario.world().site(Side::target);
                shadow.freeze(node);
                std::this_thread::sleep_for(Millis(600));
                shadow.start();
            });
            busy.expect_acknowledged_rows();
            busy.expect_equal_clusters();
        });
    }
}

TEST(BusyDdl, TheDefaultTtlChanges) {
    play_everywhere({"v int", {"ALTER TABLE shop.busy WITH default_time_to_live = 86400"}, "v = 7", "7"});
}

TEST(BusyDdl, ATableIsTruncated) {
    play_everywhere({"v int", {"TRUNCATE shop.busy"}, "v = 7", "7", true});
}

TEST(BusyDdl, AListTableIsTruncated) {
    play_everywhere({"v list<int>", {"TRUNCATE shop.busy"}, "v = v + [7]", "[7]", true});
}

TEST(BusyDdl, ACounterTableIsTruncated) {
    play_everywhere({"v counter", {"TRUNCATE shop.busy"}, "v = v + 7", "7", true});
}

}  // namespace
}  // namespace penumbra::sim::rounds
