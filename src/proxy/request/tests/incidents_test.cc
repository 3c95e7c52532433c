#include <gmock/gmock.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

std::vector<Incident> incidents_after(Phase phase, cql::ErrorCode code, std::string_view message) {
    World world(Seconds(5), Seconds(5));
    world.set_phase(phase);
    world.shadow().on_request = [&](const auto& asked) {
        asked.server->respond(asked, [&](Bytes& out, const cql::ResponseHead& head) {
            cql::encode_error(out, head, {code, message, {}});
        });
    };
    EXPECT_TRUE(Client::is_result(world.client()->run("UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = 1")));
    world.settle();
    return world.context().usage->of({{"app", "rows"}}, SteadyTime::min()).incidents;
}

TEST(Incidents, ALimitOfTheShadowIsHeldAgainstIt) {
    for (const auto phase : {Phase::shadow_sync, Phase::target_primary}) {
        const auto found = incidents_after(phase, cql::ErrorCode::invalid, "Batch too large");
        ASSERT_EQ(found.size(), 1U);
        EXPECT_EQ(found[0].side, routing::other(routing::primary_of(phase)));
        EXPECT_EQ(found[0].detail, "Batch too large");
        EXPECT_THAT(found[0].statement, ::testing::Not(::testing::HasSubstr("acme")));
    }
}

TEST(Incidents, AStateOfTheShadowIsNot) {
    EXPECT_TRUE(incidents_after(Phase::shadow_sync, cql::ErrorCode::invalid, "Undefined column name v").empty());
    EXPECT_TRUE(
        incidents_after(Phase::shadow_sync, cql::ErrorCode::unauthorized, "User service has no MODIFY").empty());
}

}  // namespace
}  // namespace penumbra::proxy::testing
