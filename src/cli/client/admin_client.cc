#include "cli/client/admin_client.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <thread>

#include <fmt/format.h>

#include "http/client.h"
#include "http/problem.h"

namespace penumbra::cli {

using boost::system::error_code;

namespace {

constexpr std::uint16_t kDefaultPort = 8080;
constexpr int kMostHops = 3;  ///< while the lead changes two proxies may name each other
constexpr Nanos kLeaderWait = Seconds(8);
constexpr Nanos kLeaderPollInterval = Millis(200);
/// By Method.
constexpr std::array kMethodNames{"GET", "POST", "DELETE"};

}  // namespace

Result<AdminAddress> AdminAddress::parse(std::string_view text) {
    const auto wrong = [&](std::string_view why) {
        return fail(
            Errc::invalid_argument,
            fmt::format("`{}` is not a valid admin address: {}. Use HOST:PORT, such as 127.0.0.1:8080", text, why));
    };
    auto rest = text;
    AdminAddress address;
    address.https = rest.starts_with("https://");
    if (address.https) rest.remove_prefix(8);
    if (!address.https && rest.starts_with("http://")) rest.remove_prefix(7);
    if (rest.ends_with('/')) rest.remove_suffix(1);
    address.port = kDefaultPort;
    std::optional<std::string_view> port;
    if (rest.starts_with('[')) {
        const auto end = rest.find(']');
        if (end == std::string_view::npos) return wrong("a [ without its ]");
        address.host = rest.substr(1, end - 1);
        rest.remove_prefix(end + 1);
        if (!rest.empty() && rest[0] != ':') return wrong("unexpected text after the ]");
        if (!rest.empty()) port = rest.substr(1);
    } else {
        const auto colon = rest.find(':');
        if (colon != rest.rfind(':')) return wrong("an IPv6 address is written [::1]:8080");
        address.host = rest.substr(0, colon);
        if (colon != std::string_view::npos) port = rest.substr(colon + 1);
    }
    if (address.host.empty()) return wrong("the host is missing");
    const auto odd = [](unsigned char c) {
        return c <= 0x20 || c == 0x7f || c == '/' || c == '?' || c == '#' || c == '@';
    };
    if (std::any_of(address.host.begin(), address.host.end(), odd))
        return wrong("the host contains an invalid character");
    if (port) {
        const auto [end, error] = std::from_chars(port->data(), port->data() + port->size(), address.port);
        if (error != std::errc() || end != port->data() + port->size() || address.port == 0)
            return wrong("the port must be a number from 1 to 65535");
    }
    return address;
}

std::string to_string(const AdminAddress& address) {
    const bool v6 = address.host.find(':') != std::string::npos;
    return v6 ? fmt::format("[{}]:{}", address.host, address.port) : fmt::format("{}:{}", address.host, address.port);
}

Result<TlsContextPtr> tls_of(const AdminAddress& address, const AdminTls& flags, const AdminTls& environment) {
    if (!address.https) {
        for (const auto& [flag, value] : {std::pair("--admin-ca", &flags.ca),
                                          {"--admin-cert", &flags.certificate},
                                          {"--admin-key", &flags.key},
                                          {"--admin-server-name", &flags.server_name}}) {
            if (!value->empty())
                return fail(
                    Errc::invalid_argument,
                    fmt::format("{} requires an address with TLS: use --admin https://{}", flag, to_string(address)));
        }
        return TlsContextPtr();
    }
    const auto choose = [](const std::string& flag, const std::string& variable) {
        return flag.empty() ? variable : flag;
    };
    TlsOptions options;
    options.name = "admin-";
    options.ca = choose(flags.ca, environment.ca);
    options.certificate = choose(flags.certificate, environment.certificate);
    options.key = choose(flags.key, environment.key);
    options.server_name = choose(flags.server_name, environment.server_name);
    return TlsContext::make(TlsRole::client, std::move(options));
}

Result<http::Response> AdminClient::exchange(const Request& request) const {
    const auto by = Deadline::in(Clock::system(), answer_timeout_);
    auto addresses = resolve({address_.host, address_.port});
    if (!addresses) return fail(Errc::unavailable, addresses.error().what);
    if (address_.tls) address_.tls->known_as(address_.host, addresses.value());
    http::ClientRequest message{kMethodNames[static_cast<std::size_t>(request.method)], request.path};
    message.headers = {{"Host", to_string(address_)}, {"User-Agent", "penumbra"}, {"Accept", "application/json"}};
    if (!token_.text.empty()) message.headers.emplace_back("Authorization", "Bearer " + token_.text);
    if (request.method == Method::post) {
        message.headers.emplace_back("Content-Type", "application/json");
        message.body = boost::json::serialize(request.body);
    }
    return http::Client({std::move(addresses).value(), address_.tls}).send(message, by, stop_);
}

Result<std::string> AdminClient::fetch(const std::string& path) const {
    TRY(auto answer, exchange({Method::get, path}));
    if (answer.status >= 400) return fail(Errc::unavailable, fmt::format("HTTP {}", answer.status));
    return std::move(answer.body);
}

Result<Reply> AdminClient::send(const Request& request) const {
    const auto until = Clock::system().now() + std::min(kLeaderWait, answer_timeout_);
    for (;;) {
        bool was_redirected = false;
        auto reply = send_once(request, was_redirected);
        if (reply || !was_redirected || !http::is_unreachable(reply.error())) return reply;
        if (Clock::system().now() >= until) return fail(reply.error().in("the leader of its fleet"));
        // A follower names a dead leader until the next one is elected.
        std::this_thread::sleep_for(kLeaderPollInterval);
    }
}

Result<Reply> AdminClient::send_once(const Request& request, bool& was_redirected) const {
    TRY(auto answer, exchange(request));
    Reply reply{answer.status, std::move(answer.body), nullptr};
    error_code failed;
    reply.document = boost::json::parse(reply.text, failed);
    if (failed || !reply.document.is_object())
        return fail(Errc::malformed, fmt::format("the response (HTTP {}) is not a JSON object", reply.status));
    if (reply.status == 401 && !token_.refusal.empty()) {
        const auto refusal = http::error_response({Errc::invalid_argument, token_.refusal},
                                                  "save a token of the --admin-tokens file in that file", 401);
        return Reply{refusal.status, refusal.body, boost::json::parse(refusal.body)};
    }
    // A proxy that follows the leader of its fleet names the leader, who alone has the workflow.
    const auto* leader = reply.status == 307 ? reply.document.get_object().if_contains("leader") : nullptr;
    if (leader && leader->is_string() && hops_ < kMostHops) {
        auto there = *this;
        const std::string_view named = leader->get_string();
        TRY(there.address_, AdminAddress::parse(named));
        // A token that was given for TLS does not go out in clear.
        if (there.address_.https != address_.https)
            return fail(Errc::unsupported,
                        fmt::format("another proxy leads the fleet, and only one of the two uses TLS: use --admin {}",
                                    named));
        there.address_.tls = address_.tls;
        ++there.hops_;
        was_redirected = true;
        return there.send_once(request, was_redirected);
    }
    return reply;
}

}  // namespace penumbra::cli
