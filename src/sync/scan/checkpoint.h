#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "sync/rows/extent.h"
#include "sync/rows/row_image.h"
#include "sync/rows/token_set.h"

namespace penumbra::sync {

/// The part of a table that a scan need not read again. It excludes rows that still differ or were rejected.
struct TableCheckpoint {
    TokenSet done;
    std::map<cql::Token, RowKey> last_rows;  ///< of partitions that are done up to this row
    std::uint64_t rows = 0;
    bool operator==(const TableCheckpoint&) const = default;
};

/// A scan starts from its checkpoint and keeps it up to date. Any thread.
class Checkpoint {
  public:
    using TableName = Extent::TableName;
    using Tables = std::map<TableName, TableCheckpoint>;

    explicit Checkpoint(Tables tables = {}) : tables_(std::move(tables)) {}

    TableCheckpoint of(const TableName& table) const {
        const std::lock_guard lock(mutex_);
        const auto found = tables_.find(table);
        return found == tables_.end() ? TableCheckpoint() : found->second;
    }
    void set(const TableName& table, TableCheckpoint checkpoint) {
        const std::lock_guard lock(mutex_);
        tables_[table] = std::move(checkpoint);
    }
    Tables tables() const {
        const std::lock_guard lock(mutex_);
        return tables_;
    }

  private:
    mutable std::mutex mutex_;
    Tables tables_;
};

}  // namespace penumbra::sync
