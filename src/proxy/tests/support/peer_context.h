#pragma once

#include "proxy/shard/proxy_context.h"

namespace penumbra::proxy::testing {

/// The context of a second proxy in front of the same clusters.
inline ProxyContext peer_context(const ProxyContext& first) {
    return {.options = first.options,
            .clusters = {first.clusters[0], first.clusters[1]},
            .journal = first.journal,
            .range_orders = first.range_orders,
            .follow_ups = first.follow_ups};
}

}  // namespace penumbra::proxy::testing
