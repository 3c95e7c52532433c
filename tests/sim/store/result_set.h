#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/types/cell.h"
#include "cql/types/type.h"

namespace penumbra::sim {

struct ResultColumn {
    std::string name;
    cql::TypePtr type;
};

/// One value for each column, as the wire has it.
using ResultRow = std::vector<cql::Cell>;

/// The answer to a statement. A statement that returns no rows, such as a plain write, has no columns.
struct ResultSet {
    std::string keyspace;
    std::string table;
    std::vector<ResultColumn> columns;
    std::vector<ResultRow> rows;
    std::optional<Bytes> paging_state;  ///< set if another page may follow

    std::optional<std::size_t> column(std::string_view name) const;
    /// False only for a conditional write whose condition did not hold.
    bool applied() const;
    /// One row as CQL literals: `(1, 'a', null, {2, 3})`.
    std::string print(const ResultRow& row) const;
    /// All rows, separated by a space.
    std::string print() const;
};

}  // namespace penumbra::sim
