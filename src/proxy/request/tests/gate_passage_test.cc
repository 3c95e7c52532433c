#include "proxy/request/gate_passage.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

class PassageOfGates : public RequestParts, public ScopeGate::Waiter {
  public:
    void start() override { ++starts; }
    bool may_write_to(const sync::Place&) const override { return true; }

    int starts = 0;
};

TEST_F(PassageOfGates, IsInsideNoGateWhileOneHoldsIt) {
    receive(kAcmeWrite);
    request.scopes = {routing::kDefaultScope, kAcme};
    on([this] {
        shard->gate(kAcme).pause();
        EXPECT_FALSE(gates->enter(*this));
        EXPECT_TRUE(gates->is_waiting());
        EXPECT_TRUE(shard->gate(routing::kDefaultScope).in_flight().empty());

        shard->gate(kAcme).resume();
        EXPECT_EQ(starts, 1);
        gates->resume();
        EXPECT_TRUE(gates->enter(*this));
        EXPECT_TRUE(gates->is_inside(shard->gate(kAcme)));
        EXPECT_EQ(shard->counters().held, 1U);
        gates->reset();
        EXPECT_TRUE(shard->gate(kAcme).in_flight().empty());
    });
}

TEST_F(PassageOfGates, IsNotStartedAfterItGaveUp) {
    receive(kAcmeWrite);
    on([this] {
        shard->gate(kAcme).pause();
        EXPECT_FALSE(gates->enter(*this));
        gates->stop_waiting(*this);
        shard->gate(kAcme).resume();
    });
    EXPECT_EQ(starts, 0);
}

TEST_F(PassageOfGates, MarksAWriteThatPassesAnExpiredHold) {
    receive(kAcmeWrite);
    const auto place =
        std::make_shared<const sync::Place>("app", "rows", std::vector<sync::Place::Part>{{*request.token}});
    place->expire();
    on([&] {
        shard->gate(kAcme).hold(place);
        EXPECT_TRUE(gates->enter(*this));
    });
    EXPECT_TRUE(request.flags.meets_repair);
}

}  // namespace
}  // namespace penumbra::proxy::testing
