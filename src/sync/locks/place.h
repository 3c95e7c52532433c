#pragma once

#include <algorithm>
#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "cql/types/token.h"

namespace penumbra::sync {

/// Some rows of one table: what is held or awaited while the rest of the scope goes on. Shards share it.
class Place {
  public:
    /// One row, or without `clustering` the whole partition.
    struct Part {
        cql::Token partition;
        std::vector<Bytes> clustering = {};
    };

    Place(std::string keyspace, std::string table, std::vector<Part> parts)
        : keyspace_(std::move(keyspace)), table_(std::move(table)), parts_(std::move(parts)) {
        std::ranges::sort(parts_, {}, &Part::partition);
    }
    /// All rows of the table.
    Place(std::string keyspace, std::string table)
        : keyspace_(std::move(keyspace)), table_(std::move(table)), is_whole_table_(true) {}

    const std::string& keyspace() const { return keyspace_; }
    const std::string& table() const { return table_; }
    bool is_of(std::string_view keyspace, std::string_view table) const {
        return table_ == table && keyspace_ == keyspace;
    }
    /// Whether it has any row of the partition.
    bool has(cql::Token partition) const { return has(partition, std::span<const Bytes>()); }
    /// The same for one row. Its values are compared as bytes, so `place_of` names only rows with one encoding.
    template <class Values>
    bool has(cql::Token partition, const Values& clustering) const {
        const auto is_row = [&](const Part& part) {
            return part.clustering.size() != clustering.size() ||
                   std::ranges::equal(part.clustering, clustering, std::ranges::equal);
        };
        return is_whole_table_ ||
               std::ranges::any_of(std::ranges::equal_range(parts_, partition, {}, &Part::partition), is_row);
    }
    bool meets(const Place& other) const {
        const auto is_here = [this](const Part& part) { return has(part.partition, part.clustering); };
        return is_of(other.keyspace_, other.table_) &&
               (other.is_whole_table_ || std::ranges::any_of(other.parts_, is_here));
    }

    const std::vector<Part>& parts() const { return parts_; }

    /// A client has waited long enough, and writes go on. What the holder reads from now on is not of one moment.
    void expire() const { is_expired_ = true; }
    bool is_expired() const { return is_expired_; }

  private:
    mutable std::atomic<bool> is_expired_{false};
    std::string keyspace_, table_;
    std::vector<Part> parts_;
    bool is_whole_table_ = false;
};
using PlacePtr = std::shared_ptr<const Place>;

}  // namespace penumbra::sync
