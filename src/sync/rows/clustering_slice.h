#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// A part of a partition by its clustering columns: values of the first ones, and bounds of the next. Pure.
struct ClusteringSlice {
    std::vector<Bytes> fixed;
    std::optional<Bytes> above;  ///< the column's value is greater; nothing: no bound
    std::optional<Bytes> until;  ///< it is less, or equal too with includes_until
    bool includes_until = true;

    bool is_whole() const { return fixed.empty() && !above && !until; }
    /// " AND c = ? AND d > ? AND d <= ?"
    std::string conditions(const TableShape& shape) const;
    void append_values(std::vector<cql::Cell>& values) const;

    /// Smaller ones that are all of it, in the table's order. Empty: it is one row, or its type cannot be cut.
    std::vector<ClusteringSlice> divide(const TableShape& shape, std::size_t pieces) const;
    /// What of it stands behind a row of it, in the table's order.
    std::vector<ClusteringSlice> behind(const TableShape& shape, const std::vector<Bytes>& row) const;
    bool operator==(const ClusteringSlice&) const = default;
};

}  // namespace penumbra::sync
