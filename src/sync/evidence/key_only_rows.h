#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/capacities.h"
#include "routing/phase.h"
#include "runtime/notifier.h"
#include "sync/evidence/inserted_rows.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// The keys of the rows that may have a hidden TTL (see RowMarkers), and when RowWatch last checked them. In memory
/// only: after a restart, Observation::Kind::key_only_rows names the tables to list again. Any thread.
///
/// A scope's table is *unlisted* while it may have such rows that are not recorded here. A scan lists it. Times are
/// microseconds of the wall clock.
class KeyOnlyRows {
  public:
    using TableName = std::pair<std::string, std::string>;  ///< keyspace and table
    struct KeyOrder {
        bool operator()(const RowKey& one, const RowKey& other) const;
    };

    /// Most obstacles of a check pass within this time, such as a pending write or a change of phase.
    static constexpr std::int64_t kPassingMicros = 10'000'000;

    explicit KeyOnlyRows(std::size_t max_keys = capacities().key_only_rows) : max_keys_(max_keys) {}

    /// A marker whose TTL on one cluster is not the application's. It stays one until the row ends or is INSERTed
    /// again.
    struct Guess {
        routing::Side side = routing::Side::target;
        std::int64_t timestamp = 0;  ///< of a repair's marker. The guess of a copy or a scan replaces no other.
    };

    /// Returns the keys that do not fit. The table is then unlisted.
    std::vector<RowKey> add(routing::ScopeId scope, const TableShape& shape, std::vector<RowKey> keys, std::int64_t now,
                            std::optional<Guess> guess = std::nullopt);
    void remove(routing::ScopeId scope, const TableShape& shape, const std::vector<RowKey>& keys);
    /// In token order, by the Side on which the rows have to end. That is `copied` for rows that are no known guess.
    /// If the table has got other key columns, it has no keys and is unlisted. It forgets the rows of inserted().
    std::array<std::vector<RowKey>, 2> keys(routing::ScopeId scope, const TableShape& shape, routing::Side copied);
    std::optional<Guess> guess_of(routing::ScopeId scope, const TableShape& shape, const RowKey& key) const;
    /// True also if the table is unlisted.
    bool may_have_guesses(routing::ScopeId scope, const TableName& table, routing::Side side) const;
    bool may_have_rows(routing::ScopeId scope, const TableName& table) const {
        return has_keys(scope, table) || is_unlisted(scope, table);
    }
    /// When a repair last guessed a marker in the table, or 0.
    std::int64_t repaired_at(routing::ScopeId scope, const TableName& table) const;
    InsertedRows& inserted() { return inserted_; }
    bool has_keys(routing::ScopeId scope, const TableName& table) const;

    void set_unlisted(routing::ScopeId scope, const TableName& table, std::int64_t now);
    bool is_unlisted(routing::ScopeId scope, const TableName& table) const;
    /// Call it before a scan that adds all rows. Its Check lists the table, unless keys were left out meanwhile.
    void begin_listing(routing::ScopeId scope, const TableName& table);

    struct Summary {
        routing::ScopeId scope;
        TableName table;
        std::size_t keys = 0;
        bool is_unlisted = false;
    };
    /// The tables that have keys or are unlisted.
    std::vector<Summary> tables() const;
    /// Notified when a table has got keys or has become unlisted.
    const Notifier& changed() const { return changed_; }
    void forget_if(const std::function<bool(routing::ScopeId, const TableName&)>& matches);

    enum class Method : std::uint8_t { keys, scan };
    struct Check {
        std::int64_t began_at = 0;
        std::string obstacle = {};  ///< why the check failed, or why expired rows stay; empty if none do
        std::uint64_t rows = 0;     ///< that are known to have expired, and stay
    };
    void note(routing::ScopeId scope, const TableName& table, Method method, Check check);

    struct Overdue {
        TableName table;
        Check check;  ///< `began_at` is that of the last check without an obstacle
    };
    /// The tables in which an expired row may have stayed for a minute, or for a few seconds with a known obstacle.
    /// Time before `since` does not count.
    std::vector<Overdue> overdue(routing::ScopeId scope, std::int64_t since, std::int64_t now) const;

  private:
    enum class Listing : std::uint8_t { done, needed, running };
    struct Rows {
        std::map<RowKey, std::optional<Guess>, KeyOrder> keys;
        std::vector<cql::ColumnDef> key_columns;  ///< by which `keys` are encoded
        Listing listing = Listing::done;
        std::int64_t repaired_at = 0;
        std::array<Check, 2> checks;  ///< by Method

        bool needs(Method method) const { return method == Method::keys ? !keys.empty() : listing != Listing::done; }
        Check& check(Method method) { return checks[static_cast<std::size_t>(method)]; }
        void set_unlisted(std::int64_t now);
    };

    const Rows* find(routing::ScopeId scope, const TableName& table) const;
    /// Drops the keys of a table that had other key columns.
    Rows& rows_of(routing::ScopeId scope, const TableShape& shape);

    bool take_inserted(const TableShape& shape, const RowKey& key);

    const std::size_t max_keys_;
    InsertedRows inserted_;
    Notifier changed_;
    mutable std::mutex mutex_;  // guards the rest
    std::map<routing::ScopeId, std::map<TableName, Rows>> scopes_;
    std::size_t size_ = 0;  ///< the keys of all scopes
};

}  // namespace penumbra::sync
