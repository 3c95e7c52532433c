#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sim/store/query/relations.h"

namespace penumbra::sim {

/// What a write does to one column.
struct Operation {
    enum class Kind : std::uint8_t {
        set,
        add,
        prepend,
        subtract,
        put_element,  ///< of a map, list or user type; a null value deletes the element, also of a set
        remove,       ///< DELETE column
    };
    Kind kind = Kind::set;
    std::size_t column = 0;
    Expression value = {};
    Expression key = {};  ///< of put_element, as for element_at()
};

/// `IF column op value`, or the same of one element.
struct ColumnCondition {
    std::size_t column = 0;
    cql::Operator op = cql::Operator::eq;
    cql::TypePtr type = {};  ///< of the column or the element
    Expression value = {};
    std::optional<Expression> key = {};
};

/// An INSERT, UPDATE or DELETE that Cassandra would prepare.
struct WritePlan {
    TablePtr table;
    cql::StatementKind kind = cql::StatementKind::insert;
    Where where;  ///< of an INSERT: its key values
    std::vector<Operation> operations;
    cql::Condition condition = cql::Condition::none;
    std::vector<ColumnCondition> conditions;
    std::optional<Expression> timestamp;
    std::optional<Expression> ttl;
    /// The document of INSERT JSON. Its columns are bound as further markers, after those of the text.
    std::optional<Expression> json;
    cql::JsonDefault json_default = cql::JsonDefault::null;
    bool only_statics = false;  ///< it names a partition and no row

    bool is_conditional() const { return condition != cql::Condition::none; }
    /// A DELETE that names no column.
    bool deletes_rows() const { return kind == cql::StatementKind::delete_ && operations.empty(); }
    bool writes(cql::ColumnKind column_kind) const;
};

Result<WritePlan> plan_write(const cql::Statement& write, TermCompiler& compiler);

}  // namespace penumbra::sim
