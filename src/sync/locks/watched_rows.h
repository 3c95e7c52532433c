#pragma once

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "cql/types/token.h"

namespace penumbra::sync {

/// Some partitions, and for each whether a request has touched it. Any thread, once all are added.
class WatchedRows {
  public:
    void add(std::string_view keyspace, std::string_view table, cql::Token partition) {
        touched_.try_emplace({hash_of(keyspace, table), partition}, false);
    }

    /// Without a partition it touches the whole table. Returns whether any of that is watched.
    bool touch(std::string_view keyspace, std::string_view table, std::optional<cql::Token> partition) const {
        const auto hash = hash_of(keyspace, table);
        return touch(touched_.lower_bound({hash, partition.value_or(cql::kMinToken)}),
                     touched_.upper_bound({hash, partition.value_or(cql::kMaxToken)}));
    }
    bool touch_all() const { return touch(touched_.begin(), touched_.end()); }
    /// Requires that the partition was added.
    bool is_touched(std::string_view keyspace, std::string_view table, cql::Token partition) const {
        return touched_.at({hash_of(keyspace, table), partition});
    }

  private:
    using Flags = std::map<std::pair<std::size_t, cql::Token>, std::atomic<bool>>;

    static std::size_t hash_of(std::string_view keyspace, std::string_view table) {
        const std::hash<std::string_view> hash;
        return 31 * hash(keyspace) + hash(table);
    }
    static bool touch(Flags::iterator first, Flags::iterator end) {
        for (auto at = first; at != end; ++at) at->second.store(true, std::memory_order_relaxed);
        return first != end;
    }

    mutable Flags touched_;
};
using WatchedRowsPtr = std::shared_ptr<const WatchedRows>;

}  // namespace penumbra::sync
