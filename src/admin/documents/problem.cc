#include "admin/documents/problem.h"

#include <algorithm>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"

namespace penumbra::admin {

namespace json = boost::json;
using control::MoveGate;

namespace {

constexpr std::string_view kSeeLog = "the log of penumbra serve says more";
constexpr std::string_view kTryAgain = "try again in a moment; `penumbra status` shows which nodes are down";

std::string_view remedy_of(Errc code) {
    switch (code) {
        case Errc::invalid_argument:
            return "correct the request; GET /v1/openapi.json says what it may hold";
        case Errc::not_found:
            return "GET /v1/openapi.json lists every request";
        case Errc::already_exists:
            return "choose another name, or use what is there";
        case Errc::conflict:
            return "`penumbra status` shows where each migration stands";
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
    switch (status) {
        case 400:
            return "Bad Request";
        case 401:
            return "Unauthorized";
        case 403:
            return "Forbidden";
        case 404:
            return "Not Found";
        case 405:
            return "Method Not Allowed";
        case 409:
            return "Conflict";
        case 413:
            return "Content Too Large";
        case 429:
            return "Too Many Requests";
        case 503:
            return "Service Unavailable";
        case 504:
            return "Gateway Timeout";
        default:
            return "Internal Server Error";
    }
}

std::string opens(MoveGate gate, const std::string& migration) {
    switch (gate) {
        case MoveGate::clusters_reachable:
        case MoveGate::target_reachable:
            return "`penumbra status` shows which nodes are down";
        case MoveGate::schemas_agree:
            return "`penumbra schema diff` shows what differs, `penumbra schema copy` makes it equal";
        case MoveGate::clocks_agree:
            return "synchronise the clocks of the clusters and of this machine (chrony, NTP)";
        case MoveGate::copied:
            return fmt::format("penumbra copy {}", migration);
        case MoveGate::verified:
            return fmt::format("penumbra verify {} --repair", migration);
        case MoveGate::journal_drained:
            return "wait until the pending writes are replayed; `penumbra journal status` shows how fast that is";
        case MoveGate::nothing_set_aside:
            return fmt::format("`penumbra rejected list {}` shows the writes that were refused", migration);
        case MoveGate::no_job_running:
            return fmt::format("wait for its job; `penumbra migration show {}` shows how far it is", migration);
        case MoveGate::lifetimes_over:
            return "wait until the last copied row with a lifetime has ended";
    }
    return {};
}

}  // namespace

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

std::string_view remedy_of(Errc code, const std::vector<std::string>& path) {
    const std::string_view kind = path.size() < 3 ? std::string_view() : std::string_view(path[1]);
    if (code == Errc::not_found) {
        if (kind == "migrations") return "`penumbra migration list` shows the migrations that there are";
        if (kind == "tenants") return "`penumbra tenant list` shows the tenants that a migration names";
        if (kind == "jobs") return "`penumbra jobs` shows the last job of each migration";
    }
    if (code == Errc::conflict && kind == "migrations")
        return "`penumbra migration show NAME` shows its phase, its job and the next step";
    return {};
}

std::string remedy_of(const control::ChangeReport& report) {
    const auto closed = std::ranges::find(report.gates, false, &control::GateResult::passed);
    return closed == report.gates.end() ? std::string() : opens(closed->gate, report.migration);
}

HttpResponse error_response(const Error& error, std::string_view remedy, unsigned status) {
    return error_response(error, remedy, status, {});
}

HttpResponse error_response(const Error& error, std::string_view remedy, unsigned status, json::object members) {
    if (status == 0) status = status_of(error.code);
    members["error"] = json::object{{"code", as_json(to_string(error.code))}, {"message", as_json(error.what)}};
    members["title"] = as_json(title_of(status));
    members["status"] = status;
    members["detail"] = as_json(error.what);
    members["remedy"] = as_json(remedy.empty() ? remedy_of(error.code) : remedy);
    auto response = json_response(members, status);
    response.content_type = "application/problem+json";
    return response;
}

}  // namespace penumbra::admin
