#include "http/client.h"

#include <gtest/gtest.h>

#include "http/server.h"
#include "http/tests/support/raw_client.h"

namespace penumbra::http {
namespace {

Deadline in(Nanos time) {
    return Deadline::in(Clock::system(), time);
}

std::unique_ptr<Server> echo_server() {
    const auto echo = [](const Request& request, const Server::Reply& reply) {
        reply({418, "text/plain", request.authorization + request.body});
    };
    return Server::start({.listen = testing::loopback()}, echo).value();
}

TEST(HttpClient, KeepsTheConnectionOnlyOnRequest) {
    const auto server = echo_server();
    Client client({{server->local()}});
    for (const bool keep_alive : {true, true, false, true}) {
        const auto response = client.send({"POST", "/", {{"Authorization", "a"}}, "b", keep_alive}, in(Seconds(30)));
        ASSERT_TRUE(response) << response.error().what;
        EXPECT_EQ(response.value().status, 418U);
        EXPECT_EQ(response.value().body, "ab");
        EXPECT_EQ(client.is_connected(), keep_alive);
    }
}

TEST(HttpClient, TriesTheNextAddress) {
    const auto server = echo_server();
    const auto closed = echo_server()->local();
    EXPECT_EQ(Client({{closed}}).send({"GET", "/"}, in(Seconds(30))).error().code, Errc::unavailable);
    EXPECT_TRUE(Client({{closed, server->local()}}).send({"GET", "/"}, in(Seconds(30))));
}

TEST(HttpClient, AStopRequestEndsTheWait) {
    std::stop_source stop;
    Server::Reply unanswered;
    const auto silent = [&](const Request&, Server::Reply reply) {
        unanswered = std::move(reply);
        stop.request_stop();
    };
    const auto server = Server::start({.listen = testing::loopback()}, silent).value();
    Client client({{server->local()}});
    EXPECT_EQ(client.send({"GET", "/"}, in(Seconds(3600)), stop.get_token()).error().code, Errc::timeout);
    EXPECT_FALSE(client.is_connected());
    unanswered({});
}

}  // namespace
}  // namespace penumbra::http
