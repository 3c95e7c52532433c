#include "runtime/peer_user.h"

#include <utility>

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include "runtime/endpoint.h"

namespace penumbra {
namespace {

/// Both ends of a connection to a listener on `host`, which the client calls `called`.
struct LoopbackConnection {
    LoopbackConnection(const char* host, const char* called) {
        const auto any_port = Endpoint::from_address(Endpoint::parse(host, 1).value().address(), 0).value();
        listener = ::socket(any_port.raw()->sa_family, SOCK_STREAM, 0);
        if (::bind(listener, any_port.raw(), any_port.raw_size()) != 0) return;
        EXPECT_EQ(::listen(listener, 1), 0);
        sockaddr_in6 bound{};
        socklen_t size = sizeof bound;
        EXPECT_EQ(::getsockname(listener, reinterpret_cast<sockaddr*>(&bound), &size), 0);
        const auto to = Endpoint::parse(called, ntohs(bound.sin6_port)).value();
        client = ::socket(to.raw()->sa_family, SOCK_STREAM, 0);
        if (::connect(client, to.raw(), to.raw_size()) == 0) server = ::accept(listener, nullptr, nullptr);
    }
    ~LoopbackConnection() {
        for (const int one : {listener, client, server}) ::close(one);
    }
    LoopbackConnection(const LoopbackConnection&) = delete;

    int listener = -1, client = -1, server = -1;
};

TEST(PeerUser, IsTheOwnerOfTheOtherSocket) {
    const LoopbackConnection connection("127.0.0.9", "127.0.0.9");
    EXPECT_EQ(peer_user(connection.server).value(), ::geteuid());
    ASSERT_EQ(::shutdown(connection.client, SHUT_WR), 0);
    EXPECT_EQ(peer_user(connection.server).value(), ::geteuid()) << "it still waits for its response";
    if (::fchown(connection.client, 4242, 4242) == 0) {  // only root can give a socket away
        EXPECT_EQ(peer_user(connection.server).value(), 4242U);
    }
}

TEST(PeerUser, IsFoundOverIpv6AndMappedAddresses) {
    const LoopbackConnection plain("[::1]", "[::1]");
    if (plain.server < 0) GTEST_SKIP() << "this host has no IPv6";
    EXPECT_EQ(peer_user(plain.server).value(), ::geteuid());
    const LoopbackConnection mapped("127.0.0.1", "[::ffff:127.0.0.1]");
    EXPECT_EQ(peer_user(mapped.server).value(), ::geteuid());
}

TEST(PeerUser, AClosedSocketIsNotRoots) {
    LoopbackConnection connection("127.0.0.1", "127.0.0.1");
    ::close(std::exchange(connection.client, -1));
    const auto user = peer_user(connection.server);
    ASSERT_FALSE(user);
    EXPECT_EQ(user.error().code, Errc::closed);
}

}  // namespace
}  // namespace penumbra
