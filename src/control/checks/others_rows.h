#pragma once

#include <set>
#include <string>
#include <vector>

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/store/book.h"

/// Finds rows on the target that came neither from the source nor through the proxy. Lives on the control shard.
namespace penumbra::control {

/// Why a migration of whole tables would take such rows, with the remedy. Empty if it would not, or has begun before.
/// The operator vouches for the `stated` tables without tenants.
Task<std::string> takes_others_rows(const Surroundings* with, const Book* book, routing::TenantColumns columns,
                                    Migration migration, std::set<TableName> stated);

/// Why a TRUNCATE or DROP of a table, or of a keyspace if the name is empty, must not run on the target. Empty if it
/// may.
Task<Result<std::string>> removes_others_rows(const Surroundings* with, const Book* book,
                                              const CoordinatorOptions* options, TableName subject);

/// The tables of `target` that are other people's, or have rows of theirs. It begins no read after the deadline.
Task<Result<std::vector<const cql::Table*>>> others_tables(Sessions sessions, const Book* book,
                                                           routing::TenantColumns columns, cql::SchemaPtr target,
                                                           Deadline by);

/// Whether the source has the first partitions that the target has of this table.
Task<Result<bool>> has_only_source_rows(Sessions sessions, TableName name);
/// The same, and one of them begins with the same row on both clusters, because two installations may use the same
/// keys. False if Penumbra's user may not read the table.
Task<Result<bool>> is_copy_of_source(Sessions sessions, TableName name);

/// Whether this table of the target has a tenant that the source lacks and that no migration names.
Task<Result<bool>> has_other_tenants(Sessions sessions, const Book* book, routing::TenantColumns columns,
                                     const cql::Table* table);

/// Whether any tenant may have come from the source or through the proxy.
bool has_had_every_tenant(const Book& book, const cql::Table& table);

}  // namespace penumbra::control
