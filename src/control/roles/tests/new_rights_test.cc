#include "control/roles/new_rights.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

/// The table shop.orders moves to the target. On both clusters, ann may read its keyspace.
class NewRights : public ::testing::Test {
  protected:
    NewRights() {
        source.roles["ann"].can_login = true;
        source.roles["ann"].grants = {{"SELECT", "<keyspace shop>"}};
        target = source;
    }
    std::vector<std::string> problems() const {
        std::vector<std::string> texts;
        for (const auto& one : new_rights(source, target, change)) texts.push_back(one.problem);
        return texts;
    }

    RoleCatalog source;
    RoleCatalog target;
    PrimaryChange change{.tables = {{"shop", "orders"}}};
};

TEST_F(NewRights, AGrantCountsByWhatItAllowsOnTheTablesThatMove) {
    target.roles["ann"].grants = {
        {"SELECT", "<all keyspaces>"}, {"MODIFY", "<keyspace payroll>"}, {"MODIFY", "<table shop.carts>"}};
    EXPECT_THAT(problems(), IsEmpty());
    target.roles["ann"].grants.emplace("MODIFY", "<table shop.orders>");
    EXPECT_THAT(
        problems(),
        ElementsAre(
            "on the target, ann would gain MODIFY ON TABLE shop.orders (REVOKE MODIFY ON TABLE shop.orders FROM ann)"));
}

TEST_F(NewRights, TheRemedyNamesTheMembershipOrTheRoleThatDiffers) {
    target.roles["writers"].grants = {{"MODIFY", "<all keyspaces>"}};
    target.roles["staff"].member_of = {"writers"};
    target.roles["ann"].member_of = {"staff"};
    EXPECT_THAT(problems(), ElementsAre(EndsWith("(REVOKE staff FROM ann)")));
    source.roles["staff"] = {};
    source.roles["ann"].member_of = {"staff"};
    EXPECT_THAT(problems(), ElementsAre(EndsWith("(REVOKE MODIFY ON ALL KEYSPACES FROM writers)")));
}

TEST_F(NewRights, ASuperuserIsNewUnlessTheUserIsOneAlready) {
    target.roles["ann"].is_superuser = true;
    EXPECT_THAT(problems(), ElementsAre(EndsWith("(ALTER ROLE ann WITH SUPERUSER = false)")));
    source.roles["ann"].is_superuser = true;
    EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(NewRights, ALoginThatOnlyTheNextPrimaryHasCountsIfItReachesTheTables) {
    target.roles["bob"].can_login = true;
    target.roles["bob"].grants = {{"SELECT", "<keyspace payroll>"}};
    EXPECT_THAT(problems(), IsEmpty());
    source.roles["ann"].can_login = false;
    EXPECT_THAT(problems(), ElementsAre(EndsWith("(ALTER ROLE ann WITH LOGIN = false)")));
}

TEST_F(NewRights, AMappedUserIsComparedWithItsOtherName) {
    target.roles["anne"] = target.roles.extract("ann").mapped();
    change.names = {{"ann", "anne"}};
    EXPECT_THAT(problems(), IsEmpty());
    target.roles["anne"].grants.emplace("DROP", "<keyspace shop>");
    EXPECT_THAT(problems(), ElementsAre(EndsWith("FROM anne)")));
}

TEST_F(NewRights, ARestrictionThatTheNextPrimaryLacksIsANewRight) {
    source.roles["ann"].restriction = "CIDR groups";
    EXPECT_THAT(problems(), ElementsAre(HasSubstr("access from outside its CIDR groups")));
}

TEST_F(NewRights, AClusterWithoutChecksGivesEveryUserWhatItLacks) {
    target = {};
    target.checks_passwords = target.checks_permissions = false;
    EXPECT_THAT(problems(), ElementsAre(HasSubstr("ann would gain MODIFY on shop.orders")));
    EXPECT_THAT(weaker_checks(source, target, routing::Side::target), HasSubstr("PasswordAuthenticator"));
    EXPECT_EQ(weaker_checks(target, source, routing::Side::source), "");
    change.accepted = {{"ann"}};
    EXPECT_THAT(problems(), IsEmpty());
    source.is_complete = false;
    EXPECT_THAT(problems(), ElementsAre(HasSubstr("not every user")));
    change.accepted = {{"*"}};
    EXPECT_THAT(problems(), IsEmpty());
}

TEST_F(NewRights, ALoginCountsAlsoWithoutAnyAuthorizer) {
    source.checks_permissions = target.checks_permissions = false;
    EXPECT_THAT(problems(), IsEmpty());
    source.roles.erase("ann");
    EXPECT_THAT(problems(), ElementsAre(EndsWith("(ALTER ROLE ann WITH LOGIN = false)")));
}

TEST_F(NewRights, AClusterWithoutAnAuthorizerUnmasks) {
    source.roles["ann"].grants.emplace("MODIFY", "<keyspace shop>");
    target.checks_permissions = false;
    EXPECT_THAT(problems(), IsEmpty());
    change.masked_tables = change.tables;
    EXPECT_THAT(problems(), ElementsAre(HasSubstr("UNMASK on shop.orders")));
}

TEST_F(NewRights, ARightAboutMasksCountsOnlyOnATableThatHasOne) {
    source.has_masks = target.has_masks = true;
    target.roles["ann"].grants.emplace("UNMASK", "<keyspace shop>");
    target.roles["ann"].grants.emplace("SELECT_MASKED", "<all keyspaces>");
    EXPECT_THAT(problems(), IsEmpty());
    change.masked_tables = change.tables;
    EXPECT_THAT(problems(), ElementsAre(HasSubstr("gain SELECT_MASKED"), HasSubstr("gain UNMASK")));
}

}  // namespace
}  // namespace penumbra::control
