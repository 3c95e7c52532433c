#pragma once

#include "proxy/split/split_request.h"

namespace penumbra::proxy {

/// Executes a SELECT over tenants with different primaries. It reads both clusters, keeps each row from its primary,
/// and merges the rows in the order of one cluster.
///
/// A read that cannot be merged goes to one cluster if that cluster is in step for all its tenants. Otherwise it is
/// refused.
Task<SplitResponse> merged_read(SplitRequest* request);

}  // namespace penumbra::proxy
