#include "sim/store/data/partition.h"

#include <algorithm>
#include <tuple>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

/// Compares the first values of `row` with `prefix`, in the order of the values.
std::weak_ordering compare_prefix(const Table& table, const Clustering& row, const Clustering& prefix) {
    for (std::size_t i = 0; i < prefix.size(); ++i) {
        const auto order = cql::compare_values(*table.columns[table.partition_key_size + i].type, row[i], prefix[i]);
        if (order != 0) return order;
    }
    return std::weak_ordering::equivalent;
}

bool wins(const StoredCell& a, const StoredCell& b, bool is_counter) {
    // A deleted counter cell stays deleted, whatever the timestamps.
    if (is_counter && a.value.has_value() != b.value.has_value()) return !a.value;
    if (a.timestamp != b.timestamp) return a.timestamp > b.timestamp;
    // In a tie a tombstone wins, then an expiring cell, then the later expiry, then the greater value.
    const auto rank = [](const StoredCell& cell) {
        return std::tuple<bool, bool, std::int64_t, const cql::Cell&, std::int32_t>(
            !cell.value, cell.ends_at != StoredCell::kForever, cell.ends_at, cell.value, cell.ttl);
    };
    return rank(a) > rank(b);
}

void merge_row(StoredRow& into, const StoredRow& from, bool is_counter) {
    into.tombstone = std::max(into.tombstone, from.tombstone);
    if (from.marker) merge_marker(into, *from.marker);
    for (const auto& [name, column] : from.columns) {
        auto& target = into.columns[name];
        target.tombstone = std::max(target.tombstone, column.tombstone);
        for (const auto& [path, cell] : column.cells) merge(target, path, cell, is_counter);
    }
}

void erase_empty_columns(StoredRow& row) {
    std::erase_if(row.columns, [](const auto& entry) { return !entry.second.tombstone && entry.second.cells.empty(); });
}

/// `outer` is the newest tombstone of the partition and its ranges that contains the row.
void remove_covered(StoredRow& row, Tombstone outer) {
    if (row.tombstone.timestamp <= outer.timestamp) row.tombstone = {};
    const auto of_row = std::max(outer, row.tombstone).timestamp;
    if (row.marker && row.marker->timestamp <= of_row) row.marker.reset();
    for (auto& [name, column] : row.columns) {
        if (column.tombstone.timestamp <= of_row) column.tombstone = {};
        const auto of_column = std::max(of_row, column.tombstone.timestamp);
        if (of_column == Tombstone::kNone) continue;
        std::erase_if(column.cells, [&](const auto& entry) { return entry.second.timestamp <= of_column; });
    }
    erase_empty_columns(row);
}

void add_row_counters(StoredRow& update, const StoredRow& current) {
    for (auto& [name, column] : update.columns) {
        const auto stored = current.columns.find(name);
        if (stored == current.columns.end()) continue;
        auto& cell = column.cells.begin()->second;
        const auto& before = stored->second.cells.begin()->second;
        if (!cell.value || !before.value) continue;
        const auto sum = load_be<std::uint64_t>(cell.value->data()) + load_be<std::uint64_t>(before.value->data());
        cell.value = cql::encode_bigint(static_cast<std::int64_t>(sum));
        // The timestamp also serves as the logical clock of Cassandra's counter shards.
        cell.timestamp = std::max(cell.timestamp, before.timestamp + 1);
    }
}

void purge_tombstone(Tombstone& tombstone, std::int64_t before) {
    if (tombstone.deleted_at < before) tombstone = {};
}

void purge_row(StoredRow& row, std::int64_t seconds, std::int64_t before) {
    // The grace period of an expired cell counts from its write.
    const auto is_due = [&](const StoredCell& cell) {
        return !cell.is_live(seconds) && cell.ends_at - cell.ttl < before;
    };
    purge_tombstone(row.tombstone, before);
    if (row.marker && is_due(*row.marker)) row.marker.reset();
    for (auto& [name, column] : row.columns) {
        purge_tombstone(column.tombstone, before);
        std::erase_if(column.cells, [&](const auto& entry) { return is_due(entry.second); });
    }
    erase_empty_columns(row);
}

}  // namespace

bool RangeTombstone::contains(const Table& table, const Clustering& row) const {
    const auto low = compare_prefix(table, row, lower.prefix);
    const auto high = compare_prefix(table, row, upper.prefix);
    return (lower.inclusive ? low >= 0 : low > 0) && (upper.inclusive ? high <= 0 : high < 0);
}

Result<PartitionKey> PartitionKey::of(std::span<const Bytes> values) {
    const std::vector<BytesView> views(values.begin(), values.end());
    PartitionKey key;
    TRY(or_invalid(cql::append_partition_key(views, key.bytes)));
    if (key.bytes.empty()) return invalid("Key may not be empty");
    if (key.bytes.size() > UINT16_MAX) return invalid("Key length of {} is longer than maximum", key.bytes.size());
    key.token = cql::murmur3_token(key.bytes);
    return key;
}

std::vector<cql::Cell> PartitionKey::values(const Table& table) const {
    std::vector<cql::Cell> cells;
    const auto parts = cql::split_partition_key(bytes, table.partition_key_size);
    for (const auto part : parts.value()) cells.emplace_back(copy_of(part));
    return cells;
}

std::weak_ordering compare_rows(const Table& table, const Clustering& a, const Clustering& b) {
    for (std::size_t i = 0; i < a.size() && i < b.size(); ++i) {
        const auto& column = table.columns[table.partition_key_size + i];
        const auto order = cql::compare_values(*column.type, a[i], b[i]);
        if (order != 0) return column.descending ? 0 <=> order : order;
    }
    return a.size() <=> b.size();
}

void merge(StoredColumn& into, const Bytes& path, const StoredCell& cell, bool is_counter) {
    const auto [place, is_new] = into.cells.try_emplace(path, cell);
    if (!is_new && wins(cell, place->second, is_counter)) place->second = cell;
}

void merge_marker(StoredRow& into, const StoredCell& marker) {
    if (!into.marker || wins(marker, *into.marker, false)) into.marker = marker;
}

void merge(const Table& table, Partition& into, const Partition& from) {
    into.tombstone = std::max(into.tombstone, from.tombstone);
    for (const auto& [range, tombstone] : from.ranges) into.ranges[range] = std::max(into.ranges[range], tombstone);
    std::erase_if(into.ranges, [&](const auto& entry) { return entry.second.timestamp <= into.tombstone.timestamp; });
    merge_row(into.statics, from.statics, table.is_counter);
    remove_covered(into.statics, into.tombstone);
    for (const auto& [clustering, row] : from.rows) merge_row(into.rows[clustering], row, table.is_counter);

    const bool may_cover_any_row = from.tombstone || !from.ranges.empty();
    for (auto& [clustering, row] : into.rows) {
        if (!may_cover_any_row && !from.rows.contains(clustering)) continue;
        auto outer = into.tombstone;
        for (const auto& [range, tombstone] : into.ranges) {
            if (range.contains(table, clustering)) outer = std::max(outer, tombstone);
        }
        remove_covered(row, outer);
    }
    std::erase_if(into.rows, [](const auto& entry) { return entry.second.empty(); });
}

PartitionPtr merged(const Table& table, const PartitionPtr& a, const PartitionPtr& b) {
    if (!a || !b) return a ? a : b;
    if (a == b || *a == *b) return a;
    auto both = std::make_shared<Partition>(*a);
    merge(table, *both, *b);
    return both;
}

void add_counters(Partition& update, const Partition* current) {
    if (current == nullptr) return;
    add_row_counters(update.statics, current->statics);
    for (auto& [clustering, row] : update.rows) {
        const auto stored = current->rows.find(clustering);
        if (stored != current->rows.end()) add_row_counters(row, stored->second);
    }
}

void purge(const Table& table, Partition& partition, std::int64_t seconds) {
    if (table.tombstone_gc == "disabled") return;
    auto before = seconds - table.gc_grace_seconds;
    if (table.tombstone_gc == "immediate") before = seconds;
    if (table.tombstone_gc == "repair") before = seconds - table.propagation_delay;  // as if a repair had just ended
    purge_tombstone(partition.tombstone, before);
    std::erase_if(partition.ranges, [&](const auto& entry) { return entry.second.deleted_at < before; });
    purge_row(partition.statics, seconds, before);
    for (auto& [clustering, row] : partition.rows) purge_row(row, seconds, before);
    std::erase_if(partition.rows, [](const auto& entry) { return entry.second.empty(); });
}

}  // namespace penumbra::sim
