#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "cql/types/cell.h"
#include "cql/types/token.h"
#include "sim/store/catalog.h"

/// What a replica stores for one partition. A write has the same form, and merge() applies it. merge() is commutative
/// and idempotent, so replicas that receive the same writes agree, whatever the order.
namespace penumbra::sim {

/// The deletion of everything in its scope that was written at or before `timestamp`.
struct Tombstone {
    static constexpr std::int64_t kNone = INT64_MIN;

    std::int64_t timestamp = kNone;
    std::int64_t deleted_at = 0;  ///< seconds of the server's clock; gc_grace_seconds count from here

    explicit operator bool() const { return timestamp != kNone; }
    auto operator<=>(const Tombstone&) const = default;
};

struct StoredCell {
    static constexpr std::int64_t kForever = INT64_MAX;

    std::int64_t timestamp = 0;
    cql::Cell value;                  ///< null: the cell is a tombstone
    std::int64_t ends_at = kForever;  ///< seconds: when it expires, or when it was deleted
    std::int32_t ttl = 0;

    bool is_live(std::int64_t seconds) const { return value && seconds < ends_at; }
    bool operator==(const StoredCell&) const = default;
};

/// A plain column has one cell, with an empty path. The path of an element is the set's element, the map's key, the
/// number of the field, or a position in the list.
struct StoredColumn {
    Tombstone tombstone;
    std::map<Bytes, StoredCell> cells;

    bool operator==(const StoredColumn&) const = default;
};

struct StoredRow {
    Tombstone tombstone;
    std::optional<StoredCell> marker;  ///< written by INSERT; keeps a row without values alive
    ByName<StoredColumn> columns;

    bool empty() const { return !tombstone && !marker && columns.empty(); }
    bool operator==(const StoredRow&) const = default;
};

using Clustering = std::vector<Bytes>;

/// Bounds follow the order of the values, also in a descending column.
struct RangeTombstone {
    struct Bound {
        Clustering prefix;  ///< empty: no bound
        bool inclusive = true;
        auto operator<=>(const Bound&) const = default;
    };
    Bound lower;
    Bound upper;

    bool contains(const Table& table, const Clustering& row) const;
    auto operator<=>(const RangeTombstone&) const = default;
};

struct Partition {
    Tombstone tombstone;
    std::map<RangeTombstone, Tombstone> ranges;
    StoredRow statics;
    std::map<Clustering, StoredRow> rows;  ///< in the order of their bytes; readers sort them by type

    bool empty() const { return !tombstone && ranges.empty() && statics.empty() && rows.empty(); }
    bool operator==(const Partition&) const = default;
};
/// Null stands for an empty partition.
using PartitionPtr = std::shared_ptr<const Partition>;

/// Sorts as the ring does.
struct PartitionKey {
    cql::Token token;
    Bytes bytes;

    static Result<PartitionKey> of(std::span<const Bytes> values);
    std::vector<cql::Cell> values(const Table& table) const;
    auto operator<=>(const PartitionKey&) const = default;
};

/// One write to one partition. The live cells of a counter table hold increments until add_counters().
struct Mutation {
    TablePtr table;
    PartitionKey key;
    Partition update;
};

/// The order of two rows in a partition.
std::weak_ordering compare_rows(const Table& table, const Clustering& a, const Clustering& b);

/// Keeps the cell that wins by Cassandra's rules.
void merge(StoredColumn& into, const Bytes& path, const StoredCell& cell, bool is_counter);
void merge_marker(StoredRow& into, const StoredCell& marker);
/// Also removes what the tombstones of either side cover.
void merge(const Table& table, Partition& into, const Partition& from);
PartitionPtr merged(const Table& table, const PartitionPtr& a, const PartitionPtr& b);

/// Replaces each increment in `update` by the counter's new value, which can then be merged any number of times.
void add_counters(Partition& update, const Partition* current);

/// Removes the tombstones and expired cells whose gc_grace_seconds have passed, or that `tombstone_gc` lets go.
void purge(const Table& table, Partition& partition, std::int64_t seconds);

}  // namespace penumbra::sim
