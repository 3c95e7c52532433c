// Copies and verifies: begin, pace and end of them.
#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/expectation_json.h"
#include "admin/documents/json.h"
#include "admin/documents/listing.h"
#include "admin/handlers/api.h"
#include "control/store/rows.h"

namespace penumbra::admin {

using control::JobKind;

namespace {

constexpr std::uint64_t kMostAtOnce = 64;

/// The members "rows_per_second" and "parallelism"; what is left out stays as it is.
Result<control::PaceChange> pace_of(Body& body) {
    control::PaceChange change;
    TRY(change.rows_per_second, body.number("rows_per_second"));
    TRY(change.parallelism, body.number("parallelism"));
    if (change.parallelism.value_or(0) > kMostAtOnce)
        return fail(Errc::invalid_argument, fmt::format("\"parallelism\" must be at most {}", kMostAtOnce));
    return change;
}

Result<control::VerifyExtent> extent_of(Body& body) {
    control::VerifyExtent extent;
    TRY(extent.restarts, body.boolean("restart"));
    TRY(extent.skips_proven_rows, body.boolean("in_doubt"));
    TRY(const auto percent, body.number("sample_percent"));
    if (percent && (*percent < 1 || *percent > 100))
        return fail(Errc::invalid_argument, "\"sample_percent\" must be an integer from 1 to 100");
    if (extent.skips_proven_rows && percent.value_or(100) < 100)
        return fail(Errc::invalid_argument, "a verify reads either a sample or the rows in doubt");
    extent.sample = static_cast<double>(percent.value_or(100)) / 100;
    return extent;
}

boost::json::object cleanup_json(const control::CleanupPlan& plan) {
    boost::json::array tables, kept;
    for (const auto& table : plan.tables) {
        const auto name = table.keyspace + "." + table.name;
        if (table.why_kept.empty()) {
            tables.push_back(boost::json::object{{"table", name}, {"rows", boost::json::value_from(table.rows)}});
        } else {
            kept.push_back(boost::json::object{{"table", name}, {"why", table.why_kept}});
        }
    }
    boost::json::array views;
    for (const auto& view : plan.views)
        views.push_back(boost::json::object{{"view", view.name}, {"shared", view.is_shared}});
    return {{"dry_run", true},
            {"migration", plan.migration},
            {"cluster", routing::to_string(plan.cluster)},
            {"tables", std::move(tables)},
            {"kept", std::move(kept)},
            {"views", std::move(views)},
            {"obstacles", boost::json::array(plan.obstacles.begin(), plan.obstacles.end())},
            {"expect", expectation_json({{plan.migration, control::situation_of(plan)}})}};
}

Result<http::Response> preview_job(const control::Coordinator& coordinator, const std::string& name, JobKind kind,
                                   bool repair) {
    TRY(const auto migration, coordinator.find(name));
    TRY(coordinator.check_job(migration, kind, repair));
    const auto shadow = routing::to_string(routing::other(routing::primary_of(migration.phase)));
    const auto effect = kind == JobKind::copy ? fmt::format("copied to the {}", shadow)
                        : repair              ? fmt::format("compared, and differences repaired on the {}", shadow)
                                              : std::string("compared");
    return http::json_response(preview_json({}, true, fmt::format("{} would be {}", migration.name, effect)));
}

Result<control::JobId> parse_job_id(std::string_view text) {
    if (const auto id = control::parse_number(text)) return control::JobId(*id);
    return fail(Errc::not_found, fmt::format("'{}' is not a job id", text.substr(0, 40)));
}

Result<control::PaceChange> parse_pace(std::string_view text) {
    TRY(auto body, Body::parse(text));
    TRY(const auto change, pace_of(body));
    TRY(body.finish());
    if (!change.rows_per_second && !change.parallelism)
        return fail(Errc::invalid_argument, "nothing to change: set \"rows_per_second\" or \"parallelism\"");
    return change;
}

}  // namespace

Task<Result<http::Response>> Api::start_job(Call call, JobKind kind) {
    CO_TRY(auto members, Body::parse(call.body));
    bool repair = false;
    auto mandate = control::RepairMandate::keep_newer;
    control::VerifyExtent extent;
    if (kind == JobKind::verify) {
        CO_TRY(repair, members.boolean("repair"));
        CO_TRY(const bool discards, members.boolean("discard_newer"));
        if (discards) mandate = control::RepairMandate::discard_newer;
        repair |= discards;
        CO_TRY(extent, extent_of(members));
        CO_TRY(const auto expectation, parse_expectation(members));
        if (const auto found = coordinator_.find(call.name())) {
            CO_TRY(control::check_expectation(expectation, found->name, {found->phase}));
        }
    }
    CO_TRY(const auto change, pace_of(members));
    CO_TRY(const bool dry_run, members.boolean("dry_run"));
    CO_TRY(members.finish());
    if (dry_run) co_return preview_job(coordinator_, call.name(), kind, repair);
    AWAIT_VALUE(const auto view, coordinator_.start_job(call.name(), kind, repair, change, call.by, mandate, extent));
    co_return http::json_response(to_json(view), 202);
}

Task<Result<http::Response>> Api::cleanup(Call call) {
    CO_TRY(auto members, Body::parse(call.body));
    control::CleanupOrder order;
    order.migration = call.name();
    order.by = call.by;
    CO_TRY(const bool dry_run, members.boolean("dry_run"));
    CO_TRY(const bool deletes_counters, members.boolean("delete_counters"));
    if (deletes_counters) order.counters = control::Counters::everywhere;
    CO_TRY(order.confirm, members.text_or_empty("confirm"));
    CO_TRY(order.force, members.boolean("force"));
    CO_TRY(order.reason, members.text_or_empty("reason"));
    CO_TRY(order.expectation, parse_expectation(members));
    CO_TRY(order.pace, pace_of(members));
    CO_TRY(members.finish());
    if (dry_run) {
        AWAIT_VALUE(const auto plan, coordinator_.cleanup().dry_run(std::move(order)));
        co_return http::json_response(cleanup_json(plan));
    }
    AWAIT_VALUE(const auto view, coordinator_.cleanup().start(std::move(order)));
    co_return http::json_response(to_json(view), 202);
}

Task<Result<http::Response>> Api::list_jobs(Call call) {
    CO_TRY(const auto listing,
           Listing::parse(call.query, {"migration", "kind", "state"}, "migration", UnknownParameter::refused));
    AWAIT_VALUE(auto jobs, jobs_json());
    co_return http::json_response(listing.page("jobs", std::move(jobs)));
}

Task<Result<http::Response>> Api::show_job(Call call) {
    CO_TRY(const auto id, parse_job_id(call.name()));
    AWAIT_VALUE(const auto view, coordinator_.job(id));
    co_return http::json_response(to_json(view));
}

Task<Result<http::Response>> Api::stop_job(Call call) {
    CO_TRY(const auto id, parse_job_id(call.name()));
    AWAIT_VALUE(const auto view, coordinator_.stop_job(id, call.by));
    co_return http::json_response(to_json(view));
}

Task<Result<http::Response>> Api::pace_job(Call call) {
    CO_TRY(const auto id, parse_job_id(call.name()));
    control::PaceChange change;
    if (call.path.back() == "pace") {
        CO_TRY(change, parse_pace(call.body));
    } else {
        change.paused = call.path.back() == "pause";
    }
    AWAIT_VALUE(const auto view, coordinator_.change_pace(id, change, call.by));
    co_return http::json_response(to_json(view));
}

}  // namespace penumbra::admin
