#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "cql/select/memory_table.h"
#include "sim/store/data/storage.h"

namespace penumbra::sim {

/// A path and its cell.
using LiveCell = const std::pair<const Bytes, StoredCell>*;

/// A row as a reader sees it at one moment. Both vectors follow Table::columns.
struct LiveRow {
    cql::MemoryRow values;
    std::vector<std::vector<LiveCell>> cells;  ///< in the order of the column's elements
    const Clustering* clustering = nullptr;    ///< null in the static row
    PartitionPtr partition;                    ///< owns what the pointers refer to
    bool has_marker = false;
};

/// The live parts of one partition.
class LiveRows {
  public:
    /// The table must outlive the object.
    LiveRows(const Table& table, const PartitionKey& key, PartitionPtr partition, std::int64_t seconds);

    /// The partition key and the static columns.
    const LiveRow& static_row() const { return static_row_; }
    bool has_statics() const { return has_statics_; }
    /// The rows that the filter selects, in clustering order, each with the static columns.
    std::vector<LiveRow> rows(const RowFilter& wanted) const;

  private:
    /// Returns whether any cell is live.
    bool fill(LiveRow& row, const StoredRow& stored, cql::ColumnKind kind) const;

    const Table& table_;
    std::int64_t seconds_;
    LiveRow static_row_;
    bool has_statics_ = false;
};

}  // namespace penumbra::sim
