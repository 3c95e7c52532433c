#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sync/rows/table_shape.h"

/// From 5.4, SELECT ... FROM MUTATION_FRAGMENTS() shows what each memtable, SSTable and cache of one ScyllaDB node has
/// of a row. Its JSON has the write time and expiry of each collection element (mutation_json in mutation/mutation.cc).
namespace penumbra::sync {

struct FragmentQuery {
    std::string text;  ///< selects the partition region, the clustering columns, the JSON and the partition key
    std::vector<cql::Cell> values;
};
inline constexpr std::size_t kMaxFragments = 2000;
inline constexpr std::uint8_t kStaticRegion = 1, kClusteredRegion = 2;

/// For rows that are all static or all not, and whose partitions ascend both by value and by token. It names them with
/// IN, since token() does not work here (scylladb#18768). The answer has at most kMaxFragments rows.
///
/// Without a `source` it reads all of them. From 2026.2.12 and 2026.3.7 on, that returns the whole partitions.
FragmentQuery plan_fragment_query(const TableShape& shape, std::span<const RowKey* const> keys,
                                  std::string_view source = {});
/// Selects only the name of the next memtable, cache or SSTable that has the partition.
FragmentQuery plan_source_query(const TableShape& shape, const RowKey& key, std::string_view after);

/// The fragments of one row from several sources and replicas. They give times to elements that an ordinary read has
/// returned, and never decide whether an element exists. Pure.
class RowFragments {
  public:
    struct Cell {
        std::string key;  ///< as the server prints it; empty for the field of a UDT
        bool is_live = false;
        std::int64_t written = 0;
        std::int64_t expires = 0;
    };
    /// The cells of one column in each fragment.
    using Versions = std::vector<std::vector<Cell>>;

    /// Errc::malformed for a format other than the known one.
    Status add(const TableShape& shape, bool is_static, std::string_view metadata);

    /// `row` was read before the fragments and `later` after them. An element that has changed between the two reads
    /// expires at `now_seconds`. Returns false if an element is left without its times.
    bool date_elements(const TableShape& shape, RowImage& row, const RowImage& later, std::int64_t now_seconds) const;
    /// `list` must have been the same before and after the fragments were read.
    bool date_list(const TableShape& shape, WholeImage& list, std::int64_t now_seconds) const;
    /// The expiry of the newest row marker, or 0 if it shows none. Nothing if there is none above the row's tombstones.
    std::optional<std::int64_t> marker_expiry() const;

  private:
    const Versions& versions_of(std::size_t column) const;

    std::map<std::size_t, Versions> columns_;
    std::optional<Cell> marker_;  ///< or the tombstone that covers it
};

/// An element whose times are hidden, and that is not known to be gone.
inline bool lacks_times(const CellImage& cell) {
    return cell.is_element && !cell.written && cell.expires == 0;
}
inline bool lacks_expiries(const WholeImage& list) {
    return list.times.empty() && list.expiries.empty();
}
inline bool has_hidden_elements(const RowImage& row) {
    return std::ranges::any_of(row.cells, lacks_times) || std::ranges::any_of(row.wholes, lacks_expiries);
}

}  // namespace penumbra::sync
