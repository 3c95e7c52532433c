#include "proxy/plan/mergeable.h"

#include <algorithm>

#include "cql/select/expression.h"

namespace penumbra::proxy {

namespace {

bool calls_user_aggregate(const cql::Term& term, const cql::Schema& schema) {
    const auto is_called = [&](const cql::Function& function) {
        const auto name = std::string_view(function.signature).substr(0, function.signature.find('('));
        return function.is_aggregate && (name == term.text || name == cql::quote_identifier(term.text));
    };
    if (term.is(cql::TermKind::function) && std::ranges::any_of(schema.functions(), is_called)) return true;
    return std::ranges::any_of(term.elements, [&](const auto& inner) { return calls_user_aggregate(inner, schema); });
}

}  // namespace

bool counts_rows(const cql::Statement& select) {
    return select.selectors.size() == 1 && select.group_by.empty() && select.selectors[0].expression.text == "count" &&
           cql::is_count_of_rows(select.selectors[0].expression);
}

std::string_view merge_obstacle(const cql::Statement& select, const cql::Table& table, const cql::Schema& schema,
                                std::string_view tenant_column) {
    if (!select.complete || select.mutation_fragments || select.selectors.empty()) return "unknown syntax";
    if (select.select_json) return "SELECT JSON";
    const auto* tenant = table.column(tenant_column);
    if (!tenant) return "a view without the tenant column";
    if (tenant->kind != cql::ColumnKind::partition_key) {
        if (select.distinct) return "DISTINCT";
        if (select.per_partition_limit) return "PER PARTITION LIMIT";
        if (!select.group_by.empty()) return "GROUP BY";
    }
    if (!std::ranges::all_of(select.group_by, [](const auto& term) { return term.is(cql::TermKind::column); }))
        return "GROUP BY a function";
    const bool aggregates = select.aggregates || std::ranges::any_of(select.selectors, [&](const auto& selector) {
                                return calls_user_aggregate(selector.expression, schema);
                            });
    if (aggregates && select.group_by.empty() && !counts_rows(select)) return "an aggregate other than count(*)";
    // The merge would count rows, and so hide that the server refuses this.
    if (counts_rows(select) && select.per_partition_limit) return "count(*) with PER PARTITION LIMIT";
    if (select.order_by.empty()) return {};
    if (select.order_by.front().direction == cql::Ordering::Direction::nearest) return "ANN OF";
    const auto is_fixed = [&](const cql::ColumnDef* column) { return select.value_of(column->name) != nullptr; };
    return std::ranges::all_of(table.partition_key(), is_fixed) ? "" : "ORDER BY over several partitions";
}

}  // namespace penumbra::proxy
