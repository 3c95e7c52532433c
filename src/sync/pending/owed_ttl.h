#pragma once

#include "base/clock.h"
#include "base/result.h"
#include "cql/schema/schema.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

enum class SchemaState : std::uint8_t { stable, changing };

/// Of the TTLs of a write, the one that has run furthest.
enum class TtlState : std::uint8_t { none, running, ended };

/// The same write for a cluster that gets it `elapsed` later than the other one did: each TTL, given by USING or by the
/// table's default, becomes what is left of it, so that the cells end at one moment on both. One second where nothing
/// is left: what has expired still stands above older cells, which would come back if it were left out.
///
/// The default is that of OwedStatement::default_ttls. `schema` is the receiving cluster's, and may be null. A write
/// that had no TTL gets TTL 0 if that cluster has a default now, or may have one on arrival. What our grammar does not
/// understand is left as it is. Pure.
Result<OwedStatement> with_ttl_left(OwedStatement statement, Seconds elapsed, const cql::Schema* schema,
                                    TtlState* ttls = nullptr, SchemaState state = SchemaState::stable);

}  // namespace penumbra::sync
