#include "cluster/schema_reader.h"

#include <algorithm>
#include <functional>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/schema_options.h"
#include "cql/schema/record_table.h"

namespace penumbra::cluster {

namespace {

/// Whether the type has more than `levels` levels below it.
bool is_deeper_than(const cql::DataType& type, int levels) {
    return std::ranges::any_of(type.elements, [levels](const cql::TypePtr& element) {
        return levels == 0 || is_deeper_than(*element, levels - 1);
    });
}

/// The types of a cluster. UDTs are parsed when first asked for, as they may refer to one another in any order.
class TypeReader {
  public:
    explicit TypeReader(const cql::Rows& rows) {
        for (const auto& row : rows) {
            auto names = row.texts("field_names");
            auto types = row.texts("field_types");
            auto& raw = raw_[{std::string(text_of(row["keyspace_name"].bytes())),
                              std::string(text_of(row["type_name"].bytes()))}];
            const bool is_whole = names && types && names->size() == types->size();
            // No type has an empty text, so this field is unreadable.
            raw = is_whole ? Raw{*std::move(names), *std::move(types)} : Raw{{"list"}, {""}};
        }
    }

    Result<cql::TypePtr> parse(std::string_view text, std::string_view keyspace) {
        auto type = cql::parse_type(text, keyspace, [this](std::string_view in, std::string_view name) {
            return find({std::string(in), std::string(name)});
        });
        if (type && (is_deeper_than(**type, cql::kMaxTypeDepth) || cql::is_unreadable(**type)))
            return fail(Errc::unsupported, "a user type in it is unreadable, or is nested too deeply");
        return type;
    }

    void add_udts(cql::Schema& schema) {
        for (auto& [key, raw] : raw_) schema.add_udt(read(key, raw));
    }

    bool lacks_type() const { return lacks_type_; }

  private:
    using Key = std::pair<std::string, std::string>;
    struct Raw {
        std::vector<std::string> names;
        std::vector<std::string> types;
        cql::TypePtr parsed = nullptr;
    };

    Result<cql::TypePtr> find(const Key& key) {
        const auto found = raw_.find(key);
        if (found == raw_.end()) {
            lacks_type_ = true;
            return fail(Errc::not_found, fmt::format("the type {} is unknown", key.second));
        }
        // This also ends the recursion of a type that contains itself.
        if (found->second.parsed || depth_ <= cql::kMaxTypeDepth) return read(key, found->second);
        is_cut_off_ = true;
        return fail(Errc::unsupported, "types are nested too deeply");
    }

    cql::TypePtr read(const Key& key, Raw& raw) {
        if (raw.parsed) return raw.parsed;
        if (depth_++ == 0) is_cut_off_ = false;
        std::vector<cql::UdtField> fields;
        for (std::size_t i = 0; i < raw.names.size(); ++i) {
            auto type = is_cut_off_ ? Result<cql::TypePtr>(cql::unreadable_type()) : parse(raw.types[i], key.first);
            fields.push_back({raw.names[i], type ? *std::move(type) : cql::unreadable_type()});
        }
        auto udt = cql::udt_of(key.first, key.second, std::move(fields));
        // An inner type of a chain that is too long may be readable by itself.
        if (--depth_ == 0 || !is_cut_off_) raw.parsed = udt;
        return udt;
    }

    std::map<Key, Raw> raw_;
    int depth_ = 0;
    bool is_cut_off_ = false;  ///< the outermost type that is being read is too deep
    bool lacks_type_ = false;
};

Result<cql::ColumnKind> kind_of(const cql::Row& row) {
    TRY(const auto text, row.text("kind"));
    if (text == "partition_key") return cql::ColumnKind::partition_key;
    // ScyllaDB still reads the two names of Cassandra 2.
    if (text == "clustering" || text == "clustering_key") return cql::ColumnKind::clustering;
    if (text == "static") return cql::ColumnKind::static_;
    if (text == "regular" || text == "compact_value") return cql::ColumnKind::regular;
    return fail(Errc::unsupported, fmt::format("the kind '{}' is unknown", text));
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

/// `read` adds a row to its table. A failure marks only that table. `kind` and the column `name` say what a row is.
Status add_to_tables(const cql::Rows& rows, std::string_view kind, std::string_view name, Tables& tables,
                     const std::function<Status(const cql::Row&, cql::Table&)>& read) {
    for (const auto& row : rows) {
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto table, row.text("table_name"));
        const auto found = tables.find({std::move(keyspace), std::move(table)});
        // The table was dropped between the two reads. An event then starts another load.
        if (found == tables.end()) continue;
        if (const auto added = read(row, found->second); !added)
            mark_unreadable(found->second, fmt::format("the {} {}", kind, text_of(row[name].bytes())), added.error());
    }
    return ok();
}

Status add_column(const cql::Row& row, cql::Table& table, TypeReader& types) {
    cql::ColumnDef column;
    TRY(column.name, row.text("column_name"));
    TRY(column.kind, kind_of(row));
    if (auto position = row.int32("position")) column.position = position.value();
    // "desc" from Cassandra, "DESC" from ScyllaDB.
    if (auto order = row.text("clustering_order"))
        column.descending = order.value() == "desc" || order.value() == "DESC";
    const auto type = types.parse(text_of(row["type"].bytes()), table.keyspace);
    // The column keeps its place, so that the key and the other columns are known.
    column.type = type ? *type : cql::unreadable_type();
    table.is_counter |= column.type->is_counter();
    table.columns.push_back(std::move(column));
    return type ? ok() : Status(fail(type.error()));
}

Status add_index(const cql::Row& row, cql::Table& table) {
    cql::Index index;
    TRY(index.name, row.text("index_name"));
    TRY(index.options, row.text_map("options"));
    index.target = cql::index_target(index.options["target"]);
    if (const auto name = index.options.find("class_name"); name != index.options.end())
        index.class_name = name->second;
    table.indexes.push_back(std::move(index));
    return ok();
}

Status add_dropped_column(const cql::Row& row, cql::Table& table) {
    TRY(auto column, row.text("column_name"));
    const auto time = row["dropped_time"];
    if (time.has_value() && time.bytes().size() == 8)
        table.dropped[column] = load_be<std::int64_t>(time.bytes().data());
    return ok();
}

Status add_mask(const cql::Row& row, cql::Table& table) {
    TRY(const auto column, row.text("column_name"));
    auto& mask = table.masks[column];
    TRY(mask, read_mask(row));
    return ok();
}

Status add_trigger(const cql::Row& row, cql::Table& table) {
    TRY(auto trigger, row.text("trigger_name"));
    table.triggers.push_back(std::move(trigger));
    return ok();
}

Status add_further_rows(const FurtherSchemaRows& further, Tables& tables) {
    TRY(add_to_tables(further.indexes, "index", "index_name", tables, add_index));
    TRY(add_to_tables(further.dropped_columns, "dropped column", "column_name", tables, add_dropped_column));
    TRY(add_to_tables(further.column_masks, "mask of the column", "column_name", tables, add_mask));
    TRY(add_to_tables(further.triggers, "trigger", "trigger_name", tables, add_trigger));
    const auto add_options = [&further](const cql::Row& row, cql::Table& table) {
        read_scylla_table_options(further.scylla_tables, row, table);
        return ok();
    };
    return add_to_tables(further.scylla_tables, "options of", "table_name", tables, add_options);
}

/// Penumbra does not interpret the types of a function. It compares their text.
Status add_functions(const cql::Rows& rows, bool aggregates, cql::Schema& schema) {
    for (const auto& row : rows) {
        cql::Function function;
        function.is_aggregate = aggregates;
        TRY(function.keyspace, row.text("keyspace_name"));
        TRY(const auto name, row.text(aggregates ? "aggregate_name" : "function_name"));
        const auto arguments = row.texts("argument_types").value_or(std::vector<std::string>{"?"});
        function.returns = row.text("return_type").value_or("?");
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

void mark_unreadable(cql::Table& table, std::string_view part, const Error& why) {
    if (!table.unreadable.empty()) return;
    table.unreadable = fmt::format(
        "Penumbra cannot read {} of {} ({}), so it cannot keep the table on two clusters. Drop that part or the table, "
        "or leave the table out of the migration",
        part, table.cql_name(), why.what);
}

Result<cql::SchemaPtr> build_schema(const cql::Rows& keyspaces, const cql::Rows& tables, const cql::Rows& columns,
                                    const cql::Rows& types, const cql::Rows& views, const FurtherSchemaRows& further,
                                    bool* lacks_type) {
    auto schema = std::make_shared<cql::Schema>();
    std::set<std::string> with_one_replica;
    TRY(const auto hidden, record_keyspaces(tables, types));
    for (const auto& row : keyspaces) {
        TRY(auto name, row.text("keyspace_name"));
        if (hidden.contains(name)) continue;
        if (count_replicas(row) == 1) with_one_replica.insert(name);
        read_keyspace_options(keyspaces, row, schema->edit_keyspace_options(name));
        schema->add_keyspace(std::move(name), read_replication(row));
    }
    TypeReader udts(types);
    udts.add_udts(*schema);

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
            const auto flags = row.texts("flags");
            if (flags) table.compact = compact_by(*flags);
            if (!flags) mark_unreadable(table, "the flags", flags.error());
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
    const auto read_column = [&udts](const cql::Row& row, cql::Table& table) { return add_column(row, table, udts); };
    TRY(add_to_tables(columns, "column", "column_name", built, read_column));
    TRY(add_further_rows(further, built));
    if (lacks_type != nullptr) *lacks_type = udts.lacks_type();
    for (auto& [key, table] : built) {
        // It was created or dropped between the two reads. An event then starts another load.
        if (table.columns.empty()) continue;
        leave_out_hidden_columns(table);
        table.has_one_replica = with_one_replica.contains(table.keyspace);
        if (further.keyspace_map) table.own_keyspace = further.keyspace_map->to_target()(table.keyspace).value_or("");
        if (const auto found = further.masked.find(key); found != further.masked.end()) {
            table.masked = found->second;
            table.masked_for = further.reader;
            table.rights_error = further.rights_error;
        }
        schema->add_table(std::move(table));
    }
    TRY(add_functions(further.functions, false, *schema));
    TRY(add_functions(further.aggregates, true, *schema));
    for (const auto& row : further.scylla_keyspaces) {
        TRY(const auto keyspace, row.text("keyspace_name"));
        if (!hidden.contains(keyspace))
            read_keyspace_options(further.scylla_keyspaces, row, schema->edit_keyspace_options(keyspace));
    }
    schema->set_features(further.features);
    return schema;
}

}  // namespace penumbra::cluster
