#include "cluster/node_routes.h"

#include <gmock/gmock.h>

#include "cluster/clients.h"
#include "cluster/cluster.h"
#include "cluster/refused_services.h"
#include "cluster/tests/support/loop.h"
#include "cluster/tests/support/lying_server.h"

namespace penumbra::cluster {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

Node advertised_node(const char* address, std::uint64_t number) {
    return {Endpoint::parse(address, 9042).value(), cql::Uuid::random(number, 1), "dc1", "r1", "4.1.9", {}};
}

std::string dialled(const Node& node) {
    return node.route ? to_string(node.route->address) : "direct";
}

TEST(NodeRoutes, RefusesWrongEntries) {
    for (const auto* entry : {"10.0.0.1", "10.0.0.1=", "node1=gw:1", "10.0.0.1:9042=gw:1", "10.0.0.1=gw:0", "any=gw:x",
                              "client-routes=", "client-routes=@gw", "client-routes=a@"}) {
        const auto routes = NodeRoutes::parse({entry});
        ASSERT_FALSE(routes) << entry;
        EXPECT_THAT(routes.error().what, HasSubstr(entry));
    }
    EXPECT_FALSE(NodeRoutes::parse({"fd00::1=gw:1", "FD00:0::1=gw:2"}));
    EXPECT_FALSE(NodeRoutes::parse({"any=gw:1", "any=gw:2"}));
}

TEST(NodeRoutes, TheFirstSourceThatKnowsANodeApplies) {
    std::vector nodes{advertised_node("10.0.0.1", 1), advertised_node("10.0.0.2", 2), advertised_node("10.0.0.3", 3),
                      advertised_node("10.0.0.4", 4)};
    cql::RowsBuilder built("system", "client_routes");
    built.add_column("connection_id", testing::SchemaRows::text());
    built.add_column("host_id", cql::scalar(cql::TypeKind::uuid));
    built.add_column("address", testing::SchemaRows::text());
    built.add_column("port", cql::scalar(cql::TypeKind::int_));
    for (const auto& [link, node] : {std::pair("theirs", 2), {"theirs", 3}, {"ours", 0}, {"ours", 2}}) {
        built.add(cql::encode_text(link));
        built.add(cql::encode_uuid(nodes[node].host_id));
        built.add(cql::encode_text(link));
        built.add(cql::encode_int(7000 + node));
    }
    const auto assigned = [&](const std::string& link, bool has_tls) {
        const auto routes = NodeRoutes::parse(
            {"10.0.0.1=a:1", "10.0.0.2=a:2", to_string(nodes[1].host_id) + "=b:2", "client-routes=" + link, "any=lb"});
        auto routed = nodes;
        routes.value().assign(routed, testing::as_rows(built), has_tls, std::nullopt);
        std::string text;
        for (const auto& node : routed) text += dialled(node) + " ";
        return text;
    };
    EXPECT_EQ(assigned("ours", false), "a:1 b:2 ours:7002 lb:9042 ");
    EXPECT_EQ(assigned("ours@vpc", false), "a:1 b:2 vpc:7002 lb:9042 ");
    EXPECT_EQ(assigned("ours", true), "a:1 b:2 lb:9042 lb:9042 ") << "no row has a TLS port";
}

TEST(NodeRoutes, NodesBehindAGatewayMayAdvertiseOneAddress) {
    NodeRoutes routes;
    routes.find_gateway = [] { return std::vector<Node>(); };
    std::vector nodes{advertised_node("10.0.0.1", 1), advertised_node("10.0.0.1", 2)};
    routes.assign(nodes, {}, true, behind_gateway({"gw", 29042}, nodes[0].host_id).route);
    EXPECT_NE(nodes[0].endpoint, nodes[1].endpoint);
    for (const auto& node : nodes) EXPECT_EQ(node.route, (NodeRoute{{"gw", 29042}, to_string(node.host_id)}));
}

TEST(NodeRoutes, ARememberedRouteCountsOnlyWhileTheClusterPublishesRoutes) {
    auto node = advertised_node("10.0.0.1", 1);
    node.route = NodeRoute{{"old", 1}};
    EXPECT_EQ(NodeRoutes().choose(node), std::nullopt);
    EXPECT_EQ(NodeRoutes::parse({"10.0.0.1=new:1"}).value().choose(node), (NodeRoute{{"new", 1}}));
    EXPECT_EQ(NodeRoutes::parse({"client-routes=ours"}).value().choose(node), node.route);
}

TEST(RefusedServices, AreKnownByTheirHostNames) {
    EXPECT_THAT(check_service("cassandra.eu-west-1.amazonaws.com").error().what, HasSubstr("Amazon Keyspaces"));
    EXPECT_THAT(check_service("shop.cassandra.cosmos.azure.com").error().what, HasSubstr("Cosmos DB"));
    for (const auto* sign : {"cassandra-1a2b.elb.eu-west-1.amazonaws.com", "cassandra.shop.svc", "cosmos", "system"})
        EXPECT_TRUE(check_service(sign)) << sign;
}

/// Three nodes. Each listener of the gateway gives its connections to some of them in turn.
class RoutedCluster : public ::testing::Test {
  protected:
    RoutedCluster() {
        loop.on([this] {
            for (int i = 0; i < 3; ++i) nodes.push_back(std::make_unique<testing::LyingServer>("node"));
        });
        for (std::size_t i = 0; i < 3; ++i) nodes[i]->peers = {nodes[(i + 1) % 3].get(), nodes[(i + 2) % 3].get()};
        options.pool.cluster = "source";
        options.contact_points = {{"127.0.0.1", nodes[0]->port()}};
    }
    ~RoutedCluster() override {
        if (cluster) loop.run_void([this] { return cluster->stop(); });
        loop.on([this] {
            gateway.clear();
            nodes.clear();
        });
        loop.turn();
        loop.on([this] { cluster.reset(); });
    }

    std::string way_to(std::vector<std::size_t> behind, const std::string& host = "127.0.0.1") {
        return loop.on([&] {
            auto pass_on = [this, behind](int fd, const Endpoint& from) {
                nodes[behind[passed++ % behind.size()]]->take(fd, from);
            };
            const auto bound = gateway.emplace_back(std::make_unique<Listener>())
                                   ->listen(Endpoint::parse("127.0.0.1:0").value(), std::move(pass_on));
            return to_string(HostPort{host, bound.value().port()});
        });
    }
    cql::Uuid id_of(std::size_t node) const { return cql::Uuid::random(nodes[node]->port(), 1); }
    std::string route(std::size_t node, const std::string& way) const { return to_string(id_of(node)) + "=" + way; }

    Status start(const std::vector<std::string>& routes) {
        options.routes = NodeRoutes::parse(routes).value();
        cluster = std::make_unique<Cluster>(options, loop.shard(), std::vector<Shard*>{&loop.shard()});
        return loop.run<Status>([&] { return cluster->start(Deadline::in(Clock::system(), 10s)); });
    }
    /// Fails unless a request for this node reaches it.
    Status ask(std::size_t node) {
        const auto topology = cluster->topology();
        const auto endpoint = std::ranges::find(topology->nodes, id_of(node), &Node::host_id)->endpoint;
        const auto session = loop.on([this] { return cluster->session(); });
        TRY(const auto rows, loop.run<Result<cql::Rows>>([&] {
            return read_on_node(session.get(), endpoint, "SELECT * FROM system.local", Deadline::never());
        }));
        EXPECT_EQ(rows[0].uuid("host_id").value(), id_of(node));
        return ok();
    }

    testing::Loop loop;
    ClusterOptions options;
    std::vector<std::unique_ptr<testing::LyingServer>> nodes;
    std::vector<std::unique_ptr<Listener>> gateway;
    std::size_t passed = 0;
    std::unique_ptr<Cluster> cluster;
};

TEST_F(RoutedCluster, EachNodeIsDialledByItsRoute) {
    ASSERT_TRUE(start({route(0, way_to({0})), route(1, way_to({1})), route(2, way_to({2}, "localhost"))}));
    for (std::size_t node = 0; node < 3; ++node) EXPECT_TRUE(ask(node));
    EXPECT_EQ(passed, 3U);
}

TEST_F(RoutedCluster, ARouteToAnotherNodeIsRefused) {
    ASSERT_TRUE(start({route(1, way_to({2})), route(2, way_to({1}))}));
    const auto asked = ask(1);
    ASSERT_FALSE(asked);
    EXPECT_THAT(asked.error().what, HasSubstr("leads to the wrong node"));
}

TEST_F(RoutedCluster, ALoadBalancerCostsOneConnectionForEachNode) {
    ASSERT_TRUE(start({"any=" + way_to({0, 1, 2})}));
    for (const std::size_t node : {2U, 1U, 0U}) EXPECT_TRUE(ask(node));
    EXPECT_EQ(passed, 3U) << "the connections that missed a node serve the others";
}

TEST_F(RoutedCluster, ALoadBalancerThatLacksANodeIsNotAskedWithoutEnd) {
    options.pool.reconnect_after = options.pool.reconnect_at_most = 1h;
    ASSERT_TRUE(start({"any=" + way_to({0, 1})}));
    const auto asked = ask(2);
    ASSERT_FALSE(asked);
    EXPECT_THAT(asked.error().what, HasSubstr("leads only to other nodes"));
    EXPECT_TRUE(ask(1));
    const auto before = passed;
    loop.on([this] { cluster->pool().node_is(nodes[2]->endpoint(), true); });
    EXPECT_FALSE(ask(2));
    EXPECT_EQ(passed, before + 1);
}

TEST_F(RoutedCluster, ARoutedNodeIsNotDialledAtItsShardAwarePort) {
    nodes[1]->shards = testing::LyingServer::Shards{};
    ASSERT_TRUE(start({route(1, way_to({1}))}));
    ASSERT_TRUE(ask(1));
    loop.until([this] { return nodes[1]->open_connections() == 2; });
    EXPECT_EQ(passed, 2U);
}

TEST_F(RoutedCluster, AmazonKeyspacesIsRefusedBeforeItsPartitioner) {
    nodes[0]->schema.keyspaces.emplace_back("system_schema_mcs");
    nodes[0]->partitioner = "com.amazonaws.cassandra.DefaultPartitioner";
    const auto started = start({});
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, Errc::conflict);
    EXPECT_THAT(started.error().what, HasSubstr("it is Amazon Keyspaces"));
}

TEST_F(RoutedCluster, CosmosDbIsRefused) {
    nodes[0]->schema.keyspaces.emplace_back("system_cosmos");
    const auto started = start({});
    ASSERT_FALSE(started);
    EXPECT_THAT(started.error().what, HasSubstr("it is Azure Cosmos DB"));
}

}  // namespace
}  // namespace penumbra::cluster
