#include "sim/store/query/write_plan.h"

#include <algorithm>
#include <utility>

#include "sim/store/errors.h"
#include "sim/store/query/json.h"

namespace penumbra::sim {

namespace {

using cql::AssignmentKind;
using cql::ColumnDef;
using cql::ColumnKind;
using cql::Operator;
using cql::StatementKind;
using cql::TypeKind;
using Kind = Operation::Kind;

/// An element of a column: its key for element_at(), its type, and the name of a marker for its value.
struct Element {
    Expression key;
    cql::TypePtr type;
    std::string receiver;
};

/// `column[key]`, or `column.field` if there is no key.
Result<Element> compile_element(const ColumnDef& column, const cql::Term& key, std::string_view field,
                                TermCompiler& compiler) {
    const auto& type = *column.type;
    Element element;
    if (!key) {
        TRY(element.key, TermCompiler::field_key(type, field));
        element.type = type.elements[element.key.index];
        element.receiver = fmt::format("{}.{}", column.name, field);
        return element;
    }
    if (!type.is_collection()) return invalid("Invalid element access for non-collection column {}", column.name);
    const bool is_list = type.kind == TypeKind::list;
    const auto* part = is_list ? "idx" : type.kind == TypeKind::map ? "key" : "value";
    TRY(element.key, compiler.value(key, is_list ? cql::scalar(TypeKind::int_) : type.elements[0],
                                    fmt::format("{}({})", part, column.name)));
    element.type = type.elements.back();
    element.receiver = fmt::format("value({})", column.name);
    return element;
}

Result<const ColumnDef*> value_column(std::string_view name, const TermCompiler& compiler) {
    TRY(const auto* column, compiler.column(name));
    if (column->position >= 0) return invalid("PRIMARY KEY part {} can only appear in WHERE", name);
    return column;
}

Result<Operation> compile_assignment(const cql::Assignment& assignment, bool is_conditional, TermCompiler& compiler) {
    TRY(const auto* column, value_column(assignment.column, compiler));
    const auto& type = *column->type;
    Operation operation{.column = compiler.table()->index_of(*column)};
    auto operand = column->type;
    bool fits = type.is_multi_cell() && type.is_collection();
    switch (assignment.kind) {
        case AssignmentKind::set:
            fits = !type.is_counter();
            break;
        case AssignmentKind::add:
        case AssignmentKind::subtract:
            if (is_conditional && !type.has_elements()) return unsupported("arithmetic in a conditional write");
            operation.kind = assignment.kind == AssignmentKind::add ? Kind::add : Kind::subtract;
            fits = fits || type.is_counter();
            if (operation.kind == Kind::subtract && type.kind == TypeKind::map) operand = cql::set_of(type.elements[0]);
            break;
        case AssignmentKind::prepend:
            operation.kind = Kind::prepend;
            fits = fits && type.kind == TypeKind::list;
            break;
        case AssignmentKind::put_element:
        case AssignmentKind::put_field: {
            if (!type.is_multi_cell() || type.kind == TypeKind::set)
                return invalid("Invalid operation on an element of the column {}", column->name);
            TRY(auto element, compile_element(*column, assignment.key, assignment.field, compiler));
            TRY(operation.value, compiler.value(assignment.value, element.type, element.receiver));
            operation.kind = Kind::put_element;
            operation.key = std::move(element.key);
            return operation;
        }
        case AssignmentKind::expression:
            return refuse(cql::ErrorCode::syntax_error, "Only expressions of the form X = X + <value> are supported");
    }
    if (!fits) return invalid("Invalid operation for the column {} of type {}", column->name, cql::to_cql(type));
    TRY(operation.value, compiler.value(assignment.value, operand, column->name));
    return operation;
}

Result<Operation> compile_deletion(const cql::Deletion& deletion, TermCompiler& compiler) {
    TRY(const auto* column, value_column(deletion.column, compiler));
    Operation operation{Kind::remove, compiler.table()->index_of(*column)};
    if (deletion.kind == cql::Deletion::Kind::column) return operation;
    if (!column->type->is_multi_cell()) return invalid("Invalid deletion of an element of the column {}", column->name);
    TRY(auto element, compile_element(*column, deletion.key, deletion.field, compiler));
    operation.kind = Kind::put_element;
    operation.key = std::move(element.key);
    return operation;
}

Result<ColumnCondition> compile_condition(const cql::Restriction& restriction, TermCompiler& compiler) {
    TRY(const auto* column, value_column(restriction.column, compiler));
    if (column->type->is_counter()) return invalid("Conditions on counters are not supported");
    ColumnCondition condition{compiler.table()->index_of(*column), restriction.op, column->type};
    auto receiver = column->name;
    if (restriction.subject != cql::Restriction::Subject::column) {
        if (column->type->kind == TypeKind::set) return invalid("Invalid element access syntax for set column");
        TRY(auto element, compile_element(*column, restriction.key, restriction.field, compiler));
        condition.key = std::move(element.key);
        condition.type = element.type;
        receiver = element.receiver;
    }
    const Relation relation{.op = restriction.op};
    if (restriction.op == Operator::in) {
        TRY(condition.value, compile_in_list(restriction.value, condition.type, receiver, compiler));
    } else if (relation.is_slice() && condition.type->kind == TypeKind::duration) {
        return invalid("Slice conditions are not supported on durations");
    } else if (relation.is_slice() || restriction.op == Operator::eq || restriction.op == Operator::ne) {
        TRY(condition.value, compiler.value(restriction.value, condition.type, receiver));
    } else {
        return unsupported("the operator {} in a condition", cql::to_string(restriction.op));
    }
    return condition;
}

Status add_json(const cql::Statement& insert, TermCompiler& compiler, WritePlan& plan) {
    TRY(plan.json, compiler.clause(insert.json, TypeKind::text, "[json]"));
    plan.json_default = insert.json_default;
    const auto& table = *plan.table;
    if (plan.json->value) {
        TRY(row_from_json(table, text_of(*plan.json->value)));  // Cassandra checks a literal when it prepares
    }
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
        const Expression value{.kind = Expression::Kind::marker,
                               .type = table.columns[i].type,
                               .index = compiler.marker_count() + i,
                               .name = table.columns[i].name};
        if (i >= table.key_size()) {
            plan.operations.push_back({Kind::set, i, value});
        } else {
            auto& relations = i < table.partition_key_size ? plan.where.partition : plan.where.clustering;
            relations.push_back({.columns = {i}, .value = value});
        }
    }
    return ok();
}

Status add_inserted(const cql::Statement& insert, TermCompiler& compiler, WritePlan& plan) {
    if (plan.table->is_counter)
        return invalid("INSERT statements are not allowed on counter tables, use UPDATE instead");
    if (insert.json) return add_json(insert, compiler, plan);
    std::vector<cql::Restriction> key;
    for (const auto& assignment : insert.assignments) {
        TRY(const auto* column, compiler.column(assignment.column));
        if (std::ranges::count(insert.assignments, assignment.column, &cql::Assignment::column) > 1)
            return invalid("The column names contains duplicates");
        if (column->position >= 0) {
            key.push_back({.column = assignment.column, .value = assignment.value});
        } else {
            TRY(plan.operations.emplace_back(), compile_assignment(assignment, false, compiler));
        }
    }
    TRY(plan.where, compile_where(key, compiler));
    return ok();
}

Status add_changes(const cql::Statement& write, TermCompiler& compiler, WritePlan& plan) {
    for (const auto& assignment : write.assignments) {
        TRY(auto operation, compile_assignment(assignment, plan.is_conditional(), compiler));
        const bool conflicts = std::ranges::any_of(plan.operations, [&](const auto& other) {
            return other.column == operation.column && (other.kind == Kind::set || operation.kind == Kind::set);
        });
        if (conflicts) return invalid("Multiple incompatible setting of column {}", assignment.column);
        plan.operations.push_back(std::move(operation));
    }
    for (const auto& deletion : write.deletions) {
        TRY(plan.operations.emplace_back(), compile_deletion(deletion, compiler));
    }
    TRY(plan.where, compile_where(write.where, compiler));
    return ok();
}

/// Checks that WHERE names the rows that the operations and conditions need.
Status check_rows(WritePlan& plan) {
    const auto& table = *plan.table;
    const auto& where = plan.where;
    if (!where.token.empty() || !where.others.empty()) return invalid("A write can only restrict PRIMARY KEY columns");
    if (!where.names_partitions(table)) return invalid("Some partition key parts are missing");
    if (!where.is_clustering_range(table)) return invalid("A preceding clustering column is not restricted");

    const auto asks = [&](ColumnKind kind) {
        return std::ranges::any_of(plan.conditions,
                                   [&](const auto& one) { return table.columns[one.column].kind == kind; });
    };
    const bool needs_row = plan.writes(ColumnKind::regular) || asks(ColumnKind::regular);
    plan.only_statics = !needs_row && !plan.deletes_rows() && plan.writes(ColumnKind::static_);
    if (plan.only_statics && !where.clustering.empty()) {
        if (plan.kind != StatementKind::insert)
            return invalid(
                "Invalid restrictions on clustering columns since the statement modifies only static columns");
        plan.only_statics = false;
    }
    const bool may_name_range = plan.deletes_rows() && !plan.is_conditional();
    if (!plan.only_statics && !may_name_range && where.exact_clustering(table) != table.clustering_size)
        return invalid("Some clustering keys are missing");
    return ok();
}

}  // namespace

bool WritePlan::writes(ColumnKind column_kind) const {
    return std::ranges::any_of(operations,
                               [&](const auto& one) { return table->columns[one.column].kind == column_kind; });
}

Result<WritePlan> plan_write(const cql::Statement& write, TermCompiler& compiler) {
    WritePlan plan;
    plan.table = compiler.table();
    plan.kind = write.kind;
    plan.condition = write.condition;
    const auto& table = *plan.table;
    if (write.with.timeout || (write.with.ttl && write.kind == StatementKind::delete_))
        return refuse(cql::ErrorCode::syntax_error, "USING does not allow this option");
    if (is_system_keyspace(table.keyspace)) return unsupported("writes to {}", table.cql_name());
    if (table.is_view) return invalid("Cannot directly modify a materialized view");
    TRY(plan.timestamp, compiler.clause(write.with.timestamp, TypeKind::bigint, "[timestamp]"));
    TRY(plan.ttl, compiler.clause(write.with.ttl, TypeKind::int_, "[ttl]"));
    if (table.is_counter && (plan.timestamp || plan.ttl || plan.is_conditional()))
        return invalid("Counter updates allow no custom timestamp, TTL or condition");
    if (plan.is_conditional() && plan.timestamp)
        return invalid("Cannot provide custom timestamp for conditional updates");
    for (const auto& restriction : write.conditions) {
        TRY(plan.conditions.emplace_back(), compile_condition(restriction, compiler));
    }
    // A failed write shows the regular columns of its conditions first.
    std::ranges::stable_partition(
        plan.conditions, [&](const auto& one) { return table.columns[one.column].kind == ColumnKind::regular; });
    TRY(write.kind == StatementKind::insert ? add_inserted(write, compiler, plan) : add_changes(write, compiler, plan));
    TRY(check_rows(plan));
    return plan;
}

}  // namespace penumbra::sim
