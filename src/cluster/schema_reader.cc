#include "cluster/schema_reader.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/schema_options.h"
#include "cql/schema/record_table.h"

namespace penumbra::cluster {

namespace {

/// The UDTs of a cluster, parsed when first asked for, as they may refer to one another in any order.
class UdtReader {
  public:
    explicit UdtReader(const cql::Rows& rows) {
        for (const auto& row : rows) {
            auto keyspace = row.text("keyspace_name");
            auto name = row.text("type_name");
            auto names = row.texts("field_names");
            auto types = row.texts("field_types");
            if (!keyspace || !name || !names || !types || names.value().size() != types.value().size()) continue;
            raw_[{keyspace.value(), name.value()}] = {names.value(), types.value(), nullptr};
        }
    }

    Result<cql::TypePtr> find(std::string_view keyspace, std::string_view name) {
        const auto found = raw_.find({std::string(keyspace), std::string(name)});
        if (found == raw_.end()) return fail(Errc::not_found, fmt::format("type {}.{} does not exist", keyspace, name));
        auto& raw = found->second;
        if (raw.parsed) return raw.parsed;
        // Types cannot contain themselves; a server that says so would send us round in circles.
        if (++depth_ > cql::kMaxTypeDepth)
            return fail(Errc::malformed, fmt::format("type {}.{} is nested too deeply", keyspace, name));
        std::vector<cql::UdtField> fields;
        for (std::size_t i = 0; i < raw.names.size(); ++i) {
            TRY(auto type, cql::parse_type(raw.types[i], keyspace,
                                           [this](std::string_view ks, std::string_view n) { return find(ks, n); }));
            fields.push_back({raw.names[i], std::move(type)});
        }
        --depth_;
        raw.parsed = cql::udt_of(std::string(keyspace), std::string(name), std::move(fields));
        return raw.parsed;
    }

    Status add_all(cql::Schema& schema) {
        for (const auto& [key, raw] : raw_) {
            TRY(auto type, find(key.first, key.second));
            schema.add_udt(std::move(type));
        }
        return ok();
    }

  private:
    struct Raw {
        std::vector<std::string> names;
        std::vector<std::string> types;
        cql::TypePtr parsed;
    };
    std::map<std::pair<std::string, std::string>, Raw> raw_;
    int depth_ = 0;
};

cql::ColumnKind kind_of(const std::string& text) {
    if (text == "partition_key") return cql::ColumnKind::partition_key;
    if (text == "clustering") return cql::ColumnKind::clustering;
    if (text == "static") return cql::ColumnKind::static_;
    return cql::ColumnKind::regular;
}

cql::Compact compact_by(const std::vector<std::string>& flags) {
    const auto has = [&](std::string_view flag) { return std::ranges::find(flags, flag) != flags.end(); };
    if (has("super")) return cql::Compact::super_columns;
    if (has("dense")) return cql::Compact::dense;
    return has("compound") ? cql::Compact::no : cql::Compact::columns;
}

/// system_schema lists a compact table as it is stored: with columns that no statement may name.
void leave_out_hidden_columns(cql::Table& table) {
    if (table.compact == cql::Compact::columns) {
        std::erase_if(table.columns, [](const cql::ColumnDef& column) {
            return column.kind == cql::ColumnKind::clustering || column.kind == cql::ColumnKind::regular;
        });
        for (auto& column : table.columns) {
            if (column.kind == cql::ColumnKind::static_) column.kind = cql::ColumnKind::regular;
        }
    } else if (table.compact == cql::Compact::dense) {
        std::erase_if(table.columns, [](const cql::ColumnDef& column) {
            return column.kind == cql::ColumnKind::regular && column.type->class_name.ends_with(".EmptyType");
        });
    }
}

using Tables = std::map<std::pair<std::string, std::string>, cql::Table>;

/// Null if the table was dropped between the two reads. An event then starts another load.
Result<cql::Table*> table_of(const cql::Row& row, Tables& tables) {
    TRY(auto keyspace, row.text("keyspace_name"));
    TRY(auto name, row.text("table_name"));
    const auto found = tables.find({std::move(keyspace), std::move(name)});
    return found == tables.end() ? nullptr : &found->second;
}

Status add_indexes(const cql::Rows& rows, Tables& tables) {
    for (const auto& row : rows) {
        TRY(auto* table, table_of(row, tables));
        if (table == nullptr) continue;
        cql::Index index;
        TRY(index.name, row.text("index_name"));
        TRY(index.options, row.text_map("options"));
        index.target = cql::index_target(index.options["target"]);
        if (const auto name = index.options.find("class_name"); name != index.options.end())
            index.class_name = name->second;
        table->indexes.push_back(std::move(index));
    }
    return ok();
}

Status add_dropped_columns(const cql::Rows& rows, Tables& tables) {
    for (const auto& row : rows) {
        TRY(auto* table, table_of(row, tables));
        TRY(auto column, row.text("column_name"));
        const auto time = row["dropped_time"];
        if (table == nullptr || !time.has_value() || time.bytes().size() != 8) continue;
        table->dropped[column] = load_be<std::int64_t>(time.bytes().data());
    }
    return ok();
}

Status add_further_options(const FurtherSchemaRows& further, Tables& tables) {
    for (const auto* rows : {&further.scylla_tables, &further.column_masks, &further.triggers}) {
        for (const auto& row : *rows) {
            TRY(auto* table, table_of(row, tables));
            if (table == nullptr) continue;
            if (rows == &further.scylla_tables) {
                read_scylla_table_options(*rows, row, *table);
            } else if (rows == &further.column_masks) {
                TRY(const auto column, row.text("column_name"));
                TRY(table->masks[column], read_mask(row));
            } else {
                TRY(auto trigger, row.text("trigger_name"));
                table->triggers.push_back(std::move(trigger));
            }
        }
    }
    return ok();
}

Status add_functions(const cql::Rows& rows, bool aggregates, cql::Schema& schema) {
    for (const auto& row : rows) {
        cql::Function function;
        function.is_aggregate = aggregates;
        TRY(function.keyspace, row.text("keyspace_name"));
        TRY(const auto name, row.text(aggregates ? "aggregate_name" : "function_name"));
        TRY(const auto arguments, row.texts("argument_types"));
        TRY(function.returns, row.text("return_type"));
        function.signature = fmt::format("{}({})", cql::quote_identifier(name), fmt::join(arguments, ", "));
        schema.add_function(std::move(function));
    }
    return ok();
}

/// The keyspaces that have nothing but Penumbra's record. The default one is empty for a moment before that.
Result<std::set<std::string>> record_keyspaces(const cql::Rows& tables, const cql::Rows& types) {
    std::set<std::string> found{std::string(cql::kDefaultRecordKeyspace)}, used;
    for (const auto* rows : {&tables, &types}) {
        for (const auto& row : *rows) {
            TRY(auto keyspace, row.text("keyspace_name"));
            (rows == &tables && row.text("table_name") == cql::kRecordTable ? found : used).insert(std::move(keyspace));
        }
    }
    std::erase_if(found, [&used](const std::string& keyspace) { return used.contains(keyspace); });
    return found;
}

}  // namespace

Result<cql::SchemaPtr> build_schema(const cql::Rows& keyspaces, const cql::Rows& tables, const cql::Rows& columns,
                                    const cql::Rows& types, const cql::Rows& views, const FurtherSchemaRows& further) {
    auto schema = std::make_shared<cql::Schema>();
    std::set<std::string> with_one_replica;
    TRY(const auto hidden, record_keyspaces(tables, types));
    for (const auto& row : keyspaces) {
        TRY(auto name, row.text("keyspace_name"));
        if (hidden.contains(name)) continue;
        if (count_replicas(row) == 1) with_one_replica.insert(name);
        if (const auto durable = row.boolean("durable_writes"); durable && !durable.value())
            schema->edit_keyspace_options(name)["durable_writes"] = "false";
        schema->add_keyspace(std::move(name), read_replication(row));
    }
    UdtReader udts(types);
    TRY(udts.add_all(*schema));

    Tables built;
    for (const auto& row : tables) {
        cql::Table table;
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto name, row.text("table_name"));
        if (name == cql::kRecordTable) continue;
        table.keyspace = keyspace;
        table.name = name;
        if (auto ttl = row.int32("default_time_to_live")) table.default_ttl = ttl.value();
        if (auto grace = row.int32("gc_grace_seconds")) table.gc_grace_seconds = grace.value();
        // No flags at all are a kind of their own. A server that does not show them has none of these tables.
        if (row["flags"].has_value()) {
            TRY(const auto flags, row.texts("flags"));
            table.compact = compact_by(flags);
        }
        if (auto id = row.uuid("id")) table.id = id.value();
        read_table_options(tables, row, table);
        built.emplace(std::pair(keyspace, name), std::move(table));
    }
    for (const auto& row : views) {
        cql::Table view;
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto name, row.text("view_name"));
        view.keyspace = keyspace;
        view.name = name;
        view.is_view = true;
        if (auto base = row.text("base_table_name")) view.base = base.value();
        if (auto where = row.text("where_clause")) view.where_clause = where.value();
        if (auto all = row.boolean("include_all_columns")) view.all_columns = all.value();
        read_table_options(views, row, view);
        built.emplace(std::pair(keyspace, name), std::move(view));
    }
    for (const auto& row : columns) {
        TRY(auto* table, table_of(row, built));
        if (table == nullptr) continue;
        cql::ColumnDef column;
        TRY(auto name, row.text("column_name"));
        TRY(auto kind, row.text("kind"));
        TRY(auto type_text, row.text("type"));
        TRY(auto type, cql::parse_type(type_text, table->keyspace,
                                       [&](std::string_view ks, std::string_view n) { return udts.find(ks, n); }));
        column.name = std::move(name);
        column.kind = kind_of(kind);
        column.type = std::move(type);
        if (auto position = row.int32("position")) column.position = position.value();
        // "desc" from Cassandra, "DESC" from ScyllaDB.
        if (auto order = row.text("clustering_order"))
            column.descending = order.value() == "desc" || order.value() == "DESC";
        table->is_counter |= column.type->is_counter();
        table->columns.push_back(std::move(column));
    }
    TRY(add_indexes(further.indexes, built));
    TRY(add_dropped_columns(further.dropped_columns, built));
    TRY(add_further_options(further, built));
    for (auto& [key, table] : built) {
        leave_out_hidden_columns(table);
        table.has_one_replica = with_one_replica.contains(table.keyspace);
        if (further.keyspace_map) table.own_keyspace = further.keyspace_map->to_target()(table.keyspace).value_or("");
        if (const auto found = further.masked.find(key); found != further.masked.end()) {
            table.masked = found->second;
            table.masked_for = further.reader;
        }
        schema->add_table(std::move(table));
    }
    TRY(add_functions(further.functions, false, *schema));
    TRY(add_functions(further.aggregates, true, *schema));
    for (const auto& row : further.scylla_keyspaces) {
        TRY(const auto keyspace, row.text("keyspace_name"));
        if (!hidden.contains(keyspace)) read_scylla_keyspace_options(row, schema->edit_keyspace_options(keyspace));
    }
    schema->set_features(further.features);
    return schema;
}

}  // namespace penumbra::cluster
