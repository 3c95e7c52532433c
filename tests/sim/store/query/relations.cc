#include "sim/store/query/relations.h"

#include <algorithm>
#include <utility>

#include <fmt/ranges.h>

#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::ColumnKind;
using cql::Operator;
using cql::Restriction;
using cql::TypeKind;
using Subject = Restriction::Subject;

bool has_duration(const cql::DataType& type) {
    return type.kind == TypeKind::duration ||
           std::ranges::any_of(type.elements, [](const auto& element) { return has_duration(*element); });
}

Result<Relation> column_relation(const Restriction& restriction, TermCompiler& compiler) {
    TRY(const auto* column, compiler.column(restriction.column));
    const auto& type = *column->type;
    Relation relation{restriction.subject, restriction.op, {compiler.table()->index_of(*column)}};
    const auto key_name = fmt::format("key({})", column->name);
    const auto value_name = fmt::format("value({})", column->name);
    if (restriction.subject == Subject::element) {
        if (type.kind != TypeKind::map || type.frozen || restriction.op != Operator::eq)
            return invalid("Only = on an entry of a non-frozen map is supported, not on {}", column->name);
        TRY(relation.key, compiler.value(restriction.key, type.elements[0], key_name));
        TRY(relation.value, compiler.value(restriction.value, type.elements[1], value_name));
    } else if (restriction.op == Operator::contains) {
        if (!type.is_collection()) return invalid("Cannot use CONTAINS on non-collection column {}", column->name);
        TRY(relation.value, compiler.value(restriction.value, type.elements.back(), value_name));
    } else if (restriction.op == Operator::contains_key) {
        if (type.kind != TypeKind::map) return invalid("Cannot use CONTAINS KEY on non-map column {}", column->name);
        TRY(relation.value, compiler.value(restriction.value, type.elements[0], key_name));
    } else if (type.is_multi_cell()) {
        return invalid("The non-frozen column {} cannot be restricted by this relation", column->name);
    } else if (relation.is_slice() && has_duration(type)) {
        return invalid("Slice restrictions are not supported on duration columns");
    } else if (restriction.op == Operator::in) {
        TRY(relation.value, compile_in_list(restriction.value, column->type, column->name, compiler));
        for (const auto& value : relation.value.operands) compiler.note_column_value(value, *column);
    } else {
        TRY(relation.value, compiler.value(restriction.value, column->type, column->name));
        compiler.note_column_value(relation.value, *column);
    }
    return relation;
}

/// `(a, b) > (1, 2)` and `token(a, b) > 1`.
Result<Relation> multi_column_relation(const Restriction& restriction, TermCompiler& compiler) {
    const auto& table = *compiler.table();
    const bool is_token = restriction.subject == Subject::token;
    Relation relation{restriction.subject, restriction.op};
    std::vector<cql::TypePtr> types;
    for (const auto name : restriction.columns) {
        TRY(const auto* column, compiler.column(name));
        const auto index = table.index_of(*column);
        if (column->kind != (is_token ? ColumnKind::partition_key : ColumnKind::clustering) ||
            (!relation.columns.empty() && index != relation.columns.back() + 1))
            return invalid("The column {} cannot appear at this place of the relation", name);
        relation.columns.push_back(index);
        types.push_back(column->type);
    }
    if (is_token) {
        if (types.size() != table.partition_key_size || !(relation.is_slice() || relation.op == Operator::eq))
            return invalid("The token() function must be applied to all partition key components");
        TRY(relation.value, compiler.value(restriction.value, cql::scalar(TypeKind::bigint), "partition key token"));
        return relation;
    }
    const auto name = fmt::format("({})", fmt::join(restriction.columns, ","));
    const auto tuple = cql::tuple_of(types);
    if (relation.op == Operator::in) {
        TRY(relation.value, compile_in_list(restriction.value, tuple, name, compiler));
    } else {
        TRY(relation.value, compiler.value(restriction.value, tuple, name));
    }
    // The markers inside a tuple are named after their columns.
    const auto name_markers = [&](const Expression& literal) {
        if (literal.kind != Expression::Kind::composite) return;
        for (std::size_t i = 0; i < literal.operands.size(); ++i)
            compiler.rename_marker(literal.operands[i], restriction.columns[i]);
    };
    if (relation.op == Operator::in) {
        std::ranges::for_each(relation.value.operands, name_markers);
    } else {
        name_markers(relation.value);
    }
    return relation;
}

Result<Relation> compile_relation(const Restriction& restriction, TermCompiler& compiler) {
    const Relation probe{.op = restriction.op};
    if (restriction.op == Operator::ne || restriction.op == Operator::is_not_null)
        return invalid("Unsupported restriction with {}", cql::to_string(restriction.op));
    if (!probe.is_exact() && !probe.is_slice() && restriction.op != Operator::contains &&
        restriction.op != Operator::contains_key)
        return unsupported("the operator {}", cql::to_string(restriction.op));
    switch (restriction.subject) {
        case Subject::column:
        case Subject::element:
            return column_relation(restriction, compiler);
        case Subject::tuple:
        case Subject::token:
            return multi_column_relation(restriction, compiler);
        case Subject::field:
        case Subject::other:
            break;
    }
    return unsupported("this kind of relation");
}

/// Two relations may share a column only as the two ends of a slice, or to ask for several elements.
bool contradicts(const Relation& a, const Relation& b) {
    if (std::ranges::find_first_of(a.columns, b.columns) == a.columns.end()) return false;
    const auto asks_element = [](const Relation& one) { return one.key || (!one.is_exact() && !one.is_slice()); };
    if (asks_element(a) && asks_element(b)) return false;
    return !a.is_slice() || !b.is_slice() || a.is_lower_bound() == b.is_lower_bound() || a.columns[0] != b.columns[0];
}

Result<std::vector<cql::Cell>> operand_of(const Relation& relation, const cql::DataType& type, const cql::Cell& value) {
    std::vector<cql::Cell> operand{value};
    if (value && relation.subject == Subject::tuple) operand = split(type, *value);
    if (std::ranges::count(operand, cql::Cell()) > 0) return invalid("Invalid null value for {}", relation.value.name);
    if (relation.subject == Subject::tuple && operand.size() != relation.columns.size())
        return invalid("Expected {} elements in the tuple {}", relation.columns.size(), relation.value.name);
    return operand;
}

}  // namespace

bool Where::names_partitions(const Table& table) const {
    return partition.size() == table.partition_key_size && std::ranges::all_of(partition, &Relation::is_exact);
}

std::size_t Where::exact_clustering(const Table& table) const {
    std::size_t count = 0;
    for (const auto& relation : clustering) {
        if (!relation.is_exact() || relation.columns[0] != table.partition_key_size + count) break;
        count += relation.columns.size();
    }
    return count;
}

bool Where::is_clustering_range(const Table& table) const {
    const auto next = table.partition_key_size + exact_clustering(table);
    return std::ranges::all_of(clustering, [&](const auto& relation) {
        return relation.columns[0] < next || (relation.columns[0] == next && relation.is_slice());
    });
}

Result<Expression> compile_in_list(const cql::Term& term, const cql::TypePtr& element, std::string_view receiver,
                                   TermCompiler& compiler) {
    const auto type = cql::list_of(element, cql::Frozen::yes);
    if (!term.is(cql::TermKind::in_values)) return compiler.value(term, type, fmt::format("in({})", receiver));
    // A tuple, unlike a list, may hold nulls. A condition can ask for one.
    Expression list{.kind = Expression::Kind::composite, .name = std::string(receiver)};
    list.type = cql::tuple_of(std::vector(term.elements.size(), element));
    for (const auto& one : term.elements) {
        TRY(auto operand, compiler.value(one, element, receiver));
        list.operands.push_back(std::move(operand));
    }
    return list;
}

Result<Where> compile_where(std::span<const Restriction> restrictions, TermCompiler& compiler) {
    const auto& table = *compiler.table();
    Where where;
    for (const auto& restriction : restrictions) {
        TRY(auto relation, compile_relation(restriction, compiler));
        const auto first = relation.columns[0];
        auto& group = relation.subject == Subject::token ? where.token
                      : first < table.partition_key_size ? where.partition
                      : first < table.key_size()         ? where.clustering
                                                         : where.others;
        if (std::ranges::any_of(group, [&](const auto& other) { return contradicts(relation, other); }))
            return invalid("{} cannot be restricted by more than one such relation", table.columns[first].name);
        group.push_back(std::move(relation));
    }
    const auto first_column = [](const Relation& relation) { return relation.columns[0]; };
    std::ranges::stable_sort(where.partition, {}, first_column);
    std::ranges::stable_sort(where.clustering, {}, first_column);
    return where;
}

Result<std::vector<cql::Predicate>> bind_relations(std::span<const Relation> relations, const Scope& scope) {
    std::vector<cql::Predicate> predicates;
    for (const auto& relation : relations) {
        cql::Predicate predicate{relation.subject, relation.op, relation.columns, {}, {}};
        if (relation.key) {
            TRY(predicate.key, scope.require(*relation.key));
        }
        TRY(auto value, scope.require(relation.value));
        const auto& type = *relation.value.type;
        const bool is_list = relation.op == Operator::in;
        for (const auto& one : is_list ? split(type, value) : std::vector<cql::Cell>{std::move(value)}) {
            TRY(auto operand, operand_of(relation, is_list ? *type.elements[0] : type, one));
            predicate.operands.push_back(std::move(operand));
        }
        predicates.push_back(std::move(predicate));
    }
    return predicates;
}

std::vector<std::vector<Bytes>> combinations(const Table& table, std::span<const cql::Predicate> predicates) {
    std::vector<std::vector<Bytes>> all(1);
    for (const auto& predicate : predicates) {
        if (predicate.op != Operator::eq && predicate.op != Operator::in) break;
        std::vector<std::vector<Bytes>> longer;
        for (const auto& prefix : all) {
            for (const auto& operand : predicate.operands) {
                auto& values = longer.emplace_back(prefix);
                for (const auto& cell : operand) values.push_back(*cell);
            }
        }
        all = std::move(longer);
    }
    if (all.size() < 2) return all;
    const auto first = predicates.front().columns[0];
    std::ranges::sort(all, [&](const auto& a, const auto& b) {
        for (std::size_t i = 0; i < a.size(); ++i) {
            const auto order = cql::compare_values(*table.columns[first + i].type, a[i], b[i]);
            if (order != 0) return order < 0;
        }
        return false;
    });
    all.erase(std::unique(all.begin(), all.end()), all.end());
    return all;
}

Result<std::vector<PartitionKey>> partition_keys(const Table& table, const Where& where, const Scope& scope) {
    TRY(const auto predicates, bind_relations(where.partition, scope));
    std::vector<PartitionKey> keys;
    for (const auto& values : combinations(table, predicates)) {
        TRY(auto key, PartitionKey::of(values));
        keys.push_back(std::move(key));
    }
    return keys;
}

}  // namespace penumbra::sim
