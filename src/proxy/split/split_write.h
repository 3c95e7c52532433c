#pragma once

#include "proxy/split/split_request.h"

namespace penumbra::proxy {

/// Executes a write whose rows go to different clusters.
///
/// 1. A logged batch with rows of both primaries is written to the journal, which acts as its batch log.
/// 2. The source receives the whole request, or the target if it is the primary of all rows. That cluster validates and
///    authorizes every statement, so a request that it refuses has no effect anywhere.
/// 3. The part of each scope goes to the other cluster if it belongs there, under the usual merge rule.
Task<SplitResponse> split_write(SplitRequest* request);

}  // namespace penumbra::proxy
