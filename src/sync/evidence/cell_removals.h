#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "sync/evidence/key_only_rows.h"

namespace penumbra::sync {

/// The rows that a client's write may leave without cells, at once or when a TTL ends. A copy gives every row a marker,
/// so such a row may stay on one cluster only. RowWatch reads each one when it is due.
///
/// One scan stands for the rows of a table that are not recorded, in all scopes. In memory only: after a restart,
/// Observation::Kind::cell_removal names the tables to scan. Times are seconds of the wall clock. Any thread.
class CellRemovals {
  public:
    using TableName = KeyOnlyRows::TableName;

    explicit CellRemovals(std::size_t max_rows = capacities().cell_removals) : max_rows_(max_rows) {}

    /// A row that is recorded already keeps the earlier time. Rows that wait for a TTL get only half of the capacity.
    void add_row(routing::ScopeId scope, const TableName& table, RowKey row, std::int64_t due, std::int64_t now);
    void add_scan(const TableName& table, std::int64_t due);
    /// These two remove what is due. The caller adds it again if its read fails.
    std::vector<RowKey> take_rows(routing::ScopeId scope, const TableName& table, std::int64_t now, std::size_t most);
    bool take_scan(const TableName& table, std::int64_t now);

    struct Due {
        routing::ScopeId scope;  ///< of the row; a scan has the default scope
        TableName table;
        std::optional<std::int64_t> row, scan;  ///< the earliest of each
    };
    std::vector<Due> tables() const;
    void forget_if(const std::function<bool(routing::ScopeId, const TableName&)>& matches);
    /// Notified when something is due sooner than tables() has said.
    const Notifier& changed() const { return changed_; }

  private:
    using Schedule = std::multimap<std::int64_t, const RowKey*>;
    struct Table {
        std::map<RowKey, Schedule::iterator, KeyOnlyRows::KeyOrder> rows;
        Schedule by_time;  ///< one entry for each of `rows`
        std::optional<std::int64_t> scan;
    };

    void schedule_scan(const TableName& table, std::int64_t due);

    const std::size_t max_rows_;
    Notifier changed_;
    mutable std::mutex mutex_;  // guards the rest
    std::map<std::pair<routing::ScopeId, TableName>, Table> tables_;
    std::size_t size_ = 0;  ///< the rows of all tables
};

}  // namespace penumbra::sync
