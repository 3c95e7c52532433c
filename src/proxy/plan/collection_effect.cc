#include "proxy/plan/collection_effect.h"

#include <algorithm>

#include <fmt/format.h>

#include "proxy/plan/key_only_insert.h"

namespace penumbra::proxy {

CollectionEffectPtr collection_effect(const cql::Statement& statement, const cql::Table& table, const PlanPart& part,
                                      const ValueFinder& finder) {
    if (!statement.complete || part.key.empty() || part.clustering.size() != table.clustering().size()) return nullptr;
    auto effect = std::make_shared<CollectionEffect>();
    const auto bind = [&](const cql::Term& term, const cql::DataType& type, std::string_view name) {
        auto source = finder.term(term, type, name);
        if (source) effect->values.push_back(std::move(*source));
        return source.has_value();
    };
    if (statement.with.ttl && !bind(statement.with.ttl, *cql::scalar(cql::TypeKind::int_), "[ttl]")) return nullptr;
    std::vector<std::string> assignments;
    for (const auto& assignment : statement.assignments) {
        const auto* column = table.column(assignment.column);
        if (!column || column->kind != cql::ColumnKind::regular || !column->type->is_multi_cell()) continue;
        const auto& type = *column->type;
        if (type.kind != cql::TypeKind::set && type.kind != cql::TypeKind::map) continue;
        const auto name = cql::quote_identifier(column->name);
        if (assignment.kind == cql::AssignmentKind::set || assignment.kind == cql::AssignmentKind::add) {
            if (bind(assignment.value, type, column->name)) assignments.push_back(fmt::format("{0} = {0} + ?", name));
        } else if (assignment.kind == cql::AssignmentKind::put_element && type.kind == cql::TypeKind::map) {
            if (!bind(assignment.key, *type.elements[0], {}) || !bind(assignment.value, *type.elements[1], {}))
                return nullptr;
            assignments.push_back(name + "[?] = ?");
        }
    }
    if (assignments.empty()) return nullptr;
    std::vector<std::string> relations;
    for (const auto& columns : {table.partition_key(), table.clustering()}) {
        for (const auto* column : columns) relations.push_back(cql::quote_identifier(column->name) + " = ?");
    }
    std::ranges::copy(part.key, std::back_inserter(effect->values));
    std::ranges::copy(part.clustering, std::back_inserter(effect->values));
    effect->text =
        fmt::format("UPDATE {}{} SET {} WHERE {}", table.cql_name(), statement.with.ttl ? " USING TTL ?" : "",
                    fmt::join(assignments, ", "), fmt::join(relations, " AND "));
    return effect;
}

bool append_collection_effect(sync::Acceptance accepted, const PlanPart& part, const cql::ValuesView& values,
                              std::int64_t timestamp, Bytes& out) {
    boost::container::small_vector<cql::CellView, 8> cells;
    for (const auto& source : part.collection_effect->values) {
        const auto value = source.in(values);
        if (!value) return false;
        cells.emplace_back(*value);
    }
    return append_row_statement(accepted, part, values, part.collection_effect->text, cells, timestamp, out);
}

bool writes_collection_with_ttl(const cql::Statement& statement, const cql::Table& table) {
    if (!statement.with.ttl || statement.with.ttl.text == "0") return false;
    return std::ranges::any_of(table.columns, [&](const cql::ColumnDef& column) {
        return column.type->is_multi_cell() && (statement.json || statement.assigns(column.name));
    });
}

}  // namespace penumbra::proxy
