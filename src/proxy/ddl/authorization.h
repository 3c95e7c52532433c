#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cluster/rights.h"
#include "cql/language/statement.h"
#include "proxy/client/client_connection.h"
#include "schema/owed_schema.h"

// A schema change or a TRUNCATE runs as the client on one cluster, and then as Penumbra's own user on the other. If the
// other cluster is an authority too, it must allow the statement before the first one gets it.
namespace penumbra::proxy {

/// The permission that the statement requires and the user lacks, such as "ALTER ON TABLE shop.orders". Empty if the
/// user has it. `subject` names the base table of an index or a view.
std::string lacking_permission(const cluster::OwnRights& rights, const cql::Statement& statement,
                               const schema::SchemaObject& subject);

/// Whether the statement alters or drops something that `schema` does not have.
bool changes_nothing_of(const cql::Statement& statement, std::string_view keyspace, const schema::SchemaObject& subject,
                        const cql::Schema& schema);
/// Whether it alters or drops something that only `other` has. The primary's acceptance does not cover that.
bool changes_foreign_object(const cql::Statement& statement, std::string_view keyspace,
                            const schema::SchemaObject& subject, const cql::Schema& primary, const cql::Schema& other);

/// Returns the client's error response, unless `side` lists the permission for the client's user.
Task<std::optional<Bytes>> refusal_by(ShardServices* shard, ClientPtr client, routing::Side side,
                                      const cql::Statement* statement, schema::SchemaObject subject);

/// The client's login on `side` if that cluster lists the permission for it. Otherwise null.
Task<cluster::LoginPtr> permitted_login(ShardServices* shard, ClientPtr client, routing::Side side,
                                        const cql::Statement* statement, schema::SchemaObject subject);

/// Whether `side` would accept every statement of a client that has logged in.
Task<bool> checks_no_permissions(ShardServices* shard, ClientPtr client, routing::Side side);

}  // namespace penumbra::proxy
