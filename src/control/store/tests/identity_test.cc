#include "control/store/identity.h"

#include <gtest/gtest.h>

namespace penumbra::control {
namespace {

cluster::Topology source(const std::string& name, const std::string& datacenter, const std::string& rack) {
    cluster::Topology topology;
    topology.cluster_name = name;
    topology.local_datacenter = datacenter;
    topology.nodes.resize(2);
    topology.nodes[0].datacenter = "elsewhere";
    topology.nodes[0].rack = "elsewhere's";
    topology.nodes[1].datacenter = datacenter;
    topology.nodes[1].rack = rack;
    return topology;
}

TEST(Identity, OutlivesTheSource) {
    const auto directory = std::filesystem::path(::testing::TempDir()) / "identity_test";
    std::filesystem::remove_all(directory);
    std::filesystem::create_directories(directory);
    {
        Identity identity(directory);
        EXPECT_TRUE(identity.cluster_name().empty() && identity.datacenter().empty() && identity.rack().empty());
        identity.learn(source("Test Cluster", "dc 1", "r1"));
        identity.learn(source("Test Cluster", "dc 1", "r2"));
    }
    const Identity identity(directory);
    EXPECT_EQ(identity.cluster_name(), "Test Cluster");
    EXPECT_EQ(identity.datacenter(), "dc 1");
    EXPECT_EQ(identity.rack(), "r1") << "of the node that was met first: drivers are not to see it change";
    std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace penumbra::control
