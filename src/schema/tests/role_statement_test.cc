#include "schema/role_statement.h"

#include <gmock/gmock.h>

#include "schema/owed_schema.h"
#include "schema/role_change.h"

namespace penumbra::schema {
namespace {

TEST(RoleStatement, NamesTheRoleThatChanges) {
    const auto role = [](std::string_view text) { return RoleStatement::parse(text).role; };
    EXPECT_EQ(role("CREATE ROLE IF NOT EXISTS App WITH PASSWORD = 'x'"), "app");
    EXPECT_EQ(role("alter user App with password 'x'"), "App");
    EXPECT_EQ(role("DROP ROLE IF EXISTS 'it''s';"), "it's");
    EXPECT_EQ(role("REVOKE SELECT ON KEYSPACE shop FROM \"App\";"), "App");
    EXPECT_EQ(role("GRANT readers TO app"), "app");
    EXPECT_EQ(role("DROP IDENTITY 'x'"), "");
    EXPECT_EQ(role("CREATE ROLE IF NOT"), "");
}

TEST(RoleStatement, NamesWhatIsGranted) {
    const auto grant = RoleStatement::parse("GRANT Select, MODIFY PERMISSION ON TABLE shop.\"On\" TO app;");
    EXPECT_THAT(grant.permissions, ::testing::ElementsAre("select", "modify"));
    EXPECT_EQ(grant.resource, "TABLE shop.\"On\"");
    EXPECT_EQ(RoleStatement::parse("REVOKE 'Readers' FROM app").parent, "Readers");
}

TEST(RoleStatement, NoFormKeepsAPassword) {
    for (const auto* text : {"CREATE ROLE a WITH LOGIN = true AND PASSWORD = 'secret'",
                             "alter user password with password $$secret$$ nosuperuser",
                             "ALTER ROLE a /* was secret */ WITH PASSWORD='it''s secret' -- secret",
                             "ALTER ROLE a WITH HASHED PASSWORD = 'secret'",
                             "CREATE ROLE a WITH OPTIONS = {'bind': 'secret'} AND PASSWORD = 'secret'"}) {
        const auto stored = with_hash(text, "$2a$hash");
        EXPECT_THAT(stored, ::testing::Not(::testing::HasSubstr("secret")));
        EXPECT_EQ(RoleStatement::parse(stored).hash, "$2a$hash") << stored;
        EXPECT_EQ(RoleStatement::parse(stored).role, RoleStatement::parse(text).role);
        EXPECT_EQ(without_password(stored), without_password(text));
        EXPECT_THAT(without_password(stored), ::testing::Not(::testing::HasSubstr("hash")));
    }
    EXPECT_EQ(with_password("ALTER ROLE 'a' WITH HASHED PASSWORD = 'h' AND ACCESS TO DATACENTERS {'one'};", "p"),
              "ALTER ROLE 'a' WITH PASSWORD = 'p' AND ACCESS TO DATACENTERS {'one'}");
}

TEST(RoleStatement, OnlyAWholeChangeReplacesAnother) {
    const auto replaces = [](std::string_view later, std::string_view earlier) {
        return RoleStatement::parse(later).replaces(RoleStatement::parse(earlier));
    };
    EXPECT_TRUE(replaces("ALTER USER a WITH PASSWORD 'y'", "ALTER ROLE a WITH PASSWORD = ?"));
    EXPECT_TRUE(replaces("DROP ROLE a", "CREATE ROLE a WITH PASSWORD = ?"));
    EXPECT_FALSE(replaces("ALTER ROLE b WITH PASSWORD = 'y'", "ALTER ROLE a WITH PASSWORD = ?"));
    EXPECT_FALSE(replaces("ALTER ROLE a WITH PASSWORD = 'y'", "ALTER ROLE a WITH PASSWORD = ? AND LOGIN = false"));
    EXPECT_FALSE(replaces("CREATE ROLE IF NOT EXISTS a WITH PASSWORD = 'y'", "ALTER ROLE a WITH PASSWORD = ?"));
}

TEST(StoredRoleChange, TheFingerprintIsOptional) {
    for (const auto& fingerprint : {std::string(), fingerprint_of(""), fingerprint_of("$2a$10$hash")}) {
        const auto stored = StoredRoleChange::decode(StoredRoleChange{"*/", "DROP ROLE '*/'", fingerprint}.encode());
        EXPECT_EQ(stored.sender, "*/");
        EXPECT_EQ(stored.text, "DROP ROLE '*/'");
        EXPECT_EQ(stored.fingerprint, fingerprint);
    }
}

TEST(StoredRoleChange, KeepsItsSenderAndClosesNoTable) {
    OwedSchemaChange change;
    change.state = OwedSchemaChange::State::owed;
    change.statement = StoredRoleChange{"o'neil", "REVOKE SELECT ON shop.orders FROM app"}.encode();
    EXPECT_TRUE(change.is_role_change());
    EXPECT_EQ(StoredRoleChange::decode(change.statement).sender, "o'neil");
    EXPECT_EQ(StoredRoleChange::decode(change.statement).text, "REVOKE SELECT ON shop.orders FROM app");
    EXPECT_FALSE(closure_of(change));
}

}  // namespace
}  // namespace penumbra::schema
