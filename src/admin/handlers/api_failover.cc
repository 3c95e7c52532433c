#include <utility>

#include <fmt/format.h>

#include "admin/documents/aliases.h"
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
    TRY(order.reason, body.reason());
    TRY(body.finish());
    TRY(order.to, parse_side(to.value_or(""), Errc::invalid_argument));
    if (all != order.names.empty()) return fail(Errc::invalid_argument, R"(give either "migrations" or "all": true)");
    return order;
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
        TRY(body.finish());
        if (all == name.has_value()) return fail(Errc::invalid_argument, R"(give either "migration" or "all": true)");
    }
    if (!name) return selection;
    // An alert suggests this command with the alias that Prometheus has seen.
    for (const auto& one : coordinator.list()) {
        if (*name == alias_of(one.id)) name = one.name;
    }
    TRY(const auto migration, coordinator.find(*name));
    return AtRiskSelection{migration.id, migration.name, selection.after, selection.dry_run};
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
    co_return http::json_response(
        preview_json(std::move(out), true, plural(total, "at-risk write") + " would be dropped"));
}

Result<control::ClusterOrder> parse_cluster_order(const http::Request& request, bool takes_force) {
    control::ClusterOrder order{.by = request.by};
    TRY(order.cluster, parse_side(request.path[2], Errc::not_found));
    TRY(auto body, Body::parse(request.body));
    TRY(order.dry_run, body.boolean("dry_run"));
    if (takes_force) {
        TRY(order.force, body.boolean("force"));
    }
    TRY(order.reason, body.reason());
    TRY(body.finish());
    return order;
}

}  // namespace

Task<Result<http::Response>> Api::fail_over(Call call) {
    CO_TRY(const auto order, parse_failover(call));
    AWAIT_VALUE(const auto report, coordinator_.failover().run(order));
    auto verdicts = failover_json(coordinator_, order, report);
    if (report.error) co_return http::error_response(*report.error, {}, 0, std::move(verdicts));
    co_return http::json_response(verdicts);
}

Task<Result<http::Response>> Api::list_at_risk(Call call) {
    CO_TRY(const auto selection, parse_at_risk(coordinator_, call));
    AWAIT_VALUE(const auto writes, read_at_risk(&coordinator_, selection));
    json::object out;
    out["at_risk"] = at_risk_json(coordinator_, writes);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::drop_at_risk(Call call) {
    CO_TRY(const auto selection, parse_at_risk(coordinator_, call));
    if (selection.dry_run) co_return co_await preview_at_risk_drop(&coordinator_, selection);
    auto entry = control::done_entry("at-risk drop", call.by, selection.migration);
    AWAIT_OK(coordinator_.note_in_audit(std::move(entry)));
    json::object out;
    out["done"] = coordinator_.surroundings().evidence.at_risk->drop(selection.scope);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::order_cluster(Call call, ClusterAction action) {
    CO_TRY(const auto order, parse_cluster_order(call, action == &control::ClusterLifecycle::adopt));
    AWAIT_VALUE(const auto report, (coordinator_.lifecycle().*action)(order));
    json::object out;
    out["cluster"] = call.name();
    out["dry_run"] = order.dry_run;
    out["migrations"] = json::array(report.migrations.begin(), report.migrations.end());
    out["notes"] = json::array(report.notes.begin(), report.notes.end());
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
