#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cluster/rights.h"
#include "cql/schema/schema.h"

namespace penumbra::control {

/// The GRANT statements without which our own user cannot keep `tables` in step on a cluster: read and write their
/// rows, and follow an application's schema changes. `there`: the cluster's schema, which may lack some of them; they
/// are still to be created. Empty: it has all rights. Pure.
std::vector<std::string> missing_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                        const std::vector<const cql::Table*>& tables);

/// The same for everything but rows and tables: the system tables that Penumbra reads, masked columns, and the
/// `functions` that `schema copy` has yet to create.
std::vector<std::string> missing_other_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                              const std::vector<const cql::Table*>& tables,
                                              const std::vector<cql::Function>& functions,
                                              bool reads_client_routes = false);

/// Both lists above: no migration can do without them.
std::vector<std::string> missing_required_grants(const cluster::OwnRights& own, const cql::Schema& there,
                                                 const std::vector<const cql::Table*>& tables,
                                                 const std::vector<cql::Function>& functions, bool reads_client_routes);

/// The same for the record in `keyspace`. The creator of its table gets all rights on it.
std::vector<std::string> missing_record_grants(const cluster::OwnRights& own, std::string_view keyspace,
                                               bool has_table);

/// The same for what a migration can do without: `rehearse`, an application's CREATE KEYSPACE, and the gates' reads of
/// guardrails, of the ring and of tablets.
std::vector<std::string> missing_optional_grants(const cluster::OwnRights& own, const cql::Schema& there);

}  // namespace penumbra::control
