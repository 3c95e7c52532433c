#pragma once

#include <functional>
#include <vector>

#include "base/result.h"
#include "sim/store/data/partition.h"

namespace penumbra::sim {

/// Both ends are included.
struct TokenRange {
    cql::Token first = cql::kMinToken;
    cql::Token last = cql::kMaxToken;
};

/// Selects the rows that a read asks for. A read repair copies only these. An empty filter prevents the repair.
using RowFilter = std::function<bool(const Clustering&)>;

/// Where statements read their partitions: one replica, or several at a consistency level.
class Storage {
  public:
    /// The keys that may have rows, in ring order.
    virtual Result<std::vector<PartitionKey>> keys(const Table& table, TokenRange range) = 0;
    /// Returns the whole partition, whatever the filter.
    virtual Result<PartitionPtr> read(const Table& table, const PartitionKey& key, const RowFilter& wanted) = 0;

  protected:
    ~Storage() = default;
};

}  // namespace penumbra::sim
