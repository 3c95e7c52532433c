#include "proxy/request/leg.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

using OneLeg = RequestParts;

TEST_F(OneLeg, ReportsTheResponseOnce) {
    receive(kAcmeWrite);
    run_primary();
    world.loop.turn();
    EXPECT_EQ(leg_ends, 1);
    EXPECT_TRUE(primary->is_ok());
    EXPECT_TRUE(Client::is_result(leg_response));
    EXPECT_EQ(world.source->applied.size(), 1U);
}

TEST_F(OneLeg, ForgetsARefusalAtItsReset) {
    refuse_with(*world.source, cql::ErrorCode::syntax_error);
    receive(kAcmeWrite);
    run_primary();
    EXPECT_EQ(primary->outcome(), LegOutcome::refused);
    EXPECT_TRUE(primary->is_text_refused());
    on([this] { primary->reset(); });
    EXPECT_EQ(primary->outcome(), LegOutcome::unused);
    EXPECT_FALSE(primary->is_text_refused());
}

TEST_F(OneLeg, DropsAResponseThatComesAfterItGaveUp) {
    world.source->on_request = [](const auto&) {};
    receive(kAcmeWrite);
    on([this] { primary->send(Side::source); });
    world.loop.until([this] { return !world.source->asked.empty(); });
    on([this] {
        primary->abandon();
        world.source->obey(world.source->asked.back());
    });
    world.loop.turn();
    EXPECT_EQ(leg_ends, 0);
    EXPECT_EQ(primary->applied(), cluster::Applied::unknown);
}

}  // namespace
}  // namespace penumbra::proxy::testing
