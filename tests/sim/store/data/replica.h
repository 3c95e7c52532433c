#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "sim/store/data/storage.h"

namespace penumbra::sim {

/// The partitions of one node, by table id. Partitions are immutable, so a copy shares them.
class Replica final : public Storage {
  public:
    Result<std::vector<PartitionKey>> keys(const Table& table, TokenRange range) override;
    Result<PartitionPtr> read(const Table& table, const PartitionKey& key, const RowFilter& wanted) override;

    PartitionPtr find(const cql::Uuid& table, const PartitionKey& key) const;
    void put(const cql::Uuid& table, const PartitionKey& key, PartitionPtr partition);
    void apply(const Table& table, const PartitionKey& key, const Partition& update);

    void truncate(const cql::Uuid& table) { tables_.erase(table); }
    /// Replaces the table's partitions by those of `other`.
    void copy_table(const cql::Uuid& table, const Replica& other);
    /// Removes the data of dropped tables.
    void keep_only(const Catalog& catalog);
    void purge(const Catalog& catalog, std::int64_t seconds);

  private:
    std::map<cql::Uuid, std::map<PartitionKey, PartitionPtr>> tables_;
};

}  // namespace penumbra::sim
