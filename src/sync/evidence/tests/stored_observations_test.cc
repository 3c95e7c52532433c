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

}  // namespace
}  // namespace penumbra::sync
