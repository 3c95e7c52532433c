#pragma once

#include "app/settings/settings.h"
#include "cluster/cluster.h"
#include "routing/phase.h"

namespace penumbra::app {

/// Sets whether Penumbra presents a certificate to this cluster, and whether applications may share its role.
inline void choose_certificate_login(const Settings& settings, routing::Side side, cluster::ClusterOptions& options) {
    const bool is_source = side == routing::Side::source;
    const bool is_shared = is_source ? settings.source_shared_role() : settings.target_shared_role();
    options.pool.has_certificate = !(is_source ? settings.source_tls : settings.target_tls).certificate().empty();
    options.refuse_certificate_login = options.pool.has_certificate && !is_shared;
}

}  // namespace penumbra::app
