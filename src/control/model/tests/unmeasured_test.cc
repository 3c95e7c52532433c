#include "control/model/unmeasured.h"

#include <gtest/gtest.h>

#include "cql/protocol/error_message.h"

namespace penumbra::control {
namespace {

TEST(Unmeasured, OnlyAnErrorThatMayPassLeavesAGateUnmeasured) {
    const auto from_server = [](cql::ErrorCode code) { return Error(Errc::server, "no", static_cast<int>(code)); };
    EXPECT_EQ(without_answer("the roles", {Errc::timeout, "silence"}),
              "could not be measured: the check of the roles timed out (silence)");
    for (const auto& error : {Error(Errc::closed, "reset"), Error(Errc::unavailable, "no node"),
                              from_server(cql::ErrorCode::overloaded), from_server(cql::ErrorCode::read_timeout)})
        EXPECT_TRUE(is_unmeasured(without_answer("the roles", error))) << to_string(error);
    for (const auto& error : {Error(Errc::conflict, "no grant"), from_server(cql::ErrorCode::unauthorized),
                              from_server(cql::ErrorCode::invalid)})
        EXPECT_FALSE(is_unmeasured(without_answer("the roles", error))) << to_string(error);
}

TEST(Unmeasured, AFaultDecidesUnlessItMayEndByItself) {
    const GateResult late{MoveGate::users_ready, false, without_answer("the roles", {Errc::timeout, "silence"})};
    const auto decider = [](const std::vector<GateResult>& gates) { return deciding_gate(gates)->gate; };
    EXPECT_EQ(deciding_gate({{MoveGate::copied, true, "copied"}}), nullptr);
    EXPECT_EQ(decider({late, {MoveGate::statements_ready, false, "refused"}}), MoveGate::statements_ready);
    EXPECT_EQ(decider({{MoveGate::journal_drained, false, "pending"}}), MoveGate::journal_drained);
    EXPECT_EQ(decider({{MoveGate::journal_drained, false, "pending"}, late}), MoveGate::users_ready);
    EXPECT_EQ(decider({{MoveGate::in_step, false, "lost", Remedy::fail_over_to_target}, late}), MoveGate::in_step);
}

}  // namespace
}  // namespace penumbra::control
