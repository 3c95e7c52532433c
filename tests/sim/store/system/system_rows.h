#pragma once

#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/store/data/replica.h"

namespace penumbra::sim {

/// Collects the rows of one system table.
class SystemRows {
  public:
    using Values = std::vector<std::pair<std::string_view, Bytes>>;

    /// The table must outlive the object.
    explicit SystemRows(const Table& table) : table_(table) {}

    const Table& table() const { return table_; }
    /// Ignores the values of columns that the table lacks, so that related tables can share their rows.
    void add(const Values& values);
    Replica finish() &&;

  private:
    const Table& table_;
    std::map<PartitionKey, Partition> partitions_;
};

}  // namespace penumbra::sim
