#pragma once

#include <string>
#include <string_view>

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "runtime/endpoint.h"

namespace penumbra::http::testing {

/// 127.0.0.1, any free port.
inline Endpoint loopback() {
    const Byte address[] = {127, 0, 0, 1};
    return Endpoint::from_address(address, 0).value();
}

/// Sends bytes as they are, and reads whatever comes back. A server that is silent for five seconds ends a read.
class RawClient {
  public:
    explicit RawClient(const Endpoint& to) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
        timeval limit{5, 0};
        ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        EXPECT_EQ(::connect(fd_, to.raw(), to.raw_size()), 0);
    }
    ~RawClient() { ::close(fd_); }
    RawClient(const RawClient&) = delete;

    void send(std::string_view bytes) {
        EXPECT_EQ(::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL), static_cast<ssize_t>(bytes.size()));
    }
    /// Until the server hangs up.
    std::string read_all() {
        std::string all;
        while (read_some(all)) continue;
        return all;
    }
    /// Until `end` has come, or the server hangs up.
    std::string read_until(std::string_view end) {
        std::string all;
        while (all.find(end) == std::string::npos && read_some(all)) continue;
        return all;
    }

  private:
    bool read_some(std::string& all) {
        char buffer[4096];
        const auto got = ::recv(fd_, buffer, sizeof buffer, 0);
        if (got > 0) all.append(buffer, static_cast<std::size_t>(got));
        return got > 0;
    }
    int fd_;
};

}  // namespace penumbra::http::testing
