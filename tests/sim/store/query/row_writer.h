#pragma once

#include <cstdint>
#include <vector>

#include "sim/store/query/write_plan.h"

namespace penumbra::sim {

/// Turns the operations of one statement on one partition into cells and tombstones.
class RowWriter {
  public:
    /// All arguments must outlive the writer.
    RowWriter(const Table& table, const PartitionKey& key, const Scope& scope, std::int64_t timestamp, std::int32_t ttl)
        : table_(table), key_(key), scope_(scope), timestamp_(timestamp), ttl_(ttl) {}

    /// `clustering` is ignored for a static column.
    Status apply(const Operation& operation, const Clustering& clustering, Partition& update) const;
    /// A null value makes a tombstone.
    StoredCell cell(cql::Cell value) const;
    Tombstone tombstone() const { return {timestamp_, scope_.context.options.seconds()}; }

  private:
    void put(StoredColumn& column, const Bytes& path, cql::Cell value) const;
    void add_elements(StoredColumn& column, const cql::DataType& type, BytesView value, Operation::Kind kind) const;
    void count(StoredColumn& column, std::uint64_t increment) const;
    Status put_element(StoredColumn& column, const Operation& operation, const Clustering& clustering,
                       const cql::Cell& value) const;
    Status subtract(StoredColumn& column, const Operation& operation, const Clustering& clustering,
                    BytesView value) const;
    /// The paths and values of a list, which the server reads before it changes an element.
    Result<std::vector<std::pair<Bytes, Bytes>>> read_list(std::size_t column, const Clustering& clustering) const;

    const Table& table_;
    const PartitionKey& key_;
    const Scope& scope_;
    std::int64_t timestamp_;
    std::int32_t ttl_;
};

}  // namespace penumbra::sim
