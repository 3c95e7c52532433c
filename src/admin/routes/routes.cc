#include "admin/routes/routes.h"

#include <algorithm>

namespace penumbra::admin {

namespace {

constexpr Route kRoutes[] = {
    {"GET", "/livez"},
    {"GET", "/readyz"},
    {"GET", "/metrics"},
    {"GET", "/v1/openapi.json"},
    {"GET", "/v1/status"},
    {"GET", "/v1/fleet"},
    {"GET", "/v1/events"},
    {"GET", "/v1/overview"},
    {"GET", "/v1/settings"},
    {"GET", "/v1/audit"},
    {"GET", "/v1/journal"},
    {"GET", "/v1/finish"},
    {"GET", "/v1/check"},
    {"GET", "/v1/migrations"},
    {"POST", "/v1/migrations"},
    {"GET", "/v1/migrations/{migration}"},
    {"DELETE", "/v1/migrations/{migration}"},
    {"GET", "/v1/migrations/{migration}/audit"},
    {"POST", "/v1/migrations/{migration}/edit"},
    {"POST", "/v1/migrations/{migration}/copy"},
    {"POST", "/v1/migrations/{migration}/verify"},
    {"POST", "/v1/migrations/{migration}/cleanup"},
    {"GET", "/v1/migrations/{migration}/unmatched-tenants"},
    {"POST", "/v1/migrations/{migration}/switch"},
    {"POST", "/v1/migrations/{migration}/reverse"},
    {"POST", "/v1/migrations/{migration}/complete"},
    {"POST", "/v1/migrations/{migration}/cancel"},
    {"GET", "/v1/migrations/{migration}/set-aside"},
    {"POST", "/v1/migrations/{migration}/set-aside/retry"},
    {"POST", "/v1/migrations/{migration}/set-aside/resync"},
    {"POST", "/v1/migrations/{migration}/set-aside/drop"},
    {"GET", "/v1/migrations/{migration}/undo"},
    {"POST", "/v1/migrations/{migration}/undo/restore"},
    {"POST", "/v1/migrations/{migration}/undo/drop"},
    {"POST", "/v1/failover"},
    {"GET", "/v1/at-risk"},
    {"POST", "/v1/at-risk/drop"},
    {"POST", "/v1/clusters/{cluster}/adopt"},
    {"POST", "/v1/clusters/{cluster}/retire"},
    {"GET", "/v1/tenants"},
    {"GET", "/v1/tenants/{tenant}"},
    {"GET", "/v1/source/tenants"},
    {"GET", "/v1/jobs"},
    {"GET", "/v1/jobs/{job}"},
    {"POST", "/v1/jobs/{job}/stop"},
    {"POST", "/v1/jobs/{job}/pause"},
    {"POST", "/v1/jobs/{job}/resume"},
    {"POST", "/v1/jobs/{job}/pace"},
    {"GET", "/v1/set-aside"},
    {"POST", "/v1/set-aside/retry"},
    {"POST", "/v1/set-aside/resync"},
    {"POST", "/v1/set-aside/drop"},
    {"GET", "/v1/schema/changes"},
    {"GET", "/v1/schema/diff"},
    {"POST", "/v1/schema/copy"},
    {"GET", "/v1/roles/diff"},
    {"POST", "/v1/roles/copy"},
    {"GET", "/v1/rollouts"},
    {"POST", "/v1/rollouts"},
    {"GET", "/v1/rollouts/{rollout}"},
    {"POST", "/v1/rollouts/{rollout}/pause"},
    {"POST", "/v1/rollouts/{rollout}/resume"},
    {"POST", "/v1/rollouts/{rollout}/cancel"},
};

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
    return kRoutes;
}

std::string methods_of(const std::vector<std::string>& path) {
    std::string methods;
    for (const auto& one : kRoutes) {
        if (!leads(one.path, path)) continue;
        methods += methods.empty() ? "" : ", ";
        methods += one.method;
    }
    return methods;
}

const Route* find_route(std::string_view method, const std::vector<std::string>& path) {
    const auto found =
        std::ranges::find_if(kRoutes, [&](const Route& one) { return one.method == method && leads(one.path, path); });
    return found == std::end(kRoutes) ? nullptr : &*found;
}

std::string path_of(const http::Request& request) {
    std::string path;
    for (const auto& segment : request.path) path += "/" + http::encode_segment(segment);
    return path.empty() ? "/" : path;
}

}  // namespace penumbra::admin
