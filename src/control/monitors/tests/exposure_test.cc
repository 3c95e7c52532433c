#include "control/monitors/exposure.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

/// Six nodes with the tokens 0, 100, ... 500. `three` has three replicas, and `one` has one.
class ExposureTest : public ::testing::Test {
  protected:
    ExposureTest() {
        for (std::uint8_t i = 0; i < 6; ++i) {
            auto& node = topology_.nodes.emplace_back();
            node.host_id.bytes[0] = i;
            node.tokens = {cql::Token(std::int64_t{100} * i)};
        }
        const auto simple = [](std::size_t factor) {
            return cluster::Replication{cluster::Replication::Strategy::simple, factor, {}};
        };
        topology_.token_map = std::make_shared<cluster::TokenMap>(
            topology_.nodes, std::map<std::string, cluster::Replication>{{"three", simple(3)}, {"one", simple(1)}});
    }

    Exposure exposure(const std::string& keyspace, const std::map<std::size_t, NodeTrouble>& troubles,
                      const cql::Schema* schema = nullptr) const {
        std::map<std::string, NodeTrouble> by_host;
        for (const auto& [node, trouble] : troubles) by_host[to_string(topology_.nodes[node].host_id)] = trouble;
        return exposure_of(topology_, schema, {keyspace}, by_host);
    }

    cluster::Topology topology_;
};

TEST_F(ExposureTest, NodesThatShareNoRangeExposeNothing) {
    EXPECT_TRUE(exposure("three", {{1, NodeTrouble::restarted}, {4, NodeTrouble::silent}}).ranges.empty());
    EXPECT_TRUE(exposure("three", {{1, NodeTrouble::returned}, {2, NodeTrouble::returned}}).ranges.empty());
}

TEST_F(ExposureTest, AQuickRollingRestartExposesTheSharedRanges) {
    const auto found = exposure("three", {{3, NodeTrouble::returned}, {4, NodeTrouble::restarted}});
    EXPECT_EQ(found.ranges.at("three"), sync::TokenSet({cql::Token(100), cql::Token(300)}));
    EXPECT_EQ(found.hosts, std::set{to_string(topology_.nodes[4].host_id)});
    EXPECT_TRUE(found.unanswered.empty());
}

TEST_F(ExposureTest, ASingleReplicaExposesItsRangeAlsoAroundTheEndOfTheRing) {
    const auto found = exposure("one", {{0, NodeTrouble::silent}});
    EXPECT_EQ(found.ranges.at("one"), ~sync::TokenSet({cql::Token(0), cql::Token(500)}));
    EXPECT_EQ(found.unanswered, found.ranges);
}

TEST_F(ExposureTest, AnyNodeExposesAKeyspaceWithUnknownReplicas) {
    EXPECT_EQ(exposure("other", {{2, NodeTrouble::restarted}}).ranges.at("other").share(), 1);
}

TEST_F(ExposureTest, OnlyAQuorumOfAllNodesExposesAKeyspaceThatTheClusterLacks) {
    const cql::Schema empty{};
    std::map<std::size_t, NodeTrouble> troubles;
    for (std::size_t node = 0; node < 4; ++node) {
        EXPECT_TRUE(exposure("other", troubles, &empty).hosts.empty());
        troubles[node] = NodeTrouble::restarted;
    }
    EXPECT_EQ(exposure("other", troubles, &empty).ranges.at("other").share(), 1);
}

}  // namespace
}  // namespace penumbra::control
