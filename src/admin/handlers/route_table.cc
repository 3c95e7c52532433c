#include "admin/handlers/route_table.h"

#include <algorithm>

#include "admin/handlers/api.h"
#include "admin/handlers/failover.h"
#include "admin/handlers/roles.h"
#include "admin/handlers/rollouts.h"
#include "admin/handlers/tenants.h"
#include "admin/handlers/undo.h"

namespace penumbra::admin {

namespace {

Task<Result<http::Response>> at_once(Result<http::Response> answer) {
    co_return answer;
}

bool leads(std::string_view route, const std::vector<std::string>& path) {
    for (const auto& segment : path) {
        if (route.empty()) return false;
        route.remove_prefix(1);  // its slash
        const auto wanted = route.substr(0, route.find('/'));
        if (!wanted.starts_with('{') && wanted != segment) return false;
        route.remove_prefix(wanted.size());
    }
    return route.empty();
}

}  // namespace

std::span<const Route> routes() {
    using control::ClusterLifecycle, control::Command, control::JobKind, control::SetAside;
    using RolloutOrder = control::Rollouts::Order;
    using UndoAction = control::RepairUndo::Action;
    // Each of these serves two routes.
    constexpr auto list_rejected = [](const Call& c) { return c.api.list_set_aside(c.request); };
    constexpr auto retry = [](const Call& c) { return c.api.order_set_aside(c.request, &SetAside::retry, "retried"); };
    constexpr auto resync = [](const Call& c) {
        return c.api.order_set_aside(c.request, &SetAside::resync, "resynced");
    };
    constexpr auto drop = [](const Call& c) { return c.api.order_set_aside(c.request, &SetAside::drop, "dropped"); };
    constexpr auto roles = [](const Call& c) {
        return handle_roles(&c.api.coordinator_, c.api.options_.roles, c.request);
    };
    static constexpr Route kRoutes[] = {
        {"GET", "/livez"},
        {"GET", "/readyz"},
        {"GET", "/metrics"},
        {"GET", "/v1/openapi.json"},
        {"GET", "/v1/fleet"},
        {"GET", "/v1/status", [](const Call& c) { return c.api.status(); }},
        {"GET", "/v1/events", [](const Call& c) { return c.api.events(c.role); }},
        {"GET", "/v1/overview", [](const Call& c) { return c.api.overview(c.request.query, c.role); }},
        {"GET", "/v1/history", [](const Call& c) { return at_once(c.api.history(c.request.query)); }},
        {"GET", "/v1/settings", [](const Call& c) { return at_once(c.api.settings()); }},
        {"GET", "/v1/audit", [](const Call& c) { return c.api.audit(std::nullopt, c.request.query); }},
        {"GET", "/v1/journal", [](const Call& c) { return c.api.journal(); }},
        {"GET", "/v1/finish", [](const Call& c) { return c.api.finish(); }},
        {"GET", "/v1/check", [](const Call& c) { return c.api.check(); }},
        {"GET", "/v1/migrations", [](const Call& c) { return at_once(c.api.list_migrations(c.request.query)); }},
        {"POST", "/v1/migrations", [](const Call& c) { return c.api.create(c.request.body, c.request.by); }},
        {"GET", "/v1/migrations/{migration}", [](const Call& c) { return at_once(c.api.show_migration(c.name())); }},
        {"DELETE", "/v1/migrations/{migration}", [](const Call& c) { return c.api.remove(c.name(), c.request.by); }},
        {"GET", "/v1/migrations/{migration}/audit",
         [](const Call& c) { return c.api.audit(c.name(), c.request.query); }},
        {"POST", "/v1/migrations/{migration}/edit",
         [](const Call& c) { return c.api.edit(c.name(), c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/copy",
         [](const Call& c) { return c.api.start_job(c.name(), JobKind::copy, c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/verify",
         [](const Call& c) { return c.api.start_job(c.name(), JobKind::verify, c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/cleanup",
         [](const Call& c) { return c.api.cleanup(c.name(), c.request.body, c.request.by); }},
        {"GET", "/v1/migrations/{migration}/unmatched-tenants",
         [](const Call& c) { return handle_unmatched(&c.api.coordinator_, c.name()); }},
        {"POST", "/v1/migrations/{migration}/switch",
         [](const Call& c) { return c.api.change(c.name(), Command::switch_, c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/reverse",
         [](const Call& c) { return c.api.change(c.name(), Command::reverse, c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/complete",
         [](const Call& c) { return c.api.change(c.name(), Command::complete, c.request.body, c.request.by); }},
        {"POST", "/v1/migrations/{migration}/cancel",
         [](const Call& c) { return c.api.change(c.name(), Command::cancel, c.request.body, c.request.by); }},
        {"GET", "/v1/migrations/{migration}/set-aside", list_rejected},
        {"POST", "/v1/migrations/{migration}/set-aside/retry", retry},
        {"POST", "/v1/migrations/{migration}/set-aside/resync", resync},
        {"POST", "/v1/migrations/{migration}/set-aside/drop", drop},
        {"GET", "/v1/set-aside", list_rejected},
        {"POST", "/v1/set-aside/retry", retry},
        {"POST", "/v1/set-aside/resync", resync},
        {"POST", "/v1/set-aside/drop", drop},
        {"GET", "/v1/migrations/{migration}/undo",
         [](const Call& c) { return list_undo(c.api.options_.undo, c.request); }},
        {"POST", "/v1/migrations/{migration}/undo/restore",
         [](const Call& c) { return change_undo(c.api.options_.undo, UndoAction::restore, c.request); }},
        {"POST", "/v1/migrations/{migration}/undo/drop",
         [](const Call& c) { return change_undo(c.api.options_.undo, UndoAction::drop, c.request); }},
        {"POST", "/v1/failover", [](const Call& c) { return handle_failover(&c.api.coordinator_, c.request); }},
        {"GET", "/v1/at-risk", [](const Call& c) { return list_at_risk(&c.api.coordinator_, c.request); }},
        {"POST", "/v1/at-risk/drop", [](const Call& c) { return drop_at_risk(&c.api.coordinator_, c.request); }},
        {"POST", "/v1/clusters/{cluster}/adopt",
         [](const Call& c) { return handle_cluster(&c.api.coordinator_, &ClusterLifecycle::adopt, c.request); }},
        {"POST", "/v1/clusters/{cluster}/retire",
         [](const Call& c) { return handle_cluster(&c.api.coordinator_, &ClusterLifecycle::retire, c.request); }},
        {"GET", "/v1/tenants", [](const Call& c) { return at_once(c.api.tenants(c.request)); }},
        {"GET", "/v1/tenants/{tenant}", [](const Call& c) { return at_once(c.api.tenants(c.request)); }},
        {"GET", "/v1/source/tenants",
         [](const Call& c) { return handle_discovery(&c.api.coordinator_, c.request.query); }},
        {"GET", "/v1/jobs", [](const Call& c) { return c.api.list_jobs(c.request.query); }},
        {"GET", "/v1/jobs/{job}", [](const Call& c) { return c.api.show_job(c.request); }},
        {"POST", "/v1/jobs/{job}/stop", [](const Call& c) { return c.api.stop_job(c.request); }},
        {"POST", "/v1/jobs/{job}/pause", [](const Call& c) { return c.api.pace_job(c.request, true); }},
        {"POST", "/v1/jobs/{job}/resume", [](const Call& c) { return c.api.pace_job(c.request, false); }},
        {"POST", "/v1/jobs/{job}/pace", [](const Call& c) { return c.api.pace_job(c.request, std::nullopt); }},
        {"GET", "/v1/schema/changes", [](const Call& c) { return at_once(c.api.schema_changes()); }},
        {"GET", "/v1/schema/diff", [](const Call& c) { return c.api.schema_diff(); }},
        {"POST", "/v1/schema/copy", [](const Call& c) { return c.api.schema_copy(c.request); }},
        {"GET", "/v1/roles/diff", roles},
        {"POST", "/v1/roles/copy", roles},
        {"GET", "/v1/rollouts", [](const Call& c) { return at_once(list_rollouts(*c.api.options_.rollouts)); }},
        {"POST", "/v1/rollouts", [](const Call& c) { return create_rollout(c.api.options_.rollouts, c.request); }},
        {"GET", "/v1/rollouts/{rollout}",
         [](const Call& c) { return at_once(show_rollout(*c.api.options_.rollouts, c.request)); }},
        {"POST", "/v1/rollouts/{rollout}/pause",
         [](const Call& c) { return order_rollout(c.api.options_.rollouts, RolloutOrder::pause, c.request); }},
        {"POST", "/v1/rollouts/{rollout}/resume",
         [](const Call& c) { return order_rollout(c.api.options_.rollouts, RolloutOrder::resume, c.request); }},
        {"POST", "/v1/rollouts/{rollout}/cancel",
         [](const Call& c) { return order_rollout(c.api.options_.rollouts, RolloutOrder::cancel, c.request); }},
    };
    return kRoutes;
}

std::string methods_of(const std::vector<std::string>& path) {
    std::string methods;
    for (const auto& one : routes()) {
        if (!leads(one.path, path)) continue;
        methods += methods.empty() ? "" : ", ";
        methods += one.method;
    }
    return methods;
}

const Route* find_route(std::string_view method, const std::vector<std::string>& path) {
    const auto all = routes();
    const auto found =
        std::ranges::find_if(all, [&](const Route& one) { return one.method == method && leads(one.path, path); });
    return found == all.end() ? nullptr : &*found;
}

}  // namespace penumbra::admin
