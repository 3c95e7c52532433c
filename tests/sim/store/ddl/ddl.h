#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cql/language/statement.h"
#include "sim/store/catalog.h"
#include "sim/store/ids.h"
#include "sim/store/release.h"

namespace penumbra::sim {

/// A SCHEMA_CHANGE of the protocol.
struct SchemaEvent {
    std::string_view change;  ///< CREATED, UPDATED or DROPPED
    std::string_view target;  ///< KEYSPACE, TABLE, TYPE, FUNCTION or AGGREGATE
    std::string keyspace;
    std::string name = {};
    std::vector<std::string> argument_types = {};
};
/// The last event is the statement's result. None: the statement changed nothing.
using SchemaEvents = std::vector<SchemaEvent>;

struct DdlContext {
    Release release;
    std::span<const std::string> datacenters;  ///< empty: replication may name any data centre
    std::string_view keyspace;                 ///< completes unqualified names
    Ids& ids;
    std::int64_t now;
    bool has_latest_defaults = false;  ///< SAI and unified compaction
};

/// Runs CREATE, ALTER or DROP. A failure leaves the catalog unchanged.
Result<SchemaEvents> run_ddl(const cql::Statement& statement, Catalog& catalog, const DdlContext& context);

/// The table that a TRUNCATE empties.
Result<TablePtr> truncated_table(const cql::Statement& statement, const Catalog& catalog, std::string_view keyspace);

}  // namespace penumbra::sim
