#include <algorithm>
#include <utility>

#include "sim/store/ddl/schema_edit.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::TokenKind;
using cql::TypePtr;

bool uses(const cql::DataType& type, std::string_view user_type) {
    return type.name == user_type ||
           std::ranges::any_of(type.elements, [&](const auto& element) { return uses(*element, user_type); });
}

bool is_in_key(const cql::ColumnDef& column, std::string_view user_type) {
    const auto& type = *column.type;
    const bool has_keys = type.kind == cql::TypeKind::set || type.kind == cql::TypeKind::map;
    return column.position >= 0 ? uses(type, user_type) : has_keys && uses(*type.elements[0], user_type);
}

/// `type` with the new definition of a user type, wherever that occurs in it.
TypePtr with_definition(const TypePtr& type, const TypePtr& definition) {
    if (type->name == definition->name) return type->frozen ? cql::freeze(definition) : definition;
    if (!uses(*type, definition->name)) return type;
    auto copy = std::make_shared<cql::DataType>(*type);
    for (auto& element : copy->elements) element = with_definition(element, definition);
    return copy;
}

Status add_field(const SchemaEdit& edit, Tokens& tokens, cql::DataType& type) {
    TRY(const bool if_not_exists, tokens.if_not_exists());
    TRY(const auto name, tokens.name());
    TRY(const auto field, edit.read_type(tokens));
    if (std::ranges::count(type.field_names, name) > 0)
        return if_not_exists ? ok() : invalid("The type {} already has a field {}", type.name, name);
    if (field->is_counter() || (field->kind == cql::TypeKind::udt && !field->frozen) || uses(*field, type.name))
        return invalid("A user type cannot contain a field of type {}", cql::to_cql(*field));
    type.field_names.push_back(name);
    type.elements.push_back(field);
    return ok();
}

Status rename_fields(Tokens& tokens, cql::DataType& type) {
    TRY(const bool if_exists, tokens.if_exists());
    auto& names = type.field_names;
    do {
        TRY(const auto from, tokens.name());
        TRY(tokens.expect("to"));
        TRY(auto to, tokens.name());
        const auto field = std::ranges::find(names, from);
        if (field == names.end() && !if_exists) return invalid("Unknown field {} in user type {}", from, type.name);
        if (field != names.end()) *field = std::move(to);
    } while (tokens.accept("and"));
    for (const auto& name : names) {
        if (std::ranges::count(names, name) > 1) return invalid("Duplicate field name {} in type {}", name, type.name);
    }
    return ok();
}

Status alter_fields(const SchemaEdit& edit, cql::DataType& type) {
    auto tokens = edit.tokens_after(edit.change.name);
    if (tokens.at("alter")) return invalid("Altering field types is no longer supported");
    if (tokens.accept("rename")) {
        TRY(rename_fields(tokens, type));
    } else {
        TRY(tokens.expect("add"));
        TRY(add_field(edit, tokens, type));
    }
    return tokens.expect_end();
}

}  // namespace

Result<SchemaEvents> create_type(const SchemaEdit& edit) {
    if (edit.keyspace.types.contains(edit.name)) {
        if (edit.change.if_not_exists) return SchemaEvents();
        return invalid("A user type with name '{}' already exists", edit.name);
    }
    auto type = *cql::udt_of(edit.keyspace_name, edit.name, {});
    auto tokens = edit.tokens_after(edit.change.name);
    TRY(tokens.expect(TokenKind::open_paren));
    do {
        TRY(add_field(edit, tokens, type));
    } while (tokens.accept(TokenKind::comma) && !tokens.at(TokenKind::close_paren));
    TRY(tokens.expect(TokenKind::close_paren));
    TRY(tokens.expect_end());
    edit.keyspace.types[edit.name] = std::make_shared<const cql::DataType>(std::move(type));
    return SchemaEvents{{"CREATED", "TYPE", edit.keyspace_name, edit.name}};
}

Result<SchemaEvents> alter_type(const SchemaEdit& edit) {
    if (!edit.keyspace.types.contains(edit.name)) return edit.missing();
    const auto before = edit.keyspace.types[edit.name];
    const auto changed = std::make_shared<cql::DataType>(*before);
    TRY(alter_fields(edit, *changed));
    SchemaEvents events;
    if (changed->field_names == before->field_names) return events;
    const bool has_grown = changed->elements.size() > before->elements.size();

    for (auto& [name, type] : edit.keyspace.types) type = with_definition(type, changed);
    for (const auto& [name, stored] : edit.keyspace.tables) {
        auto table = *stored;
        for (auto& column : table.columns) {
            if (has_grown && column.kind == cql::ColumnKind::partition_key && uses(*column.type, edit.name))
                return invalid("Cannot add a field to {}, which the partition key of {} uses", edit.name, name);
            // Cassandra finds a value with the new field null equal to one without it. The store compares keys as
            // bytes.
            if (has_grown && is_in_key(column, edit.name))
                return unsupported("a new field of a type that is part of a key");
            column.type = with_definition(column.type, changed);
        }
        const auto is_changed = [&](const auto& column) { return uses(*column.type, edit.name); };
        if (std::ranges::any_of(table.columns, is_changed))
            events.push_back(edit.store(std::move(table), "UPDATED").front());
    }
    events.push_back({"UPDATED", "TYPE", edit.keyspace_name, edit.name});
    return events;
}

Result<SchemaEvents> drop_type(const SchemaEdit& edit) {
    if (edit.keyspace.types.erase(edit.name) == 0) return edit.missing();
    for (const auto& [name, type] : edit.keyspace.types) {
        if (uses(*type, edit.name)) return invalid("Cannot drop the type {}, which the type {} uses", edit.name, name);
    }
    for (const auto& [name, table] : edit.keyspace.tables) {
        if (std::ranges::any_of(table->columns, [&](const auto& column) { return uses(*column.type, edit.name); }))
            return invalid("Cannot drop the type {}, which the table {} uses", edit.name, name);
    }
    return SchemaEvents{{"DROPPED", "TYPE", edit.keyspace_name, edit.name}};
}

}  // namespace penumbra::sim
