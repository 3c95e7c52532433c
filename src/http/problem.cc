#include "http/problem.h"

#include <algorithm>
#include <array>

#include <boost/json.hpp>

#include "base/utf8.h"

namespace penumbra::http {

namespace json = boost::json;

namespace {

/// Texts of servers and clients may hold any bytes; a JSON document is UTF-8, or no parser takes it. All outside of
/// texts is ASCII, so the whole document can be mended: each byte that begins no character becomes U+FFFD.
std::string valid_utf8(std::string text) {
    std::string mended;
    std::size_t good = 0;  // text[good, at) is valid and not copied yet
    std::size_t at = 0;
    while (at < text.size()) {
        if (const auto point = code_point_at(text, at); point.valid) {
            at += point.length;
            continue;
        }
        mended.append(text, good, at - good);
        mended += "\xEF\xBF\xBD";
        good = ++at;
    }
    if (good == 0) return text;
    return mended.append(text, good);
}

constexpr std::string_view kSeeLog = "see the log of penumbra serve";
constexpr std::string_view kTryAgain = "try again in a moment; `penumbra status` shows which nodes are down";

std::string_view remedy_of(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
            return "correct the request; GET /v1/openapi.json describes the valid requests";
        case Errc::not_found:
            return "GET /v1/openapi.json lists every request";
        case Errc::already_exists:
            return "choose another name, or use the existing one";
        case Errc::conflict:
            return "`penumbra status` shows the state of each migration";
        case Errc::unavailable:
        case Errc::timeout:
        case Errc::overloaded:
        case Errc::closed:
        case Errc::shutting_down:
        case Errc::cancelled:
            return kTryAgain;
        case Errc::malformed:
        case Errc::unsupported:
        case Errc::server:
        case Errc::io:
        case Errc::corrupt:
        case Errc::internal:
            return kSeeLog;
    }
    return kSeeLog;
}

std::string_view title_of(unsigned status) {
    using Title = std::pair<unsigned, std::string_view>;
    static constexpr auto kTitles = std::to_array<Title>({
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {429, "Too Many Requests"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    });
    const auto found = std::ranges::find(kTitles, status, &Title::first);
    return found == kTitles.end() ? "Internal Server Error" : found->second;
}

}  // namespace

Response json_response(const json::object& object, unsigned status) {
    return {status, "application/json", valid_utf8(json::serialize(object)) + "\n"};
}

unsigned status_of(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
            return 400;
        case Errc::not_found:
            return 404;
        case Errc::already_exists:
        case Errc::conflict:
            return 409;
        case Errc::unavailable:
            return 503;
        case Errc::timeout:
            return 504;
        case Errc::malformed:
        case Errc::unsupported:
        case Errc::closed:
        case Errc::overloaded:
        case Errc::shutting_down:
        case Errc::cancelled:
        case Errc::server:
        case Errc::io:
        case Errc::corrupt:
        case Errc::internal:
            return 500;
    }
    return 500;
}

Response error_response(const Error& error, std::string_view remedy, unsigned status) {
    return error_response(error, remedy, status, {});
}

Response error_response(const Error& error, std::string_view remedy, unsigned status, json::object members) {
    if (status == 0) status = status_of(error.code);
    members["error"] =
        json::object{{"code", json::string_view(to_string(error.code))}, {"message", json::string_view(error.what)}};
    members["title"] = json::string_view(title_of(status));
    members["status"] = status;
    members["detail"] = json::string_view(error.what);
    members["remedy"] = json::string_view(remedy.empty() ? remedy_of(error.code) : remedy);
    auto response = json_response(members, status);
    response.content_type = "application/problem+json";
    return response;
}

}  // namespace penumbra::http
