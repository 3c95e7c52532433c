#include "sim/store/query/view_rows.h"

#include <algorithm>
#include <span>

#include "sim/store/data/live_rows.h"

namespace penumbra::sim {

namespace {

std::int64_t newest_timestamp(const LiveRow& row) {
    const auto& marker = row.partition->rows.at(*row.clustering).marker;
    auto newest = marker ? marker->timestamp : Tombstone::kNone;
    for (const auto& cells : row.cells) {
        for (const auto* cell : cells) newest = std::max(newest, cell->second.timestamp);
    }
    return newest;
}

void add_row(const Table& view, const Table& base, const LiveRow& row, Replica& rows) {
    std::vector<Bytes> key;
    StoredRow stored{.marker = StoredCell{.value = Bytes()}};
    for (const auto& column : view.columns) {
        const auto index = base.index_of(*base.column(column.name));
        if (column.kind == cql::ColumnKind::regular) {
            for (const auto* cell : row.cells[index]) stored.columns[column.name].cells.insert(*cell);
        } else if (row.values[index]) {
            key.push_back(*row.values[index]);
        } else {
            return;
        }
    }
    const auto partition_key = PartitionKey::of(std::span(key).first(view.partition_key_size));
    if (!partition_key) return;  // an empty value cannot be a partition key
    Partition update;
    update.rows[Clustering(key.begin() + static_cast<std::ptrdiff_t>(view.partition_key_size), key.end())] = stored;
    rows.apply(view, partition_key.value(), update);
}

}  // namespace

Result<Replica> view_rows(const Table& view, const Context& context) {
    const auto base = context.catalog.table(view.keyspace, view.base);
    auto oldest_shown = context.is_built(view.created_at) ? Tombstone::kNone : view.created_at;
    if (view.created_at < context.views_lost_at) oldest_shown = context.views_lost_at;
    Replica rows;
    TRY(const auto keys, context.storage.keys(*base, {}));
    for (const auto& key : keys) {
        TRY(const auto partition, context.storage.read(*base, key, {}));
        for (const auto& row : LiveRows(*base, key, partition, context.options.seconds()).rows({})) {
            if (newest_timestamp(row) >= oldest_shown) add_row(view, *base, row, rows);
        }
    }
    return rows;
}

}  // namespace penumbra::sim
