#pragma once

#include <optional>

#include "cql/schema/schema.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// The write with the names that the key columns of its INSERTs have in `schema`. Nothing if no INSERT changes.
///
/// A RENAME keeps the positions of the key, so the values in OwedStatement::rows identify each column. An INSERT stays
/// as it is if they fit in no way or in several. Pure.
std::optional<OwedStatement> with_renamed_keys(OwedStatement statement, const cql::Schema& schema);

}  // namespace penumbra::sync
