#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "app/settings/settings.h"
#include "cluster/node_routes.h"
#include "proxy/topology/proxy_ring.h"
#include "routing/phase.h"
#include "runtime/endpoint.h"

namespace penumbra::app {

/// Those of --source or --target, which `flag` names in errors. A bundle has one: its metadata service.
Result<std::vector<HostPort>> contact_points(const std::vector<std::string>& texts, std::string_view flag);

/// From --source-routes or --target-routes, or from the cluster's bundle. `tls` is that of the cluster.
Result<cluster::NodeRoutes> node_routes(const Settings& settings, routing::Side side, const TlsContextPtr& tls);

using LookUp = std::function<Result<std::vector<Endpoint>>(const HostPort&)>;

/// The proxies that drivers are told of. Drivers are told addresses alone, so names are looked up: blocks on DNS.
/// Errc::unavailable: a name has no address now.
Result<proxy::ProxyRingPtr> proxy_ring(const Settings& settings, const Endpoint& listen,
                                       const LookUp& look_up = resolve);

}  // namespace penumbra::app
