#include "sim/etcd/http_connection.h"

#include <array>
#include <stdexcept>

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

namespace penumbra::sim {

HttpConnection::~HttpConnection() {
    close(socket_);
}

bool HttpConnection::read_more() {
    std::array<char, 16 << 10> block;
    const auto count = recv(socket_, block.data(), block.size(), 0);
    if (count > 0) unread_.append(block.data(), static_cast<std::size_t>(count));
    return count > 0;
}

std::optional<HttpConnection::Request> HttpConnection::receive() {
    constexpr std::string_view kMethod = "POST ", kLength = "\r\nContent-Length: ", kBlankLine = "\r\n\r\n";
    while (unread_.find(kBlankLine) == std::string::npos) {
        if (!read_more()) return std::nullopt;
    }
    const auto head = unread_.substr(0, unread_.find(kBlankLine) + kBlankLine.size());
    const auto length_at = head.find(kLength);
    if (!head.starts_with(kMethod) || length_at == std::string::npos)
        throw std::invalid_argument("the simulated etcd cannot read this request: " + head);
    const std::size_t length = std::stoul(head.substr(length_at + kLength.size()));
    while (unread_.size() < head.size() + length) {
        if (!read_more()) return std::nullopt;
    }
    Request request{head.substr(kMethod.size(), head.find(' ', kMethod.size()) - kMethod.size()),
                    unread_.substr(head.size(), length)};
    unread_.erase(0, head.size() + length);
    return request;
}

bool HttpConnection::respond(unsigned status, std::string_view json) const {
    const auto response =
        fmt::format("HTTP/1.1 {} {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{}", status,
                    status == 200 ? "OK" : "Error", json.size(), json);
    return send(socket_, response.data(), response.size(), MSG_NOSIGNAL) == std::ssize(response);
}

}  // namespace penumbra::sim
