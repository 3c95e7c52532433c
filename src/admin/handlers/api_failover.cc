#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/documents/aliases.h"
#include "admin/documents/expectation_json.h"
#include "admin/documents/json.h"
#include "admin/handlers/api.h"
#include "base/plural.h"
#include "control/store/rows.h"
#include "http/problem.h"
#include "sync/pending/at_risk_log.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

Result<routing::Side> parse_side(std::string_view name, Errc otherwise) {
    for (const auto side : routing::kSides) {
        if (name == routing::to_string(side)) return side;
    }
    return fail(otherwise, "the cluster must be \"source\" or \"target\"");
}

Result<control::FailoverOrder> parse_failover(const http::Request& request) {
    TRY(auto body, Body::parse(request.body));
    control::FailoverOrder order{.by = request.by};
    TRY(const auto to, body.text("to"));
    TRY(order.names, body.texts("migrations"));
    TRY(const bool all, body.boolean("all"));
    TRY(order.dry_run, body.boolean("dry_run"));
    TRY(order.force, body.boolean("force"));
    TRY(order.reason, body.reason());
    TRY(order.expectation, parse_expectation(body));
    TRY(body.finish());
    TRY(order.to, parse_side(to.value_or(""), Errc::invalid_argument));
    if (all != order.names.empty()) return fail(Errc::invalid_argument, R"(give either "migrations" or "all": true)");
    return order;
}

/// The command that moves the migrations which lack only --force. Empty if there are none.
std::string force_command(const control::FailoverOrder& order, const control::FailoverReport& report) {
    constexpr std::size_t kMostNames = 10;
    std::vector<std::string> names;
    for (const auto& item : report.items) {
        if (item.lacks_force) names.push_back(item.before.name);
    }
    if (names.empty()) return {};
    if (order.names.empty() && names.size() > kMostNames) names.assign(1, "--all");
    return fmt::format("penumbra failover {} --to {} --force", fmt::join(names, " "), routing::to_string(order.to));
}

json::object failover_json(const control::Coordinator& coordinator, const control::FailoverOrder& order,
                           const control::FailoverReport& report) {
    const auto survivor = routing::to_string(order.to);
    json::object out{{"to", survivor},
                     {"dry_run", order.dry_run},
                     {"epoch", coordinator.epoch().value()},
                     {"took_ms", std::chrono::duration<double, std::milli>(report.took).count()}};
    json::array notes;
    if (const auto rest = coordinator.options().default_phase;
        routing::primary_of(rest) != order.to && order.names.empty() && !coordinator.catch_all()) {
        notes.emplace_back(
            routing::is_shadowed(rest)
                ? fmt::format("Tenants outside migrations follow --phase. Restart with --phase {} to fail them over.",
                              routing::to_string(control::phase_after_failover(order.to)))
                : fmt::format("Tenants and tables outside migrations stay on the {}.",
                              routing::to_string(routing::other(order.to))));
    }
    out["notes"] = std::move(notes);
    out["force_command"] = text_or_null(force_command(order, report));
    control::Situations situations;
    for (const auto& item : report.items) {
        if (!item.is_moved) situations[item.before.name] = item.situation();
    }
    out["expect"] = expectation_json(situations);
    auto& migrations = out["migrations"].emplace_array();
    for (const auto& item : report.items) {
        const auto& tenants = item.before.scope.tenants;
        const auto to = item.can_move() ? control::phase_after_failover(order.to) : item.before.phase;
        migrations.push_back(json::object{{"name", item.before.name},
                                          {"tenants", json::array(tenants.begin(), tenants.end())},
                                          {"from", routing::to_string(item.before.phase)},
                                          {"to", routing::to_string(to)},
                                          {"verdict", control::to_string(item.verdict)},
                                          {"pending", item.pending},
                                          {"at_risk", item.at_risk},
                                          {"moved", item.is_moved},
                                          {"refusal", text_or_null(item.refusal)},
                                          {"may_have_lost", text_or_null(item.is_moved ? item.risk : "")},
                                          {"served", item.is_served},
                                          {"sync", control::to_string(item.sync)},
                                          {"obstacles", to_json(item.obstacles)},
                                          {"detail", item.detail}});
    }
    return out;
}

struct AtRiskSelection {
    std::optional<routing::ScopeId> scope;
    std::string migration;
    std::uint64_t after = 0;
    bool dry_run = false;
    control::Expectation expectation = std::nullopt;
};

constexpr std::size_t kAtRiskPage = 1000;

Result<AtRiskSelection> parse_at_risk(const control::Coordinator& coordinator, const http::Request& request) {
    AtRiskSelection selection;
    std::optional<std::string> name;
    for (const auto& [key, text] : request.query) {
        if (key == "migration") {
            name = text;
            continue;
        }
        const auto after = control::parse_number(text);
        if (key != "after" || !after || !std::in_range<std::int64_t>(*after))
            return fail(Errc::invalid_argument, "valid parameters: `migration`, and `after` with an entry number");
        selection.after = *after;
    }
    if (request.method == "POST") {
        TRY(auto body, Body::parse(request.body));
        TRY(name, body.text("migration"));
        TRY(const bool all, body.boolean("all"));
        TRY(selection.dry_run, body.boolean("dry_run"));
        TRY(selection.expectation, parse_expectation(body));
        TRY(body.finish());
        if (all == name.has_value()) return fail(Errc::invalid_argument, R"(give either "migration" or "all": true)");
    }
    if (!name) return selection;
    // An alert suggests this command with the alias that Prometheus has seen.
    for (const auto& one : coordinator.list()) {
        if (*name == alias_of(one.id)) name = one.name;
    }
    TRY(const auto migration, coordinator.find(*name));
    selection.scope = migration.id;
    selection.migration = migration.name;
    return selection;
}

/// The selected migrations whose failover may have lost writes.
std::vector<control::Migration> with_unsafe_failover(const control::Coordinator& coordinator,
                                                     const AtRiskSelection& selection) {
    auto found = coordinator.list();
    std::erase_if(found,
                  [&](const auto& one) { return !one.unsafe_failover || selection.scope.value_or(one.id) != one.id; });
    return found;
}

json::array unsafe_failovers_json(const std::vector<control::Migration>& migrations) {
    json::array out;
    for (const auto& migration : migrations) {
        auto one = to_json(*migration.unsafe_failover);
        one["migration"] = migration.name;
        out.push_back(std::move(one));
    }
    return out;
}

Status check_at_risk_drop(const control::Coordinator& coordinator, const AtRiskSelection& selection) {
    if (!selection.expectation) return ok();
    for (const auto& one : coordinator.list()) {
        const auto listed = coordinator.surroundings().evidence.at_risk->count(one.id);
        if (selection.scope.value_or(one.id) != one.id || (listed == 0 && !one.unsafe_failover)) continue;
        TRY(control::check_expectation(selection.expectation, one.name, {.phase = one.phase, .writes = listed}));
    }
    return ok();
}

json::array at_risk_json(const control::Coordinator& coordinator, const std::vector<sync::AtRiskWrite>& writes) {
    std::map<routing::ScopeId, json::value> names;
    for (const auto& migration : coordinator.list()) names[migration.id] = migration.name;
    json::array out;
    for (const auto& write : writes)
        out.push_back(json::object{{"entry", write.id},
                                   {"migration", names[write.scope]},
                                   {"cluster", routing::to_string(write.cluster)},
                                   {"at", control::to_iso(write.written_at)},
                                   {"table", write.table},
                                   {"key", write.key},
                                   {"reason", write.reason},
                                   {"cql", write.cql}});
    return out;
}

Task<Result<std::vector<sync::AtRiskWrite>>> read_at_risk(control::Coordinator* coordinator,
                                                          AtRiskSelection selection) {
    auto read = [log = coordinator->surroundings().evidence.at_risk, selection] {
        return log->list(selection.scope, selection.after, kAtRiskPage);
    };
    co_return co_await call_on(coordinator->surroundings().background, std::move(read));
}

Task<Result<http::Response>> preview_at_risk_drop(control::Coordinator* coordinator, AtRiskSelection selection) {
    std::uint64_t total = 0;
    for (selection.after = 0;;) {
        AWAIT_VALUE(const auto writes, read_at_risk(coordinator, selection));
        if (writes.empty()) break;
        total += writes.size();
        selection.after = writes.back().id;
    }
    json::object out;
    out["done"] = total;
    const auto unsafe = with_unsafe_failover(*coordinator, selection);
    out["failovers"] = unsafe_failovers_json(unsafe);
    const auto warnings = unsafe.empty() ? "" : " and the warning of " + plural(unsafe.size(), "unsafe failover");
    co_return http::json_response(
        preview_json(std::move(out), true, plural(total, "at-risk write") + warnings + " would be dropped"));
}

Result<control::ClusterOrder> parse_cluster_order(const http::Request& request) {
    control::ClusterOrder order{.by = request.by};
    TRY(order.cluster, parse_side(request.path[2], Errc::not_found));
    TRY(auto body, Body::parse(request.body));
    TRY(order.dry_run, body.boolean("dry_run"));
    TRY(order.force, body.boolean("force"));
    TRY(order.expectation, parse_expectation(body));
    TRY(order.reason, body.reason());
    TRY(body.finish());
    return order;
}

}  // namespace

Task<Result<http::Response>> Api::fail_over(Call call) {
    CO_TRY(const auto order, parse_failover(call));
    AWAIT_VALUE(const auto report, coordinator_.failover().run(order));
    auto verdicts = failover_json(coordinator_, order, report);
    if (report.error)
        co_return http::error_response(*report.error, force_command(order, report), 0, std::move(verdicts));
    co_return http::json_response(verdicts);
}

Task<Result<http::Response>> Api::list_at_risk(Call call) {
    CO_TRY(const auto selection, parse_at_risk(coordinator_, call));
    AWAIT_VALUE(const auto writes, read_at_risk(&coordinator_, selection));
    json::object out;
    out["at_risk"] = at_risk_json(coordinator_, writes);
    out["failovers"] = unsafe_failovers_json(with_unsafe_failover(coordinator_, selection));
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::drop_at_risk(Call call) {
    CO_TRY(const auto selection, parse_at_risk(coordinator_, call));
    if (selection.dry_run) co_return co_await preview_at_risk_drop(&coordinator_, selection);
    CO_TRY(check_at_risk_drop(coordinator_, selection));
    const auto unsafe = with_unsafe_failover(coordinator_, selection);
    auto entry = control::done_entry("at-risk drop", call.by, selection.migration);
    if (!unsafe.empty()) entry.reason = "accepts the possible loss of " + plural(unsafe.size(), "unsafe failover");
    AWAIT_OK(coordinator_.note_in_audit(std::move(entry)));
    auto& book = coordinator_.book();
    for (const auto& one : unsafe) {
        // A failover may have replaced the mark meanwhile.
        if (const auto* present = book.find(one.id); present && present->unsafe_failover == one.unsafe_failover)
            book.note(one.id, control::event::LossAccepted{});
    }
    AWAIT_OK(book.flush());
    json::object out;
    out["failovers"] = unsafe_failovers_json(unsafe);
    out["done"] = coordinator_.surroundings().evidence.at_risk->drop(selection.scope);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::order_cluster(Call call, ClusterAction action) {
    CO_TRY(const auto order, parse_cluster_order(call));
    AWAIT_VALUE(const auto report, (coordinator_.lifecycle().*action)(order));
    json::object out;
    out["cluster"] = call.name();
    out["dry_run"] = order.dry_run;
    out["migrations"] = json::array(report.migrations.begin(), report.migrations.end());
    out["notes"] = json::array(report.notes.begin(), report.notes.end());
    out["obstacles"] = json::array(report.obstacles.begin(), report.obstacles.end());
    if (order.dry_run) out["expect"] = expectation_json(report.situations);
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
