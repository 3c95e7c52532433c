#include "proxy/request/client_request.h"

#include <gmock/gmock.h>

#include "proxy/request/evaluated_frame.h"
#include "proxy/request/request_rules.h"
#include "proxy/tests/support/planned_request.h"

namespace penumbra::proxy::testing {
namespace {

TEST_F(PlannedRequest, SumsThePlansOfItsStatements) {
    EXPECT_TRUE(plan(kAcmeRead).is_read());
    EXPECT_EQ(plan(kAcmeCondition).traits.mirroring, Mirroring::resync);
    EXPECT_TRUE(request.is_conditional());
    EXPECT_EQ(plan(kAcmeCount).traits.mirroring, Mirroring::once);
    EXPECT_TRUE(request.is_counter());
    EXPECT_EQ(plan(kAcmeWrite).traits.mirroring, Mirroring::exact);
    EXPECT_TRUE(request.is_write() && request.is_of_one_partition());
}

TEST_F(PlannedRequest, KeepsItsBufferAndNoDecisionForTheNextRequest) {
    plan(kAcmeWrite).flags = {.is_mirrored = true, .needs_lease = true, .meets_repair = true};
    request.timestamp = 5;
    const auto serial = request.serial;
    const auto* buffer = request.frame.data();
    plan(kAcmeRead);
    EXPECT_FALSE(request.flags.is_mirrored || request.flags.needs_lease || request.flags.meets_repair);
    EXPECT_FALSE(request.timestamp);
    EXPECT_NE(request.serial, serial);
    EXPECT_EQ(request.frame.data(), buffer);
}

TEST_F(PlannedRequest, NamesAnUnknownIdAndReportsAMalformedFrame) {
    const Bytes id(16, 7);
    Bytes frame;
    cql::encode_execute(frame, {}, id, {}, {});
    request.assign(cql::view_frame(frame, cql::Direction::request).value());
    const auto unknown = request.decode(statements);
    ASSERT_TRUE(unknown && unknown->unknown_id);
    EXPECT_EQ(copy_of(*unknown->unknown_id), id);

    request.frame[cql::kHeaderSize] = 0x7F;  // the id is longer than the frame
    const auto malformed = request.decode(statements);
    ASSERT_TRUE(malformed);
    EXPECT_FALSE(malformed->unknown_id);
    EXPECT_NE(malformed->message, "");
}

TEST_F(PlannedRequest, MayWriteOnlyToItsPartition) {
    const sync::Place place("app", "rows", {sync::Place::Part{*plan(kAcmeWrite).token}});
    const auto may_write_there = [&](const ClientRequest& one) {
        return one.may_write() && one.may_touch(place, scratch);
    };
    EXPECT_TRUE(may_write_there(request));
    EXPECT_FALSE(may_write_there(plan("DELETE FROM app.rows WHERE tenant = 'birch'")));
    EXPECT_FALSE(may_write_there(plan(kAcmeCount)));
    EXPECT_FALSE(may_write_there(plan(kAcmeRead)));
    EXPECT_TRUE(may_write_there(plan(kAcmeRead, {.consistency = cql::Consistency::serial})));
}

TEST_F(PlannedRequest, BecomesExactWhenItsFunctionsAreEvaluated) {
    EXPECT_FALSE(EvaluatedFrame::of(plan(kAcmeWrite), statements, timestamps, 1));
    EXPECT_EQ(timestamps.next(), clock.wall_micros()) << "no timestamp was drawn";

    plan("UPDATE app.rows SET at = now() WHERE tenant = 'acme' AND id = 1");
    auto evaluated = EvaluatedFrame::of(request, statements, timestamps, 1);
    ASSERT_TRUE(evaluated);
    EXPECT_FALSE(evaluated->move_into(request, statements));
    request.plan(router, texts);
    EXPECT_THAT(std::string(request.query), ::testing::Not(::testing::HasSubstr("now()")));
    EXPECT_EQ(request.traits.mirroring, Mirroring::exact);
}

TEST_F(PlannedRequest, IsSplitOnlyIfItsRowsHaveDifferentPrimaries) {
    plan("SELECT * FROM app.rows");
    EXPECT_FALSE(needs_split(request, phases));
    router = router_in(Phase::target_primary);
    plan("SELECT * FROM app.rows");
    EXPECT_TRUE(needs_split(request, phases));
    plan(kAcmeRead);
    EXPECT_FALSE(needs_split(request, phases));
}

TEST_F(PlannedRequest, LosesItsConditionOnlyOnAScyllaThatIsNewToTheApplication) {
    constexpr auto* kJson = R"(INSERT INTO app.rows JSON '{"tenant": "acme", "id": 1}' IF NOT EXISTS)";
    EXPECT_EQ(lost_condition_refusal(plan(kJson), {false, true}), "");
    router = router_in(Phase::target_primary);
    EXPECT_NE(lost_condition_refusal(plan(kJson), {false, true}), "");
    EXPECT_EQ(lost_condition_refusal(request, {true, true}), "");
    EXPECT_EQ(lost_condition_refusal(request, {false, std::nullopt}), "");
}

TEST_F(PlannedRequest, GetsTheShadowsLevelOnlyAsAWriteToTheShadow) {
    ProxyOptions options;
    options.shadow_consistency = cql::Consistency::one;
    EXPECT_EQ(level_on(Role::shadow, plan(kAcmeWrite), options), cql::Consistency::one);
    EXPECT_FALSE(level_on(Role::primary, request, options));
    EXPECT_FALSE(level_on(Role::shadow, plan(kAcmeRead), options));
}

}  // namespace
}  // namespace penumbra::proxy::testing
