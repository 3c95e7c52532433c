#include "control/checks/grant_script.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/fakes.h"

namespace penumbra::control {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

struct GrantScript : ::testing::Test {
    cql::SchemaPtr source = testing::shop_schema();
    GrantFacts facts{.own = {"svc", false, {}}, .record_keyspace = "penumbra"};
};

TEST_F(GrantScript, HasTheRecordTheRowsAndTheRoles) {
    facts.has_record = true;
    facts.own.given.add("SELECT", "<keyspace shop>");
    const auto script = grant_script(facts, *source, *source);
    EXPECT_THAT(script, StartsWith("-- To keep the record, penumbra.penumbra_record\n"
                                   "GRANT SELECT ON TABLE penumbra.penumbra_record TO svc;\n"
                                   "GRANT MODIFY ON TABLE penumbra.penumbra_record TO svc;\n"
                                   "-- To move the rows and the schema\n"
                                   "GRANT MODIFY ON KEYSPACE shop TO svc;\n"
                                   "GRANT ALTER ON KEYSPACE shop TO svc;\n"
                                   "GRANT DROP ON KEYSPACE shop TO svc;\n"
                                   "GRANT CREATE ON KEYSPACE shop TO svc;\n"));
    EXPECT_THAT(script, AllOf(HasSubstr("\nGRANT CREATE ON ALL KEYSPACES TO svc;\n"),
                              HasSubstr("\nGRANT DESCRIBE ON ALL ROLES TO svc;\n"),
                              HasSubstr("afterwards\nGRANT ALL PERMISSIONS ON ALL ROLES TO svc;\n")));
    facts.gets_roles = false;
    EXPECT_THAT(grant_script(facts, *source, *source), Not(HasSubstr("ALL PERMISSIONS")));
}

TEST_F(GrantScript, NamesNothingThatAnEmptyClusterLacks) {
    const std::string create = "GRANT CREATE ON ALL KEYSPACES TO svc;\n";
    const auto script = grant_script(facts, cql::Schema(), *source);
    EXPECT_THAT(script, StartsWith("-- To create the record, penumbra.penumbra_record\n" + create));
    EXPECT_EQ(script.find(create), script.rfind(create));
    EXPECT_THAT(script, AllOf(Not(HasSubstr("shop")), Not(HasSubstr("TABLE penumbra"))));
}

TEST_F(GrantScript, LeavesOutWhatTheUserHas) {
    facts.has_record = true;
    facts.own.given.add("SELECT", "<keyspace penumbra>");
    facts.own.given.add("MODIFY", "<table penumbra.penumbra_record>");
    EXPECT_THAT(grant_script(facts, *source, *source), StartsWith("-- To move the rows"));
    facts.own.unlimited = true;
    EXPECT_EQ(grant_script(facts, *source, *source), "");
}

}  // namespace
}  // namespace penumbra::control
