#include <algorithm>
#include <utility>

#include "cql/types/elements.h"
#include "cql/types/value.h"
#include "sim/store/ddl/properties.h"
#include "sim/store/ddl/schema_edit.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::ColumnDef;
using cql::ColumnKind;
using cql::TokenKind;

Status make_key(Table& table, const std::vector<std::string>& names, ColumnKind kind) {
    int position = 0;
    for (const auto& name : names) {
        const auto column = std::ranges::find(table.columns, name, &ColumnDef::name);
        if (column == table.columns.end()) return invalid("Unknown column '{}' referenced in PRIMARY KEY", name);
        const auto& type = *column->type;
        if (column->kind != ColumnKind::regular || type.is_multi_cell() || type.is_counter() ||
            type.kind == cql::TypeKind::duration)
            return invalid("The column '{}' cannot be part of the PRIMARY KEY", name);
        column->kind = kind;
        column->position = position++;
    }
    return ok();
}

Status set_clustering_order(Tokens tokens, Table& table) {
    TRY(tokens.expect("clustering"));
    TRY(tokens.expect("order"));
    TRY(tokens.expect("by"));
    TRY(tokens.expect(TokenKind::open_paren));
    auto next = table.partition_key_size;
    do {
        TRY(const auto name, tokens.name());
        if (next == table.key_size() || table.columns[next].name != name)
            return invalid("CLUSTERING ORDER must list the clustering columns in their order");
        table.columns[next].descending = tokens.accept("desc");
        if (!table.columns[next++].descending) {
            TRY(tokens.expect("asc"));
        }
    } while (tokens.accept(TokenKind::comma));
    return tokens.expect(TokenKind::close_paren);
}

Result<ColumnDef> read_column(const SchemaEdit& edit, Tokens& tokens) {
    ColumnDef column;
    TRY(column.name, tokens.name());
    TRY(column.type, edit.read_type(tokens));
    if (tokens.accept("static")) column.kind = ColumnKind::static_;
    return column;
}

Status check_column(const Table& table, const ColumnDef& column) {
    if (column.kind == ColumnKind::static_ && table.clustering_size == 0)
        return invalid("Static columns are only useful if the table has at least one clustering column");
    if (column.position < 0 && column.type->is_counter() != table.is_counter)
        return invalid("Cannot mix counter and non counter columns in the same table");
    return ok();
}

Status read_definitions(const SchemaEdit& edit, Table& table) {
    auto tokens = edit.tokens_after(edit.change.name);
    TRY(tokens.expect(TokenKind::open_paren));
    do {
        if (tokens.at(TokenKind::close_paren)) break;
        if (tokens.accept("primary")) {
            TRY(read_primary_key(tokens, table));
            continue;
        }
        TRY(auto column, read_column(edit, tokens));
        if (table.column(column.name) != nullptr) return invalid("Duplicate column '{}' declaration", column.name);
        table.columns.push_back(column);
        if (tokens.accept("primary")) {
            TRY(tokens.expect("key"));
            if (!table.partition_key().empty()) return invalid("Multiple PRIMARY KEY specified");
            TRY(make_key(table, {column.name}, ColumnKind::partition_key));
        }
    } while (tokens.accept(TokenKind::comma));
    return tokens.expect(TokenKind::close_paren);
}

std::vector<TablePtr> views_of(const SchemaEdit& edit) {
    std::vector<TablePtr> views;
    for (const auto& [name, table] : edit.keyspace.tables) {
        if (table->base == edit.name) views.push_back(table);
    }
    return views;
}

bool is_indexed(const Table& table, std::string_view column) {
    const auto name = cql::quote_identifier(column);
    return std::ranges::any_of(table.indexes, [&](const auto& index) {
        return index.target == name || index.target.ends_with("(" + name + ")");
    });
}

/// Cells of a dropped column may still be on disk, so its name can return only with the same layout.
Status check_return(const Table& table, const ColumnDef& column) {
    const auto dropped = table.dropped_columns.find(column.name);
    if (dropped == table.dropped_columns.end()) return ok();
    const auto& before = *dropped->second.type;
    const bool is_alike = dropped->second.kind == column.kind && !table.is_counter &&
                          before.is_multi_cell() == column.type->is_multi_cell() &&
                          cql::fixed_size(before) == cql::fixed_size(*column.type);
    if (!is_alike) return invalid("Cannot re-add previously dropped column '{}' in this form", column.name);
    return cql::same_type(before, *column.type) ? ok() : unsupported("a dropped column that returns with another type");
}

Status add_columns(const SchemaEdit& edit, Tokens& tokens, Table& table, SchemaEvents& events) {
    TRY(const bool if_not_exists, tokens.if_not_exists());
    const bool is_list = tokens.accept(TokenKind::open_paren);
    do {
        TRY(const auto column, read_column(edit, tokens));
        if (table.column(column.name) != nullptr) {
            if (if_not_exists) continue;
            return invalid("Column with name '{}' already exists", column.name);
        }
        if (column.type->is_counter() != table.is_counter)
            return refuse(cql::ErrorCode::config_error, "Cannot mix counter and non counter columns in the same table");
        TRY(check_column(table, column));
        TRY(check_return(table, column));
        table.columns.push_back(column);
        for (const auto& view : views_of(edit)) {
            if (!view->all_columns || column.kind == ColumnKind::static_) continue;
            auto wider = *view;
            wider.columns.push_back(column);
            events.push_back(edit.store(std::move(wider), "UPDATED").front());
        }
    } while (is_list && tokens.accept(TokenKind::comma));
    return is_list ? tokens.expect(TokenKind::close_paren) : ok();
}

Status drop_columns(const SchemaEdit& edit, Tokens& tokens, Table& table) {
    if (tokens.at("compact")) return unsupported("COMPACT STORAGE");
    TRY(const bool if_exists, tokens.if_exists());
    const bool is_list = tokens.accept(TokenKind::open_paren);
    TRY(const auto names, tokens.names());
    if (is_list) {
        TRY(tokens.expect(TokenKind::close_paren));
    }
    auto timestamp = edit.context.now;
    if (tokens.accept("using")) {
        TRY(tokens.expect("timestamp"));
        TRY(const auto digits, tokens.constant(TokenKind::integer));
        TRY(const auto bytes, or_invalid(cql::from_text(*cql::scalar(cql::TypeKind::bigint), digits)));
        timestamp = load_be<std::int64_t>(bytes.data());
    }
    for (const auto& name : names) {
        const auto column = std::ranges::find(table.columns, name, &ColumnDef::name);
        if (column == table.columns.end()) {
            if (if_exists) continue;
            return invalid("Column {} was not found in table '{}'", name, table.cql_name());
        }
        if (column->position >= 0) return invalid("Cannot drop PRIMARY KEY column {}", name);
        if (column->type->kind == cql::TypeKind::udt && column->type->is_multi_cell())
            return invalid("Cannot drop non-frozen column {} of a user type", name);
        if (is_indexed(table, name) || !views_of(edit).empty())
            return invalid("Cannot drop column {} because an index or a view depends on it", name);
        table.dropped[name] = timestamp;
        table.dropped_columns[name] = *column;
        table.masks.erase(name);
        table.columns.erase(column);
    }
    return ok();
}

Status rename_columns(const SchemaEdit& edit, Tokens& tokens, Table& table) {
    if (!views_of(edit).empty()) return unsupported("RENAME in a table with views");
    TRY(const bool if_exists, tokens.if_exists());
    do {
        TRY(const auto from, tokens.name());
        TRY(tokens.expect("to"));
        TRY(const auto to, tokens.name());
        const auto column = std::ranges::find(table.columns, from, &ColumnDef::name);
        if (column == table.columns.end() && if_exists) continue;
        if (column == table.columns.end() || column->position < 0 || is_indexed(table, from))
            return invalid("Only a PRIMARY KEY column without an index can be renamed, and {} is none", from);
        if (table.column(to) != nullptr) return invalid("Cannot rename column {} to {}, which exists", from, to);
        column->name = to;
    } while (tokens.accept("and"));
    return ok();
}

/// `ALTER c MASKED WITH DEFAULT` and `ALTER c DROP MASKED`
Status alter_mask(const SchemaEdit& edit, Tokens& tokens, Table& table) {
    TRY(const auto name, tokens.name());
    if (tokens.accept("type")) return invalid("Altering column types is no longer supported");
    if (edit.context.release == Release::v4_1) return refuse(cql::ErrorCode::syntax_error, "this release has no masks");
    const bool is_drop = tokens.accept("drop");
    TRY(tokens.expect("masked"));
    const auto* column = table.column(name);
    if (column == nullptr) return invalid("Column with name '{}' doesn't exist on table '{}'", name, table.name);
    if (is_drop) {
        table.masks.erase(name);
        return ok();
    }
    TRY(tokens.expect("with"));
    if (!tokens.accept("default") || column->position >= 0 || !views_of(edit).empty()) return unsupported("this mask");
    table.masks[name] = "mask_default";
    return ok();
}

Status alter_columns(const SchemaEdit& edit, Table& table, SchemaEvents& events) {
    auto tokens = edit.tokens_after(edit.change.name);
    if (tokens.accept("add")) {
        TRY(add_columns(edit, tokens, table, events));
    } else if (tokens.accept("drop")) {
        TRY(drop_columns(edit, tokens, table));
    } else if (tokens.accept("rename")) {
        TRY(rename_columns(edit, tokens, table));
    } else if (tokens.accept("alter")) {
        TRY(alter_mask(edit, tokens, table));
    }
    return tokens.expect_end();
}

/// ALTER TABLE and DROP TABLE refuse a view, and the statements for views ignore a table.
Result<TablePtr> changed_table(const SchemaEdit& edit) {
    auto table = edit.find_table(edit.name);
    const bool names_view = edit.change.object == cql::SchemaStatement::Object::materialized_view;
    if (table && table->is_view && !names_view) return invalid("{} is a materialized view", table->cql_name());
    return table && table->is_view == names_view ? table : nullptr;
}

}  // namespace

Status read_primary_key(Tokens& tokens, Table& table) {
    TRY(tokens.expect("key"));
    TRY(tokens.expect(TokenKind::open_paren));
    if (!table.partition_key().empty()) return invalid("Multiple PRIMARY KEY specified");
    std::vector<std::string> partition;
    if (tokens.accept(TokenKind::open_paren)) {
        TRY(partition, tokens.names());
        TRY(tokens.expect(TokenKind::close_paren));
    } else {
        TRY(partition.emplace_back(), tokens.name());
    }
    TRY(make_key(table, partition, ColumnKind::partition_key));
    if (tokens.accept(TokenKind::comma)) {
        TRY(const auto clustering, tokens.names());
        TRY(make_key(table, clustering, ColumnKind::clustering));
    }
    return tokens.expect(TokenKind::close_paren);
}

Status complete_table(const SchemaEdit& edit, Table& table) {
    TRY(check_name(edit.name));
    table.keyspace = edit.keyspace_name;
    table.name = edit.name;
    table.created_at = edit.context.now;
    table.id = edit.context.ids.time_uuid(edit.context.now);
    table.options = default_table_options();
    if (edit.context.has_latest_defaults)
        table.options["compaction"] =
            "{'class': 'org.apache.cassandra.db.compaction.UnifiedCompactionStrategy', "
            "'max_threshold': '32', 'min_threshold': '4'}";
    table.arrange();
    for (const auto& property : edit.change.properties) {
        if (property.name == "clustering order by") {
            TRY(set_clustering_order({edit.statement.text, property.range.begin}, table));
        }
        if (property.name != "id") continue;
        TRY(table.id, or_invalid(cql::Uuid::parse(property.value.text)));
        if (edit.catalog.table(table.id)) return unsupported("two tables with one id");
    }
    return set_table_options(edit.statement, edit.context.release, table);
}

Result<SchemaEvents> create_table(const SchemaEdit& edit) {
    if (edit.change.like) return refuse(cql::ErrorCode::syntax_error, "this release has no CREATE TABLE LIKE");
    if (edit.find_table(edit.name)) {
        if (edit.change.if_not_exists) return SchemaEvents();
        return refuse(cql::ErrorCode::already_exists, "Table {}.{} already exists", edit.keyspace_name, edit.name);
    }
    Table table;
    TRY(read_definitions(edit, table));
    if (table.partition_key().empty()) return invalid("No PRIMARY KEY specified for table '{}'", edit.name);
    table.is_counter = std::ranges::any_of(table.columns, [](const auto& column) { return column.type->is_counter(); });
    TRY(complete_table(edit, table));
    for (const auto& column : table.columns) {
        TRY(check_column(table, column));
    }
    return edit.store(std::move(table), "CREATED");
}

Result<SchemaEvents> alter_table(const SchemaEdit& edit) {
    TRY(const auto before, changed_table(edit));
    if (!before) return edit.missing();
    auto table = *before;
    SchemaEvents events;
    if (edit.change.properties.empty()) {
        TRY(alter_columns(edit, table, events));
    } else {
        TRY(set_table_options(edit.statement, edit.context.release, table));
    }
    if (table.gc_grace_seconds == 0 && (table.is_view || !views_of(edit).empty()))
        return invalid("Cannot alter gc_grace_seconds of a view or its base table to 0");
    if (table.columns == before->columns && table.options == before->options && table.masks == before->masks)
        return events;
    events.push_back(edit.store(std::move(table), "UPDATED").front());
    return events;
}

Result<SchemaEvents> drop_table(const SchemaEdit& edit) {
    TRY(const auto table, changed_table(edit));
    if (!table) return edit.missing();
    if (!views_of(edit).empty()) return invalid("Cannot drop a table when materialized views still depend on it");
    edit.keyspace.tables.erase(edit.name);
    return SchemaEvents{{"DROPPED", "TABLE", edit.keyspace_name, edit.name}};
}

}  // namespace penumbra::sim
