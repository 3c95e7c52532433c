#pragma once

#include "control/coordinator.h"
#include "http/message.h"

namespace penumbra::admin {

/// The routes below /v1/failover, /v1/at-risk and /v1/clusters.
Task<Result<http::Response>> handle_failover(control::Coordinator* coordinator, http::Request request);
Task<Result<http::Response>> list_at_risk(control::Coordinator* coordinator, http::Request request);
Task<Result<http::Response>> drop_at_risk(control::Coordinator* coordinator, http::Request request);

using ClusterAction = Task<Result<control::ClusterReport>> (control::ClusterLifecycle::*)(control::ClusterOrder);
Task<Result<http::Response>> handle_cluster(control::Coordinator* coordinator, ClusterAction action,
                                            http::Request request);

}  // namespace penumbra::admin
