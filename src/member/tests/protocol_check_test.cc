#include "member/protocol_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "etcd/tests/etcd_server.h"
#include "member/fleet_store.h"
#include "member/links.h"

namespace penumbra::member {
namespace {

using ::testing::HasSubstr;

class ProtocolCheck : public ::testing::Test {
  protected:
    void SetUp() override { ASSERT_TRUE(store_.look_up()); }

    /// It stays present for kPresenceTtl. Nothing listens at its address.
    void announce_earlier_proxy(std::uint32_t id, bool is_worker = false) {
        FleetStore own(etcd_);
        ASSERT_TRUE(own.look_up());
        const Address address{.cql = Endpoint::parse("127.0.31.99:9042").value(),
                              .admin = "",
                              .version = "0.1.0",
                              .is_worker = is_worker,
                              .protocol = 0};
        ASSERT_TRUE(own.announce(fleet::MemberId(id), address));
    }
    void store_leader(fleet::MemberId leader) {
        fleet::Record record;
        record.leader = leader;
        ASSERT_TRUE(store_.write(store_.read().value().revision, record));
    }
    /// It does not wait.
    Status enter(bool is_worker = false) {
        return loop_.run<Status>([&] { return enter_protocol(etcd_, "0.2.0", is_worker, {SteadyTime()}, &stop_); });
    }

    const etcd::Options etcd_ =
        etcd::testing::EtcdServer::shared().state(::testing::UnitTest::GetInstance()->current_test_info()->name());
    FleetStore store_{etcd_};
    cluster::testing::Loop loop_;
    StopSignal stop_;
};

TEST_F(ProtocolCheck, ARunningFleetOfAnEarlierProtocolIsLeftAlone) {
    announce_earlier_proxy(1);
    store_leader(fleet::MemberId(1));
    const auto entered = enter();
    ASSERT_FALSE(entered);
    EXPECT_EQ(entered.error().what,
              "the proxy 127.0.31.99:9042 runs Penumbra 0.1.0, and this is 0.2.0 with another fleet protocol. Stop all "
              "proxies of the fleet, then start each one with the newer version on its own --data");
    EXPECT_EQ(store_.release().value().protocol, 0);
    EXPECT_FALSE(check_protocol(etcd_, "0.2.0", 0));
    EXPECT_TRUE(check_protocol(etcd_, "0.2.0", 1));
}

TEST_F(ProtocolCheck, AnOrderlyStopIsNotAwaited) {
    announce_earlier_proxy(1);
    store_leader(fleet::kNobody);
    announce_earlier_proxy(2, true);
    ASSERT_TRUE(enter(true));
    EXPECT_EQ(store_.release().value().protocol, 0) << "a worker does not upgrade the fleet";
    ASSERT_TRUE(enter());
    EXPECT_EQ(store_.release().value().protocol, fleet::kProtocol);
    EXPECT_TRUE(store_.copies().value().empty());
    const auto addresses = store_.addresses().value();
    EXPECT_EQ(addresses.size(), 2U) << "the fleet's release is no proxy";
    EXPECT_TRUE(addresses.at(fleet::MemberId(1)).is_present);
}

TEST_F(ProtocolCheck, AProxyThatStartsAfterTheResignationIsAwaited) {
    store_leader(fleet::kNobody);
    announce_earlier_proxy(1);
    EXPECT_FALSE(enter());
}

TEST_F(ProtocolCheck, AStoppedFleetOfALaterProtocolRefusesThisOne) {
    ASSERT_TRUE(store_.set_release({"0.3.0", fleet::kProtocol + 1}));
    const auto entered = enter();
    ASSERT_FALSE(entered);
    EXPECT_THAT(entered.error().what, HasSubstr("the fleet runs Penumbra 0.3.0, and this is 0.2.0"));
    EXPECT_FALSE(check_protocol(etcd_, "0.2.0", SIZE_MAX));
}

TEST(Links, AMessageOfAnotherProtocolIsRefused) {
    const Links links(fleet::MemberId(1), "secret", nullptr, [] { return 0; });
    const auto read = [&links](int protocol) {
        auto body = copy_of(bytes_of(std::string_view("secret")));
        Writer out(body);
        out.u32(2);
        out.i64(0);
        out.u8(static_cast<std::uint8_t>(protocol));
        const auto heard = links.read(text_of(body));
        return heard ? std::string() : heard.error().what;
    };
    EXPECT_EQ(read(fleet::kProtocol), "");
    EXPECT_THAT(read(fleet::kProtocol - 1), HasSubstr("the proxy 00000002 does not use fleet protocol"));
}

/// The record of fleet protocol 1 has a former leader, a verified scope, and nothing after its scopes.
TEST_F(ProtocolCheck, TheRecordOfTheFirstProtocolOpens) {
    const auto stored = from_hex(
        "0000000000000007"  // term
        "00000002"          // leader
        "0000000000000009"  // write
        "0000000000000063"  // epoch
        "0000000100000002"  // members
        "00000000"          // removed
        "00000001000000000000000600000001"
        "00000001000000040203"
        "0000000000000028");
    etcd::Client client(etcd_);
    client.set_addresses(etcd::look_up(etcd_).value());
    const auto key = "/penumbra/" + etcd_.name + "/fleet/record";
    ASSERT_TRUE(client.put(key, std::string(text_of(stored.value()))));
    fleet::Record expected;
    expected.term = fleet::Term(7);
    expected.leader = fleet::MemberId(2);
    expected.write = 9;
    expected.epoch = fleet::Epoch(99);
    expected.members = {fleet::MemberId(2)};
    expected.scopes = {{routing::ScopeId(4), {routing::Phase::shadow_sync, fleet::Epoch(40)}}};
    const auto read = store_.read();
    ASSERT_TRUE(read) << read.error().what;
    EXPECT_EQ(*read.value().record, expected);
    EXPECT_TRUE(store_.write(read.value().revision, expected));

    ASSERT_TRUE(client.put(key, std::string(text_of(stored.value()).substr(0, 50))));
    EXPECT_FALSE(store_.read());
}

}  // namespace
}  // namespace penumbra::member
