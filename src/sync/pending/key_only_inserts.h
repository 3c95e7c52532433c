#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "cql/schema/schema.h"
#include "journal/journal.h"
#include "sync/evidence/observations.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// The INSERTs of a pending write that leave only a row marker, in a table whose markers expire. No read shows that
/// TTL, so a resync cannot replace them.
///
/// proxy::key_only_insert() is narrower, because a plan knows no values. Null and unset values leave no cell either.
struct KeyOnlyInserts {
    /// Each INSERT as a write of its own.
    std::vector<Bytes> payloads;
    std::set<OwedResync> rows;  ///< of `payloads`
    /// The longest TTL of those that cannot be sent alone, or that are such a payload already.
    std::optional<std::int64_t> lost_ttl;
    bool is_whole_write = false;  ///< The write has no other statement.
};

/// A resync and a malformed payload have none.
KeyOnlyInserts find_key_only_inserts(BytesView payload, const cql::Schema& schema, const Observations& observations);
/// Makes each INSERT of `entry` pending by itself, and records the TTL of those that cannot be sent alone as lost.
Task<Status> append_key_only_inserts(journal::Journal* journal, journal::EntryInfo entry, const KeyOnlyInserts* inserts,
                                     Observations* observations);

}  // namespace penumbra::sync
