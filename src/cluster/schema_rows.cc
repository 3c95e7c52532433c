#include "cluster/schema_rows.h"

#include <fmt/format.h>

#include "cluster/described_options.h"
#include "cluster/rights.h"
#include "cql/protocol/error_message.h"

namespace penumbra::cluster {

namespace {

/// The columns of `masks` that `user` does not see.
Task<Result<MaskedColumns>> read_masks(ControlConnection* control, const cql::Rows* masks, std::string user) {
    // A cluster that asks for no login has no use for the user, and shows every value.
    if (user.empty() || masks->empty() || (control->is_open() && !control->get()->authenticator()))
        co_return MaskedColumns{};
    AWAIT_VALUE(const auto roles, control->read("LIST ROLES OF " + cql::quote_identifier(user)));
    if (has_superuser(roles)) co_return MaskedColumns{};
    auto listed = co_await control->read("LIST ALL PERMISSIONS OF " + cql::quote_identifier(user));
    if (!listed && listed.error().what.contains("AllowAllAuthorizer")) co_return MaskedColumns{};
    CO_TRY(const auto rights, std::move(listed));
    co_return masked_columns(*masks, &rights);
}

Task<std::optional<cql::Uuid>> read_own_version(ControlConnection* control) {
    const auto rows = co_await control->read("SELECT schema_version FROM system.local WHERE key='local'");
    if (!rows || rows->empty()) co_return std::nullopt;
    const auto id = (*rows)[0].uuid("schema_version");
    co_return id ? std::optional(*id) : std::nullopt;
}

/// A server that cannot describe one object fails the whole DESCRIBE. Only that keyspace is then unreadable.
Task<Result<cql::SchemaPtr>> add_described_options(ControlConnection* control, cql::SchemaPtr schema) {
    const auto is_internal = [](const Error& error) { return cql::has_code(error, cql::ErrorCode::server_error); };
    const auto all = co_await control->read("DESCRIBE SCHEMA");
    if (all) co_return with_described_options(*schema, *all);
    if (!is_internal(all.error())) co_return fail(all.error());
    const auto keyspaces = schema->keyspaces();
    for (const auto& [keyspace, replication] : keyspaces) {
        if (cql::is_system_keyspace(keyspace)) continue;
        const auto one = co_await control->read("DESCRIBE KEYSPACE " + cql::quote_identifier(keyspace));
        if (one) {
            CO_TRY(schema, with_described_options(*schema, *one));
            continue;
        }
        if (!is_internal(one.error())) co_return fail(one.error());
        auto marked = std::make_shared<cql::Schema>(*schema);
        for (const auto* table : schema->tables()) {
            if (table->keyspace != keyspace) continue;
            auto changed = *table;
            mark_unreadable(changed, "the description", one.error());
            marked->add_table(std::move(changed));
        }
        schema = std::move(marked);
    }
    co_return schema;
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
    rows.version = co_await read_own_version(control);
    struct Read {
        std::string_view table, columns;
        cql::Rows* into;
        bool may_be_absent = false;  ///< not every release has the table
    };
    auto& further = rows.further;
    std::vector<Read> wanted{
        {"keyspaces", "*", &rows.keyspaces},
        {"tables", "*", &rows.tables},
        {"columns", "keyspace_name, table_name, column_name, kind, position, type, clustering_order", &rows.columns},
        {"types", "keyspace_name, type_name, field_names, field_types", &rows.types},
        {"views", "*", &rows.views},
        {"indexes", "keyspace_name, table_name, index_name, options", &further.indexes},
        {"functions", "keyspace_name, function_name, argument_types, return_type", &further.functions},
        {"aggregates", "keyspace_name, aggregate_name, argument_types, return_type", &further.aggregates},
        {"dropped_columns", "keyspace_name, table_name, column_name, dropped_time", &further.dropped_columns},
        {"triggers", "keyspace_name, table_name, trigger_name", &further.triggers, true},
    };
    const bool scylla = known && known->is_scylla;
    if (scylla) {
        wanted.push_back({"scylla_keyspaces", "*", &further.scylla_keyspaces, true});
        wanted.push_back({"scylla_tables", "*", &further.scylla_tables, true});
    } else {
        wanted.push_back({"column_masks", "*", &further.column_masks, true});
    }
    // The reads run in parallel, because a schema change waits for this load.
    std::vector<Task<Result<cql::Rows>>> reads;
    reads.reserve(wanted.size());
    for (const auto& one : wanted)
        reads.push_back(control->read(fmt::format("SELECT {} FROM system_schema.{}", one.columns, one.table)));
    auto answers = co_await when_all(std::move(reads));
    for (std::size_t i = 0; i < answers.size(); ++i) {
        auto& answer = answers[i];
        if (!answer && wanted[i].may_be_absent && cql::has_code(answer.error(), cql::ErrorCode::invalid)) continue;
        CO_TRY(*wanted[i].into, std::move(answer));
    }
    if (known) further.features = known->features;
    co_return rows;
}

Task<Result<cql::SchemaPtr>> complete_schema(ControlConnection* control, const PoolOptions* options, TopologyPtr known,
                                             SystemSchemaRows* rows) {
    auto& further = rows->further;
    further.keyspace_map = options->keyspace_map;
    further.reader = options->credentials.username;
    auto masked = co_await read_masks(control, &further.column_masks, further.reader);
    if (!masked && masked.error().code == Errc::server) {
        // Only the tables with masks depend on the answer. Cluster::watch_masks asks again.
        further.rights_error = masked.error().what;
        masked = masked_columns(further.column_masks, nullptr);
    }
    CO_TRY(further.masked, std::move(masked));
    bool lacks_type = false;
    CO_TRY(auto schema,
           build_schema(rows->keyspaces, rows->tables, rows->columns, rows->types, rows->views, further, &lacks_type));
    if (lacks_type) {
        // The tables of system_schema are not read at one moment, so the type may only be new or just dropped.
        const auto version = co_await read_own_version(control);
        if (version != rows->version) co_return fail(Errc::unavailable, "a type changed while the schema was read");
    }
    if (known && !known->is_scylla && !version_less(known->release_version(), "6.0")) {
        AWAIT_VALUE(schema, add_described_options(control, std::move(schema)));
    }
    co_return schema;
}

}  // namespace penumbra::cluster
