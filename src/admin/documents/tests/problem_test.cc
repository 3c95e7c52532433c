#include "admin/documents/problem.h"

#include <gmock/gmock.h>

namespace penumbra::admin {
namespace {

TEST(GateRemedy, AWriterWithOldTimestampsIsOfferedNoTtlRule) {
    control::ChangeReport report;
    report.gates.push_back({control::MoveGate::ttls_known, false, "Wait until the writers have caught up"});
    EXPECT_THAT(remedy_of(report), ::testing::Not(::testing::HasSubstr("collection-ttl")));
    EXPECT_THAT(remedy_of(report), ::testing::HasSubstr("ttls_known")) << "without a hint, the refusal points to next:";
}

}  // namespace
}  // namespace penumbra::admin
