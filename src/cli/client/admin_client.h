#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <string_view>

#include <boost/json.hpp>

#include "base/clock.h"
#include "base/result.h"
#include "cli/environment/surroundings.h"
#include "http/message.h"
#include "runtime/tls_context.h"

namespace penumbra::cli {

struct AdminAddress {
    std::string host;
    std::uint16_t port = 0;
    bool https = false;
    TlsContextPtr tls = {};  ///< of tls_of()

    /// HOST:PORT, HOST or [V6]:PORT, perhaps with http:// or https:// in front. The port is 8080 when it is not said.
    static Result<AdminAddress> parse(std::string_view text);
};
std::string to_string(const AdminAddress& address);

/// Null for an address in clear. Reads the files that the flags name, or else the environment; an error says which flag
/// is wrong.
Result<TlsContextPtr> tls_of(const AdminAddress& address, const AdminTls& flags, const AdminTls& environment);

enum class Method : std::uint8_t { get, post, delete_ };

struct Request {
    Method method = Method::get;
    std::string path;
    boost::json::object body{};  ///< of a POST
};

struct Reply {
    unsigned status = 0;
    std::string text;  ///< the document as it came
    boost::json::value document;

    bool refused() const { return status >= 400; }
    /// The text without trailing white space, as `-o json` prints it.
    std::string_view trimmed() const { return std::string_view(text).substr(0, text.find_last_not_of(" \t\r\n") + 1); }
};

/// One request after the other, a connection for each, blocking. Any HTTP status is a Reply. Errors: Errc::unavailable
/// (no connection), unsupported (no TLS that both sides accept), timeout (no whole answer in time), closed (it went
/// away before), malformed (not HTTP, or not JSON).
class AdminClient {
  public:
    AdminClient(AdminAddress address, Nanos answer_timeout, AdminToken token = {})
        : address_(std::move(address)), answer_timeout_(answer_timeout), token_(std::move(token)) {}
    Result<Reply> send(const Request& request) const;
    /// What a GET answers, if it is no JSON: metrics. Errc::unavailable where it is refused.
    Result<std::string> fetch(const std::string& path) const;
    const AdminAddress& address() const { return address_; }
    /// The same, but a request that is under way ends with Errc::timeout soon after `stop` was asked for.
    AdminClient stopped_by(std::stop_token stop) const {
        auto client = *this;
        client.stop_ = std::move(stop);
        return client;
    }

  private:
    Result<Reply> send_once(const Request& request, bool& was_redirected) const;
    Result<http::Response> exchange(const Request& request) const;

    AdminAddress address_;
    Nanos answer_timeout_;
    int hops_ = 0;  ///< from follower to leader
    AdminToken token_;
    std::stop_token stop_;
};

inline std::string migration_path(std::string_view name) {
    return "/v1/migrations/" + http::encode_segment(name);
}

}  // namespace penumbra::cli
