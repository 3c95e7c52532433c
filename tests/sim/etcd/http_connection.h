#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace penumbra::sim {

/// The server's end of an HTTP/1.1 connection on a blocking socket, for the POST requests of etcd::Gateway.
/// http::Server does not fit here: it limits the rate of requests and cannot withhold an answer.
class HttpConnection {
  public:
    struct Request {
        std::string path;
        std::string body;
    };

    /// Takes ownership of `socket`.
    explicit HttpConnection(int socket) : socket_(socket) {}
    ~HttpConnection();
    HttpConnection(const HttpConnection&) = delete;
    HttpConnection& operator=(const HttpConnection&) = delete;

    /// Empty when the connection has ended. Throws std::invalid_argument for anything but a POST with a Content-Length.
    std::optional<Request> receive();
    /// Returns false if the connection has ended.
    bool respond(unsigned status, std::string_view json) const;

  private:
    bool read_more();

    const int socket_;
    std::string unread_;
};

}  // namespace penumbra::sim
