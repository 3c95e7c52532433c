#include "sim/cluster/server/node_server.h"

#include <optional>

#include <sys/socket.h>
#include <unistd.h>

#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

int connect_to(const Endpoint& address) {
    const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
    EXPECT_EQ(::connect(fd, address.raw(), address.raw_size()), 0);
    return fd;
}

bool was_closed(int fd) {
    char byte = 0;
    return ::recv(fd, &byte, 1, MSG_DONTWAIT) == 0;
}

TEST(NodeServer, ADropClosesOnlyTheEarlierConnectionsAndIsNoRestart) {
    const auto any_port = Endpoint::from_address(Bytes{127, 0, 0, 1}, 0).value();
    ClusterState cluster({.nodes = {any_port}, .event_interval = Millis(1)});
    auto& node = cluster.nodes[0];
    Shard shard("node", Clock::system());
    const auto deadline = cluster.now() + Seconds(10);
    const auto run_until = [&](auto is_done) { shard.run([&] { return is_done() || cluster.now() > deadline; }); };
    std::optional<NodeServer> server;
    shard.post([&] { EXPECT_TRUE(server.emplace(cluster, 0).start().has_value()); });
    run_until([&] { return server.has_value(); });
    const auto generation = node.gossip_generation;

    const int earlier = connect_to(server->address());
    run_until([&] { return !node.clients.empty(); });
    ++node.connection_drops;
    const int later = connect_to(server->address());
    run_until([&] { return was_closed(earlier) && node.clients.size() == 1; });
    EXPECT_TRUE(was_closed(earlier));
    EXPECT_FALSE(was_closed(later));
    EXPECT_EQ(node.gossip_generation, generation);

    shard.post([&] { server.reset(); });
    shard.run([&] { return !server; });
    ::close(earlier);
    ::close(later);
}

}  // namespace
}  // namespace penumbra::sim
