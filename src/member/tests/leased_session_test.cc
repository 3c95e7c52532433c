#include "member/leased_session.h"

#include <memory>

#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "sync/tests/fake_session.h"

namespace penumbra::member {
namespace {

TEST(LeasedSession, ItSendsOnlyWithTheLeaseAndAlwaysKnowsTheTopology) {
    cluster::testing::Loop loop;
    auto owned = std::make_unique<sync::testing::FakeSession>();
    auto& cluster = *owned;
    cluster.tokens = {cql::Token(7)};
    cluster.remote = {"dc2"};
    const auto standing = std::make_shared<proxy::Standing>();
    const auto session = leased_session(std::move(owned), standing);
    const auto send = [&] { return loop.run<Result<Bytes>>([&] { return session->send({}, "", Deadline::never()); }); };

    EXPECT_EQ(send().error().code, Errc::unavailable);
    EXPECT_TRUE(cluster.sent_at.empty());
    EXPECT_EQ(session->ring(), cluster.tokens);
    EXPECT_EQ(session->racks(), cluster.racks());
    EXPECT_EQ(session->remote_datacenters("shop", cql::Token(7)), cluster.remote);
    standing->set(SteadyTime::max(), SteadyTime::max(), {});
    EXPECT_TRUE(send());
}

}  // namespace
}  // namespace penumbra::member
