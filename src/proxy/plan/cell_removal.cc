#include "proxy/plan/cell_removal.h"

#include <algorithm>

namespace penumbra::proxy {

namespace {

bool removes(const cql::Assignment& assignment, const cql::Table& table) {
    using enum cql::AssignmentKind;
    if (assignment.kind == add || assignment.kind == prepend) return false;
    const auto* column = table.column(assignment.column);
    const bool overwrites = assignment.kind == set && column != nullptr && column->type->is_multi_cell();
    return overwrites || assignment.kind == subtract || assignment.value.kind == cql::TermKind::null;
}

bool may_bind_null(const cql::Statement& statement) {
    return statement.marker_count > 0 && std::ranges::any_of(statement.assignments, [](const auto& one) {
               return one.kind != cql::AssignmentKind::add && one.kind != cql::AssignmentKind::prepend;
           });
}

/// Static cells keep no row alive.
bool writes_only_statics(const cql::Statement& statement, const cql::Table& table) {
    const auto is_static = [&table](const auto& one) {
        const auto* column = table.column(one.column);
        return column != nullptr && column->kind == cql::ColumnKind::static_;
    };
    return std::ranges::all_of(statement.assignments, is_static) && std::ranges::all_of(statement.deletions, is_static);
}

}  // namespace

std::optional<std::int32_t> CellRemoval::seconds_until(const cql::ValuesView& values) const {
    const auto is_null = [](const cql::BoundValue& bound) { return bound.value.is_null(); };
    if (removes_always || std::any_of(values.begin(), values.end(), is_null)) return 0;
    const auto seconds = ttl_in(ttl, values, default_ttl);
    return seconds > 0 ? std::optional(seconds) : std::nullopt;
}

std::shared_ptr<const CellRemoval> cell_removal_of(const cql::Statement& statement, const cql::Table& table,
                                                   const PlanPart& part, const ValueFinder& finder) {
    const bool is_update = statement.kind == cql::StatementKind::update;
    if (table.is_counter || (!is_update && statement.kind != cql::StatementKind::delete_)) return nullptr;
    if (statement.complete && writes_only_statics(statement, table)) return nullptr;
    CellRemoval removal;
    removal.default_ttl = table.default_ttl;
    removal.ttl = part.ttl;
    removal.removes_always =
        !is_update || !statement.complete || (statement.with.ttl && !removal.ttl) ||
        std::ranges::any_of(statement.assignments, [&table](const auto& one) { return removes(one, table); });
    if (!removal.is_possible() && !may_bind_null(statement)) return nullptr;

    auto columns = table.partition_key();
    removal.partition_columns = columns.size();
    for (const auto* column : table.clustering()) columns.push_back(column);
    const auto is_tenant = [&part](const auto* column) { return column->name == part.routes->tenant_column()->name; };
    if (!part.routes->depends_on_tenant() || std::ranges::any_of(columns, is_tenant))
        removal.key = finder.lists(statement, columns);
    return std::make_shared<const CellRemoval>(std::move(removal));
}

}  // namespace penumbra::proxy
