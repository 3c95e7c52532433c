#pragma once

#include <string>

#include "base/result.h"

namespace penumbra::cluster {

/// Errc::conflict, with the reason, if `sign` is a host name, the cluster name or a keyspace of a service that speaks
/// CQL but cannot keep Penumbra's promises.
Status check_service(const std::string& sign);

}  // namespace penumbra::cluster
