#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "cql/protocol/requests.h"
#include "cql/schema/schema.h"
#include "proxy/plan/plan.h"
#include "sync/pending/owed_write.h"

namespace penumbra::proxy {

/// For a statement that INSERTs a row that is its key alone: its text without the condition, which binds the partition
/// key, the clustering columns and PlanPart::ttl. Null for any other, and if only a server can evaluate the TTL.
///
/// No SELECT shows how long such a row lives, so a resync can only guess it (sync::RowMarkers). A lock is a row like
/// that: INSERT .. IF NOT EXISTS USING TTL. Its statement says it, so the shadow is owed that before the resync.
std::shared_ptr<const std::string> key_only_insert(const cql::Statement& statement, const cql::Table& table,
                                                   const PlanPart& part);

/// Appends what the shadow is owed for such a part: the same row without the condition, at `timestamp`. False, and
/// nothing appended: the request does not bind all of it.
bool append_key_only_row(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                         std::int64_t timestamp, Bytes& out);

/// The order to resync such a row, with its end: where it is not known whether the condition held, and where the
/// shadow's row ended a moment before the primary's. Nothing: the row has none, or the request does not bind it.
std::optional<sync::OwedResync> key_only_order(const PlanPart& part, const cql::ValuesView& values,
                                               std::optional<cql::Consistency> first_read, std::int64_t now_seconds);

/// Appends the journal record of `text` with `cells`, a statement about the row of `part`.
bool append_row_statement(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                          std::string_view text, std::span<const cql::CellView> cells, std::int64_t timestamp,
                          Bytes& out);

}  // namespace penumbra::proxy
