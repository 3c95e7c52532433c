#pragma once

#include "control/model/surroundings.h"
#include "metrics/exposition.h"
#include "proxy/data_plane.h"

/// Metrics that every proxy exports, whether it leads or not.
namespace penumbra::admin {

void collect_traffic(const proxy::Traffic& traffic, metrics::MetricWriter& out);
void collect_nodes(routing::Side side, const control::ClusterStatus& status, metrics::MetricWriter& out);

}  // namespace penumbra::admin
