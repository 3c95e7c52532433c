#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cql/protocol/rows.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// Some elements of one column of one row.
struct RowElements {
    const RowKey* key;
    std::span<CellImage> elements;
};
/// Appends the elements of the row's sets, maps and UDTs.
void add_elements(const RowKey& key, RowImage& row, std::vector<RowElements>& out);

/// One SELECT for the times of elements in neighbouring rows. Pure.
///
/// ScyllaDB 2026.2 shows the write time and TTL of an element that the statement names, but not of a whole collection.
/// The statement therefore names the elements of all its rows, and each row answers for all of them.
class ElementLookup {
  public:
    /// `wanted` must be in the table's order. Its rows must outlive the lookups.
    static std::vector<ElementLookup> plan(const TableShape& shape, std::span<const RowElements> wanted);

    const std::string& text() const { return text_; }
    const std::vector<cql::Cell>& values() const { return values_; }
    /// How many more rows are worth reading. 0 if the lookup is over.
    std::size_t rows_left() const { return wanted_.empty() ? 0 : rows_left_; }
    /// Sets the value, write time and expiry of the elements in this page. One that is gone expires at `now_seconds`.
    Status take(const cql::Rows& page, std::int64_t now_seconds);
    /// Narrower lookups for the rows that did not come.
    std::vector<ElementLookup> rest() const;

  private:
    using Element = std::pair<std::size_t, Bytes>;  ///< column and CellImage::element

    ElementLookup(const TableShape& shape, std::span<const RowElements> wanted);
    std::string select_elements();
    std::string select_rows();
    Status date(const cql::Row& row, CellImage& element, std::int64_t now_seconds) const;

    const TableShape* shape_;
    std::vector<RowElements> wanted_;  ///< whose row has not come
    std::size_t shared_parts_;         ///< of the keys: the partition, and then each clustering column
    bool is_one_row_;
    std::size_t rows_left_;
    bool may_begin_too_early_ = true;         ///< pages came, but no wanted row
    std::map<Element, std::size_t> columns_;  ///< where the answer has the write time of each element
    std::size_t column_count_;
    std::string text_;
    std::vector<cql::Cell> values_;
};

}  // namespace penumbra::sync
