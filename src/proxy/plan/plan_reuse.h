#pragma once

#include "base/inject.h"
#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// Whether a cached plan may serve a request under this router. A change of a phase or of the schema makes a new
/// router.
inline bool is_reusable(const Plan& plan, const routing::RouterPtr& router) {
    if (plan.router == router) [[likely]]
        return true;
    return INJECT("proxy.plan_outlives_ddl") && plan.router->epoch() == router->epoch() &&
           plan.router->schema() != router->schema();
}

}  // namespace penumbra::proxy
