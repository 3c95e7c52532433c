// Penumbra touches only what it brought, and a change of a table costs that table.

#include <chrono>
#include <memory>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;

constexpr auto kLedger = "CREATE TABLE shop.ledger (tenant_id text, id int, n int, PRIMARY KEY (tenant_id, id))";

/// The rows or the error.
std::string answer_at(std::vector<Endpoint> proxies, const std::string& text) {
    const auto result = Client(std::move(proxies)).execute({text});
    return result ? result.value().print() : "error: " + result.error().what;
}

std::string answer_to(World& world, const std::string& text) {
    return answer_at(world.deployment.contact_points(), text);
}

std::string stored_on(World& world, Side side, const std::string& text) {
    return world.site(side).cluster().read(text).value().print();
}

std::string ledger_entry(std::string_view tenant, int id) {
    return fmt::format("INSERT INTO shop.ledger (tenant_id, id, n) VALUES ('{}', {}, 1)", tenant, id);
}

std::string ledger_of(std::string_view tenant) {
    return fmt::format("SELECT id FROM shop.ledger WHERE tenant_id = '{}'", tenant);
}

/// The source has acme in shop.ledger, and the target has somebody else's tenant there.
void share_the_ledger(World& world) {
    for (const auto side : routing::kSides) world.site(side).execute(kLedger);
    world.site(Side::source).execute(ledger_entry("acme", 1));
    world.site(Side::target).execute(ledger_entry("zinc", 7));
    std::this_thread::sleep_for(Seconds(3));
}

void await_in_step(Scenario& scenario, const std::string& name) {
    std::this_thread::sleep_for(Seconds(3));
    Scenario::await(name + " is in step", Seconds(60), [&] {
        const auto migration = scenario.migration(name);
        return migration.sync == "in_step" && !migration.has_job;
    });
}

/// The rows that the jobs after `last` have read.
std::int64_t rows_of_jobs_after(Scenario& scenario, std::uint64_t last) {
    std::int64_t rows = 0;
    for (auto id = last + 1; id <= JobView::last_id(scenario.deployment()).value(); ++id)
        rows += scenario.get(fmt::format("/v1/jobs/{}", id)).at("progress").at("rows").to_number<std::int64_t>();
    return rows;
}

TEST(SchemaCost, DirectChangesOfBothClustersCostOnlyTheirTable) {
    Scenario::play({"cold_table"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        const auto last_job = JobView::last_id(world.deployment).value();
        auto first = Side::target;
        for (const auto* statement : {kLedger, "ALTER TABLE shop.ledger ADD note text",
                                      "ALTER TABLE shop.ledger DROP note", "DROP TABLE shop.ledger", kLedger}) {
            world.site(first).execute(statement);
            std::this_thread::sleep_for(Seconds(3));
            first = other(first);
            world.site(first).execute(statement);
            await_in_step(scenario, "acme");
        }
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        EXPECT_EQ(rows_of_jobs_after(scenario, last_job), 0);
    });
}

TEST(SchemaCost, AVerifyBetweenTheHalvesOfADirectChangeIsFinishedWithoutAnOperator) {
    Scenario::play({"cold_table"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        ASSERT_EQ(answer_to(world, kLedger), "");
        scenario.begin("acme", Phase::shadow_sync);
        world.site(Side::source).execute("ALTER TABLE shop.ledger ADD note text");
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_FALSE(world.command({"verify", "acme"}).succeeded());
        const auto last_job = JobView::last_id(world.deployment).value();
        world.site(Side::target).execute("ALTER TABLE shop.ledger ADD note text");
        await_in_step(scenario, "acme");
        succeed(world, {"switch", "acme", "--to", "target_primary"});
        EXPECT_EQ(rows_of_jobs_after(scenario, last_job), 0);
    });
}

TEST(SchemaCost, JobsAndGatesWaitForAClientsChange) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.set_distance(Side::target, Millis(100));
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        int day = 0;
        for (const auto& words : {Words{"switch", "acme", "--to", "shadow_async"}, Words{"copy", "acme"},
                                  Words{"switch", "acme", "--to", "shadow_sync"}, Words{"verify", "acme"},
                                  Words{"switch", "acme", "--to", "target_primary"}}) {
            const auto statement = fmt::format("CREATE TABLE shop.day{} (tenant_id text PRIMARY KEY)", ++day);
            const std::jthread client([&] { EXPECT_EQ(answer_to(world, statement), ""); });
            std::this_thread::sleep_for(Millis(60));
            succeed(world, words);
        }
        EXPECT_EQ(JobView::last_id(world.deployment), 2U);
    });
}

TEST(SchemaCost, AChangeThatTimedOutCostsOnlyItsTable) {
    Scenario::play({"cold_table"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        const auto last_job = JobView::last_id(world.deployment).value();
        scenario.set_links(Side::target, network::cut);
        EXPECT_EQ(answer_to(world, kLedger), "");
        scenario.set_links(Side::target, network::open);
        await_in_step(scenario, "acme");
        scenario.change_primary("acme");
        EXPECT_EQ(rows_of_jobs_after(scenario, last_job), 0);
    });
}

TEST(SchemaCost, ATableThatAClientCreatedInAnOutageCostsNoJob) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::shadow_sync);
        const auto last_job = JobView::last_id(world.deployment).value();
        scenario.set_links(Side::target, network::cut);
        for (const auto& text : Words{kLedger, ledger_entry("acme", 1)}) ASSERT_EQ(answer_to(world, text), "");
        const auto rows = answer_to(world, ledger_of("acme"));
        scenario.set_links(Side::target, network::open);
        await_in_step(scenario, "acme");
        scenario.change_primary("acme");
        EXPECT_EQ(JobView::last_id(world.deployment), last_job);
        EXPECT_EQ(answer_to(world, ledger_of("acme")), rows);
    });
}

TEST(Ownership, AnotherTeamsTablesStayWhereTheyAre) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        target.execute(kLedger);
        target.execute(ledger_entry("acme", 7));
        succeed(world, {"run", "--all", "--create"});
        target.execute("CREATE TABLE shop.wages (id int PRIMARY KEY)");
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_THAT(answer_to(world, "DROP KEYSPACE shop"), HasSubstr("did not come from this source"));
        EXPECT_EQ(answer_to(world, "DROP TABLE IF EXISTS shop.ledger"), "");
        for (const auto& words : {Words{"schema", "copy"}, Words{"reverse", "everyone"}, Words{"cancel", "everyone"},
                                  Words{"cleanup", "everyone", "--confirm", "everyone"}})
            succeed(world, words);
        EXPECT_FALSE(world.site(Side::source).cluster().catalog().table("shop", "ledger"));
        EXPECT_EQ(stored_on(world, Side::target, ledger_of("acme")), "(7)");
    });
}

TEST(Ownership, ATableMadeDirectlyAfterAFailoverHasARemedyThatWorksInTheOutage) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            constexpr auto kRemedy = "drop it there, and create it through the proxy";
            auto& world = scenario.world();
            auto& target = world.site(Side::target);
            succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
            scenario.set_links(Side::source, network::cut);
            std::this_thread::sleep_for(Seconds(15));
            succeed(world, {"failover", "--all", "--to", "target"});
            target.execute(kLedger);
            target.execute("CREATE TABLE shop.wages (id int PRIMARY KEY)");
            std::this_thread::sleep_for(Seconds(10));
            EXPECT_NE(answer_to(world, ledger_entry("acme", 1)), "");
            EXPECT_THAT(world.command({"status"}).output, HasSubstr("on the target: shop.ledger"));

            target.execute("DROP TABLE shop.ledger");
            std::this_thread::sleep_for(Seconds(5));
            EXPECT_EQ(answer_to(world, kLedger), "");
            std::this_thread::sleep_for(Seconds(5));
            EXPECT_EQ(answer_to(world, ledger_entry("acme", 1)), "");
            EXPECT_EQ(answer_to(world, ledger_of("acme")), "(1)");
            EXPECT_THAT(world.command({"status"}).output, HasSubstr("on the target: shop.wages. "));
            scenario.set_links(Side::source, network::open);
            std::this_thread::sleep_for(Seconds(30));
            await_in_step(scenario, "everyone");
            EXPECT_EQ(stored_on(world, Side::source, ledger_of("acme")), "(1)");
            EXPECT_THAT(world.command({"schema", "diff"}).output,
                        testing::AllOf(HasSubstr("shop.wages"), HasSubstr(kRemedy)));
        });
    }
}

TEST(Ownership, AReturningSourceTakesNoWriteBeforeItsNewTableIsKnown) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        // The control connection then waits longer between its attempts than those of the clients.
        scenario.set_links(Side::source, network::cut);
        for (const auto side : {Side::target, Side::source}) world.site(side).execute(kLedger);
        std::this_thread::sleep_for(Millis(1600));
        scenario.set_links(Side::source, network::open);
        std::vector<int> acknowledged;
        for (int id = 0; id < 200; ++id, std::this_thread::sleep_for(Millis(20))) {
            if (answer_to(world, ledger_entry("acme", id)).empty()) acknowledged.push_back(id);
        }
        ASSERT_FALSE(acknowledged.empty());
        EXPECT_EQ(answer_to(world, ledger_of("acme")), fmt::format("({})", fmt::join(acknowledged, ") (")));
    });
}

/// The target has a row in shop.ledger, and shop.wages. It is the standby of everything.
void give_the_standby_two_tables(World& world) {
    succeed(world, {"run", "--all", "--create", "--purpose", "standby"});
    for (const auto& text : Words{kLedger, ledger_entry("acme", 1), "CREATE TABLE shop.wages (id int PRIMARY KEY)"})
        world.site(Side::target).execute(text);
    std::this_thread::sleep_for(Seconds(5));
}

TEST(Ownership, NoCommandTakesATableOfTheShadow) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        give_the_standby_two_tables(world);
        EXPECT_THAT(world.command({"schema", "copy", "--table", "shop.ledger"}).errors, HasSubstr("would delete"));
        EXPECT_THAT(world.command({"schema", "copy", "--table", "shop.absent"}).errors, HasSubstr("no table"));
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(stored_on(world, Side::target, ledger_of("acme")), "(1)");
    });
}

TEST(Ownership, NoCommandTakesATableWhileTheSourceIsThePrimaryOfTheRest) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        scenario.begin("acme", Phase::target_primary);
        for (const auto& text : Words{kLedger, ledger_entry("birch", 1)}) world.site(Side::target).execute(text);
        auto& proxy = scenario.deployment().proxies().front();
        ASSERT_TRUE(scenario.deployment().stop(proxy));
        scenario.deployment().launch(proxy, {"--phase", "shadow_async"});
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_THAT(world.command({"schema", "copy", "--table", "shop.ledger"}).errors, HasSubstr("would delete"));
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(stored_on(world, Side::target, ledger_of("birch")), "(1)");
    });
}

void take_the_ledger_as_advised(Scenario& scenario, bool is_source_down) {
    auto& world = scenario.world();
    const auto source_returns = [&] {
        scenario.set_links(Side::source, network::open);
        std::this_thread::sleep_for(Seconds(30));
    };
    give_the_standby_two_tables(world);
    scenario.set_links(Side::source, network::cut);
    std::this_thread::sleep_for(Seconds(15));
    succeed(world, {"failover", "--all", "--to", "target"});
    if (!is_source_down) {
        source_returns();
        await_in_step(scenario, "everyone");
        EXPECT_THAT(world.command({"schema", "copy", "--table", "shop.ledger", "--dry-run"}).output,
                    HasSubstr("CREATE TABLE shop.ledger"));
    }
    std::this_thread::sleep_for(Seconds(10));
    EXPECT_THAT(answer_to(world, ledger_of("acme")), HasSubstr("error"));
    EXPECT_THAT(world.command({"status"}).output,
                testing::AllOf(HasSubstr("shop.ledger"), HasSubstr("`penumbra schema copy --table KEYSPACE.TABLE`")));

    EXPECT_EQ(world.command({"schema", "copy", "--table", "shop.ledger"}).succeeded(), !is_source_down);
    std::this_thread::sleep_for(Seconds(5));
    EXPECT_EQ(answer_to(world, ledger_entry("acme", 2)), "");
    for (const auto& proxy : world.deployment.contact_points())
        EXPECT_EQ(answer_at({proxy}, ledger_of("acme")), "(1) (2)");
    if (is_source_down) {
        source_returns();
        succeed(world, {"schema", "copy"});
        if (scenario.migration("everyone").rejected > 0) succeed(world, {"rejected", "retry", "everyone"});
    }
    await_in_step(scenario, "everyone");
    EXPECT_EQ(stored_on(world, Side::source, ledger_of("acme")), "(1) (2)");
    EXPECT_FALSE(world.site(Side::source).cluster().catalog().table("shop", "wages"));
    scenario.change_primary("everyone");
    EXPECT_EQ(answer_to(world, ledger_of("acme")), "(1) (2)");
}

TEST(Ownership, TheAdvisedCommandTakesOneTableOfATargetThatStandsIn) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        for (const bool is_source_down : {false, true})
            Scenario::play(features, [=](Scenario& scenario) { take_the_ledger_as_advised(scenario, is_source_down); });
    }
}

TEST(Ownership, ALaterTableOfTheSourceDoesNotTakeOneOfTheTarget) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        world.site(Side::target).execute(kLedger);
        world.site(Side::target).execute(ledger_entry("zinc", 7));
        succeed(world, {"run", "--all", "--create", "--until", "shadow_sync"});
        world.site(Side::source).execute(kLedger);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_THAT(answer_to(world, ledger_entry("acme", 1)), HasSubstr("before the source"));
        EXPECT_EQ(stored_on(world, Side::target, "SELECT id FROM shop.ledger"), "(7)");
        world.site(Side::source).execute("DROP TABLE shop.ledger");
        await_in_step(scenario, "everyone");
    });
}

TEST(Ownership, ATableWithOtherTenantsMovesOnlyByTenant) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        share_the_ledger(world);
        succeed(world, {"migration", "create", "whole", "--table", "shop.ledger"});
        EXPECT_THAT(world.command({"run", "whole"}).errors, HasSubstr("zinc"));
        succeed(world, {"migration", "delete", "whole"});

        scenario.begin("acme", Phase::shadow_sync);
        EXPECT_EQ(answer_to(world, "TRUNCATE shop.ledger"), "");
        await_in_step(scenario, "acme");
        EXPECT_EQ(stored_on(world, Side::target, "SELECT id FROM shop.ledger"), "(7)");
        // The target is asked when it returns.
        scenario.set_links(Side::target, network::cut);
        EXPECT_EQ(answer_to(world, "DROP TABLE shop.ledger"), "");
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_EQ(stored_on(world, Side::target, "SELECT id FROM shop.ledger"), "(7)");
    });
}

TEST(Ownership, ATruncateOfASharedTableDoesNotWaitForAllOtherTables) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (int table = 0; table < 30; ++table) {
            for (const auto side : routing::kSides)
                world.site(side).execute(fmt::format("CREATE TABLE shop.far{} (tenant_id text PRIMARY KEY)", table));
        }
        share_the_ledger(world);
        scenario.begin("acme", Phase::shadow_sync);
        world.site(Side::source).cluster().delay_reads_with("shop.far", Seconds(1));
        const auto began = std::chrono::steady_clock::now();
        EXPECT_EQ(answer_to(world, "TRUNCATE shop.ledger"), "");
        EXPECT_LT(std::chrono::steady_clock::now() - began, Seconds(10));
        EXPECT_THAT(stored_on(world, Side::target, "SELECT id FROM shop.ledger"), HasSubstr("(7)"));
    });
}

TEST(Ownership, ADropSparesOthersRowsBeforeAnyMigration) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        for (const auto* text :
             {"CREATE TABLE ref.notes (id int PRIMARY KEY, n int)", "CREATE TABLE ref.drafts (id int PRIMARY KEY)"})
            ASSERT_EQ(answer_to(world, text), "");
        for (const auto* text :
             {"INSERT INTO ref.notes (id, n) VALUES (7, 7)", "CREATE TABLE ref.wages (id int PRIMARY KEY)"})
            target.execute(text);
        share_the_ledger(world);
        for (const auto* text : {"DROP TABLE shop.ledger", "ALTER TABLE shop.ledger DROP n", "DROP KEYSPACE shop",
                                 "DROP TABLE ref.notes", "DROP KEYSPACE ref"})
            EXPECT_THAT(answer_to(world, text), HasSubstr("did not come from this source")) << text;
        for (const auto* text : {"TRUNCATE shop.ledger", "DROP TABLE IF EXISTS ref.wages"})
            EXPECT_EQ(answer_to(world, text), "") << text;

        scenario.set_links(Side::target, network::cut);
        for (const auto* text : {"DROP TABLE ref.drafts", "DROP TABLE ref.notes"})
            EXPECT_EQ(answer_to(world, text), "");
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(60));
        EXPECT_FALSE(target.cluster().catalog().table("ref", "drafts"));
        ASSERT_TRUE(target.cluster().catalog().table("ref", "wages") &&
                    target.cluster().catalog().table("ref", "notes"));
        EXPECT_EQ(stored_on(world, Side::target, "SELECT n FROM ref.notes"), "(7)");
        EXPECT_EQ(stored_on(world, Side::target, "SELECT id FROM shop.ledger"), "(7)");
    });
}

/// A third cluster with a Penumbra of its own before the world's target.
class SecondSource {
  public:
    explicit SecondSource(World& world)
        : cluster_(options_like(world.site(Side::source).cluster().options())),
          node_(Process::spawn(Host::add("annex", "10.0.4.1"), "cassandra", [this] { return cluster_.serve(0); })),
          host_(Host::add("proxy-annex", "10.0.0.7")) {
        for (const auto& text :
             Words{world.application.tables.keyspace_definition("shop"), kLedger, ledger_entry("zinc", 7)})
            cluster_.execute(text).value();
        proxy_ = spawn_penumbra(host_, "annex",
                                {"serve", "--listen", "10.0.0.7:9042", "--state", host_.directory() / "penumbra",
                                 "--source", "10.0.4.1", "--target", world.site(Side::target).contact_points(),
                                 "--tenant-column", "tenant_id", "--shards", "1", "--expected-clients", "Penumbra"});
        std::this_thread::sleep_for(Seconds(5));
    }

    bool runs(Words words) {
        const auto command = spawn_penumbra(host_, "command", std::move(words));
        const auto ended = command.wait(Seconds(90));
        EXPECT_EQ(command.errors().find("penumbra:"), std::string::npos) << command.errors() << proxy_->errors();
        return ended && ended->code == 0;
    }
    static std::string answer(const std::string& text) {
        return answer_at({Endpoint::parse("10.0.0.7", 9042).value()}, text);
    }

  private:
    static ClusterOptions options_like(ClusterOptions options) {
        options.name = "annex";
        ++options.seed;
        options.nodes = {Endpoint::parse("10.0.4.1", 9042).value()};
        return options;
    }

    Cluster cluster_;
    Process node_;
    Host host_;
    std::optional<Process> proxy_;
};

TEST(Ownership, TwoPenumbrasMergeTwoSourcesIntoOneTarget) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        for (const auto& text : Words{kLedger, ledger_entry("acme", 1)}) ASSERT_EQ(answer_to(world, text), "");
        SecondSource annex(world);
        for (const auto& text :
             {"CREATE TABLE shop.notes (id int PRIMARY KEY)", "INSERT INTO shop.notes (id) VALUES (3)"})
            ASSERT_EQ(SecondSource::answer(text), "");
        ASSERT_TRUE(annex.runs({"migration", "create", "zinc", "--tenant", "zinc"}));
        ASSERT_TRUE(annex.runs({"migration", "create", "notes", "--table", "shop.notes"}));
        scenario.begin("acme", Phase::target_primary);
        ASSERT_TRUE(annex.runs({"run", "--all"}));

        EXPECT_EQ(answer_to(world, ledger_entry("acme", 2)), "");
        EXPECT_EQ(SecondSource::answer(ledger_entry("zinc", 8)), "");
        for (const auto* statement : {"TRUNCATE shop.ledger", "DROP TABLE shop.ledger", "DROP KEYSPACE shop"}) {
            EXPECT_THAT(answer_to(world, statement), HasSubstr("did not come from this source"));
            EXPECT_THAT(SecondSource::answer(statement), HasSubstr("did not come from this source"));
        }
        for (const auto& words :
             {Words{"verify", "--all", "--repair"}, Words{"schema", "copy"}, Words{"complete", "--all"}}) {
            succeed(world, words);
            EXPECT_TRUE(annex.runs(words));
        }
        EXPECT_EQ(answer_to(world, ledger_of("acme")), "(1) (2)");
        EXPECT_EQ(SecondSource::answer(ledger_of("zinc")), "(7) (8)");
        EXPECT_EQ(stored_on(world, Side::target, "SELECT id FROM shop.notes"), "(3)");
        EXPECT_EQ(stored_on(world, Side::source, ledger_of("zinc")), "");
        EXPECT_FALSE(world.site(Side::source).cluster().catalog().table("shop", "notes"));
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
