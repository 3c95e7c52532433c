#include "admin/handlers/route_table.h"

#include <algorithm>

#include "admin/handlers/api.h"

namespace penumbra::admin {

namespace {

/// A route's handler: a method of Api, and the arguments that it takes after the call.
template <auto Method, auto... Arguments>
Task<Result<http::Response>> answered_by(Api& api, Call call) {
    return (api.*Method)(std::move(call), Arguments...);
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
    static constexpr Route kRoutes[] = {
        {"GET", "/livez"},
        {"GET", "/readyz"},
        {"GET", "/metrics"},
        {"GET", "/v1/openapi.json"},
        {"GET", "/v1/fleet"},
        {"GET", "/v1/status", answered_by<&Api::status>},
        {"GET", "/v1/events", answered_by<&Api::events>},
        {"GET", "/v1/overview", answered_by<&Api::overview>},
        {"GET", "/v1/history", answered_by<&Api::history>},
        {"GET", "/v1/settings", answered_by<&Api::settings>},
        {"GET", "/v1/audit", answered_by<&Api::audit>},
        {"GET", "/v1/journal", answered_by<&Api::journal>},
        {"GET", "/v1/finish", answered_by<&Api::finish>},
        {"GET", "/v1/check", answered_by<&Api::check>},
        {"GET", "/v1/migrations", answered_by<&Api::list_migrations>},
        {"POST", "/v1/migrations", answered_by<&Api::create>},
        {"GET", "/v1/migrations/{migration}", answered_by<&Api::show_migration>},
        {"DELETE", "/v1/migrations/{migration}", answered_by<&Api::remove>},
        {"GET", "/v1/migrations/{migration}/audit", answered_by<&Api::audit>},
        {"GET", "/v1/migrations/{migration}/report", answered_by<&Api::show_report>},
        {"POST", "/v1/migrations/{migration}/edit", answered_by<&Api::edit>},
        {"POST", "/v1/migrations/{migration}/copy", answered_by<&Api::start_job, JobKind::copy>},
        {"POST", "/v1/migrations/{migration}/verify", answered_by<&Api::start_job, JobKind::verify>},
        {"POST", "/v1/migrations/{migration}/cleanup", answered_by<&Api::cleanup>},
        {"GET", "/v1/migrations/{migration}/unmatched-tenants", answered_by<&Api::unmatched_tenants>},
        {"POST", "/v1/migrations/{migration}/switch", answered_by<&Api::change, Command::switch_>},
        {"POST", "/v1/migrations/{migration}/reverse", answered_by<&Api::change, Command::reverse>},
        {"POST", "/v1/migrations/{migration}/complete", answered_by<&Api::change, Command::complete>},
        {"POST", "/v1/migrations/{migration}/cancel", answered_by<&Api::change, Command::cancel>},
        {"GET", "/v1/migrations/{migration}/set-aside", answered_by<&Api::list_set_aside>},
        {"POST", "/v1/migrations/{migration}/set-aside/retry", answered_by<&Api::order_set_aside, &SetAside::retry>},
        {"POST", "/v1/migrations/{migration}/set-aside/resync", answered_by<&Api::order_set_aside, &SetAside::resync>},
        {"POST", "/v1/migrations/{migration}/set-aside/drop", answered_by<&Api::order_set_aside, &SetAside::drop>},
        {"GET", "/v1/set-aside", answered_by<&Api::list_set_aside>},
        {"POST", "/v1/set-aside/retry", answered_by<&Api::order_set_aside, &SetAside::retry>},
        {"POST", "/v1/set-aside/resync", answered_by<&Api::order_set_aside, &SetAside::resync>},
        {"POST", "/v1/set-aside/drop", answered_by<&Api::order_set_aside, &SetAside::drop>},
        {"GET", "/v1/migrations/{migration}/undo", answered_by<&Api::list_undo>},
        {"POST", "/v1/migrations/{migration}/undo/restore", answered_by<&Api::change_undo, UndoAction::restore>},
        {"POST", "/v1/migrations/{migration}/undo/drop", answered_by<&Api::change_undo, UndoAction::drop>},
        {"POST", "/v1/failover", answered_by<&Api::fail_over>},
        {"GET", "/v1/at-risk", answered_by<&Api::list_at_risk>},
        {"POST", "/v1/at-risk/drop", answered_by<&Api::drop_at_risk>},
        {"POST", "/v1/clusters/{cluster}/adopt", answered_by<&Api::order_cluster, &ClusterLifecycle::adopt>},
        {"POST", "/v1/clusters/{cluster}/retire", answered_by<&Api::order_cluster, &ClusterLifecycle::retire>},
        {"GET", "/v1/tenants", answered_by<&Api::tenants>},
        {"GET", "/v1/tenants/{tenant}", answered_by<&Api::tenants>},
        {"GET", "/v1/source/tenants", answered_by<&Api::discover_tenants>},
        {"GET", "/v1/jobs", answered_by<&Api::list_jobs>},
        {"GET", "/v1/jobs/{job}", answered_by<&Api::show_job>},
        {"POST", "/v1/jobs/{job}/stop", answered_by<&Api::stop_job>},
        {"POST", "/v1/jobs/{job}/pause", answered_by<&Api::pace_job>},
        {"POST", "/v1/jobs/{job}/resume", answered_by<&Api::pace_job>},
        {"POST", "/v1/jobs/{job}/pace", answered_by<&Api::pace_job>},
        {"GET", "/v1/schema/changes", answered_by<&Api::schema_changes>},
        {"GET", "/v1/schema/diff", answered_by<&Api::schema_diff>},
        {"POST", "/v1/schema/copy", answered_by<&Api::schema_copy>},
        {"GET", "/v1/roles/diff", answered_by<&Api::copy_roles>},
        {"POST", "/v1/roles/copy", answered_by<&Api::copy_roles>},
        {"GET", "/v1/rollouts", answered_by<&Api::list_rollouts>},
        {"POST", "/v1/rollouts", answered_by<&Api::create_rollout>},
        {"GET", "/v1/rollouts/{rollout}", answered_by<&Api::show_rollout>},
        {"POST", "/v1/rollouts/{rollout}/pause", answered_by<&Api::order_rollout, RolloutOrder::pause>},
        {"POST", "/v1/rollouts/{rollout}/resume", answered_by<&Api::order_rollout, RolloutOrder::resume>},
        {"POST", "/v1/rollouts/{rollout}/cancel", answered_by<&Api::order_rollout, RolloutOrder::cancel>},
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
