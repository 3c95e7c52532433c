// A view of the shadow lacks rows that its table has.

#include <thread>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "cli/text/json_view.h"
#include "sim/scenarios/scenario.h"

namespace penumbra::sim::rounds {
namespace {

using routing::Side;
using ::testing::HasSubstr;

/// The standby of acme has the table shop.persons. The partition key of its view lacks the tenant.
class Persons {
  public:
    static constexpr auto kView =
        "CREATE MATERIALIZED VIEW shop.by_email AS SELECT * FROM shop.persons WHERE email IS NOT NULL AND tenant_id "
        "IS NOT NULL AND id IS NOT NULL PRIMARY KEY (email, tenant_id, id)";

    explicit Persons(Scenario& scenario) : scenario_(scenario) {
        auto& source = world_.site(Side::source);
        source.execute("CREATE TABLE shop.persons (tenant_id text, id int, email text, PRIMARY KEY (tenant_id, id))");
        source.execute(kView);
        for (int id = 0; id < 20; ++id) {
            source.execute(fmt::format("INSERT INTO shop.persons (tenant_id, id, email) VALUES ('{}', {}, 'm{}')",
                                       id < 12 ? "acme" : "birch", id, id));
        }
        succeed(world_, {"schema", "copy"});
        succeed(world_, {"migration", "create", "acme", "--tenant", "acme", "--purpose", "standby"});
    }

    void prove() {
        succeed(world_, {"run", "acme"});
        await_sync("in_step");
    }
    Site& target() { return world_.site(Side::target); }
    std::string health(const std::string& member) {
        return cli::text(scenario_.get("/v1/migrations/acme"), "health/" + member);
    }
    void await_sync(const std::string& state) {
        Scenario::await("the state " + state, Seconds(120), [&] { return health("sync") == state; });
    }
    /// The standby stays unproven, until the operator has done what the status says.
    void expect_remedy() {
        std::this_thread::sleep_for(Seconds(120));
        EXPECT_EQ(health("sync"), "unknown");
        EXPECT_THAT(health("summary"), HasSubstr("differs from its table in 12 rows"));
        EXPECT_THAT(health("summary"), HasSubstr("`DROP MATERIALIZED VIEW shop.by_email` directly on the target"));
        target().execute("DROP MATERIALIZED VIEW shop.by_email");
        std::this_thread::sleep_for(Seconds(120));
        EXPECT_THAT(health("summary"), HasSubstr("lacked the view shop.by_email"));
        succeed(world_, {"schema", "copy"});
        await_sync("in_step");
        EXPECT_EQ(target().cluster().read("SELECT * FROM shop.by_email").value().rows.size(), 12U);
    }

  private:
    Scenario& scenario_;
    World& world_ = scenario_.world();
};

TEST(ViewProof, TheFirstVerifyReadsTheView) {
    Scenario::play({}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.target().cluster().lose_view_rows();
        EXPECT_FALSE(scenario.world().command({"run", "acme"}).succeeded());
        persons.expect_remedy();
    });
}

TEST(ViewProof, ARestartPutsItInDoubt) {
    Scenario::play({}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.prove();
        std::this_thread::sleep_for(Seconds(60));
        persons.target().kill_all();
        persons.target().cluster().lose_view_rows();
        std::this_thread::sleep_for(Seconds(5));
        persons.target().start();
        persons.expect_remedy();
    });
}

TEST(ViewProof, AReplacedNodePutsItInDoubtAlthoughTheTableIsWhole) {
    Scenario::play({"replicas", "spare_nodes"}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.prove();
        persons.target().kill(2);
        persons.target().cluster().lose_view_rows();
        persons.target().cluster().replace(2, 3);
        persons.target().start();
        persons.expect_remedy();
    });
}

TEST(ViewProof, NewReplicasPutItInDoubt) {
    Scenario::play({"replicas"}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.prove();
        persons.target().cluster().lose_view_rows();
        persons.target().execute(
            "ALTER KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 4}");
        persons.expect_remedy();
    });
}

TEST(ViewProof, AVerifyWaitsForTheBuild) {
    Scenario::play({"deferred_indexes"}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.target().cluster().set_build_time(Seconds(20));
        persons.prove();
        EXPECT_EQ(persons.target().cluster().read("SELECT * FROM shop.by_email").value().rows.size(), 12U);
    });
}

TEST(ViewProof, RowsThatOnlyThePrimarysViewLacksAreNoDifference) {
    Scenario::play({}, [](Scenario& scenario) {
        Persons persons(scenario);
        persons.prove();
        scenario.world().site(Side::source).cluster().lose_view_rows();
        persons.target().kill_all();
        std::this_thread::sleep_for(Seconds(5));
        persons.target().start();
        persons.await_sync("unknown");
        persons.await_sync("in_step");
    });
}

}  // namespace
}  // namespace penumbra::sim::rounds
