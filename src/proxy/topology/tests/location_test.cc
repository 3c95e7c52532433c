#include <gtest/gtest.h>

#include "proxy/topology/virtual_tables.h"

namespace penumbra::proxy {
namespace {

TEST(Location, TheListWinsOverAReportAndAReportOverTheDefault) {
    std::vector<ProxyNode> nodes;
    for (const auto* entry : {"127.0.0.1;datacenter=east", "127.0.0.2;datacenter=north", "127.0.0.3", "127.0.0.4"})
        nodes.push_back(ProxyNode::parse(entry, 9042).value());
    VirtualTables tables(ProxyRing::make(nodes.front(), nodes).value(), "setting", "cluster", "r1");
    const PeerState west{true, {"west", "r2"}};
    tables.set_up(std::make_shared<std::vector<PeerState>>(std::vector<PeerState>{{}, west, west, {true}}));
    const cluster::Topology primary;
    EXPECT_EQ(tables.location(0, primary), (Location{"east", "r1"}));
    EXPECT_EQ(tables.location(1, primary), (Location{"north", "r2"}));
    EXPECT_EQ(tables.location(2, primary), west.location);
    EXPECT_EQ(tables.location(3, primary), (Location{"east", "r1"}));
    EXPECT_FALSE(ProxyNode::parse("127.0.0.1;datacenter=", 9042));
}

}  // namespace
}  // namespace penumbra::proxy
