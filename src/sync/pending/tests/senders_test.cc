#include "sync/pending/senders.h"

#include <memory>

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::sync {
namespace {

TEST(Senders, PastTheCapacityTheOldestWriteLosesItsLogin) {
    const Excess excess;
    const auto login = std::make_shared<const cluster::Login>();
    Senders senders;
    set_capacities({.senders = 1});
    senders.add(journal::EntryId(1), {login, login});
    senders.add(journal::EntryId(2), {login, login});
    set_capacities({});
    EXPECT_EQ(senders.find(journal::EntryId(1), routing::Side::source), nullptr);
    EXPECT_EQ(senders.find(journal::EntryId(2), routing::Side::source), login);
    EXPECT_EQ(excess.of(Capacity::senders), 1U);
}

}  // namespace
}  // namespace penumbra::sync
