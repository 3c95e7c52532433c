#include "sim/etcd/server.h"

#include <thread>

#include <gmock/gmock.h>

#include "etcd/client.h"
#include "sim/os/simulation.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using Kind = EtcdFault::Kind;

struct Setup {
    Setup() {
        server.start();
        client.set_addresses(etcd::look_up(options).value());
    }

    void fail_next(EtcdFault fault) {
        server.set_faults([fault](auto, auto) mutable { return std::exchange(fault, {}); });
    }
    std::string value_of(const std::string& key) { return client.get(key).value().value; }

    EtcdServer server{Host::add("etcd", "10.0.0.9")};
    etcd::Options options = etcd::parse_etcd(server.url("test")).value();
    etcd::Client client{options};
};

void with_etcd(void (*test)(Setup&)) {
    simulate(1, [test] {
        Setup setup;
        test(setup);
    });
}

TEST(EtcdServerTest, ServesTheRealClientInPages) {
    with_etcd([](auto& at) {
        for (int i = 0; i < 250; ++i) ASSERT_TRUE(at.client.put("/a/" + std::to_string(i), "value"));
        EXPECT_EQ(at.client.range("/a/").value().size(), 250u);
        EXPECT_GT(at.client.health("key").value().bytes, 0u);
    });
}

TEST(EtcdServerTest, ALeaseExpiresWithItsKeysUnlessItIsRenewed) {
    with_etcd([](auto& at) {
        const auto lease = at.client.grant_lease(10s).value();
        ASSERT_TRUE(at.client.commit({.then = {etcd::Put{"owner", "me", lease}}}));
        std::this_thread::sleep_for(8s);
        ASSERT_TRUE(at.client.renew_lease(lease));
        std::this_thread::sleep_for(8s);
        EXPECT_EQ(at.value_of("owner"), "me");
        std::this_thread::sleep_for(3s);
        EXPECT_EQ(at.value_of("owner"), "");
        EXPECT_EQ(at.client.renew_lease(lease).error().code, Errc::not_found);
    });
}

TEST(EtcdServerTest, AFullStoreServesReadsAndRefusesWrites) {
    with_etcd([](auto& at) {
        ASSERT_TRUE(at.client.put("key", "old"));
        at.server.store().set_full(true);
        EXPECT_TRUE(etcd::is_full(at.client.put("key", "new").error()));
        EXPECT_TRUE(at.client.health("key").value().is_full);
        EXPECT_EQ(at.value_of("key"), "old");
        at.server.store().set_full(false);
        EXPECT_TRUE(at.client.put("key", "new"));
    });
}

TEST(EtcdServerTest, KeysAndLeasesSurviveAKill) {
    with_etcd([](auto& at) {
        const auto lease = at.client.grant_lease(10s).value();
        ASSERT_TRUE(at.client.commit({.then = {etcd::Put{"owner", "me", lease}}}));
        at.server.process().kill();
        std::this_thread::sleep_for(1min);
        EXPECT_EQ(at.client.get("owner").error().code, Errc::unavailable);
        at.server.start();
        std::this_thread::sleep_for(5s);
        EXPECT_EQ(at.value_of("owner"), "me");
    });
}

TEST(EtcdServerTest, ARestoreUsesRevisionsAgain) {
    with_etcd([](auto& at) {
        const auto snapshot = at.server.snapshot();
        const auto first = at.client.commit({.then = {etcd::Put{"key", "lost"}}}).value().revision;
        at.server.restore(snapshot);
        EXPECT_EQ(at.value_of("key"), "");
        EXPECT_EQ(at.client.commit({.then = {etcd::Put{"key", "new"}}}).value().revision, first);
    });
}

TEST(EtcdServerTest, FaultsDecideWhetherAFailedWriteIsApplied) {
    with_etcd([](auto& at) {
        at.fail_next({Kind::refused});
        EXPECT_EQ(at.client.put("key", "refused").error().code, Errc::unavailable);
        EXPECT_EQ(at.value_of("key"), "");

        at.fail_next({Kind::failed_after});
        EXPECT_EQ(at.client.put("key", "failed").error().code, Errc::unavailable);
        EXPECT_EQ(at.value_of("key"), "failed");

        at.fail_next({Kind::answer_lost});
        EXPECT_EQ(at.client.put("key", "lost").error().code, Errc::timeout);
        EXPECT_EQ(at.value_of("key"), "lost");

        at.fail_next({Kind::applied_late, 5s});
        EXPECT_EQ(at.client.put("key", "late").error().code, Errc::timeout);
        EXPECT_EQ(at.value_of("key"), "lost");
        std::this_thread::sleep_for(5s);
        EXPECT_EQ(at.value_of("key"), "late");
    });
}

}  // namespace
}  // namespace penumbra::sim
