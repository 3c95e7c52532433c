#include "http/server.h"

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "http/tests/support/raw_client.h"

namespace penumbra::http {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using testing::loopback;
using testing::RawClient;
using ::testing::StartsWith;

constexpr std::string_view kAsk = "GET /one HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
constexpr std::string_view kWatch = "GET /events HTTP/1.1\r\nHost: x\r\n\r\n";

/// Answers at once; /events is a stream.
void answer(const Request& request, const Server::Reply& reply) {
    Response response;
    response.body = "{}";
    if (request.path.at(0) == "events") response.again_after = 1ms;
    reply(std::move(response));
}

TEST(Server, OneAddressCannotAskTooOften) {
    ServerOptions options;
    options.listen = loopback();
    options.requests_per_second = 0.5;
    const auto server = Server::start(options, answer).value();
    const auto ask = [&] {
        RawClient client(server->local());
        client.send(kAsk);
        return client.read_all();
    };
    EXPECT_THAT(ask(), StartsWith("HTTP/1.1 200"));
    const auto refused = ask();
    EXPECT_THAT(refused, StartsWith("HTTP/1.1 429"));
    EXPECT_THAT(refused, HasSubstr("Retry-After: 1\r\n"));
    EXPECT_THAT(refused, HasSubstr("GET /v1/events streams each change"));
}

TEST(Server, EventStreamsLeaveRoomForRequests) {
    ServerOptions options;
    options.listen = loopback();
    options.max_connections = 4;
    const auto server = Server::start(options, answer).value();
    RawClient first(server->local()), second(server->local());
    for (auto* client : {&first, &second}) {
        client->send(kWatch);
        EXPECT_THAT(client->read_until("data: {}\n\n"), HasSubstr("data: {}\n\n"));
    }
    {
        RawClient third(server->local());
        third.send(kWatch);
        EXPECT_THAT(third.read_until("\r\n"), StartsWith("HTTP/1.1 503"));
    }
    RawClient other(server->local());
    other.send(kAsk);
    EXPECT_THAT(other.read_all(), StartsWith("HTTP/1.1 200"));
}

TEST(Server, TheLastSessionEndsAStop) {
    const auto server = Server::start({.listen = loopback()}, answer).value();
    RawClient idle(server->local()), watching(server->local());
    watching.send(kWatch);
    EXPECT_THAT(watching.read_until("data: {}\n\n"), HasSubstr("data: {}\n\n"));
    const auto patience = Deadline::in(Clock::system(), 60s);
    server->stop(60s);
    EXPECT_FALSE(patience.passed(Clock::system().now()));
}

TEST(Server, AStreamSaysAgainOnlyWhatHasChanged) {
    std::atomic<int> asked{0};
    ServerOptions options;
    options.listen = loopback();
    const auto tell = [&](const Request&, const Server::Reply& reply) {
        Response response;
        response.body = ++asked <= 3 ? "old" : "new";
        response.again_after = 1ms;
        reply(std::move(response));
    };
    const auto server = Server::start(options, tell).value();
    RawClient client(server->local());
    client.send(kWatch);
    const auto told = client.read_until("data: new\n\n");
    EXPECT_THAT(told, HasSubstr("\r\n\r\ndata: old\n\n:\n\n:\n\ndata: new\n\n"));
}

TEST(Server, TakesNothingAfterARequestThatItCannotRead) {
    std::mutex mutex;
    std::vector<std::string> asked;
    ServerOptions options;
    options.listen = loopback();
    options.max_body = 100;
    const auto note = [&](const Request& request, const Server::Reply& reply) {
        const std::lock_guard lock(mutex);
        asked.push_back(request.path.at(0));
        answer(request, reply);
    };
    const auto server = Server::start(options, note).value();
    RawClient client(server->local());
    client.send("GET /one HTTP/1.1\r\nHost: x\r\n\r\n");
    EXPECT_THAT(client.read_until("{}"), StartsWith("HTTP/1.1 200"));
    client.send(
        "POST /large HTTP/1.1\r\nHost: x\r\nContent-Length: 999\r\n\r\n"
        "GET /hidden HTTP/1.1\r\nHost: x\r\n\r\n");
    const auto refused = client.read_all();
    EXPECT_THAT(refused, StartsWith("HTTP/1.1 413"));
    EXPECT_EQ(refused.find("HTTP/1.1", 1), std::string::npos) << refused;
    const std::lock_guard lock(mutex);
    EXPECT_THAT(asked, ElementsAre("one"));
}

}  // namespace
}  // namespace penumbra::http
