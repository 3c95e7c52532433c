#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "sim/store/data/live_rows.h"
#include "sim/store/query/context.h"

namespace penumbra::sim {

/// A term whose names and types are resolved.
struct Expression {
    enum class Kind : std::uint8_t {
        constant,   ///< `value`
        marker,     ///< `index` is its ordinal
        column,     ///< `index` is its place in Table::columns
        composite,  ///< a literal of a collection, tuple or user type, of `operands`
        element,    ///< of operands[0], under the key operands[1]; see element_at()
        cell_time,  ///< `function` is writetime, maxwritetime or ttl, of a column or an element
        function,
        aggregate,
    };
    Kind kind = Kind::constant;
    cql::TypePtr type = {};
    cql::Cell value = {};
    std::size_t index = 0;
    std::string function = {};
    std::vector<Expression> operands = {};
    std::string name = {};  ///< of its column in a result

    bool has_aggregate() const;
    /// Appends the place of each column that it reads.
    void add_columns(std::vector<std::size_t>& columns) const;
};

/// What an expression can refer to.
struct Scope {
    const Context& context;
    std::span<const cql::CellView> values;
    const LiveRow* row = nullptr;         ///< null: every column is null
    std::span<const LiveRow> group = {};  ///< the input of aggregates

    bool is_unset(const Expression& expression) const {
        return expression.kind == Expression::Kind::marker && values[expression.index].is_unset();
    }
    /// Fails for an unset value. Callers that allow one ask is_unset() first.
    Result<cql::Cell> evaluate(const Expression& expression) const;
    /// Also fails for null.
    Result<Bytes> require(const Expression& expression) const;
};

}  // namespace penumbra::sim
