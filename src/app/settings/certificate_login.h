#pragma once

#include "app/settings/settings.h"
#include "cluster/cluster.h"
#include "routing/phase.h"

namespace penumbra::app {

/// Sets whether Penumbra presents a certificate to this cluster, and whether applications may share its role.
/// `options.pool.tls` is set before.
inline void choose_certificate_login(const Settings& settings, routing::Side side, cluster::ClusterOptions& options) {
    const bool is_source = side == routing::Side::source;
    const bool is_shared = is_source ? settings.source_shared_role() : settings.target_shared_role();
    options.pool.has_certificate = options.pool.tls && !options.pool.tls->options().certificate.empty();
    options.refuse_certificate_login = options.pool.has_certificate && !is_shared;
}

}  // namespace penumbra::app
