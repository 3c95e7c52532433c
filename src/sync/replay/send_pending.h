#pragma once

#include "cluster/session.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// Sends a pending statement with what is left of its TTLs. `appended_at` is the wall clock in microseconds.
Task<Status> send_pending(cluster::Session* to, const OwedStatement* owed_statement, std::int64_t appended_at,
                          Nanos timeout);

}  // namespace penumbra::sync
