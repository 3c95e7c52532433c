#include "proxy/client/usage_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cql/language/parser.h"
#include "proxy/tests/support/planned_request.h"

namespace penumbra::proxy::testing {
namespace {

class UsageReports : public PlannedRequest {
  protected:
    /// The functions for which a user who sends the statement is recorded to need EXECUTE.
    std::vector<std::string> functions_of(const std::string& text) {
        auto schema = *router->schema();
        schema.add_function({"app", "own(text)", "text"});
        schema.add_function({"other", "far(text)", "text"});
        schema.add_function({"other", "\"Far\"(text)", "text"});
        ClientIdentity client;
        client.accepted(Side::source, cluster::plain_login({"alice", "a"}), {}, true);
        Usage usage;
        report_usage(usage, &client, cql::parse(text), plan(text).pieces.front().plan->parts.front(), &schema, {});
        const auto used = usage.of({{"app", "rows"}}, SteadyTime::min());
        std::vector<std::string> names;
        for (const auto& one : used.users.at(0).permissions) {
            if (one.permission == Permission::execute) names.push_back(one.function.first + "." + one.function.second);
        }
        return names;
    }
};

TEST_F(UsageReports, ACallOfAUserDefinedFunctionRequiresExecute) {
    using ::testing::UnorderedElementsAre;
    EXPECT_THAT(functions_of("SELECT OWN(v) FROM app.rows"), UnorderedElementsAre("app.own"));
    EXPECT_THAT(functions_of("SELECT other.far(own(v)), other.\"Far\"(v) FROM app.rows"),
                UnorderedElementsAre("app.own", "other.far", "other.Far"));
    EXPECT_THAT(functions_of("UPDATE app.rows SET v = 'x' WHERE tenant = own('a') AND id = 1"),
                UnorderedElementsAre("app.own"));
    EXPECT_THAT(functions_of("SELECT far(v), other.own(v), toJson(v) AS own FROM app.rows WHERE tenant = 'own(v)'"),
                ::testing::IsEmpty());
}

TEST_F(UsageReports, EachRestrictionOfAMaskedColumnRequiresSelectMasked) {
    auto table = *router->schema()->table("app", "rows");
    table.masks = {{"id", "mask_default"}};
    cql::Schema schema;
    schema.add_table(std::move(table));
    ClientIdentity client;
    client.accepted(Side::source, cluster::plain_login({"alice", "a"}), {}, true);
    const auto is_required = [&](const std::string& more) {
        const auto text = "SELECT * FROM app.rows WHERE tenant = 'acme'" + more;
        Usage usage;
        report_usage(usage, &client, cql::parse(text), plan(text).pieces.front().plan->parts.front(), &schema, {});
        const auto used = usage.of({{"app", "rows"}}, SteadyTime::min());
        return std::ranges::count(used.users.at(0).permissions, Permission::select_masked,
                                  &UsedPermission::permission) > 0;
    };
    EXPECT_FALSE(is_required(""));
    EXPECT_TRUE(is_required(" AND id = 1"));
    EXPECT_TRUE(is_required(" AND (id) > (1)"));
}

TEST(FullUsage, LeavesAGapForTheTableWithTheMostStatements) {
    const auto before = capacities();
    set_capacities({.statement_shapes = 3, .unchecked_statements = 0});
    Usage usage;
    std::uint64_t shape = 0;
    for (const std::string table : {"a", "b", "b", "c"})
        usage.add_statement(++shape, {{"app", table}, "SELECT * FROM app." + table}, {});
    set_capacities(before);
    const auto others = usage.of({{"app", "a"}, {"app", "c"}}, SteadyTime::min());
    EXPECT_EQ(others.statements.size(), 2U);
    EXPECT_TRUE(others.gaps.empty());
    EXPECT_EQ(usage.of({UsedTable{"app", "b"}}, SteadyTime::min()).gaps.size(), 1U);
}

}  // namespace
}  // namespace penumbra::proxy::testing
