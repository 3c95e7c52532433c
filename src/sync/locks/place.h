#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cql/types/token.h"

namespace penumbra::sync {

/// Some partitions of one table: what is held where others of the scope may go on. Shards share it.
class Place {
  public:
    Place(std::string keyspace, std::string table, std::vector<cql::Token> partitions)
        : keyspace_(std::move(keyspace)), table_(std::move(table)), partitions_(std::move(partitions)) {
        std::ranges::sort(partitions_);
    }

    /// All partitions of the table.
    Place(std::string keyspace, std::string table)
        : keyspace_(std::move(keyspace)), table_(std::move(table)), is_whole_table_(true) {}

    bool is_of(std::string_view keyspace, std::string_view table) const {
        return table_ == table && keyspace_ == keyspace;
    }
    bool has(cql::Token partition) const {
        return is_whole_table_ || std::ranges::binary_search(partitions_, partition);
    }
    bool meets(const Place& other) const {
        return is_of(other.keyspace_, other.table_) &&
               (other.is_whole_table_ ||
                std::ranges::any_of(other.partitions_, [this](const auto partition) { return has(partition); }));
    }

    const std::vector<cql::Token>& partitions() const { return partitions_; }

    /// A client has waited long enough, and writes go on. What the holder reads from now on is not of one moment.
    void expire() const { is_expired_ = true; }
    bool is_expired() const { return is_expired_; }

  private:
    mutable std::atomic<bool> is_expired_{false};
    std::string keyspace_, table_;
    std::vector<cql::Token> partitions_;
    bool is_whole_table_ = false;
};
using PlacePtr = std::shared_ptr<const Place>;

}  // namespace penumbra::sync
