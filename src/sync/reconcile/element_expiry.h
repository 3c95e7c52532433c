#pragma once

#include <vector>

#include "sync/io/work.h"
#include "sync/reconcile/expiry_probe.h"

namespace penumbra::sync {

/// `probe` and `rule` may give a list a TTL that an earlier copy has left out.
enum class ExpirySource : std::uint8_t { server, probe, rule, none };

/// Sets the expiries of collection elements and row markers that a SELECT of the primary hides. The sources are, in
/// this order:
///
/// 1. The server. Cassandra answers reads at later times from 4.0 (expiry_probe.h). ScyllaDB shows the TTL and the
/// write
///    time: from 6.0 as in fragment_reader.h, and from 2026.2 for sets, maps and UDTs as in element_lookup.h.
/// 2. The operator's rule for the table.
/// 3. None. Nothing gets a TTL, since a wrong guess would delete data. The table is reported to the gate `ttls_known`
///    if the server's answer was not clear, or if its default TTL, a cell of the row or a statement suggests that its
///    elements expire. RowMarkers has the key-only rows that stay unknown.
Task<Result<ExpirySource>> find_expiries(Work* work, ShapePtr shape, std::vector<RowRef> rows,
                                         Between between = Between::anything);

/// Whether find_expiries() can read the table's row markers on that cluster.
bool shows_markers(const Evidence& evidence, const GuardedSession& session, const cql::Table& table);

/// Whether the table's default TTL, an earlier one, or a statement suggests that its elements expire.
bool may_have_element_ttls(const Observations& observations, const cql::Table& table);
/// Reports a preloaded table to `ttls_known` if a verify cannot see that an element was renewed since the snapshot.
void note_preloaded_elements(const Work& work, const cql::Table& table);
/// Whether a row with elements has a TTL on either cluster that is not the table's default.
bool suggests_element_ttl(const TableShape& shape, const RowImage& primary, const RowImage& shadow);

/// The time at which the last list element of the row expires. 0 if it has none, or one without a TTL.
std::int64_t last_list_expiry(const RowImage& row);

}  // namespace penumbra::sync
