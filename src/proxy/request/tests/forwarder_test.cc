#include "proxy/request/forwarder.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/request_parts.h"

namespace penumbra::proxy::testing {
namespace {

class Forwarding : public RequestParts, public Forwarder::Listener {
  public:
    void start() override { ++starts; }
    void on_leader_end(AtLeader /*how*/) override { ++finishes; }

  protected:
    void join(bool leads, SteadyTime member_until = SteadyTime::max()) {
        const auto standing = std::make_shared<Standing>();
        standing->set(leads ? SteadyTime::max() : SteadyTime(), member_until, {});
        shard->set_fleet({.leads = leads, .standing = standing, .announce = [](ScopeId) {}});
    }
    FleetRoute::To route() { return route_in_fleet(*shard, request, {request.phase}).to; }

    int starts = 0;
    int finishes = 0;
};

TEST_F(Forwarding, AFollowerServesOnlyTenantsThatStayAndOnlyAsAMember) {
    join(false);
    receive(kAcmeRead);
    EXPECT_EQ(route(), FleetRoute::To::leader);
    receive("SELECT v FROM app.rows WHERE tenant = 'birch'");
    EXPECT_EQ(route(), FleetRoute::To::here);
    join(false, SteadyTime());
    EXPECT_EQ(route(), FleetRoute::To::next_proxy);
}

TEST_F(Forwarding, TheLeadersFirstWriteWaitsForItsAnnouncement) {
    join(true);
    receive(kAcmeWrite);
    EXPECT_EQ(route(), FleetRoute::To::leader);
    shard->written_scopes().allow(request.scopes);
    EXPECT_EQ(route(), FleetRoute::To::here_with_lease);
}

TEST_F(Forwarding, WithoutALeaderTheRequestIsRetriedAndThenRedirected) {
    join(false);
    const auto stream = receive(kAcmeWrite);
    on([this] {
        Forwarder forwarder(*shard, request, *response, *this);
        const auto now = Shard::here().now();
        forwarder.send();
        shard->leader().look_again(now);
        EXPECT_EQ(starts, 1);
        EXPECT_FALSE(forwarder.is_active());
        forwarder.send();
        shard->leader().look_again(now + kLeaderPatience);
    });
    EXPECT_EQ(finishes, 1);
    EXPECT_EQ(Client::error(client->wait(stream)), cql::ErrorCode::is_bootstrapping);
    world.loop.run_void([this] { return shard->leader().stop(); });
}

}  // namespace
}  // namespace penumbra::proxy::testing
