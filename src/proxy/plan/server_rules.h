#pragma once

#include <memory>
#include <optional>

#include "proxy/plan/plan.h"

/// Statements that mean something else on each kind of server, or on each cluster.
namespace penumbra::proxy {

/// Null if the statement cannot set or clear a static column through JSON.
std::shared_ptr<const JsonStatics> json_statics_of(const cql::Statement& statement, const cql::Table& table,
                                                   const ValueFinder& finder);
/// Whether Cassandra sets or clears a static column for this INSERT JSON. ScyllaDB ignores such columns without an
/// error.
bool writes_json_statics(const PlanPart& part, const cql::ValuesView& values);

/// Marks the plan of a BEGIN TRANSACTION, and adds a part for each table that it names.
void plan_transaction(const cql::Statement& statement, std::string_view keyspace, Plan& plan);

/// Null unless `select` reads the size estimates of one keyspace or table.
std::shared_ptr<const EstimatedTable> estimated_table_of(const cql::Statement& select, const PlanPart& part,
                                                         const ValueFinder& finder);
/// The cluster that serves what Plan::estimated names. If tenants are on both, it is the one with the unnamed tenants.
/// Nothing for a keyspace whose tables have different primaries.
std::optional<routing::Side> estimating_side(const Plan& plan, const cql::ValuesView& values);

}  // namespace penumbra::proxy
