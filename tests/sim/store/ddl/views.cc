#include <algorithm>
#include <utility>

#include <fmt/ranges.h>

#include "sim/store/ddl/schema_edit.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::TokenKind;

/// Empty for `*`.
Result<std::vector<std::string>> read_selected(const SchemaEdit& edit) {
    auto tokens = edit.tokens_after(edit.change.name);
    TRY(tokens.expect("as"));
    TRY(tokens.expect("select"));
    if (tokens.accept(TokenKind::star)) return std::vector<std::string>();
    return tokens.names();
}

/// Returns the columns of `WHERE a IS NOT NULL AND ...`.
Result<std::vector<std::string>> read_not_null(Tokens& tokens) {
    std::vector<std::string> names;
    if (!tokens.accept("where")) return names;
    do {
        TRY(names.emplace_back(), tokens.name());
        if (!tokens.accept("is")) return unsupported("a view that filters by value");
        TRY(tokens.expect("not"));
        TRY(tokens.expect("null"));
    } while (tokens.accept("and"));
    return names;
}

Status check_key(const Table& view, const Table& base, const std::vector<std::string>& not_null) {
    std::size_t added = 0;
    for (const auto& column : view.columns) {
        const auto& original = *base.column(column.name);
        const bool is_key = column.position >= 0;
        if (original.kind == cql::ColumnKind::static_)
            return invalid("Cannot include static column '{}' in a view", column.name);
        if (!is_key && original.position >= 0) return invalid("A view's key must include the column '{}'", column.name);
        if (is_key != (std::ranges::count(not_null, column.name) > 0))
            return invalid("The key columns of a view, and only these, need IS NOT NULL: see '{}'", column.name);
        if (is_key && original.position < 0) ++added;
    }
    if (added > 1) return invalid("Cannot include more than one non-primary key column in a view's primary key");
    return ok();
}

}  // namespace

Result<SchemaEvents> create_view(const SchemaEdit& edit) {
    const auto& from = edit.statement.table;
    if (from.qualified() && from.keyspace != edit.keyspace_name)
        return invalid("Cannot create a materialized view on a table in a different keyspace");
    TRY(const auto base, edit.catalog.require_table(edit.keyspace_name, from.name));
    if (const auto existing = edit.find_table(edit.name)) {
        if (!existing->is_view) return invalid("A table with the name '{}' already exists", edit.name);
        if (edit.change.if_not_exists) return SchemaEvents();
        return refuse(cql::ErrorCode::already_exists, "View {} already exists", existing->cql_name());
    }
    if (base->is_counter || base->is_view || base->gc_grace_seconds == 0)
        return invalid("Cannot create a materialized view of {}", base->cql_name());

    TRY(const auto selected, read_selected(edit));
    auto tokens = edit.tokens_after(from);
    TRY(const auto not_null, read_not_null(tokens));
    for (const auto& name : selected) {
        if (base->column(name) == nullptr) return invalid("Undefined column name {}", name);
    }
    Table view;
    view.is_view = true;
    view.base = base->name;
    view.all_columns = selected.empty();
    for (const auto& column : base->columns) {
        if (view.all_columns || std::ranges::count(selected, column.name) > 0)
            view.columns.push_back({column.name, column.type});
    }
    TRY(tokens.expect("primary"));
    TRY(read_primary_key(tokens, view));
    for (std::size_t i = 0; i < base->key_size(); ++i) {
        if (view.column(base->columns[i].name) == nullptr) return invalid("A view must include its base table's key");
    }
    TRY(check_key(view, *base, not_null));
    // Without CLUSTERING ORDER, a column keeps the order that it has in the base table.
    for (auto& column : view.columns)
        column.descending = column.kind == cql::ColumnKind::clustering && base->column(column.name)->descending;

    std::vector<std::string> relations;
    relations.reserve(not_null.size());
    for (const auto& name : not_null) relations.push_back(cql::quote_identifier(name) + " IS NOT NULL");
    view.where_clause = fmt::to_string(fmt::join(relations, " AND "));
    TRY(complete_table(edit, view));
    return edit.store(std::move(view), "CREATED");
}

}  // namespace penumbra::sim
