#pragma once

#include <array>
#include <functional>
#include <memory>

#include "cluster/cluster.h"
#include "cql/ddl/translate.h"
#include "schema/owed_schema.h"
#include "schema/schema_changes.h"
#include "schema/schema_turns.h"
#include "schema/table_orders.h"

namespace penumbra::schema {

/// Why a statement that removes the rows of this table or keyspace must not run on the target, or an empty text. An
/// error means that this is not known.
using RemovalCheck = std::function<Task<Result<std::string>>(SchemaObject)>;

/// The dependencies of SchemaKeeper and SchemaCopy. The proxy shares them for the schema changes of clients.
struct Context {
    std::array<cluster::Cluster*, 2> clusters{};  ///< by Side
    std::array<cql::ddl::Options, 2> ddl;         ///< by the Side that statements are translated for
    sync::RangeOrders* range_orders = nullptr;
    std::shared_ptr<SchemaChanges> schema_changes;
    std::shared_ptr<SchemaTurns> schema_turns;
    std::shared_ptr<OwedSchema> owed_schema;
    Nanos request_timeout{};
    Nanos schema_timeout{};
    /// Closes and opens tables by OwedSchema::closed_tables(). May be empty.
    std::function<Task<void>()> on_pending_schema = {};
    RemovalCheck check_removal = {};  ///< may be empty

    cluster::Cluster& cluster(routing::Side side) const { return *clusters[static_cast<std::size_t>(side)]; }
};

/// Calls Context::on_pending_schema, if there is one.
Task<void> publish_pending(std::function<Task<void>()> on_pending_schema);

/// Asks `check` if the statement removes rows.
Task<Result<std::string>> removal_refusal(RemovalCheck check, const cql::Statement* statement, std::string keyspace);

}  // namespace penumbra::schema
