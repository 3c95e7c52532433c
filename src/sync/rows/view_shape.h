#pragma once

#include <optional>
#include <utility>

#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// Whether each row of the view has the partition key, and therefore the token, of its row in the table.
bool shares_tokens(const cql::Table& view, const cql::Table& table);

/// Says which row a view must have for a row of its table. It does not apply the view's filter. Pure.
class ViewShape {
  public:
    /// Both shapes are of one cluster. The view may be the one behind an index of ScyllaDB.
    ViewShape(ShapePtr of_table, ShapePtr of_view) : table_(std::move(of_table)), view_(std::move(of_view)) {}

    const ShapePtr& table() const { return table_; }
    const ShapePtr& view() const { return view_; }

    /// Nothing if the key lacks a key column of the table.
    std::optional<RowKey> key_in_table(const RowKey& view_key) const;
    /// Nothing if a key column of the view has no value in the row. That includes the elements of a collection.
    std::optional<RowKey> key_in_view(const RowKey& table_key, const RowImage& row) const;
    /// What the view must show at `view_key`, given the table's row at key_in_table().
    std::optional<RowImage> expected(const RowKey& view_key, const std::optional<RowImage>& row) const;

  private:
    ShapePtr table_, view_;
};

}  // namespace penumbra::sync
