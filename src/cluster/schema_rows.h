#pragma once

#include <map>
#include <optional>
#include <string>

#include "cluster/control_connection.h"
#include "cluster/schema_reader.h"
#include "cluster/topology.h"

namespace penumbra::cluster {

/// The tables of system_schema, as one node has shown them.
struct SystemSchemaRows {
    std::optional<cql::Uuid> version;  ///< from before the rows were read
    cql::Rows keyspaces, tables, columns, types, views;
    FurtherSchemaRows further;

    /// By keyspace.
    std::map<std::string, Replication> replications() const;
};

/// `known` tells the kind of server. It may be null.
Task<Result<SystemSchemaRows>> read_schema_rows(ControlConnection* control, TopologyPtr known);

/// Builds the schema, with what the rows do not show: the user's masks, and the options that only DESCRIBE has.
Task<Result<cql::SchemaPtr>> complete_schema(ControlConnection* control, const PoolOptions* options, TopologyPtr known,
                                             SystemSchemaRows* rows);

}  // namespace penumbra::cluster
