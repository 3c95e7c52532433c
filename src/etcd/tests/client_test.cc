#include "etcd/client.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "etcd/tests/etcd_server.h"

namespace penumbra::etcd {
namespace {

class EtcdClientTest : public ::testing::Test {
  protected:
    EtcdClientTest() { client_.set_addresses(look_up(options_).value()); }
    Options options_ = testing::EtcdServer::shared().state("client");
    Client client_{options_};
};

TEST_F(EtcdClientTest, AFailedConditionRunsTheOtherBranch) {
    const std::string binary("\0\xff", 2);
    const Transaction create{{{"/txn/a", 0}}, {Put{"/txn/a", binary}}, {Get{"/txn/missing"}, Get{"/txn/a"}}};
    const auto first = client_.commit(create).value();
    const auto second = client_.commit(create).value();
    EXPECT_TRUE(first.succeeded);
    EXPECT_FALSE(second.succeeded);
    ASSERT_EQ(second.reads.size(), 2U);
    EXPECT_EQ(second.reads[0].revision, 0);
    EXPECT_EQ(second.reads[1].revision, first.revision);
    EXPECT_EQ(second.reads[1].value, binary);
}

TEST_F(EtcdClientTest, ARangeReadsAllPagesOfOneRevision) {
    Transaction fill{.then = {Put{"/range0", "outside"}}};
    for (int i = 0; i < 120; ++i) fill.then.emplace_back(Put{fmt::format("/range/{:03}", i), "v"});
    const auto filled = client_.commit(fill).value();
    ASSERT_TRUE(client_.commit({.then = {DeletePrefix{"/range/"}}}));
    EXPECT_TRUE(client_.range("/range/").value().empty());
    EXPECT_EQ(client_.range("/range/", filled.revision).value().size(), 120U);
    EXPECT_EQ(client_.get("/range0").value().value, "outside");
}

TEST_F(EtcdClientTest, AKeyEndsWithItsLease) {
    const auto lease = client_.grant_lease(Seconds(600)).value();
    ASSERT_TRUE(client_.commit({.then = {Put{"/leased", "v", lease}}}));
    EXPECT_EQ(client_.get("/leased").value().lease, lease);
    EXPECT_GT(client_.lease_ttl(lease).value(), Seconds(0));
    ASSERT_TRUE(client_.revoke_lease(lease));
    EXPECT_EQ(client_.get("/leased").value().revision, 0);
    EXPECT_EQ(client_.lease_ttl(lease).value(), Seconds(0));
}

}  // namespace
}  // namespace penumbra::etcd
