#pragma once

#include "cql/schema/schema.h"
#include "routing/scope.h"

namespace penumbra::routing {

/// Whether the server keeps the table or view for itself, in a system keyspace or among the users' tables. No migration
/// moves it, and no check misses it on the other cluster.
inline bool belongs_to_server(const cql::Schema& schema, const cql::Table& table) {
    return is_system_keyspace(table.keyspace) || schema.is_servers_own(table);
}

/// Whether applications write rows to it. A view follows its base table.
inline bool is_application_table(const cql::Schema& schema, const cql::Table& table) {
    return !table.is_view && !belongs_to_server(schema, table);
}

}  // namespace penumbra::routing
