#include "proxy/plan/read_back_plan.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace penumbra::proxy {

namespace {

ReadBackPtr read_back_for_list(const cql::Statement& statement, const cql::Table& table, std::string_view where) {
    std::vector<std::string> of_cells;
    std::vector<std::string> with_lists;
    for (const auto& assignment : statement.assignments) {
        const auto* column = table.column(assignment.column);
        if (!column) return nullptr;
        const bool has_time = column->kind == cql::ColumnKind::regular || column->kind == cql::ColumnKind::static_;
        const auto name = cql::quote_identifier(column->name);
        if (is_unfrozen_list(column)) {
            with_lists.push_back(fmt::format("MAXWRITETIME({})", name));
        } else if (has_time && !column->type->is_multi_cell()) {
            with_lists.push_back(of_cells.emplace_back(fmt::format("WRITETIME({})", name)));
        }
    }
    const auto select = [&](const std::vector<std::string>& selectors) {
        return fmt::format("SELECT {} FROM {} {}", fmt::join(selectors, ", "), table.cql_name(), where);
    };
    auto plan = std::make_shared<ReadBack>();
    if (!of_cells.empty()) plan->select_times = select(of_cells);
    plan->select_times_with_lists = select(with_lists);
    return plan;
}

}  // namespace

ReadBackPtr read_back_of(const cql::Statement& statement, const cql::Table& table, const PlanPart& part,
                         const ValueFinder& finder) {
    const bool names_row = !part.key.empty() && part.clustering.size() == table.clustering().size();
    if (!statement.complete || !names_row || !table.masked.empty() || table.compact != cql::Compact::no) return nullptr;
    std::vector<std::string> key;
    for (const auto& columns : {table.partition_key(), table.clustering()}) {
        for (const auto* column : columns) key.push_back(cql::quote_identifier(column->name));
    }
    const auto where = fmt::format("WHERE {} = ?", fmt::join(key, " = ? AND "));
    const auto is_list = [&table](const cql::Assignment& one) { return is_unfrozen_list(table.column(one.column)); };
    if (std::ranges::any_of(statement.assignments, is_list)) return read_back_for_list(statement, table, where);
    auto plan = std::make_shared<ReadBack>();
    std::vector<std::string> names;
    std::vector<std::string> selectors;
    for (const auto& assignment : statement.assignments) {
        const auto* column = table.column(assignment.column);
        if (!column || column->kind == cql::ColumnKind::static_ || column->type->is_multi_cell()) return nullptr;
        if (column->kind != cql::ColumnKind::regular) continue;
        names.push_back(cql::quote_identifier(column->name));
        selectors.push_back(fmt::format("{0}, WRITETIME({0}), TTL({0})", names.back()));
        plan->columns.push_back(assignment.value.is_marker() ? finder.marker(assignment.value, column->name)
                                                             : ValueSource());
    }
    if (names.empty()) return nullptr;
    plan->select = fmt::format("SELECT {} FROM {} {}", fmt::join(selectors, ", "), table.cql_name(), where);
    plan->is_insert = statement.kind == cql::StatementKind::insert;
    const std::string markers(names.size() + key.size(), '?');
    plan->write = plan->is_insert ? fmt::format("INSERT INTO {} ({}, {}) VALUES ({}) USING TTL ?", table.cql_name(),
                                                fmt::join(names, ", "), fmt::join(key, ", "), fmt::join(markers, ", "))
                                  : fmt::format("UPDATE {} USING TTL ? SET {} = ? {}", table.cql_name(),
                                                fmt::join(names, " = ?, "), where);
    return plan;
}

}  // namespace penumbra::proxy
