// A definition that Penumbra cannot read, or that was replaced, affects only its own table.

#include <filesystem>
#include <fstream>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

/// Clients and an operator beside a keyspace that has 40 types, each inside the next.
class OddSchema {
  public:
    explicit OddSchema(Scenario& scenario) : world_(scenario.world()) {}

    /// Creates the types, and the table `deep` that has the outermost one.
    void create_deep_table(Side side, const std::string& keyspace) {
        auto& site = world_.site(side);
        site.execute(
            fmt::format("CREATE KEYSPACE IF NOT EXISTS {} WITH replication = {{'class': 'SimpleStrategy', "
                        "'replication_factor': 1}}",
                        keyspace));
        site.execute(fmt::format("CREATE TYPE {}.level1 (f int)", keyspace));
        for (int level = 2; level <= kLevels; ++level)
            site.execute(fmt::format("CREATE TYPE {}.level{} (f frozen<level{}>)", keyspace, level, level - 1));
        site.execute(fmt::format("CREATE TABLE {}.deep (tenant_id text PRIMARY KEY, n int, v frozen<level{}>)",
                                 keyspace, kLevels));
        std::this_thread::sleep_for(Seconds(5));
    }
    void drop_deep_table(Side side, const std::string& keyspace) {
        world_.site(side).execute(fmt::format("DROP TABLE {}.deep", keyspace));
        for (int level = kLevels; level > 0; --level)
            world_.site(side).execute(fmt::format("DROP TYPE {}.level{}", keyspace, level));
        std::this_thread::sleep_for(Seconds(5));
    }
    /// The rows of the response, or its error.
    std::string send(const Request& request) {
        const auto result = client_.execute(request);
        return result ? result->print() : "error: " + result.error().what;
    }
    void run(const std::string& statement) { EXPECT_THAT(send({statement}), Not(HasSubstr("error"))) << statement; }
    /// All that the command prints.
    std::string output_of(const Words& words) {
        const auto result = world_.command(words);
        return result.output + result.errors;
    }
    std::string refusal_of(const Words& words) {
        const auto result = world_.command(words);
        return result.succeeded() ? "" : result.output + result.errors;
    }

  private:
    static constexpr int kLevels = 40;
    World& world_;
    Client client_{world_.deployment.contact_points()};
};

void restart_proxy(Scenario& scenario, const Words& more_flags = {}) {
    auto& proxy = scenario.deployment().proxies().front();
    scenario.world().disturbances.mark();
    EXPECT_TRUE(scenario.deployment().stop(proxy));
    scenario.deployment().launch(proxy, more_flags);
    std::this_thread::sleep_for(Seconds(15));
    EXPECT_TRUE(proxy.is_running());
}

TEST(OddSchema, ATableThatDoesNotMoveIsServedAndStopsNoMigration) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        OddSchema odd(scenario);
        odd.create_deep_table(Side::source, "lab");
        odd.create_deep_table(Side::target, "theirs");
        restart_proxy(scenario);

        EXPECT_EQ(odd.send({"INSERT INTO lab.deep (tenant_id, n) VALUES (?, ?)", {"'acme'", "1"}, true}), "");
        EXPECT_THAT(odd.send({"SELECT * FROM lab.deep WHERE tenant_id = ?", {"'acme'"}, true}), HasSubstr("acme"));
        EXPECT_THAT(odd.output_of({"check"}),
                    AllOf(HasSubstr("source_unreadable"), HasSubstr("lab.deep"), HasSubstr("theirs.deep")));

        succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--table", "shop.*"});
        odd.run("CREATE TABLE shop.later (tenant_id text PRIMARY KEY, n int)");
        succeed(world, {"run", "acme", "--until", "target_primary"});
        odd.run("INSERT INTO shop.later (tenant_id, n) VALUES ('acme', 2)");
        EXPECT_EQ(world.site(Side::target).cluster().read("SELECT n FROM shop.later").value().print(), "(2)");
        succeed(world, {"complete", "acme"});
        EXPECT_THAT(odd.refusal_of({"finish"}), HasSubstr("lab.deep"));
    });
}

TEST(OddSchema, AMigrationDoesNotBeginWithoutTheTable) {
    Scenario::play({}, [](Scenario& scenario) {
        OddSchema odd(scenario);
        odd.create_deep_table(Side::source, "shop");
        odd.run("CREATE TABLE shop.later (tenant_id text PRIMARY KEY, n int)");
        EXPECT_THAT(odd.refusal_of({"schema", "copy"}), HasSubstr("cannot read the column v of shop.deep"));
        EXPECT_EQ(scenario.world().site(Side::target).cluster().catalog().table("shop", "deep"), nullptr);
        succeed(scenario.world(), {"migration", "create", "acme", "--tenant", "acme"});
        EXPECT_THAT(odd.refusal_of({"switch", "acme", "--to", "shadow_async"}), HasSubstr("Penumbra cannot read"));

        odd.drop_deep_table(Side::source, "shop");
        succeed(scenario.world(), {"run", "acme", "--until", "shadow_sync"});
    });
}

TEST(OddSchema, AShadowedTableRefusesWritesAndCompleteUntilItsColumnIsDropped) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        OddSchema odd(scenario);
        scenario.begin("acme", Phase::target_primary);
        for (const auto side : routing::kSides) odd.create_deep_table(side, "shop");
        const std::string insert = "INSERT INTO shop.deep (tenant_id, n) VALUES ('acme', 1)";
        EXPECT_THAT(odd.send({insert}), HasSubstr("cannot read the column v of shop.deep"));
        odd.run("SELECT * FROM shop.deep WHERE tenant_id = 'acme'");
        odd.run("INSERT INTO shop.deep (tenant_id, n) VALUES ('birch', 1)");
        scenario.write("acme");
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_NE(odd.refusal_of({"complete", "acme"}), "");
        EXPECT_THAT(odd.refusal_of({"verify", "acme"}), HasSubstr("shop.deep"));
        EXPECT_THAT(odd.output_of({"rejected", "list", "acme"}), HasSubstr("cannot read the column v of shop.deep"));

        odd.run("ALTER TABLE shop.deep DROP v");
        odd.run(insert);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(scenario.migration("acme").rejected, 0);
        succeed(world, {"complete", "acme"});
        scenario.expect_nothing_lost("acme");
    });
}

TEST(OddSchema, AMaskNeedsNoRightsOnAClusterWithoutPasswords) {
    for (const auto side : routing::kSides) {
        Scenario::play(side == Side::source ? Words{"from_5_0"} : Words{}, [side](Scenario& scenario) {
            auto& site = scenario.world().site(side);
            site.execute("CREATE TABLE shop.people (id int PRIMARY KEY, mail text)");
            site.execute("ALTER TABLE shop.people ALTER mail MASKED WITH DEFAULT");
            const auto file = scenario.deployment().proxies().front().host.directory() / "unused-password";
            std::ofstream(file) << "unused";
            std::filesystem::permissions(file, std::filesystem::perms::owner_read);
            const auto name = routing::to_string(side);
            restart_proxy(scenario,
                          {fmt::format("--{}-user", name), "admin", fmt::format("--{}-password-file", name), file});
            scenario.begin("acme", Phase::shadow_sync);
            EXPECT_THAT(OddSchema(scenario).output_of({"check"}), Not(HasSubstr("UNMASK")));
        });
    }
}

/// A conditional write of shop.locks is pending, because the target is cut off.
void leave_a_pending_lock(Scenario& scenario, OddSchema& odd) {
    scenario.begin("acme", Phase::shadow_async);
    odd.run("CREATE TABLE shop.locks (tenant_id text, id text, n int, PRIMARY KEY (tenant_id, id))");
    std::this_thread::sleep_for(Seconds(30));
    scenario.set_links(Side::target, network::cut);
    std::this_thread::sleep_for(Seconds(1));
    odd.run("INSERT INTO shop.locks (tenant_id, id, n) VALUES ('acme', 'front door', 1) IF NOT EXISTS");
}

void expect_nothing_pending(Scenario& scenario) {
    std::this_thread::sleep_for(Seconds(200));
    EXPECT_EQ(scenario.migration("acme").rejected, 0);
    EXPECT_EQ(scenario.migration("acme").pending, 0);
}

TEST(ReplacedTable, APendingWriteIsNotReadInASuccessorWithAnotherKey) {
    for (const auto* key : {"id int, PRIMARY KEY (tenant_id, id)", "id int, PRIMARY KEY ((tenant_id, id))",
                            "id int, PRIMARY KEY (tenant_id)"}) {
        Scenario::play({}, [key](Scenario& scenario) {
            OddSchema odd(scenario);
            leave_a_pending_lock(scenario, odd);
            odd.run("DROP TABLE shop.locks");
            odd.run(fmt::format("CREATE TABLE shop.locks (tenant_id text, n int, {})", key));
            odd.run("INSERT INTO shop.locks (tenant_id, id, n) VALUES ('acme', 7, 2) IF NOT EXISTS");
            scenario.set_links(Side::target, network::open);
            expect_nothing_pending(scenario);
            auto& target = scenario.world().site(Side::target).cluster();
            EXPECT_EQ(target.read("SELECT id, n FROM shop.locks").value().print(), "(7, 2)");
        });
    }
}

TEST(ReplacedTable, ASuccessorThatWasCreatedPastTheProxyIsResyncedWhole) {
    Scenario::play({}, [](Scenario& scenario) {
        OddSchema odd(scenario);
        leave_a_pending_lock(scenario, odd);
        for (const auto side : routing::kSides) {
            auto& site = scenario.world().site(side);
            site.execute("DROP TABLE shop.locks");
            site.execute("CREATE TABLE shop.locks (tenant_id text, id int, n int, PRIMARY KEY (tenant_id, id))");
        }
        scenario.set_links(Side::target, network::open);
        expect_nothing_pending(scenario);
    });
}

TEST(ReplacedTable, ADropEndsTheRejectedWritesOfItsTable) {
    Scenario::play({}, [](Scenario& scenario) {
        OddSchema odd(scenario);
        scenario.begin("acme", Phase::shadow_sync);
        for (const auto* table : {"locks", "leases"})
            odd.run(fmt::format("CREATE TABLE shop.{} (tenant_id text PRIMARY KEY, n int)", table));
        std::this_thread::sleep_for(Seconds(30));
        scenario.world().site(Side::target).cluster().refuse_writes(Seconds(5));
        for (const auto* table : {"locks", "leases"})
            odd.run(fmt::format("INSERT INTO shop.{} (tenant_id, n) VALUES ('acme', 1)", table));
        std::this_thread::sleep_for(Seconds(10));
        const auto of_both = scenario.migration("acme").rejected;
        ASSERT_GE(of_both, 2);
        odd.run("DROP TABLE shop.locks");
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_EQ(scenario.migration("acme").rejected, of_both / 2);
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
