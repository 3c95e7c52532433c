#pragma once

#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// The frame with the cluster's prepared ids (`ids`, in the order of OwedStatement::prepared) in place of ours. An id
/// that the statement has no text for is Errc::malformed.
Result<Bytes> translate_frame(const OwedStatement& statement, const std::vector<Bytes>& ids);

/// Whether the primary may have it on one replica alone: it was written at ONE, say, or its fate is not known.
bool is_scattered(const OwedStatement& statement);

/// The request at ALL if its level is TWO or THREE, and nothing otherwise. A keyspace with fewer replicas never reaches
/// those levels. In any other keyspace, ALL is at least as strict.
std::optional<Bytes> for_fewer_replicas(BytesView request);

/// Ok for any answer but ERROR, which is Errc::server with its code.
Status answer_of(BytesView reply);

}  // namespace penumbra::sync
