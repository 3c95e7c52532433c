#include <algorithm>

#include <boost/json.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"

namespace penumbra::admin {

namespace {

/// Whether the cluster is the primary of everything, and not by an ordinary move.
bool has_taken_over(const control::Coordinator& coordinator, routing::Side side) {
    const auto migrations = coordinator.list();
    const auto is_there = [side](const auto& one) { return routing::primary_of(one.phase) == side; };
    const auto is_move = [](const auto& one) {
        return one.purpose == control::Purpose::move && !one.sync.failed_over_at;
    };
    return coordinator.catch_all() != nullptr && std::ranges::all_of(migrations, is_there) &&
           !std::ranges::all_of(migrations, is_move);
}

Result<control::RoleCopy::Request> parse_role_request(const http::Request& request,
                                                      const control::Coordinator& coordinator) {
    control::RoleCopy::Request parsed;
    std::optional<std::string> to;
    if (request.method == "GET") {
        for (const auto& [name, value] : request.query) {
            if (name != "to") return fail(Errc::invalid_argument, "the only parameter is `to`");
            to = value;
        }
    } else {
        TRY(auto body, Body::parse(request.body));
        TRY(to, body.text("to"));
        TRY(parsed.dry_run, body.boolean("dry_run"));
        TRY(parsed.overwrites_passwords, body.boolean("overwrite_passwords"));
        TRY(parsed.adopted.patterns, body.texts("adopt"));
        TRY(body.finish());
    }
    if (to && to != "source" && to != "target") return fail(Errc::invalid_argument, "`to` must be source or target");
    const auto usual = routing::other(routing::primary_of(coordinator.options().default_phase));
    parsed.to = !to ? usual : to == "source" ? routing::Side::source : routing::Side::target;
    parsed.is_diff = request.method == "GET";
    if (!to && has_taken_over(coordinator, usual)) {
        parsed.needs_side = !parsed.is_diff;
        if (parsed.is_diff) parsed.to = routing::other(usual);
    }
    parsed.is_primary = parsed.to != usual || std::ranges::any_of(coordinator.list(), [&](const auto& one) {
                            return routing::primary_of(one.phase) == parsed.to;
                        });
    parsed.keeps_dropped = parsed.is_primary && !to && parsed.to == usual;
    return parsed;
}

boost::json::object roles_json(const control::RoleCopy::Request& request, const control::RoleReport& report) {
    boost::json::array steps;
    for (const auto& step : report.steps) {
        steps.push_back(boost::json::object{{"statement", step.statement}, {"error", text_or_null(step.error)}});
    }
    return {{"from", routing::to_string(routing::other(request.to))},
            {"to", routing::to_string(request.to)},
            {"dry_run", request.dry_run},
            {"steps", std::move(steps)},
            {"manual", boost::json::array(report.manual.begin(), report.manual.end())},
            {"notes", boost::json::array(report.notes.begin(), report.notes.end())}};
}

/// Why the copy is not done. Empty if it is.
std::string shortfall_of(const control::RoleReport& report) {
    if (!std::ranges::all_of(report.steps, [](const auto& step) { return step.error.empty(); }))
        return "some statements were refused";
    return report.manual.empty() ? "" : "some steps are left to the operator";
}

}  // namespace

Task<Result<http::Response>> Api::copy_roles(Call call) {
    CO_TRY(const auto asked, parse_role_request(call, coordinator_));
    auto done = co_await options_.roles->run(asked);
    if (!asked.dry_run) {
        auto entry = control::done_entry("roles copy", call.by);
        entry.reason = fmt::format("to the {}", routing::to_string(asked.to));
        if (!asked.adopted.patterns.empty())
            entry.reason += fmt::format(", adopting {}", fmt::join(asked.adopted.patterns, ", "));
        entry.error = done ? shortfall_of(*done) : done.error().what;
        if (!entry.error.empty()) entry.outcome = "failed";
        AWAIT_OK(coordinator_.note_in_audit(std::move(entry)));
    }
    CO_TRY(const auto report, std::move(done));
    if (const auto shortfall = shortfall_of(report); !asked.dry_run && !shortfall.empty())
        co_return http::error_response(Error(Errc::conflict, shortfall), "`penumbra roles diff` shows the differences",
                                       0, roles_json(asked, report));
    co_return http::json_response(roles_json(asked, report));
}

}  // namespace penumbra::admin
