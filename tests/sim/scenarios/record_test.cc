// The clusters know which state routes them.

#include <filesystem>
#include <fstream>
#include <thread>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "sim/os/network.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Phase;
using routing::Side;
using testing::HasSubstr;
using testing::Not;

constexpr auto kSeats = "CREATE TABLE shop.seats (tenant_id text, id int, who text, PRIMARY KEY (tenant_id, id))";
constexpr auto kAcmeSeats = "SELECT id FROM shop.seats WHERE tenant_id = 'acme'";

std::string booking(int id) {
    return fmt::format("INSERT INTO shop.seats (tenant_id, id, who) VALUES ('acme', {}, 'ann')", id);
}

/// The rows or the error.
std::string reply_of(const Deployment::Proxy& proxy, const std::string& text) {
    const auto result = Client({Deployment::contact_point_of(proxy)}).execute({text});
    return result ? result.value().print() : "error: " + result.error().what;
}

std::string printed_by(World& world, const Words& words, const Deployment::Proxy* proxy = nullptr) {
    const auto result = world.command(words, Seconds(40), proxy);
    return result.output + result.errors;
}

std::string seats_on(World& world, Side side) {
    return world.site(side).cluster().read(kAcmeSeats).value().print();
}

void create_seats(World& world) {
    for (const auto side : routing::kSides) world.site(side).execute(kSeats);
    world.site(Side::source).execute(booking(1));
    std::this_thread::sleep_for(Seconds(3));
}

void start_with_empty_state(World& world) {
    world.disturbances.mark();
    for (auto& proxy : world.deployment.proxies()) proxy.host.lose_disk();
    world.deployment.etcd().restore({});
    world.deployment.start_all();
}

void complete_acme(Scenario& scenario) {
    create_seats(scenario.world());
    scenario.begin("acme", Phase::target_primary);
    succeed(scenario.world(), {"complete", "acme"});
    ASSERT_EQ(reply_of(scenario.deployment().proxies().front(), booking(2)), "");
    std::this_thread::sleep_for(Seconds(2));
}

std::string record_backup() {
    return Host::current().directory() / "record.backup";
}

void back_up_deployment(World& world) {
    const auto& deployment = world.deployment;
    const auto place = deployment.is_in_etcd() ? deployment.etcd_place()
                                               : Deployment::directory_of(world.deployment.proxies().front());
    succeed(world, {"state", "backup", "--state", place, "--to", record_backup()});
}

void restore_and_start(World& world, Deployment::Proxy& proxy) {
    succeed(world, {"state", "restore", "--state", Deployment::directory_of(proxy), "--from", record_backup()});
    world.deployment.start(proxy);
}

void link_to(World& world, const Deployment::Proxy& proxy, Side side, void (*change)(Host, Host)) {
    for (const auto& node : world.site(side).hosts()) change(proxy.host, node);
}

TEST(Record, ASecondStateWithTheSameProxiesRefusesAMove) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& deployment = world.deployment;
        auto& first = deployment.proxies().front();
        const Words both{"--proxies", first.host.address() + "," + deployment.second().host.address()};
        ASSERT_TRUE(deployment.stop(first));
        deployment.launch(first, both);
        deployment.launch(deployment.second(), both);
        std::this_thread::sleep_for(Seconds(5));
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        EXPECT_THAT(printed_by(world, {"status"}), HasSubstr("the same addresses and another state"));
        EXPECT_THAT(printed_by(world, {"run", "acme"}), HasSubstr("a second state of Penumbra is running"));
        EXPECT_EQ(scenario.migration("acme").phase, Phase::source_only);

        deployment.kill(deployment.second());
        succeed(world, {"run", "acme"});
    });
}

TEST(Record, ASecondStateWithClientsMustBeExpected) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& deployment = world.deployment;
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        deployment.launch(deployment.proxies().front(), {"--expected-clients", "backup"});
        deployment.start(deployment.second());
        Client connected({Deployment::contact_point_of(deployment.second())});
        ASSERT_TRUE(connected.execute({"SELECT n FROM shop.orders WHERE tenant_id = 'acme'"}));
        std::this_thread::sleep_for(Seconds(3));
        succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
        EXPECT_THAT(printed_by(world, {"run", "acme"}),
                    HasSubstr(deployment.second().host.address() + " in expected-clients"));
    });
}

TEST(Record, AnotherStateClosesATableBeforeItIsShadowed) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& second = world.deployment.second();
        create_seats(world);
        world.deployment.start(second);
        succeed(world, {"migration", "create", "acme", "--tenant", "acme", "--table", "shop.seats"});
        succeed(world, {"switch", "acme", "--to", "shadow_async"});
        EXPECT_THAT(reply_of(second, booking(2)), HasSubstr("another state of Penumbra shadows"));
        EXPECT_THAT(reply_of(second, "SELECT n FROM shop.orders WHERE tenant_id = 'acme'"), Not(HasSubstr("error")));
        succeed(world, {"cancel", "acme"});
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_EQ(reply_of(second, booking(2)), "");
    });
}

TEST(Record, AShadowThatAnotherStateHasBypassedIsInDoubt) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& deployment = world.deployment;
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        ASSERT_TRUE(deployment.stop(deployment.proxies().front()));
        deployment.start(deployment.second());
        ASSERT_EQ(reply_of(deployment.second(), booking(2)), "");
        ASSERT_TRUE(deployment.stop(deployment.second()));
        world.explain_differences();
        deployment.start_all();
        EXPECT_EQ(scenario.migration("acme").sync, "unknown");
        Scenario::await("the shadow is repaired", Seconds(120),
                        [&] { return scenario.migration("acme").sync == "in_step"; });
        EXPECT_EQ(seats_on(world, Side::target), "(1) (2)");
    });
}

TEST(Record, ATenantThatHasMovedIsNotServedFromTheSource) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            complete_acme(scenario);
            start_with_empty_state(world);
            for (const auto& proxy : world.deployment.proxies())
                EXPECT_THAT(reply_of(proxy, kAcmeSeats), HasSubstr("another state of Penumbra has moved"));
            std::this_thread::sleep_for(kFleetStart);
            EXPECT_THAT(printed_by(world, {"status"}), HasSubstr("restore its backup"));
            succeed(world, {"migration", "create", "acme", "--tenant", "acme"});
            EXPECT_FALSE(world.command({"run", "acme"}).succeeded());
            succeed(world, {"switch", "acme", "--to", "target_only", "--force", "--reason", "the state was lost"});
            std::this_thread::sleep_for(Seconds(5));
            for (const auto& proxy : world.deployment.proxies()) {
                EXPECT_EQ(reply_of(proxy, kAcmeSeats), "(1) (2)");
                EXPECT_EQ(reply_of(proxy, "SELECT id FROM shop.seats WHERE tenant_id = 'birch'"), "");
            }
        });
    }
}

TEST(Record, AnEmptyStateReadsTheSourcesRecordWhileTheTargetIsDown) {
    Scenario::play({}, [](Scenario& scenario) {
        complete_acme(scenario);
        scenario.set_links(Side::target, network::cut);
        start_with_empty_state(scenario.world());
        EXPECT_THAT(reply_of(scenario.deployment().proxies().front(), kAcmeSeats), HasSubstr("another state"));
    });
}

TEST(Record, ANewTableOrAForcedStartIsServed) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        constexpr auto kOrders = "SELECT n FROM shop.orders WHERE tenant_id = 'acme'";
        complete_acme(scenario);
        start_with_empty_state(world);
        for (const auto side : routing::kSides) world.site(side).execute("DROP TABLE shop.seats");
        create_seats(world);
        EXPECT_EQ(reply_of(proxy, kAcmeSeats), "(1)");
        EXPECT_THAT(reply_of(proxy, kOrders), HasSubstr("another state"));
        EXPECT_THAT(reply_of(proxy, "ALTER TABLE shop.orders ADD remark text"), HasSubstr("another state"));
        for (const auto& flags : {Words{"--force", "--reason", "we start over"}, Words{}}) {
            ASSERT_TRUE(world.deployment.stop(proxy));
            world.deployment.launch(proxy, flags);
            world.deployment.start_all();
            EXPECT_THAT(reply_of(proxy, kOrders), Not(HasSubstr("error")));
        }
    });
}

TEST(Record, ARestoredStateLearnsItsPhases) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& proxy = world.deployment.proxies().front();
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        scenario.begin("birch", Phase::shadow_sync);
        back_up_deployment(world);
        succeed(world, {"run", "acme"});
        succeed(world, {"complete", "acme"});
        ASSERT_EQ(reply_of(proxy, booking(2)), "");
        std::this_thread::sleep_for(Seconds(2));
        proxy.host.lose_disk();
        restore_and_start(world, proxy);
        Scenario::await("acme is served", Seconds(20), [&] { return scenario.migration("acme").is_served; });
        EXPECT_EQ(scenario.migration("acme").phase, Phase::target_only);
        EXPECT_TRUE(scenario.migration("birch").is_served);
        EXPECT_EQ(reply_of(proxy, kAcmeSeats), "(1) (2)");
        EXPECT_EQ(reply_of(proxy, "SELECT id FROM shop.seats WHERE tenant_id = 'cedar'"), "");
    });
}

TEST(Record, ABackupBesideItsRunningStateTakesNothingOver) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        back_up_deployment(world);
        restore_and_start(world, world.deployment.second());
        std::this_thread::sleep_for(Seconds(30));
        EXPECT_THAT(reply_of(world.deployment.second(), booking(2)), HasSubstr("error"));
        EXPECT_EQ(reply_of(world.deployment.proxies().front(), booking(2)), "");
        EXPECT_EQ(scenario.migration("acme").sync, "in_step");

        ASSERT_TRUE(world.deployment.stop(world.deployment.proxies().front()));
        std::this_thread::sleep_for(Seconds(15));
        world.deployment.start_all();
        EXPECT_EQ(reply_of(world.deployment.proxies().front(), booking(3)), "");
    });
}

TEST(Record, ASiteThatReturnsStopsAndKeepsItsWrites) {
    for (const auto& features : {Words{}, Words{"fleet"}}) {
        Scenario::play(features, [](Scenario& scenario) {
            auto& world = scenario.world();
            auto& successor = world.deployment.second();
            create_seats(world);
            scenario.begin("acme", Phase::shadow_sync);
            auto& old_proxy = world.deployment.is_fleet() ? scenario.leader() : world.deployment.proxies().front();
            back_up_deployment(world);
            world.disturbances.mark_for_good();
            scenario.set_links(Side::target, network::cut);
            link_to(world, successor, Side::source, network::cut);
            restore_and_start(world, successor);
            const Words failover{"failover", "--all", "--to", "target", "--force", "--reason", "the site is lost"};
            ASSERT_TRUE(world.command(failover, Seconds(40), &successor).succeeded());
            ASSERT_EQ(reply_of(old_proxy, booking(2)), "");
            ASSERT_EQ(reply_of(successor, booking(3)), "");

            scenario.set_links(Side::target, network::open);
            std::this_thread::sleep_for(Seconds(10));
            EXPECT_EQ(seats_on(world, Side::target), "(1) (3)");
            for (const auto& proxy : world.deployment.proxies())
                EXPECT_THAT(reply_of(proxy, booking(4)), HasSubstr("error"));
            EXPECT_THAT(printed_by(world, {"status"}), HasSubstr("penumbra journal dump"));
            EXPECT_EQ(scenario.get("/v1/status").at("clusters").at("target").at("state"), "up");
            EXPECT_FALSE(world.deployment.get("/readyz"));

            // A restart without the survivor changes nothing.
            scenario.set_links(Side::target, network::cut);
            ASSERT_TRUE(world.deployment.stop(old_proxy));
            world.deployment.start_all();
            std::this_thread::sleep_for(Seconds(10));
            EXPECT_THAT(reply_of(old_proxy, booking(4)), HasSubstr("error"));
            EXPECT_GT(scenario.get("/v1/status").at("journal").at("owed").to_number<int>(), 0);
            EXPECT_EQ(seats_on(world, Side::source), "(1) (2)");
            EXPECT_EQ(reply_of(successor, kAcmeSeats), "(1) (3)");
        });
    }
}

TEST(Record, ANewMoveReplacesAStateThatOnlyShadowed) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& second = world.deployment.second();
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        ASSERT_TRUE(world.deployment.stop(world.deployment.proxies().front()));
        world.deployment.start(second);
        for (const auto& words : {Words{"migration", "create", "acme", "--tenant", "acme"},
                                  Words{"switch", "acme", "--to", "shadow_async"}})
            ASSERT_TRUE(world.command(words, Seconds(40), &second).succeeded());
        world.disturbances.mark_for_good();
        world.deployment.start_all();
        std::this_thread::sleep_for(Seconds(3));
        EXPECT_TRUE(scenario.get("/v1/status").at("record").at("stopped").as_bool());
        EXPECT_EQ(reply_of(second, kAcmeSeats), "(1)");
    });
}

TEST(Record, AnEmptyStateOnTheSurvivorReplacesTheLostSite) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& successor = world.deployment.second();
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        world.disturbances.mark_for_good();
        scenario.set_links(Side::target, network::cut);
        link_to(world, successor, Side::source, network::cut);
        world.deployment.launch(successor, {"--phase", "target_only"});
        std::this_thread::sleep_for(Seconds(15));
        ASSERT_EQ(reply_of(world.deployment.proxies().front(), booking(2)), "");
        scenario.set_links(Side::target, network::open);
        std::this_thread::sleep_for(Seconds(10));
        EXPECT_TRUE(scenario.get("/v1/status").at("record").at("stopped").as_bool());
        EXPECT_EQ(reply_of(successor, kAcmeSeats), "(1)");
    });
}

TEST(Record, AnOldCopyOfTheDirectoryStopsUntilItIsForced) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& deployment = world.deployment;
        auto& original = deployment.proxies().front();
        auto& copy = deployment.second();
        create_seats(world);
        scenario.begin("acme", Phase::shadow_sync);
        ASSERT_TRUE(deployment.stop(original));
        const std::filesystem::path from = Deployment::directory_of(original), to = Deployment::directory_of(copy);
        std::filesystem::create_directories(to);
        std::ofstream(to / "state.db") << std::ifstream(from / "state.db").rdbuf();
        deployment.start_all();
        succeed(world, {"run", "acme"});
        succeed(world, {"complete", "acme"});
        ASSERT_EQ(reply_of(original, booking(2)), "");
        ASSERT_TRUE(deployment.stop(original));

        deployment.start(copy);
        EXPECT_THAT(reply_of(copy, kAcmeSeats), HasSubstr("error"));
        EXPECT_THAT(printed_by(world, {"status"}, &copy), HasSubstr("a copy of this state has made changes"));
        ASSERT_TRUE(deployment.stop(copy));
        deployment.launch(copy, {"--force", "--reason", "the newer state is lost"});
        std::this_thread::sleep_for(Seconds(15));
        EXPECT_EQ(reply_of(copy, kAcmeSeats), "(1) (2)");
    });
}

TEST(Record, WithoutTheGrantAStandbyServesAndFailsOver) {
    Scenario::play({"logins"}, [](Scenario& scenario) {
        auto& world = scenario.world();
        auto& target = world.site(Side::target);
        scenario.begin("acme", Phase::shadow_sync);
        for (const auto* keyspace : {"shop", "ref", "system_auth", "system_views"})
            target.execute(fmt::format("GRANT ALL PERMISSIONS ON KEYSPACE {} TO {}", keyspace, kOwnUser));
        target.execute("DROP KEYSPACE penumbra");
        target.execute("ALTER ROLE " + kOwnUser + " WITH SUPERUSER = false");
        std::this_thread::sleep_for(Seconds(15));
        const auto grant = "GRANT CREATE ON ALL KEYSPACES TO " + kOwnUser;
        EXPECT_THAT(printed_by(world, {"status"}), HasSubstr(grant));
        scenario.write("acme");
        succeed(world, {"migration", "create", "birch", "--tenant", "birch"});
        EXPECT_THAT(printed_by(world, {"run", "birch"}), HasSubstr(grant));
        succeed(world, {"failover", "acme", "--to", "target", "--force"});

        target.execute(grant);
        succeed(world, {"switch", "birch", "--to", "shadow_async"});
        EXPECT_THAT(printed_by(world, {"status"}), Not(HasSubstr("RECORD")));
    });
}

TEST(Record, ClientsAndMigrationsLeaveTheTableAlone) {
    Scenario::play({}, [](Scenario& scenario) {
        auto& world = scenario.world();
        const auto& proxy = world.deployment.proxies().front();
        succeed(world, {"run", "--all", "--create"});
        EXPECT_THAT(boost::json::serialize(scenario.get("/v1/migrations/everyone")), Not(HasSubstr("penumbra_record")));
        for (const auto* statement :
             {"DROP KEYSPACE IF EXISTS penumbra", "DROP TABLE penumbra.penumbra_record",
              "TRUNCATE penumbra.penumbra_record", "DELETE FROM penumbra.penumbra_record WHERE part = 'index'"})
            EXPECT_THAT(reply_of(proxy, statement), HasSubstr("error")) << statement;
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
