#include "control/store/tests/store_fixture.h"

namespace penumbra::control {

namespace {

using StateRetention = BothBackends;
INSTANTIATE_TEST_SUITE_P(, StateRetention, ::testing::Values("sqlite", "etcd"),
                         [](const auto& of) { return of.param; });

TEST_P(StateRetention, RemovesOnlyExpiredHistory) {
    const auto now = Clock::system().wall_micros();
    std::vector<JobId> expired, kept;
    {
        auto store = open();
        const auto acme = add(store, "acme");
        const auto gone = add(store, "gone");
        expired = {finish(store, acme, JobKind::copy), finish(store, gone, JobKind::copy)};
        kept = {finish(store, acme, JobKind::copy), finish(store, acme, JobKind::verify, now),
                start(store, acme, JobKind::verify).id, finish(store, acme, JobKind::verify)};
        must(store.remove(gone.id));
        log(store, now);
        for (int i = 0; i < 70; ++i) log(store);
    }
    EXPECT_EQ(open().audit({}, 99).value().size(), 71U) << "the default keeps everything";
    place_.retention = {Seconds(3600), Seconds(3600)};
    EXPECT_EQ(open().audit({}, 99).value().size(), 1U);
    place_.retention = {};
    auto store = open();
    for (const auto id : expired) EXPECT_FALSE(store.job(id).value()) << id.value();
    for (const auto id : kept) EXPECT_TRUE(store.job(id).value()) << id.value();
    EXPECT_EQ(store.audit({}, 99).value().size(), 1U);
    EXPECT_EQ(log(store), 72U);
}

}  // namespace

}  // namespace penumbra::control
