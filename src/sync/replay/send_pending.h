#pragma once

#include <functional>

#include "sync/guard/guarded_session.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

using AskPermit = std::function<Result<WritePermit>()>;

/// Sends a pending statement with what is left of its TTLs. `appended_at` is the wall clock in microseconds.
/// An expired write is visible for the rest of the second in which it arrives. `visible_until` then gets that wall
/// time.
Task<Result<Acceptance>> send_pending(const GuardedSession* to, const AskPermit* ask,
                                      const OwedStatement* owed_statement, std::int64_t appended_at, Nanos timeout,
                                      std::int64_t* visible_until = nullptr);

/// Whether nothing is left of a TTL of the write. `schema` may be null.
bool has_expired(const OwedStatement& statement, std::int64_t appended_at, const cql::SchemaPtr& schema);

}  // namespace penumbra::sync
