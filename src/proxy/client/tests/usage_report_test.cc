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
        report_usage(usage, client, cql::parse(text), plan(text).pieces.front().plan->parts.front(), &schema, {});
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

}  // namespace
}  // namespace penumbra::proxy::testing
