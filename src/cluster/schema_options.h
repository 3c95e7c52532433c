#pragma once

#include <string>

#include "base/result.h"
#include "cql/protocol/rows.h"
#include "cql/schema/schema.h"

/// Turns rows of system_schema into the options that a CREATE statement takes.
namespace penumbra::cluster {

/// Adds the options in a row of `tables` or `views`, including those that ScyllaDB keeps in `extensions`.
void read_table_options(const cql::Rows& rows, const cql::Row& row, cql::Table& table);
/// Adds the options in a row of `scylla_tables`.
void read_scylla_table_options(const cql::Rows& rows, const cql::Row& row, cql::Table& table);
/// The mask in a row of `column_masks`, such as `mask_inner(1, null)`.
Result<std::string> read_mask(const cql::Row& row);
/// The replication in a row of `keyspaces`, with ScyllaDB's rack lists.
std::string read_replication(const cql::Row& row);
/// In all data centres, by the same row.
std::int64_t count_replicas(const cql::Row& row);
/// Adds the options in a row of `keyspaces` or `scylla_keyspaces`.
void read_keyspace_options(const cql::Rows& rows, const cql::Row& row, cql::OptionValues& options);

}  // namespace penumbra::cluster
