#include "sim/store/query/select_plan.h"

#include <algorithm>
#include <utility>

#include "sim/store/errors.h"
#include "sim/store/query/json.h"

namespace penumbra::sim {

namespace {

using cql::ColumnKind;
using cql::Operator;

Status add_selectors(const cql::Statement& select, TermCompiler& compiler, SelectPlan& plan) {
    for (const auto& selector : select.selectors) {
        if (selector.expression.is(cql::TermKind::star)) {
            for (const auto& column : plan.table->columns) plan.selectors.push_back(compiler.column_selector(column));
            continue;
        }
        TRY(auto expression, compiler.selector(selector.expression));
        if (!selector.alias.empty()) expression.name = selector.alias;
        plan.selectors.push_back(std::move(expression));
    }
    for (const auto& selector : plan.selectors) {
        if (plan.json) {
            TRY(check_json_output(*selector.type));
        }
        plan.columns.push_back({selector.name, selector.type});
    }
    if (plan.json) plan.columns = {{"[json]", cql::scalar(cql::TypeKind::text)}};
    plan.aggregates = std::ranges::any_of(plan.selectors, &Expression::has_aggregate);
    return ok();
}

/// The index that can find the rows of a relation.
const cql::Index* index_for(const Table& table, const Relation& relation) {
    if (relation.columns.size() != 1) return nullptr;
    const auto& column = table.columns[relation.columns[0]];
    const auto name = cql::quote_identifier(column.name);
    auto target = column.type->is_collection() ? fmt::format("full({})", name) : name;
    if (relation.key) target = fmt::format("entries({})", name);
    if (relation.op == Operator::contains) target = fmt::format("values({})", name);
    if (relation.op == Operator::contains_key) target = fmt::format("keys({})", name);
    for (const auto& index : table.indexes) {
        const bool serves_slices = !index.class_name.empty() && !column.type->is_text();
        if (index.target == target && !relation.is_real_in() && (!relation.is_slice() || serves_slices)) return &index;
    }
    return nullptr;
}

/// Chooses the index, and refuses a read that Cassandra runs only with ALLOW FILTERING.
Status check_filtering(const cql::Statement& select, SelectPlan& plan) {
    const auto& table = *plan.table;
    const auto& where = plan.where;
    const bool by_key = where.names_partitions(table);
    std::vector<const Relation*> filters;
    const auto add = [&](const std::vector<Relation>& relations) {
        for (const auto& relation : relations) filters.push_back(&relation);
    };
    if (!by_key) add(where.partition);
    if (!by_key || !where.is_clustering_range(table)) add(where.clustering);
    add(where.others);
    std::size_t served = 0;
    for (const auto* filter : filters) {
        const auto* index = index_for(table, *filter);
        if (index == nullptr) continue;
        // Only storage-attached indexes are combined.
        if (plan.index.empty() || !index->class_name.empty()) ++served;
        if (plan.index.empty()) plan.index = index->name;
    }
    if (!plan.index.empty() && std::ranges::any_of(where.partition, &Relation::is_real_in))
        return unsupported("IN on the partition key together with an index");
    if (served == filters.size() || select.allow_filtering) return ok();
    return invalid("Cannot execute this query as it might involve data filtering. Use ALLOW FILTERING");
}

Status check_selected_columns(const SelectPlan& plan) {
    const auto& table = *plan.table;
    std::vector<std::size_t> selected;
    for (const auto& selector : plan.selectors) selector.add_columns(selected);
    const auto is_of_row = [&](std::size_t column) {
        return table.columns[column].kind == ColumnKind::clustering ||
               table.columns[column].kind == ColumnKind::regular;
    };
    const bool reads_rows = std::ranges::any_of(selected, is_of_row);
    const auto is_static = [&](std::size_t column) { return table.columns[column].kind == ColumnKind::static_; };
    if (!reads_rows && std::ranges::any_of(selected, is_static) && !plan.where.clustering.empty())
        return invalid("Cannot restrict clustering columns when selecting only static columns");
    if (!plan.distinct) return ok();
    const auto restricts_rows = [&](const Relation& relation) { return is_of_row(relation.columns[0]); };
    if (reads_rows || !plan.where.clustering.empty() || std::ranges::any_of(plan.where.others, restricts_rows))
        return invalid("SELECT DISTINCT must only use partition key columns and static columns");
    if (plan.per_partition_limit) return invalid("PER PARTITION LIMIT is not allowed with SELECT DISTINCT queries");
    for (std::size_t i = 0; i < table.partition_key_size && !plan.where.names_partitions(table); ++i) {
        if (std::ranges::count(selected, i) == 0)
            return invalid("SELECT DISTINCT queries must request all the partition key columns");
    }
    return ok();
}

/// ORDER BY and GROUP BY may skip a key column that has only one value.
bool is_fixed(const SelectPlan& plan, std::size_t column) {
    const auto& relations = column < plan.table->partition_key_size ? plan.where.partition : plan.where.clustering;
    return std::ranges::any_of(relations, [&](const auto& relation) {
        return relation.is_exact() && !relation.is_real_in() && std::ranges::count(relation.columns, column) > 0;
    });
}

Status add_groups(const cql::Statement& select, const TermCompiler& compiler, SelectPlan& plan) {
    auto& next = plan.group_size;
    for (const auto& term : select.group_by) {
        if (!term.is(cql::TermKind::column)) return unsupported("GROUP BY on a function");
        TRY(const auto* column, compiler.column(term.text));
        const auto index = plan.table->index_of(*column);
        while (next < index && is_fixed(plan, next)) ++next;
        if (column->position < 0 || index != next++)
            return invalid("GROUP BY must follow the order of the PRIMARY KEY");
    }
    if (next > 0 && next < plan.table->partition_key_size) return invalid("GROUP BY must cover the partition key");
    return ok();
}

Status add_order(const cql::Statement& select, const TermCompiler& compiler, SelectPlan& plan) {
    if (select.order_by.empty()) return ok();
    const auto& table = *plan.table;
    if (select.order_by[0].direction == cql::Ordering::Direction::nearest) return unsupported("ORDER BY ANN");
    if (!plan.index.empty()) return invalid("ORDER BY with 2ndary indexes is not supported");
    if (!plan.where.names_partitions(table))
        return invalid("ORDER BY is only supported when the partition key is restricted by an EQ or an IN");
    std::vector<std::size_t> columns;
    auto next = table.partition_key_size;
    for (const auto& ordering : select.order_by) {
        TRY(const auto* column, compiler.column(ordering.column));
        const auto index = table.index_of(*column);
        while (next < index && is_fixed(plan, next)) ++next;
        const bool reversed = (ordering.direction == cql::Ordering::Direction::descending) != column->descending;
        if (column->kind != ColumnKind::clustering || index != next++ ||
            (!columns.empty() && reversed != plan.reversed))
            return invalid("ORDER BY must follow the clustering order or its reverse");
        plan.reversed = reversed;
        columns.push_back(index);
    }
    if (std::ranges::any_of(plan.where.partition, &Relation::is_real_in)) plan.sort_by = std::move(columns);
    return ok();
}

}  // namespace

Result<SelectPlan> plan_select(const cql::Statement& select, TermCompiler& compiler) {
    if (select.bypass_cache || select.mutation_fragments || select.with.timeout)
        return refuse(cql::ErrorCode::syntax_error, "the statement uses the syntax of ScyllaDB");
    SelectPlan plan;
    plan.table = compiler.table();
    plan.distinct = select.distinct;
    plan.json = select.select_json;
    TRY(add_selectors(select, compiler, plan));
    TRY(plan.where, compile_where(select.where, compiler));
    TRY(plan.limit, compiler.clause(select.limit, cql::TypeKind::int_, "[limit]"));
    TRY(plan.per_partition_limit,
        compiler.clause(select.per_partition_limit, cql::TypeKind::int_, "[per_partition_limit]"));
    TRY(add_groups(select, compiler, plan));
    if (plan.aggregates && plan.group_size == 0 && plan.per_partition_limit)
        return unsupported("PER PARTITION LIMIT with aggregates");
    TRY(check_filtering(select, plan));
    TRY(check_selected_columns(plan));
    TRY(add_order(select, compiler, plan));
    if (plan.group_size > 0 && (plan.distinct || !plan.sort_by.empty()))
        return unsupported("GROUP BY with DISTINCT, or with an order across partitions");
    return plan;
}

}  // namespace penumbra::sim
