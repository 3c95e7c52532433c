#pragma once

#include "base/result.h"
#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"

namespace penumbra::cluster {

/// Adds the option transactional_mode to the tables that have it turned on. Cassandra 6 shows it only in DESCRIBE, and
/// `described` is the result of DESCRIBE SCHEMA.
Result<cql::SchemaPtr> with_described_options(const cql::Schema& schema, const cql::Rows& described);

}  // namespace penumbra::cluster
