#include "cluster/schema_rows.h"

#include <sstream>

#include <fmt/format.h>

#include "cluster/described_options.h"
#include "cluster/rights.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

/// The columns that `user` does not see.
Task<Result<MaskedColumns>> read_masks(ControlConnection* control, std::string user) {
    if (user.empty()) co_return MaskedColumns{};
    auto masks_read =
        co_await control->read("SELECT keyspace_name, table_name, column_name FROM system_schema.column_masks");
    // A server without masks has no such table.
    if (!masks_read && cql::has_code(masks_read.error(), cql::ErrorCode::invalid)) co_return MaskedColumns{};
    CO_TRY(const auto masks, std::move(masks_read));
    if (masks.empty()) co_return MaskedColumns{};
    AWAIT_VALUE(const auto roles, control->read("LIST ROLES OF " + cql::quote_identifier(user)));
    if (has_superuser(roles)) co_return MaskedColumns{};
    AWAIT_VALUE(const auto rights, control->read("LIST ALL PERMISSIONS OF " + cql::quote_identifier(user)));
    co_return masked_columns(masks, rights);
}

}  // namespace

std::map<std::string, Replication> SystemSchemaRows::replications() const {
    std::map<std::string, Replication> found;
    for (const auto& row : keyspaces) {
        auto keyspace = row.text("keyspace_name");
        auto replication = row.text_map("replication");
        if (keyspace && replication) found[keyspace.value()] = Replication::from(replication.value());
    }
    return found;
}

Task<Result<SystemSchemaRows>> read_schema_rows(ControlConnection* control, TopologyPtr known) {
    SystemSchemaRows rows;
    // Before the tables are read: what changes in between is then taken for a later version, and read once more.
    auto version_read = co_await control->read("SELECT schema_version FROM system.local WHERE key='local'");
    if (version_read && !version_read.value().empty()) {
        if (auto id = version_read.value()[0].uuid("schema_version")) rows.version = id.value();
    }
    // Asked at once: a load is awaited by whoever changes the schema.
    const auto from = [control](std::string_view columns, std::string_view table) {
        return control->read(fmt::format("SELECT {} FROM system_schema.{}", columns, table));
    };
    const bool scylla = known && known->is_scylla;
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.push_back(from("*", "keyspaces"));
    reads.push_back(from("*", "tables"));
    reads.push_back(from("keyspace_name, table_name, column_name, kind, position, type, clustering_order", "columns"));
    reads.push_back(from("keyspace_name, type_name, field_names, field_types", "types"));
    reads.push_back(from("*", "views"));
    reads.push_back(from("keyspace_name, table_name, index_name, options", "indexes"));
    reads.push_back(from("keyspace_name, function_name, argument_types, return_type", "functions"));
    reads.push_back(from("keyspace_name, aggregate_name, argument_types, return_type", "aggregates"));
    reads.push_back(from("keyspace_name, table_name, column_name, dropped_time", "dropped_columns"));
    reads.push_back(from("keyspace_name, table_name, trigger_name", "triggers"));
    if (scylla) {
        reads.push_back(from("*", "scylla_keyspaces"));
        reads.push_back(from("*", "scylla_tables"));
    } else {
        reads.push_back(from("*", "column_masks"));
    }
    auto answers = co_await when_all(std::move(reads));
    for (std::size_t i = 0; i < answers.size(); ++i) {
        if (answers[i]) continue;
        // Not every release has the tables from `triggers` on.
        const auto& error = answers[i].error();
        const bool is_absent = cql::has_code(error, cql::ErrorCode::invalid);
        if (i < 9 || !is_absent) co_return fail(error);
        answers[i] = cql::Rows();
    }
    rows.keyspaces = std::move(answers[0].value());
    rows.tables = std::move(answers[1].value());
    rows.columns = std::move(answers[2].value());
    rows.types = std::move(answers[3].value());
    rows.views = std::move(answers[4].value());
    auto& further = rows.further;
    further.indexes = std::move(answers[5].value());
    further.functions = std::move(answers[6].value());
    further.aggregates = std::move(answers[7].value());
    further.dropped_columns = std::move(answers[8].value());
    further.triggers = std::move(answers[9].value());
    (scylla ? further.scylla_keyspaces : further.column_masks) = std::move(answers[10].value());
    if (scylla) further.scylla_tables = std::move(answers[11].value());
    if (scylla && !known->system_local.empty()) {
        const auto features = known->system_local[0].text("supported_features");
        std::istringstream names(features ? features.value() : std::string());
        for (std::string one; std::getline(names, one, ',');) further.features.insert(one);
    }
    co_return rows;
}

Task<Result<cql::SchemaPtr>> complete_schema(ControlConnection* control, const PoolOptions* options, TopologyPtr known,
                                             SystemSchemaRows* rows) {
    auto& further = rows->further;
    further.keyspace_map = options->keyspace_map;
    further.reader = options->credentials.username;
    AWAIT_VALUE(further.masked, read_masks(control, further.reader));
    CO_TRY(auto schema, build_schema(rows->keyspaces, rows->tables, rows->columns, rows->types, rows->views, further));
    if (known && !known->is_scylla && !version_less(known->release_version(), "6.0")) {
        AWAIT_VALUE(const auto statements, control->read("DESCRIBE SCHEMA"));
        CO_TRY(schema, with_described_options(*schema, statements));
    }
    co_return schema;
}

}  // namespace penumbra::cluster
