#include "etcd/connection.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <fmt/format.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace penumbra::etcd {

namespace http = boost::beast::http;

namespace {

constexpr std::size_t kReadAtOnce = 64 << 10;
constexpr std::uint64_t kMaxAnswer = 256 << 20;

Error lost(const Endpoint& to, int reason) {
    return {Errc::closed, fmt::format("{}: {}", to_string(to), std::generic_category().message(reason)), reason};
}

}  // namespace

Result<std::unique_ptr<EtcdConnection>> EtcdConnection::open(const Endpoint& to, const TlsContextPtr& tls,
                                                             Deadline by) {
    const int socket = ::socket(to.raw()->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (socket < 0) return fail(system_error("socket", to_string(to), errno));
    std::unique_ptr<EtcdConnection> made(new EtcdConnection(to, socket));
    const int at_once = 1;
    ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &at_once, sizeof at_once);
    if (::connect(socket, to.raw(), to.raw_size()) != 0) {
        if (errno != EINPROGRESS) return fail(lost(to, errno));
        TRY(made->wait_for(POLLOUT, by));
        int reason = 0;
        socklen_t size = sizeof reason;
        ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &reason, &size);
        if (reason != 0) return fail(lost(to, reason));
    }
    if (tls) {
        TRY(made->begin_tls(*tls, by));
    }
    return made;
}

EtcdConnection::~EtcdConnection() {
    ::close(socket_);
}

Status EtcdConnection::begin_tls(const TlsContext& context, Deadline by) {
    tls_ = std::make_unique<TlsSession>(context, to_);
    TRY(tls_->begin());
    while (!tls_->is_established()) {
        TRY(send_all(std::exchange(tls_->outgoing(), {}), by));
        TRY(const auto early, receive(by));
        if (early.empty() && !tls_->is_established()) return fail(tls_->lost());
    }
    return send_all(std::exchange(tls_->outgoing(), {}), by);
}

Status EtcdConnection::wait_for(short events, Deadline by) const {
    for (;;) {
        const auto left = std::chrono::ceil<Millis>(by.left(Clock::system().now()));
        pollfd one{socket_, events, 0};
        const int ready = ::poll(&one, 1, static_cast<int>(left.count()));
        if (ready > 0) return ok();
        if (ready == 0) return fail(Errc::timeout, fmt::format("{} did not answer in time", to_string(to_)));
        if (errno != EINTR) return fail(lost(to_, errno));
    }
}

Status EtcdConnection::send_all(BytesView bytes, Deadline by) const {
    while (!bytes.empty()) {
        const auto sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (sent >= 0) {
            bytes = bytes.subspan(static_cast<std::size_t>(sent));
        } else if (errno == EAGAIN) {
            TRY(wait_for(POLLOUT, by));
        } else if (errno != EINTR) {
            return fail(lost(to_, errno));
        }
    }
    return ok();
}

Result<Bytes> EtcdConnection::receive(Deadline by) {
    Bytes got(kReadAtOnce);
    for (;;) {
        const auto size = ::recv(socket_, got.data(), got.size(), 0);
        if (size == 0) return Bytes();
        if (size < 0) {
            if (errno != EAGAIN && errno != EINTR) return fail(lost(to_, errno));
            TRY(wait_for(POLLIN, by));
            continue;
        }
        got.resize(static_cast<std::size_t>(size));
        if (!tls_) return got;
        Bytes plain(got.size() + TlsSession::kCarriedOver);
        const bool was_established = tls_->is_established();
        const auto decrypted = tls_->decrypt(got, plain);
        if (decrypted.error) {
            // The peer hears why, as far as it still listens.
            (void)send_all(std::exchange(tls_->outgoing(), {}), by);
            return fail(*decrypted.error);
        }
        if (decrypted.size == 0 && !decrypted.ended) {
            TRY(send_all(std::exchange(tls_->outgoing(), {}), by));
            if (!was_established && tls_->is_established()) return Bytes();
            got.resize(kReadAtOnce);
            continue;
        }
        plain.resize(decrypted.size);
        return plain;
    }
}

Result<EtcdConnection::Answer> EtcdConnection::post(std::string_view path, std::string_view token,
                                                    std::string_view body, Deadline by) {
    auto request = fmt::format(
        "POST {} HTTP/1.1\r\nHost: {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n{}\r\n{}", path,
        to_string(to_), body.size(), token.empty() ? "" : fmt::format("Authorization: {}\r\n", token), body);
    if (tls_) {
        TRY(tls_->encrypt(bytes_of(request)));
        TRY(send_all(std::exchange(tls_->outgoing(), {}), by));
    } else {
        TRY(send_all(bytes_of(request), by));
    }
    http::response_parser<http::string_body> parser;
    parser.body_limit(kMaxAnswer);
    parser.eager(true);
    Bytes unread;
    while (!parser.is_done()) {
        TRY(const auto more, receive(by));
        if (more.empty()) {
            return fail(Errc::closed, fmt::format("{} closed the connection{}", to_string(to_),
                                                  tls_ ? "" : ", as one does that speaks TLS (--state-tls.ca)"));
        }
        unread.insert(unread.end(), more.begin(), more.end());
        boost::system::error_code error;
        const auto used = parser.put(boost::asio::buffer(unread.data(), unread.size()), error);
        if (error && error != http::error::need_more)
            return fail(Errc::malformed, fmt::format("{} does not speak HTTP as etcd does ({}); is it its client port?",
                                                     to_string(to_), error.message()));
        unread.erase(unread.begin(), unread.begin() + static_cast<std::ptrdiff_t>(used));
    }
    return Answer{parser.get().result_int(), std::move(parser.get().body())};
}

}  // namespace penumbra::etcd
