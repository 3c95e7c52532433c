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

    cluster::Cluster& cluster(routing::Side side) const { return *clusters[static_cast<std::size_t>(side)]; }
};

}  // namespace penumbra::schema
