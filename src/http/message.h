#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

/// HTTP as the admin API sees it: values, without the library that speaks it.
namespace penumbra::http {

using Query = std::vector<std::pair<std::string, std::string>>;  ///< name and text, decoded, in their order

using Headers = std::vector<std::pair<std::string, std::string>>;

struct Request {
    std::string method;             ///< GET, POST, DELETE
    std::vector<std::string> path;  ///< segments, percent-decoded: /v1/tenants/a%2Fb is {"v1", "tenants", "a/b"}
    Query query;
    std::string body;
    std::string host;  ///< headers, empty where missing
    std::string origin;
    std::string if_none_match;
    std::string authorization;
    std::string certificate;  ///< common name of the client certificate, which a CA of ours has signed
    bool relayed = false;     ///< by another proxy (Relay), which took us for the leader of the fleet
    bool vouched = false;     ///< that proxy has admitted the caller as an operator
    std::string by;           ///< the name that the token or certificate proves; empty where no proof is asked for
    /// A browser says that a page of another origin has sent it, and not as a link that its reader follows.
    bool is_cross_site = false;
    /// The result of ServerOptions::check_peer.
    Status peer = fail(Errc::internal, "the caller's user was not checked");
};

struct Response {
    unsigned status = 200;
    std::string content_type = "application/json";
    std::string body;
    Headers headers = {};
    /// A stream of server-sent events. The body, one line, is the first; the request is asked again after this time,
    /// and what it says then is sent if it is something else.
    std::optional<Nanos> again_after = std::nullopt;
};

/// The segments of a request target; its query is left out. Errc::invalid_argument for what is not one.
Result<std::vector<std::string>> split_target(std::string_view target);
/// What stands behind its '?'. Never an error, for most requests take no parameters and ignore them: a '%' without two
/// hex digits stands for itself.
Query query_of(std::string_view target);
/// A segment as it can stand in a target.
std::string encode_segment(std::string_view segment);
/// Path and query as they can stand in a request's first line.
std::string target_of(const Request& request);

inline constexpr std::string_view kRelayedHeader = "Penumbra-Relayed";
/// Its value for Request::vouched.
inline constexpr std::string_view kVouched = "operator";

}  // namespace penumbra::http
