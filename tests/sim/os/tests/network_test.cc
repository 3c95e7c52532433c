#include "sim/os/network.h"

#include <array>
#include <thread>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sim/os/simulation.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using std::this_thread::sleep_for;

const Endpoint kServer = Endpoint::parse("10.0.0.1:7", 0).value();

/// Returns the socket, or the negated errno.
int connect_to(const Endpoint& server) {
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    const timeval timeout{10, 0};
    setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    return connect(client, server.raw(), server.raw_size()) == 0 ? client : -errno;
}

void send_text(int socket, std::string_view text) {
    EXPECT_EQ(send(socket, text.data(), text.size(), 0), std::ssize(text));
}

/// Reads `size` bytes, or up to the end of the stream or an error, whose name it appends.
std::string receive(int socket, std::size_t size) {
    std::string text(size, '\0');
    for (std::size_t at = 0; at < size;) {
        const auto count = recv(socket, text.data() + at, size - at, 0);
        if (count <= 0) return text.substr(0, at) + (count == 0 ? "END" : strerrorname_np(errno));
        at += static_cast<std::size_t>(count);
    }
    return text;
}

void echo(int socket) {
    std::array<char, 4096> block{};
    for (ssize_t count = 0; (count = read(socket, block.data(), block.size())) > 0;) {
        if (write(socket, block.data(), static_cast<std::size_t>(count)) != count) break;
    }
    close(socket);
}

int serve_echoes() {
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, kServer.raw(), kServer.raw_size()) != 0 || listen(listener, 1) != 0) return errno;
    for (;;) std::thread(echo, accept(listener, nullptr, nullptr)).detach();
}

struct Echo {
    Host here = Host::current();
    Host there = Host::add("server", kServer.host());
    Process server = Process::spawn(there, "echo", serve_echoes);
    int client = -1;
};

SimulationSummary with_echo(void (*test)(Echo&), std::uint64_t seed = 1) {
    return simulate(seed, [test] {
        Echo setup;
        sleep_for(1ms);
        setup.client = connect_to(kServer);
        sleep_for(1ms);
        test(setup);
    });
}

TEST(NetworkTest, KeepsTheOrderDespiteJitter) {
    const auto test = [](Echo& at) {
        network::set_delay(at.here, at.there, 50ms, 20ms);
        const auto start = elapsed();
        std::string sent;
        for (int i = 0; i < 100; ++i) {
            send_text(at.client, std::to_string(i));
            sent += std::to_string(i);
        }
        EXPECT_EQ(receive(at.client, sent.size()), sent);
        EXPECT_GE(elapsed() - start, 100ms);
        EXPECT_LE(elapsed() - start, 141ms);
    };
    EXPECT_EQ(with_echo(test, 1).trace_hash, with_echo(test, 1).trace_hash);
    EXPECT_NE(with_echo(test, 1).trace_hash, with_echo(test, 2).trace_hash);
}

TEST(NetworkTest, AHalfClosedSocketStillReceives) {
    with_echo([](Echo& at) {
        send_text(at.client, "last");
        shutdown(at.client, SHUT_WR);
        EXPECT_EQ(receive(at.client, 10), "lastEND");
    });
}

TEST(NetworkTest, ReportsAddressErrors) {
    with_echo([](Echo& at) {
        EXPECT_EQ(connect_to(Endpoint::parse("10.0.0.1:8", 0).value()), -ECONNREFUSED);
        EXPECT_EQ(connect_to(Endpoint::parse("10.0.0.2:7", 0).value()), -ENETUNREACH);
        EXPECT_EQ(Process::spawn(at.there, "second", serve_echoes).wait(1s)->code, EADDRINUSE);
        EXPECT_EQ(Process::spawn(at.here, "elsewhere", serve_echoes).wait(1s)->code, EADDRNOTAVAIL);
    });
}

TEST(NetworkTest, ACutResetsAndRefuses) {
    with_echo([](Echo& at) {
        network::cut(at.here, at.there);
        EXPECT_EQ(receive(at.client, 1), "ECONNRESET");
        EXPECT_EQ(connect_to(kServer), -ECONNREFUSED);
        network::open(at.here, at.there);
        EXPECT_GT(connect_to(kServer), 0);
    });
}

TEST(NetworkTest, ABlackholeHoldsPackets) {
    with_echo([](Echo& at) {
        network::blackhole_one_way(at.there, at.here);
        send_text(at.client, "held");
        EXPECT_EQ(receive(at.client, 4), "EAGAIN");
        EXPECT_EQ(connect_to(kServer), -ETIMEDOUT);
        network::open(at.here, at.there);
        EXPECT_EQ(receive(at.client, 4), "held");
    });
}

TEST(NetworkTest, AKillClosesSocketsAndAPowerLossDoesNot) {
    with_echo([](Echo& at) {
        at.server.kill();
        EXPECT_EQ(receive(at.client, 1), "END");
    });
    with_echo([](Echo& at) {
        at.there.power_loss();
        EXPECT_EQ(receive(at.client, 1), "EAGAIN");
        send_text(at.client, "anybody?");
        EXPECT_EQ(receive(at.client, 1), "ECONNRESET");
    });
}

TEST(NetworkTest, AFullSocketBecomesWritableWhenThePeerReads) {
    with_echo([](Echo& at) {
        at.server.freeze();
        fcntl(at.client, F_SETFL, O_NONBLOCK);
        const std::string block(100'000, 'x');
        while (write(at.client, block.data(), block.size()) > 0) {
        }
        EXPECT_EQ(errno, EAGAIN);
        const int epoll = epoll_create1(0);
        epoll_event event{EPOLLOUT | EPOLLET, {}};
        epoll_ctl(epoll, EPOLL_CTL_ADD, at.client, &event);
        EXPECT_EQ(epoll_wait(epoll, &event, 1, 1000), 0);
        at.server.thaw();
        EXPECT_EQ(epoll_wait(epoll, &event, 1, 1000), 1);
    });
}

TEST(NetworkTest, EpollReportsAnEdgeOnceAndALevelAlways) {
    with_echo([](Echo& at) {
        send_text(at.client, "x");
        for (const std::uint32_t mode : {std::uint32_t{EPOLLET}, 0U}) {
            const int epoll = epoll_create1(0);
            epoll_event event{EPOLLIN | mode, {}};
            epoll_ctl(epoll, EPOLL_CTL_ADD, at.client, &event);
            EXPECT_EQ(epoll_wait(epoll, &event, 1, 1000), 1);
            EXPECT_EQ(epoll_wait(epoll, &event, 1, 1000), mode == 0 ? 1 : 0);
        }
    });
}

TEST(NetworkTest, KnowsTheThreadThatOpenedAConnection) {
    with_echo([](Echo&) {
        pthread_setname_np(pthread_self(), "background");
        sockaddr_storage address{};
        socklen_t size = sizeof address;
        getsockname(connect_to(kServer), reinterpret_cast<sockaddr*>(&address), &size);
        const auto origin = network::origin_of(Endpoint::from_sockaddr(reinterpret_cast<sockaddr*>(&address), size));
        ASSERT_TRUE(origin);
        EXPECT_EQ(origin->process, Process::current());
        EXPECT_EQ(origin->thread, "background");
        EXPECT_FALSE(network::origin_of(kServer));
    });
}

}  // namespace
}  // namespace penumbra::sim
