#include "admin/handlers/api.h"

#include <algorithm>
#include <set>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/expectation_json.h"
#include "admin/documents/fleet_report.h"
#include "admin/documents/json.h"
#include "admin/documents/listing.h"
#include "admin/documents/masking.h"
#include "admin/documents/problem.h"
#include "admin/documents/reads_json.h"
#include "admin/handlers/route_table.h"
#include "admin/routes/routes.h"

namespace penumbra::admin {

namespace json = boost::json;
using control::Command;

namespace {

auto no_such_path(const http::Request& request) {
    return fail(Errc::not_found, fmt::format("there is no {} {}", request.method, path_of(request)));
}

constexpr std::size_t kJobsShown = 200;
constexpr Nanos kEventPause = Seconds(1);  ///< between two samples of the status, which has rates and ages

Result<control::ChangeOrder> parse_change(std::string name, Command command, std::string_view text) {
    TRY(auto body, Body::parse(text));
    control::ChangeOrder order;
    order.migration = std::move(name);
    order.command = command;
    if (command == Command::switch_) {
        TRY(const auto to, body.text("to"));
        if (!to) return fail(Errc::invalid_argument, "\"to\" is missing; set it to the phase to switch to");
        TRY(const auto phase, routing::parse_phase(*to));
        order.to = phase;
    }
    if (command == Command::switch_ || command == Command::complete) {
        TRY(const auto comparison, body.number("comparison"));
        if (comparison) order.comparison = control::JobId(*comparison);
    }
    TRY(order.dry_run, body.boolean("dry_run"));
    TRY(order.force, body.boolean("force"));
    TRY(order.reason, body.reason());
    TRY(order.expectation, parse_expectation(body));
    TRY(body.finish());
    return order;
}

bool has_stopped(const control::Coordinator& coordinator) {
    const auto* record = coordinator.surroundings().record;
    return record != nullptr && !record->stopped().empty();
}

}  // namespace

Api::Api(control::Coordinator& coordinator, ApiOptions options)
    : coordinator_(coordinator), options_(std::move(options)) {}

Task<http::Response> Api::handle(http::Request request, Identity caller) {
    if (request.method != "GET" && !caller.name.empty())
        log_.info("admin request", {kv("from", caller.name), kv("request", request.method + " " + path_of(request))});
    request.by = std::move(caller.name);
    // Alerts suggest commands such as `migration show`, with the alias that Prometheus has seen.
    if (request.path.size() > 2 && request.path[1] == "migrations" && request.path[2].starts_with(kAliasPrefix)) {
        for (const auto& [name, alias] : aliases()) {
            if (alias == request.path[2]) request.path[2] = name;
        }
    }
    const auto path = request.path;
    Call call{std::move(request), caller.role};
    auto answer = co_await route(std::move(call));
    if (answer && caller.role == Role::viewer) mask_values(path, answer.value());
    if (answer) co_return std::move(answer).value();
    co_return http::error_response(answer.error(), remedy_of(answer.error().code, path));
}

MigrationAliases Api::aliases() const {
    MigrationAliases all;
    for (const auto& migration : coordinator_.list()) all.emplace(migration.name, alias_of(migration.id));
    return all;
}

bool Api::is_ready() const {
    if (has_stopped(coordinator_)) return false;
    // The tenants of a cluster that is up must go on: without the other one only its own tenants fail, here as at any
    // other proxy.
    const auto& surroundings = coordinator_.surroundings();
    std::set<routing::Side> primaries{routing::primary_of(coordinator_.options().default_phase)};
    for (const auto& migration : coordinator_.list()) primaries.insert(routing::primary_of(migration.phase));
    return std::ranges::any_of(primaries,
                               [&](routing::Side side) { return surroundings.cluster(side).status().nodes_up > 0; });
}

Task<Result<http::Response>> Api::route(Call call) {
    const auto* found = find_route(call.method, call.path);
    if (found && found->handler) co_return co_await found->handler(*this, std::move(call));
    const auto methods = methods_of(call.path);
    if (found || methods.empty()) co_return no_such_path(call);
    auto response = http::error_response(
        {Errc::not_found, fmt::format("{} allows {}, not {}", path_of(call), methods, call.method)}, {}, 405);
    response.headers = {{"Allow", methods}};
    co_return response;
}

namespace {

/// The job that is under way, or null.
json::value job_of(const control::Coordinator& coordinator, const control::Migration& migration) {
    const auto job = coordinator.job_of(migration);
    return job ? json::value(to_json(*job)) : json::value(nullptr);
}

}  // namespace

json::object Api::json_of(const control::Migration& migration, std::int64_t now) const {
    auto out = to_json(migration, coordinator_.owed(migration), now);
    out["job"] = job_of(coordinator_, migration);
    out["health"] = to_json(coordinator_.health().of(migration), migration);
    out["reads"] = reads_json(options_.reads ? options_.reads(migration.id) : std::nullopt);
    return out;
}

Task<Result<http::Response>> Api::list_migrations(Call call) const {
    CO_TRY(const auto listing, Listing::parse(call.query, {"phase"}, "name", UnknownParameter::ignored));
    co_return http::json_response(listing.page("migrations", migrations_json(Shard::here().clock().wall_micros())));
}

Task<Result<http::Response>> Api::show_migration(Call call) const {
    CO_TRY(const auto migration, coordinator_.find(call.name()));
    auto shown = json_of(migration, Shard::here().clock().wall_micros());
    const auto removal = coordinator_.check_removal(migration);
    shown["delete_refused"] = removal ? json::value() : json::value(removal.error().what);
    co_return http::json_response(shown);
}

Task<Result<http::Response>> Api::remove(Call call) {
    AWAIT_VALUE(const auto migration, coordinator_.remove(call.name(), call.by));
    co_return http::json_response(json_of(migration, Shard::here().clock().wall_micros()));
}

Task<Result<http::Response>> Api::change(Call call, Command command) {
    CO_TRY(auto order, parse_change(call.name(), command, call.body));
    order.by = call.by;
    const auto report = co_await coordinator_.change(std::move(order));
    if (!report.refusal) co_return http::json_response(to_json(report));
    const auto remedy = remedy_of(report);
    const auto code = report.refusal->code;
    co_return http::error_response(*report.refusal, remedy.empty() ? remedy_of(code, call.path) : remedy, 0,
                                   to_json(report));
}

Task<Result<http::Response>> Api::tenants(Call call) const {
    const bool is_list = call.path.size() == 2;
    CO_TRY(const auto listing, Listing::parse(is_list ? call.query : http::Query(), {"phase", "migration"}, "tenant",
                                              UnknownParameter::ignored));
    const auto now = Shard::here().clock().wall_micros();
    const auto describe = [this, now](const std::string& tenant, const control::Migration& migration) {
        const auto owed = coordinator_.owed(migration);
        return json::object{{"tenant", tenant},
                            {"migration", migration.name},
                            {"phase", routing::to_string(migration.phase)},
                            {"owed", owed.entries},
                            {"set_aside", owed.set_aside},
                            {"oldest_owed_seconds", seconds_since(owed.oldest_appended_at, now)}};
    };
    json::array all;
    const control::Migration* found = nullptr;
    const auto migrations = coordinator_.list();
    for (const auto& migration : migrations) {
        for (const auto& tenant : migration.scope.tenants) {
            if (is_list) {
                all.push_back(describe(tenant, migration));
            } else if (tenant == call.name()) {
                if (found) {
                    co_return fail(Errc::conflict, fmt::format("tenant '{}' belongs to two migrations, '{}' and '{}'",
                                                               tenant, found->name, migration.name));
                }
                found = &migration;
            }
        }
    }
    if (!is_list) {
        if (!found) co_return fail(Errc::not_found, fmt::format("no migration has a tenant '{}'", call.name()));
        co_return http::json_response(describe(call.name(), *found));
    }
    co_return http::json_response(listing.page("tenants", std::move(all)));
}

json::array Api::migrations_json(std::int64_t now) const {
    json::array all;
    for (const auto& migration : coordinator_.list()) all.push_back(json_of(migration, now));
    return all;
}

Task<Result<json::array>> Api::jobs_json() {
    AWAIT_VALUE(const auto jobs, coordinator_.jobs(kJobsShown));
    json::array all;
    for (const auto& job : jobs) {
        auto one = to_json(job);
        // A hundred differences each are for the one job that is asked for.
        if (auto* result = one["result"].if_object()) result->erase("samples");
        all.push_back(std::move(one));
    }
    co_return all;
}

Task<Result<http::Response>> Api::events(Call call) {
    json::object out;
    out["status"] = co_await status_json();
    out["migrations"] = migrations_json(Shard::here().clock().wall_micros());
    AWAIT_VALUE(out["jobs"], jobs_json());
    out["rollouts"] = rollouts_json(kEndedRolloutsShown);
    out["role"] = to_string(call.role);
    auto response = http::json_response(out);
    response.body.pop_back();  // its line end: an event is one line
    response.again_after = kEventPause;
    co_return response;
}

Task<Result<http::Response>> Api::status(Call) {
    // Status must stay quick while a cluster is frozen, and cheap when it is polled.
    const auto clients = co_await coordinator_.other_clients(Seconds(2), Millis(300));
    auto out = co_await status_json();
    for (const auto side : routing::kSides) {
        out["clusters"].at(routing::to_string(side)).as_object()["other_clients"] =
            to_json(clients[static_cast<std::size_t>(side)], coordinator_.options().expected_clients);
    }
    co_return http::json_response(out);
}

Task<json::object> Api::status_without_migrations() {
    const auto& surroundings = coordinator_.surroundings();
    const auto traffic = co_await surroundings.data_plane.fleet_traffic();
    const auto& clock = Shard::here().clock();
    const auto now = clock.wall_micros();
    const auto owed = surroundings.owed.total();
    json::object out;
    out["version"] = options_.version;
    out["commit"] = text_or_null(options_.commit);
    out["uptime_seconds"] = std::chrono::duration<double>(clock.now() - options_.started).count();
    out["listen"] = to_string(options_.listen);
    out["tenant_column"] = coordinator_.options().tenant_column.name();
    out["default_phase"] = routing::to_string(coordinator_.options().default_phase);
    out["epoch"] = coordinator_.epoch().value();
    out["rest_served"] = surroundings.cluster(routing::primary_of(coordinator_.options().default_phase)).is_up();
    out["record"] = json::object{{"stopped", has_stopped(coordinator_)},
                                 {"problems", json::value_from(coordinator_.record_problems())}};
    const auto* catch_all = coordinator_.catch_all();
    out["rest_migration"] = catch_all ? json::value(catch_all->name) : json::value();
    const auto cluster = [this](const control::ClusterView& view, routing::Side side) {
        const auto status = view.status();
        auto state = coordinator_.health().state_of(side);
        // A stopped proxy treats both clusters as down.
        if (has_stopped(coordinator_) && state == control::ClusterState::down && status.nodes_up > 0)
            state = control::ClusterState::up;
        auto one = to_json(status);
        one["state"] = control::to_string(state);
        one["latency"] = latency_json(options_.answers ? options_.answers(side) : metrics::HistogramSnapshot());
        return one;
    };
    out["clusters"] = json::object{{"source", cluster(surroundings.source, routing::Side::source)},
                                   {"target", cluster(surroundings.target, routing::Side::target)}};
    json::object clients;
    clients["connections"] = traffic.connections;
    clients["total"] = traffic.connections_total;
    out["clients"] = std::move(clients);
    json::object requests;
    requests["total"] = traffic.requests;
    requests["errors"] = traffic.errors;
    requests["held"] = traffic.held;
    requests["longest_hold_ms"] = static_cast<double>(traffic.longest_hold_nanos) / 1e6;
    out["requests"] = std::move(requests);
    json::object shadow;
    shadow["writes"] = traffic.shadow_writes;
    shadow["failures"] = traffic.shadow_failures;
    out["shadow"] = std::move(shadow);
    json::object journal;
    journal["owed"] = owed.entries;
    journal["oldest_owed_seconds"] = seconds_since(owed.oldest_appended_at, now);
    journal["bytes"] = surroundings.owed.bytes();
    journal["set_aside"] = owed.set_aside;
    if (const auto covers = coordinator_.state_watch().covers_seconds()) journal["covers_seconds"] = *covers;
    out["journal"] = std::move(journal);
    out["fleet"] = fleet_ ? json::value(fleet_json(fleet_())) : json::value();
    out["migrations"].emplace_array();
    co_return out;
}

Task<json::object> Api::status_json() {
    auto out = co_await status_without_migrations();
    const auto now = Shard::here().clock().wall_micros();
    const auto all = rated_migrations();
    out["serving"] = serving_of(all);
    json::array migrations;
    for (const auto& rated : all) {
        const auto& migration = *rated.migration;
        json::object one;
        one["name"] = migration.name;
        one["phase"] = routing::to_string(migration.phase);
        const auto its = coordinator_.owed(migration);
        one["owed"] = its.entries;
        one["set_aside"] = its.set_aside;
        one["oldest_owed_seconds"] = seconds_since(its.oldest_appended_at, now);
        one["job"] = job_of(coordinator_, migration);
        one["failed_job"] = failure_of(migration);
        one["health"] = to_json(rated.health, migration);
        migrations.push_back(std::move(one));
    }
    out["migrations"] = std::move(migrations);
    co_return out;
}

Task<Result<http::Response>> Api::finish(Call) {
    const auto report = co_await coordinator_.finish();
    co_return http::json_response(to_json(report));
}

Task<Result<http::Response>> Api::settings(Call) const {
    json::array all;
    for (const auto* setting : options_.settings->all()) {
        json::object one;
        one["name"] = setting->name();
        one["value"] = setting->secret() ? (setting->origin().empty() ? "" : "***") : setting->text();
        one["default"] = setting->default_text();
        one["from"] = setting->origin().empty() ? "default" : setting->origin();
        one["help"] = setting->help();
        all.push_back(std::move(one));
    }
    json::object out;
    out["settings"] = std::move(all);
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
