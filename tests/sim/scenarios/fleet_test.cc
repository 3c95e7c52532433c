// The incidents of tests/sim/fleet, and the faults that a fleet must hide from its clients.

#include <cstdio>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fleet/rules.h"
#include "sim/fleet/incident.h"

namespace penumbra::sim::incidents {
namespace {

using testing::Each;
using testing::IsEmpty;
using testing::StartsWith;

void play_in_child(std::uint64_t seed, Start start, const std::function<void(Testbed&)>& disturb) {
    ASSERT_EQ(std::fflush(nullptr), 0);
    if (const auto child = ::fork(); child != 0) {
        int status = -1;
        ASSERT_EQ(::waitpid(child, &status, 0), child);
        EXPECT_EQ(status, 0) << "seed " << seed << " failed, as printed above";
        return;
    }
    const auto history = Testbed::play(seed, start, disturb);
    if (const auto& violation = history.violation()) ADD_FAILURE() << violation->kind << ": " << violation->text;
    if (testing::Test::HasFailure()) fmt::print("{}\n", fmt::join(history.runbook(), "\n"));
    ::_exit(std::fflush(nullptr) != 0 || testing::Test::HasFailure() ? 1 : 0);
}

class FleetIncident : public testing::TestWithParam<Incident> {};

TEST_P(FleetIncident, DoesNoHarm) {
    for (const std::uint64_t seed : {1, 2})
        ASSERT_NO_FATAL_FAILURE(play_in_child(seed, GetParam().start, GetParam().disturb));
}

INSTANTIATE_TEST_SUITE_P(All, FleetIncident, testing::ValuesIn(all_incidents()),
                         [](const auto& incident) { return std::string(incident.param.name); });

TEST(Fleet, AHandoverFailsNoRequestOfTheOtherProxies) {
    play_in_child(1, Start::shadowed, [](Testbed& bed) {
        auto& requests = bed.traffic().requests();
        bed.stored().on_change([&bed](const fleet::Record&) {
            for (const auto& [term, journal] : bed.stored().record().journals)
                EXPECT_EQ(journal.state, fleet::FormerJournal::State::orderly);
        });
        for (int handover = 0; handover < 3; ++handover) {
            auto& leader = bed.roles().leader;
            bed.terminate(leader);
            EXPECT_NE(&bed.roles().leader, &leader);
            bed.restart(leader);
            bed.wait(Seconds(3));
            EXPECT_THAT(std::exchange(requests.errors, {}), Each(StartsWith(leader.host.name())));
        }
        EXPECT_LT(requests.longest, Millis(300));
    });
}

TEST(Fleet, AHandoverPassesOverAProxyThatHasJustStopped) {
    // The seed decides which follower stops, and which one the leader prefers.
    for (const std::uint64_t seed : {1, 2, 3, 4}) {
        play_in_child(seed, Start::shadowed, [](Testbed& bed) {
            const auto [leader, stopped, successor] = bed.roles();
            bed.terminate(stopped);
            bed.terminate(leader);
            EXPECT_EQ(&bed.roles().leader, &successor);
            bed.wait(Seconds(1));
            EXPECT_THAT(bed.traffic().requests().errors, Each(testing::Not(StartsWith(successor.host.name()))));
            EXPECT_LT(bed.traffic().requests().longest, fleet::kOffer);
            bed.restart(leader);
            bed.restart(stopped);
        });
    }
}

TEST(Fleet, AFollowerServesAShadowedTenantItselfAndStatusCountsIt) {
    play_in_child(1, Start::shadowed, [](Testbed& bed) {
        constexpr int kWrites = 300;
        const auto& follower = bed.roles().follower;
        const auto counted = [&bed] { return bed.get("/v1/status")->at("requests").at("total").to_number<int>(); };
        bed.traffic().set_paused(true);
        bed.wait(Seconds(2));
        const auto before = counted();
        auto& row = bed.traffic().add_row(kMovingTenant);
        int own = 0;
        for (int i = 0; i < kWrites; ++i) {
            ASSERT_TRUE(row.insert(bed.number_of(follower)) && row.read(bed.number_of(follower)));
            own += row.last_sender() == follower.host ? 1 : 0;
            bed.wait(Millis(20));
        }
        EXPECT_GE(own, kWrites * 99 / 100);
        bed.wait(Seconds(2));
        // The proxies also check each other with six requests a second.
        EXPECT_THAT(counted() - before, testing::AllOf(testing::Ge(2 * kWrites), testing::Le(2 * kWrites + 70)));
    });
}

TEST(Fleet, ARollingRestartKeepsTheProofWhileFollowersWrite) {
    for (const std::uint64_t seed : {1, 2}) {
        play_in_child(seed, Start::shadowed, [](Testbed& bed) {
            bed.wait(Seconds(3));
            const auto [leader, follower, other] = bed.roles();
            for (auto* proxy : {&follower, &leader, &other}) {
                bed.terminate(*proxy);
                bed.restart(*proxy);
                bed.wait(Seconds(3));
            }
            EXPECT_TRUE(bed.try_to_advance(Seconds(1))) << "a lost follower would delay it by 15 s";
        });
    }
}

TEST(Fleet, NoRequestFailsWhileEtcdIsAway) {
    play_in_child(1, Start::shadowed, [](Testbed& bed) {
        const auto term = bed.stored().record().term;
        bed.etcd_server().process().kill();
        bed.wait(2 * fleet::kForgotten);  // longer than every time of the protocol
        bed.etcd_server().start();
        bed.advance();
        EXPECT_GT(bed.traffic().requests().succeeded, 1000);
        EXPECT_THAT(bed.traffic().requests().errors, IsEmpty());
        EXPECT_EQ(bed.stored().record().term, term);
    });
}

TEST(Fleet, AFullEtcdStopsNoLeaderWhoseFollowerDies) {
    play_in_child(1, Start::shadowed, [](Testbed& bed) {
        auto& follower = bed.roles().follower;
        const auto term = bed.stored().record().term;
        bed.etcd_server().store().set_full(true);
        bed.wait(Seconds(5));
        bed.kill(follower);
        bed.wait(fleet::kForgotten);
        EXPECT_THAT(bed.traffic().requests().errors, Each(StartsWith(follower.host.name())));
        EXPECT_LT(bed.traffic().requests().longest, fleet::kLease);
        bed.etcd_server().store().set_full(false);
        bed.wait(Seconds(2));
        EXPECT_EQ(bed.stored().record().term, term);
    });
}

}  // namespace
}  // namespace penumbra::sim::incidents
