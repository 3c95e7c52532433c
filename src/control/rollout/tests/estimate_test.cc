#include "control/rollout/estimate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "control/tests/stories.h"

namespace penumbra::control {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Each partition of the played source has 10 rows and 1,000 bytes.

Task<Estimate> estimate_of_all(testing::World* w, const RolloutSpec& spec) {
    const auto migrations = w->coordinator->list();
    return estimate_rollout(w->coordinator.get(), migrations, spec, plan_waves(migrations, spec, {}, 0));
}

TEST(Estimate, CountsThePassesThatAreDue) {
    testing::with_two_tenants([](testing::World& w) -> Task<void> {
        RolloutSpec spec;
        auto estimate = co_await estimate_of_all(&w, spec);
        EXPECT_THAT(estimate.passes, ElementsAre(JobKind::copy, JobKind::verify));
        EXPECT_EQ(estimate.tables, 1U) << "shop.settings has no tenants";
        EXPECT_EQ(estimate.rows, 20);
        EXPECT_EQ(estimate.bytes, 2000);
        EXPECT_TRUE(estimate.is_rate_assumed);
        EXPECT_DOUBLE_EQ(estimate.seconds, 40.0 / 5000);

        const auto moved = co_await w.take_to("other", routing::Phase::target_primary);
        EXPECT_TRUE(moved);
        spec.is_preloaded = true;
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_THAT(estimate.passes, ElementsAre(JobKind::verify));
        EXPECT_EQ(estimate.rows, 10);

        spec.goal = routing::Phase::shadow_async;
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_THAT(estimate.passes, IsEmpty());
    });
}

TEST(Estimate, TakesTheLowestLimitAndAddsTheSoaks) {
    testing::with_two_tenants([](testing::World& w) -> Task<void> {
        RolloutSpec spec;
        w.coordinator->set_copy_rate(4);
        auto estimate = co_await estimate_of_all(&w, spec);
        EXPECT_FALSE(estimate.is_rate_assumed);
        EXPECT_EQ(estimate.seconds, 5) << "two jobs run at once";

        spec.wave_size = 1;
        spec.soak = Seconds(100);
        spec.rows_per_second = 5;
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_EQ(estimate.seconds, 208);

        w.coordinator->surroundings().budget->set_limits(2, 0);
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_EQ(estimate.seconds, 220);

        w.coordinator->surroundings().budget->set_limits(2, 100);
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_EQ(estimate.seconds, 240);
    });
}

TEST(Estimate, ARestLeavesOutTheTenantsOfOthers) {
    testing::with_two_tenants([](testing::World& w) -> Task<void> {
        w.source.rows["shop.orders"] = {"acme-id", "other-id", "third"};
        w.source.rows["shop.settings"] = {"a", "b"};
        NewMigration order;
        order.name = "rest";
        order.scope.is_rest = true;
        const auto created = co_await w.coordinator->create(order);
        EXPECT_TRUE(created);
        const std::vector<Migration> rest(1, w.migration("rest"));
        const RolloutSpec spec;
        const WavePlan plan;
        const auto estimate = co_await estimate_rollout(w.coordinator.get(), rest, spec, plan);
        EXPECT_EQ(estimate.tables, 2U);
        EXPECT_EQ(estimate.rows, 30);
    });
}

TEST(Estimate, NamesWhatItCouldNotSample) {
    CoordinatorOptions without_time;
    without_time.probe_timeout = Nanos(0);
    const auto story = [](testing::World& w) -> Task<void> {
        const RolloutSpec spec;
        auto estimate = co_await estimate_of_all(&w, spec);
        EXPECT_EQ(estimate.tables, 0U);
        EXPECT_THAT(estimate.unknown, ElementsAre("shop.orders: no time was left"));
        w.source.down = true;
        estimate = co_await estimate_of_all(&w, spec);
        EXPECT_THAT(estimate.unknown, ElementsAre("the source is down"));
    };
    testing::with_two_tenants(story, without_time);
}

}  // namespace
}  // namespace penumbra::control
