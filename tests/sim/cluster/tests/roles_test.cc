#include <gmock/gmock.h>

#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;

ClusterOptions with_passwords(ClusterOptions options) {
    options.has_passwords = true;
    return options;
}

/// The user `app` has no rights.
class Roles : public ClusterTest {
  protected:
    Roles() : ClusterTest(with_passwords) {}

    void SetUp() override {
        ClusterTest::SetUp();
        execute("CREATE ROLE app WITH PASSWORD = 'one' AND LOGIN = true");
    }
    std::string as(std::string_view user, std::string_view cql) {
        return shown(cluster_.request(0, cql, quorum, user));
    }
    std::string list(std::string_view cql) { return shown(cluster_.execute(cql)); }
};

TEST_F(Roles, ALoginRequiresThePresentPasswordAndTheRightToLogIn) {
    EXPECT_TRUE(cluster_.accepts_login("cassandra", "cassandra"));
    EXPECT_TRUE(cluster_.accepts_login("app", "one"));
    EXPECT_EQ(as("app", "ALTER USER app WITH PASSWORD 'two'"), "");
    EXPECT_FALSE(cluster_.accepts_login("app", "one"));
    EXPECT_TRUE(cluster_.accepts_login("app", "two"));
    execute("ALTER ROLE app WITH LOGIN = false");
    EXPECT_FALSE(cluster_.accepts_login("app", "two"));
    execute("CREATE USER IF NOT EXISTS 'Bare' NOSUPERUSER");
    EXPECT_FALSE(cluster_.accepts_login("Bare", ""));
    EXPECT_EQ(list("LIST USERS"), "('Bare', false, 'ALL') ('cassandra', true, 'ALL')");
}

TEST_F(Roles, AnotherClusterAcceptsACopiedHash) {
    const auto row = list("SELECT salted_hash FROM system_auth.roles WHERE role = 'app'");
    const auto hash = row.substr(1, row.size() - 2);
    EXPECT_THAT(hash, testing::StartsWith("'$2a$04$"));
    Cluster other(with_passwords(three_nodes(clock_, 2)));
    EXPECT_EQ(shown(other.execute("CREATE ROLE app WITH HASHED PASSWORD = 'one'")), "invalid");
    EXPECT_EQ(shown(other.execute("CREATE ROLE app WITH LOGIN = true AND HASHED PASSWORD = " + hash)), "");
    EXPECT_TRUE(other.accepts_login("app", "one"));
}

TEST_F(Roles, EachStatementRequiresItsPermission) {
    const std::vector<std::pair<std::string, std::string>> cases{
        {"SELECT * FROM k.t", "SELECT ON k.t"},
        {"DELETE FROM k.t WHERE p = 1", "MODIFY ON KEYSPACE k"},
        {"BEGIN BATCH DELETE FROM k.t WHERE p = 1 APPLY BATCH", "MODIFY ON ALL KEYSPACES"},
        {"TRUNCATE k.t", "MODIFY ON ALL TABLES IN KEYSPACE k"},
        {"ALTER TABLE k.t ADD w int", "ALTER ON TABLE k.t"},
        {"CREATE INDEX i ON k.t (v)", "ALTER ON TABLE k.t"},
        {"DROP INDEX k.i", "ALTER ON TABLE k.t"},
        {"CREATE TYPE k.u (a int)", "CREATE ON KEYSPACE k"},
        {"ALTER KEYSPACE k WITH durable_writes = false", "ALTER ON KEYSPACE k"},
        {"SELECT * FROM system_auth.cidr_permissions", "SELECT ON KEYSPACE system_auth"},
        {"CREATE ROLE other", "CREATE ON ALL ROLES"},
    };
    for (const auto& [statement, permission] : cases) {
        EXPECT_EQ(as("app", statement), "unauthorized") << statement;
        execute("GRANT " + permission + " TO app");
        EXPECT_EQ(as("app", statement), "") << statement;
        execute("REVOKE " + permission + " FROM app");
    }
    EXPECT_EQ(as("app", "SELECT key FROM system.local"), "('local')");
}

TEST_F(Roles, ARefusedWriteHasNoEffectAndUsesNoTimeout) {
    execute("GRANT MODIFY ON k.t TO app");
    cluster_.time_out_writes(1, std::nullopt);
    EXPECT_EQ(as("app", "INSERT INTO k.t (p, c, v) VALUES (1, 1, 1) IF NOT EXISTS"), "unauthorized");
    EXPECT_EQ(replicas(), "||");
    EXPECT_EQ(as("app", "INSERT INTO k.t (p, c, v) VALUES (1, 1, 1)"), "write_timeout");
}

TEST_F(Roles, AViewIsReadWithTheRightsOfItsTableAndWrittenWithItsOwn) {
    execute("GRANT SELECT, MODIFY ON k.t TO app");
    execute(
        "CREATE MATERIALIZED VIEW k.m AS SELECT * FROM k.t WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)");
    EXPECT_TRUE(cluster_.allows("app", Right::select, "k", "m"));
    EXPECT_FALSE(cluster_.allows("app", Right::modify, "k", "t"));
    execute("GRANT MODIFY ON k.m TO app");
    EXPECT_TRUE(cluster_.allows("app", Right::modify, "k", "t"));
}

TEST_F(Roles, AMemberHasTheRightsOfARoleUntilItIsDropped) {
    execute("CREATE ROLE readers");
    execute("GRANT SELECT ON KEYSPACE k TO readers");
    execute("GRANT readers TO app");
    EXPECT_EQ(list("GRANT app TO readers"), "invalid");
    EXPECT_TRUE(cluster_.allows("app", Right::select, "k", "t"));
    EXPECT_EQ(as("app", "LIST ROLES"), "('app', false, true, {}, 'ALL') ('readers', false, false, {}, 'ALL')");
    EXPECT_EQ(as("app", "LIST ALL PERMISSIONS OF app"), "('readers', 'readers', '<keyspace k>', 'SELECT')");
    EXPECT_EQ(list("SELECT * FROM system_auth.role_permissions"), "('readers', 'data/k', {'SELECT'})");
    EXPECT_EQ(list("SELECT * FROM system_auth.role_members"), "('readers', 'app')");
    execute("DROP ROLE readers");
    EXPECT_FALSE(cluster_.allows("app", Right::select, "k", "t"));
    EXPECT_EQ(list("REVOKE readers FROM app"), "invalid");
    execute("DROP ROLE IF EXISTS readers");
}

TEST_F(Roles, AUserCannotRaiseItsOwnRights) {
    execute("GRANT AUTHORIZE ON k.t TO app");
    execute("GRANT CREATE, ALTER, DROP ON ALL ROLES TO app");
    for (const auto* statement : {"GRANT SELECT ON k.t TO app", "GRANT cassandra TO app", "CREATE USER boss SUPERUSER",
                                  "ALTER ROLE app WITH SUPERUSER = true", "DROP ROLE cassandra", "LIST ALL PERMISSIONS",
                                  "LIST ROLES OF cassandra"})
        EXPECT_EQ(as("app", statement), "unauthorized") << statement;
}

TEST_F(Roles, ACreatorHasAllRightsUntilTheTableIsDropped) {
    execute("GRANT CREATE ON KEYSPACE k TO app");
    EXPECT_EQ(as("app", "CREATE TABLE k.own (p int PRIMARY KEY)"), "");
    EXPECT_TRUE(cluster_.allows("app", Right::modify, "k", "own"));
    EXPECT_EQ(as("app", "DROP TABLE k.t"), "unauthorized");
    EXPECT_EQ(as("app", "DROP TABLE k.own"), "");
    execute("CREATE TABLE k.own (p int PRIMARY KEY)");
    EXPECT_FALSE(cluster_.allows("app", Right::modify, "k", "own"));
}

TEST_F(Roles, ASnapshotHasThemAndARebuildResetsThem) {
    const auto saved = cluster_.snapshot();
    execute("ALTER ROLE app WITH PASSWORD = 'two'");
    cluster_.lose_last_writes(10s);
    EXPECT_TRUE(cluster_.accepts_login("app", "two"));
    cluster_.restore(saved);
    EXPECT_TRUE(cluster_.accepts_login("app", "one"));
    cluster_.rebuild();
    EXPECT_EQ(list("LIST ROLES"), "('cassandra', true, true, {}, 'ALL')");
}

TEST_F(Roles, WithoutTheAuthorizerEveryUserMayDoEverythingExceptGrant) {
    auto options = cluster_.options();
    options.checks_permissions = false;
    Cluster open(options);
    EXPECT_EQ(shown(open.execute("CREATE USER app WITH PASSWORD 'one'")), "");
    EXPECT_EQ(shown(open.request(0, kCreateKeyspace, one, "app")), "");
    EXPECT_THAT(open.execute("GRANT SELECT ON KEYSPACE k TO app").error().what,
                testing::HasSubstr("AllowAllAuthorizer"));
    EXPECT_THAT(shown(open.read("SELECT value FROM system_views.settings")), testing::HasSubstr("AllowAllAuthorizer"));
}

TEST_F(Roles, TheObserverLearnsTheUser) {
    std::string user;
    cluster_.observe({.on_change = [&](const Change& change) { user = change.user; }});
    EXPECT_EQ(as("cassandra", "DELETE FROM k.t WHERE p = 1"), "");
    EXPECT_EQ(user, "cassandra");
}

}  // namespace
}  // namespace penumbra::sim
