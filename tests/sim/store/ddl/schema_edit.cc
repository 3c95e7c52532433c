#include "sim/store/ddl/schema_edit.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

Status check_type(const cql::DataType& type, Release release) {
    if (type.kind == cql::TypeKind::custom) return unsupported("custom types");
    if (type.kind == cql::TypeKind::vector && release == Release::v4_1)
        return refuse(cql::ErrorCode::syntax_error, "this release has no vectors");
    for (const auto& element : type.elements) {
        if (element->is_counter()) return invalid("Counters are not allowed inside {}", cql::to_cql(type));
        if (type.is_collection() && element->is_multi_cell())
            return invalid("Non-frozen types are not allowed inside collections: {}", cql::to_cql(type));
        TRY(check_type(*element, release));
    }
    return ok();
}

}  // namespace

Result<cql::TypePtr> SchemaEdit::read_type(Tokens& tokens) const {
    TRY(const auto text, tokens.type());
    const auto user_types = [&](std::string_view in, std::string_view type) { return catalog.type(in, type); };
    TRY(auto type, or_invalid(cql::parse_type(text, keyspace_name, user_types)));
    TRY(check_type(*type, context.release));
    if (type->is_multi_cell() && std::ranges::any_of(type->elements, &cql::DataType::is_multi_cell))
        return invalid("Non-frozen UDTs with nested non-frozen collections are not supported");
    return type;
}

Result<SchemaEvents> SchemaEdit::missing() const {
    if (change.if_exists) return SchemaEvents();
    return invalid("The {} '{}.{}' doesn't exist", cql::to_string(change.object), keyspace_name, name);
}

SchemaEvents SchemaEdit::store(Table table, std::string_view how) const {
    table.arrange();
    const auto table_name = table.name;
    keyspace.tables[table_name] = std::make_shared<const Table>(std::move(table));
    return {{how, "TABLE", keyspace_name, table_name}};
}

Status check_name(std::string_view name) {
    const auto is_plain = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
    if (std::ranges::all_of(name, is_plain)) return ok();
    return refuse(cql::ErrorCode::config_error, "The name \"{}\" must only contain letters, digits and _", name);
}

}  // namespace penumbra::sim
