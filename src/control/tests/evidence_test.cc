#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/tests/support/loop.h"
#include "control/model/data_gates.h"
#include "control/tests/fakes.h"

namespace penumbra::control {

namespace {

class EvidenceTest : public ::testing::Test {
  protected:
    using Phase = routing::Phase;

    void SetUp() override {
        ASSERT_TRUE(loop.run<Status>([this] { return world.start(); }));
        ASSERT_TRUE(loop.run<Result<Migration>>([this] { return world.create("acme", "acme-id"); }));
    }
    void TearDown() override {
        loop.run_void([this] { return world.stop(); });
    }
    void take_to(Phase phase) {
        ASSERT_TRUE(loop.run<Status>([&] { return world.take_to("acme", phase); }));
    }
    void run(JobKind kind, bool repair = false) {
        ASSERT_TRUE(loop.run<Result<JobView>>([&] { return world.finish_job("acme", kind, repair); }));
    }
    std::string refusal_of(Phase phase) {
        const auto report = loop.run<ChangeReport>([&] { return world.switch_to("acme", phase); });
        return report.refusal ? report.refusal->what : "";
    }

    testing::TempDirectory directory;
    cluster::testing::Loop loop;
    testing::World world{directory.path()};
};

TEST_F(EvidenceTest, ACopyWithRejectedRowsIsNotCopied) {
    take_to(Phase::shadow_async);
    world.work.rejected = 2;
    run(JobKind::copy);
    EXPECT_THAT(refusal_of(Phase::shadow_sync), ::testing::HasSubstr("rejected 2 writes"));
}

TEST_F(EvidenceTest, ALongKeyDoesNotHideWhyItsRowWasRejected) {
    take_to(Phase::shadow_async);
    world.work.rejected = 1;
    run(JobKind::copy);
    const auto migration = world.store->migrations().value().at(0);
    auto job = world.store->last_job(migration.id, JobKind::copy).value().value();
    job.report.samples.push_back(
        {"shop.orders", "id='" + std::string(80'000, 'x') + "'", "", sync::DifferenceKind::refused, "", "too long"});
    ASSERT_TRUE(world.store->end_job(job, migration));
    const auto refusal = refusal_of(Phase::shadow_sync);
    EXPECT_THAT(refusal, ::testing::HasSubstr("xx…: too long"));
    EXPECT_LT(refusal.size(), 1000U);
}

TEST_F(EvidenceTest, ARepairWithUnreadRowsIsNotClean) {
    take_to(Phase::shadow_sync);
    world.work.differences = 1;
    world.work.unread = 1;
    run(JobKind::verify, true);
    EXPECT_THAT(refusal_of(Phase::target_primary), ::testing::HasSubstr("verified"));
}

TEST_F(EvidenceTest, CompleteComparesTheSourceAfterTheSwitch) {
    take_to(Phase::target_primary);
    world.work.differences = 1;
    EXPECT_THAT(refusal_of(Phase::target_only), ::testing::HasSubstr("1 difference found"));
    run(JobKind::verify, true);
    EXPECT_EQ(refusal_of(Phase::target_only), "");
}

TEST_F(EvidenceTest, CompleteRequiresTheSourceDespiteAnEarlierVerify) {
    take_to(Phase::target_primary);
    run(JobKind::verify);
    world.source.down = true;
    EXPECT_THAT(refusal_of(Phase::target_only), ::testing::HasSubstr("the source is down, so it cannot be compared"));
    world.source.down = false;
    EXPECT_EQ(refusal_of(Phase::target_only), "");
}

}  // namespace

}  // namespace penumbra::control
