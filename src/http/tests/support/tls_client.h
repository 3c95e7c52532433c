#pragma once

#include <string>
#include <string_view>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <gtest/gtest.h>

#include "runtime/asio_stream.h"

namespace penumbra::http::testing {

/// RawClient with TLS. A server that is silent for five seconds ends a read.
class TlsClient {
  public:
    TlsClient(const Endpoint& to, const TlsOptions& options) {
        stream_.tcp().socket().connect({boost::asio::ip::make_address(to.host()), to.port()});
        const auto context = TlsContext::make(TlsRole::client, options).value();
        wait([&](auto done) { stream_.async_handshake(*context, to, done); });
    }
    TlsClient(const TlsClient&) = delete;

    void send(std::string_view bytes) {
        wait([&](auto done) { boost::asio::async_write(stream_, boost::asio::buffer(bytes), done); });
        EXPECT_FALSE(error_) << why();
    }
    /// Until the server hangs up.
    std::string read_all() { return read_until("\1"); }
    /// Until `end` has come, or the server hangs up.
    std::string read_until(std::string_view end) {
        std::string all;
        while (all.find(end) == std::string::npos) {
            char buffer[4096];
            wait([&](auto done) { stream_.async_read_some(boost::asio::buffer(buffer), done); });
            if (error_) break;
            all.append(buffer, size_);
        }
        return all;
    }
    /// Why there is no TLS; empty where there is.
    std::string why() const { return stream_.failure() ? stream_.failure()->what : ""; }
    std::string server_name() const { return stream_.tls()->peer_name(); }

  private:
    template <class Start>
    void wait(Start&& start) {
        stream_.tcp().expires_after(std::chrono::seconds(5));
        loop_.restart();
        start([this](boost::system::error_code error, std::size_t size) { error_ = error, size_ = size; });
        loop_.run();
    }

    boost::asio::io_context loop_{1};
    AsioStream stream_{boost::beast::tcp_stream(loop_)};
    boost::system::error_code error_;
    std::size_t size_ = 0;
};

}  // namespace penumbra::http::testing
