#include "admin/routes/guard.h"

#include <algorithm>
#include <array>

#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/predicate.hpp>
#include <fmt/format.h>

#include "base/host_name.h"
#include "http/problem.h"
#include "runtime/endpoint.h"

namespace penumbra::admin {

namespace {

/// "penumbra.example:8080" and "[::1]:8080" without the port and the brackets.
std::string_view without_port(std::string_view host) {
    if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
    return host.substr(0, host.rfind(':'));
}

/// Whether nobody else can make the name lead here.
bool is_own_name(std::string_view name) {
    if (name.empty() || name == "localhost" || name.ends_with(".localhost")) return true;
    return name.contains(':') || Endpoint::parse(name, 80) || boost::iequals(name, host_name());
}

/// Nobody can buy such a name, but any device of the local network may answer for it.
bool is_private_name(std::string_view name) {
    constexpr std::array<std::string_view, 4> kEndings{".local", ".internal", ".svc", ".test"};
    return !name.contains('.') || std::ranges::any_of(kEndings, [name](auto ending) { return name.ends_with(ending); });
}

/// A browser names the origin of a page that sends a POST or wants to read the response. Programs name none.
Status check_origin(const http::Request& request) {
    // A gateway may have taken TLS off a request. One with a client certificate came without a gateway.
    const bool is_ours = request.origin.empty() || request.origin == "https://" + request.host ||
                         (request.origin == "http://" + request.host && request.certificate.empty());
    if (is_ours && !request.is_cross_site) return ok();
    return fail(
        Errc::invalid_argument,
        "the admin API refuses pages of another origin; use the dashboard at this address, or the command line");
}

/// A page can make its own name lead here. Its origin is then the host, and its GETs look like a program's. It has no
/// token, and its browser finds that our certificate is not for that name. So the rule is strict without credentials.
Status check_host(const http::Request& request, const Guard& guard) {
    const auto name = boost::to_lower_copy(std::string(without_port(request.host)));
    const bool changes_from_page = request.method != "GET" && !request.origin.empty();
    if (!guard.access.is_open() && (!changes_from_page || is_private_name(name))) return ok();
    const auto is_listed = [&name](const std::string& one) { return boost::iequals(one, name); };
    if (is_own_name(name) || std::ranges::any_of(guard.names, is_listed)) return ok();
    return fail(Errc::invalid_argument,
                fmt::format("the host name '{}' is not allowed, as a protection against DNS rebinding; use the IP "
                            "address, or start penumbra serve with --admin-names {}",
                            name, name));
}

http::Response who_are_you(const http::Request& request) {
    const bool is_stranger = request.authorization.empty() && !request.certificate.empty();
    auto response = is_stranger
                        ? http::error_response(
                              {Errc::invalid_argument,
                               fmt::format("the common name '{}' of the client certificate is not in --admin-tokens",
                                           request.certificate)},
                              "add it as a common-name to the --admin-tokens file, or set PENUMBRA_TOKEN", 401)
                        : http::error_response({Errc::invalid_argument,
                                                "the admin API requires `Authorization: Bearer TOKEN` with a token "
                                                "from --admin-tokens; the command line reads it from PENUMBRA_TOKEN"},
                                               "set PENUMBRA_TOKEN to a token from the --admin-tokens file", 401);
    response.headers = {{"WWW-Authenticate", "Bearer"}};
    return response;
}

}  // namespace

std::variant<Identity, http::Response> Guard::admit(const http::Request& request) const {
    if (const auto origin = check_origin(request); !origin) return http::error_response(origin.error());
    if (const auto host = check_host(request, *this); !host) return http::error_response(host.error());
    if (access.is_open() && !request.peer) {
        return http::error_response(request.peer.error(), "admit further users with --admin-tokens FILE", 403);
    }
    if (access.is_open() && request.relayed && !request.vouched) {
        return http::error_response(
            {Errc::invalid_argument, "this proxy has --admin-tokens, and the leader of its fleet has none"},
            "use an operator's token, and give every proxy the same --admin-tokens", 403);
    }
    auto identity = access.identify(request.authorization, request.certificate);
    if (!identity) return who_are_you(request);
    if (request.method != "GET" && identity->role == Role::viewer) {
        return http::error_response(
            {Errc::invalid_argument, fmt::format("'{}' is a viewer and cannot change anything", identity->name)},
            "use the token of an operator", 403);
    }
    return std::move(*identity);
}

bool Guard::is_from_other_user(const http::Request& request) const {
    return access.is_open() && !request.peer && check_origin(request) && check_host(request, *this);
}

}  // namespace penumbra::admin
