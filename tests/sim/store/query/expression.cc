#include "sim/store/query/expression.h"

#include <algorithm>
#include <utility>

#include "cql/select/expression.h"
#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"
#include "sim/store/query/functions.h"

namespace penumbra::sim {

namespace {

using cql::Cell;
using cql::TypeKind;
using Kind = Expression::Kind;

Result<Cell> bound_value(const Expression& marker, cql::CellView value) {
    if (value.is_unset()) return invalid("Invalid unset value for {}", marker.name);
    if (value.is_null()) return Cell();
    const auto& type = *marker.type;
    TRY(or_invalid(cql::validate(type, value.bytes())));
    if (type.kind == TypeKind::set || type.kind == TypeKind::map) return Cell(join(type, split(type, value.bytes())));
    return cql::owned(value);
}

Result<Cell> composite(const Scope& scope, const Expression& literal) {
    std::vector<Cell> elements;
    for (const auto& operand : literal.operands) {
        TRY(auto element, scope.evaluate(operand));
        const bool may_be_null = literal.type->kind == TypeKind::tuple || literal.type->kind == TypeKind::udt;
        if (!element && !may_be_null) return invalid("null is not supported inside collections");
        elements.push_back(std::move(element));
    }
    return Cell(join(*literal.type, elements));
}

Cell time_of(const Expression& call, LiveCell cell, std::int64_t seconds) {
    const auto& stored = cell->second;
    if (call.function != "ttl") return cql::encode_bigint(stored.timestamp);
    if (stored.ttl == 0) return std::nullopt;
    return cql::encode_int(static_cast<std::int32_t>(stored.ends_at - seconds));
}

/// The live cells of a column, or the cell that holds an element.
Result<std::vector<LiveCell>> cells_of(const Scope& scope, const Expression& subject) {
    std::vector<LiveCell> cells;
    TRY(const auto value, scope.evaluate(subject));
    if (!value) return cells;
    if (subject.kind == Kind::column) return scope.row->cells[subject.index];
    const auto& whole = subject.operands[0];
    TRY(cells, cells_of(scope, whole));
    if (!whole.type->is_multi_cell()) return cells;
    TRY(const auto path, scope.require(subject.operands[1]));
    std::erase_if(cells, [&](LiveCell cell) { return cell->first != path; });
    return cells;
}

Result<Cell> cell_time(const Scope& scope, const Expression& call) {
    const auto& subject = call.operands[0];
    const auto seconds = scope.context.options.seconds();
    TRY(const auto cells, cells_of(scope, subject));
    if (cells.empty()) return Cell();
    if (call.type->kind != TypeKind::list)
        return time_of(call, std::ranges::max(cells, {}, [](LiveCell cell) { return cell->second.timestamp; }),
                       seconds);
    const bool by_field = subject.type->kind == TypeKind::udt;
    std::vector<Cell> times(by_field ? subject.type->elements.size() : cells.size());
    for (std::size_t i = 0; i < cells.size(); ++i)
        times[by_field ? load_be<std::uint16_t>(cells[i]->first.data()) : i] = time_of(call, cells[i], seconds);
    return Cell(join(*call.type, times));
}

Result<Cell> aggregate(const Scope& scope, const Expression& call) {
    std::vector<Cell> inputs;
    for (const auto& row : scope.group) {
        const Scope of_row{scope.context, scope.values, &row};
        TRY(auto input, of_row.evaluate(call.operands[0]));
        // sum() and avg() skip an empty number, as they skip null.
        const bool is_skipped = input && input->empty() && (call.function == "sum" || call.function == "avg");
        if (!is_skipped) inputs.push_back(std::move(input));
    }
    const auto& type = call.operands[0].type;
    TRY(auto result, cql::aggregate(call.function, type->is_counter() ? cql::scalar(TypeKind::bigint) : type, inputs));
    return std::move(result.value);
}

}  // namespace

bool Expression::has_aggregate() const {
    return kind == Kind::aggregate || std::ranges::any_of(operands, &Expression::has_aggregate);
}

void Expression::add_columns(std::vector<std::size_t>& columns) const {
    if (kind == Kind::column) columns.push_back(index);
    for (const auto& operand : operands) operand.add_columns(columns);
}

Result<Cell> Scope::evaluate(const Expression& expression) const {
    switch (expression.kind) {
        case Kind::constant:
            return expression.value;
        case Kind::marker:
            return bound_value(expression, values[expression.index]);
        case Kind::column:
            return row != nullptr ? row->values[expression.index] : Cell();
        case Kind::composite:
            return composite(*this, expression);
        case Kind::element: {
            TRY(const auto whole, evaluate(expression.operands[0]));
            TRY(const auto key, require(expression.operands[1]));
            return element_at(*expression.operands[0].type, whole, key);
        }
        case Kind::cell_time:
            return cell_time(*this, expression);
        case Kind::aggregate:
            return aggregate(*this, expression);
        case Kind::function:
            break;
    }
    std::vector<cql::TypedCell> arguments;
    for (const auto& operand : expression.operands) {
        TRY(auto argument, evaluate(operand));
        arguments.push_back({operand.type, std::move(argument)});
    }
    return call_function(expression.function, *expression.type, arguments, context);
}

Result<Bytes> Scope::require(const Expression& expression) const {
    TRY(auto value, evaluate(expression));
    if (!value) return invalid("Invalid null value for {}", expression.name);
    return std::move(*value);
}

}  // namespace penumbra::sim
