#pragma once

#include "base/result.h"
#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"

namespace penumbra::cluster {

/// Adds what Cassandra 6 shows only in DESCRIBE: the constraints of columns, and the options that have no column in
/// system_schema. `described` is the result of DESCRIBE SCHEMA.
Result<cql::SchemaPtr> with_described_options(const cql::Schema& schema, const cql::Rows& described);

}  // namespace penumbra::cluster
