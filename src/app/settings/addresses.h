#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "app/settings/settings.h"
#include "proxy/topology/proxy_ring.h"
#include "runtime/endpoint.h"

namespace penumbra::app {

/// Those of --source or --target, which `flag` names in errors.
Result<std::vector<HostPort>> contact_points(const std::vector<std::string>& texts, std::string_view flag);

using LookUp = std::function<Result<std::vector<Endpoint>>(const HostPort&)>;

/// The proxies that drivers are told of. Drivers are told addresses alone, so names are looked up: blocks on DNS.
/// Errc::unavailable: a name has no address now.
Result<proxy::ProxyRingPtr> proxy_ring(const Settings& settings, const Endpoint& listen,
                                       const LookUp& look_up = resolve);

}  // namespace penumbra::app
