#include <algorithm>
#include <cctype>
#include <utility>

#include "sim/store/ddl/schema_edit.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::TokenKind;
using cql::TypeKind;

TablePtr table_of_index(const Keyspace& keyspace, std::string_view index) {
    for (const auto& [name, table] : keyspace.tables) {
        if (table->index_created_at.contains(index)) return table;
    }
    return nullptr;
}

std::string default_name(const SchemaEdit& edit, const Table& table, std::string_view column) {
    auto base = fmt::format("{}_{}_idx", table.name, column);
    std::erase_if(base, [](unsigned char c) { return std::isalnum(c) == 0 && c != '_'; });
    auto name = base;
    for (int suffix = 1; table_of_index(edit.keyspace, name); ++suffix) name = fmt::format("{}_{}", base, suffix);
    return name;
}

/// `part` is keys, values, entries, full, or empty.
Result<std::string> target_of(const Table& table, const cql::ColumnDef& column, std::string part) {
    const auto& type = *column.type;
    if (type.kind == TypeKind::vector) return unsupported("an index on a vector");
    if (part.empty() && type.is_multi_cell()) part = "values";
    const bool fits = !type.is_collection() ? part.empty()
                      : type.frozen         ? part == "full"
                                            : part == "values" || (type.kind == TypeKind::map && part != "full");
    const bool is_only_key = table.partition_key_size == 1 && column.kind == cql::ColumnKind::partition_key;
    if (!fits || is_only_key || type.kind == TypeKind::duration)
        return invalid("Cannot create this secondary index on the column {}", column.name);
    const auto name = cql::quote_identifier(column.name);
    return part.empty() ? name : fmt::format("{}({})", part, name);
}

Result<cql::Index> read_index(const SchemaEdit& edit, const Table& table) {
    auto tokens = edit.tokens_after(edit.statement.table);
    TRY(tokens.expect(TokenKind::open_paren));
    std::string part;
    TRY(auto name, tokens.name());
    if (tokens.accept(TokenKind::open_paren)) {
        part = name;
        TRY(name, tokens.name());
        TRY(tokens.expect(TokenKind::close_paren));
    }
    TRY(tokens.expect(TokenKind::close_paren));
    const auto* column = table.column(name);
    if (column == nullptr) return invalid("Column '{}' doesn't exist", name);

    cql::Index index;
    index.name = edit.name.empty() ? default_name(edit, table, name) : edit.name;
    TRY(check_name(index.name));
    TRY(index.target, target_of(table, *column, part));
    if (edit.context.has_latest_defaults) index.class_name = "sai";
    if (tokens.accept("using")) {
        TRY(index.class_name, tokens.constant(TokenKind::string));
        const bool is_storage_attached =
            index.class_name == "sai" || index.class_name.ends_with("StorageAttachedIndex");
        const bool is_secondary = index.class_name == "legacy_local_table";
        if ((!is_storage_attached && !is_secondary) || edit.context.release == Release::v4_1)
            return unsupported("the index class {}", index.class_name);
        if (is_secondary) index.class_name.clear();
    }
    if (!edit.change.properties.empty()) return unsupported("options of an index");
    return index;
}

}  // namespace

Result<SchemaEvents> create_index(const SchemaEdit& edit) {
    TRY(const auto before, edit.catalog.require_table(edit.keyspace_name, edit.statement.table.name));
    const auto exists = [&](std::string_view name) -> Result<SchemaEvents> {
        if (edit.change.if_not_exists) return SchemaEvents();
        return invalid("Index '{}' already exists", name);
    };
    if (table_of_index(edit.keyspace, edit.name)) return exists(edit.name);
    if (before->is_counter || before->is_view)
        return invalid("Secondary indexes on counter tables and materialized views aren't supported");
    TRY(auto index, read_index(edit, *before));
    for (const auto& other : before->indexes) {
        if (other.target == index.target && other.class_name == index.class_name) return exists(other.name);
    }
    auto table = *before;
    table.index_created_at[index.name] = edit.context.now;
    table.indexes.push_back(std::move(index));
    return edit.store(std::move(table), "UPDATED");
}

Result<SchemaEvents> drop_index(const SchemaEdit& edit) {
    const auto before = table_of_index(edit.keyspace, edit.name);
    if (!before) return edit.missing();
    auto table = *before;
    table.index_created_at.erase(edit.name);
    std::erase_if(table.indexes, [&](const auto& index) { return index.name == edit.name; });
    return edit.store(std::move(table), "UPDATED");
}

}  // namespace penumbra::sim
