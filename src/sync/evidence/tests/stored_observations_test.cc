#include <gtest/gtest.h>

#include "sync/evidence/observations.h"

namespace penumbra::sync {
namespace {

class StoredObservations : public ::testing::Test {
  protected:
    const Observation unsent = Observation::unsent_ttls_of(routing::ScopeId(1));
    Observations observations;
};

TEST_F(StoredObservations, AValueCountsOnceItsWriteHasSucceeded) {
    observations.add(unsent, 100);
    const auto seen = observations.begin_store();
    observations.add(unsent, 110);
    EXPECT_FALSE(observations.is_stored(unsent, 100));
    observations.end_store(seen);
    EXPECT_TRUE(observations.is_stored(unsent, 100));
    EXPECT_FALSE(observations.is_stored(unsent, 110));
    observations.begin_store();
    EXPECT_TRUE(observations.is_stored(unsent, 100)) << "the state has the old value or the new one";
}

TEST_F(StoredObservations, AWriteInFlightThatRemovesOneEndsItAtOnce) {
    observations.add(unsent, 100);
    observations.end_store(observations.begin_store());
    observations.erase(unsent);
    observations.begin_store();
    observations.add(unsent, 100);
    EXPECT_FALSE(observations.is_stored(unsent, 100));
}

TEST(Observations, KeepTheEndOfTheLastPeriodWithHiddenElementTimes) {
    Observations observations;
    observations.see_element_times(false, 10);
    EXPECT_EQ(observations.element_times_hidden_until(), std::nullopt);
    observations.see_element_times(true, 20);
    EXPECT_EQ(observations.element_times_hidden_until(), INT64_MAX);
    observations.see_element_times(false, 30);
    observations.see_element_times(false, 40);
    EXPECT_EQ(observations.element_times_hidden_until(), 30);
    observations.see_element_times(true, 25);  // A node is rolled back, and the clock has gone back.
    EXPECT_EQ(observations.element_times_hidden_until(), INT64_MAX);
    observations.see_element_times(false, 50);
    EXPECT_EQ(observations.element_times_hidden_until(), 50);
}

}  // namespace
}  // namespace penumbra::sync
