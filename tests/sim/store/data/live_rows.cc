#include "sim/store/data/live_rows.h"

#include <algorithm>

#include "cql/types/value.h"
#include "sim/store/data/elements.h"

namespace penumbra::sim {

namespace {

using cql::TypeKind;

Bytes assemble(const cql::DataType& type, const std::vector<LiveCell>& cells) {
    if (!type.is_multi_cell()) return *cells.front()->second.value;
    std::vector<cql::Cell> elements(type.kind == TypeKind::udt ? type.elements.size() : 0);
    for (const auto* cell : cells) {
        if (type.kind == TypeKind::udt) {
            elements[load_be<std::uint16_t>(cell->first.data())] = cell->second.value;
            continue;
        }
        if (type.kind != TypeKind::list) elements.emplace_back(cell->first);
        if (type.kind != TypeKind::set) elements.push_back(cell->second.value);
    }
    return join(type, elements);
}

}  // namespace

LiveRows::LiveRows(const Table& table, const PartitionKey& key, PartitionPtr partition, std::int64_t seconds)
    : table_(table), seconds_(seconds) {
    static_row_.values = key.values(table);
    static_row_.values.resize(table.columns.size());
    static_row_.cells.resize(table.columns.size());
    static_row_.partition = std::move(partition);
    if (static_row_.partition)
        has_statics_ = fill(static_row_, static_row_.partition->statics, cql::ColumnKind::static_);
}

std::vector<LiveRow> LiveRows::rows(const RowFilter& wanted) const {
    std::vector<LiveRow> live;
    if (!static_row_.partition) return live;
    std::vector<const std::pair<const Clustering, StoredRow>*> chosen;
    for (const auto& entry : static_row_.partition->rows) {
        if (!wanted || wanted(entry.first)) chosen.push_back(&entry);
    }
    std::ranges::sort(chosen,
                      [&](const auto* a, const auto* b) { return compare_rows(table_, a->first, b->first) < 0; });
    live.reserve(chosen.size());
    for (const auto* entry : chosen) {
        const auto& [clustering, stored] = *entry;
        auto row = static_row_;
        const bool has_cells = fill(row, stored, cql::ColumnKind::regular);
        row.has_marker = stored.marker && stored.marker->is_live(seconds_);
        if (!has_cells && !row.has_marker) continue;
        row.clustering = &clustering;
        for (std::size_t i = 0; i < clustering.size(); ++i) row.values[table_.partition_key_size + i] = clustering[i];
        live.push_back(std::move(row));
    }
    return live;
}

bool LiveRows::fill(LiveRow& row, const StoredRow& stored, cql::ColumnKind kind) const {
    bool any = false;
    for (const auto& [name, stored_column] : stored.columns) {
        const auto* column = table_.column(name);
        if (column == nullptr || column->kind != kind) continue;
        const auto dropped = table_.dropped.find(name);
        const auto dropped_at = dropped == table_.dropped.end() ? Tombstone::kNone : dropped->second;
        const auto index = table_.index_of(*column);
        auto& cells = row.cells[index];
        for (const auto& entry : stored_column.cells) {
            if (entry.second.is_live(seconds_) && entry.second.timestamp > dropped_at) cells.push_back(&entry);
        }
        if (cells.empty()) continue;
        const auto& type = *column->type;
        if (type.kind == TypeKind::set || type.kind == TypeKind::map) {
            std::ranges::sort(cells, [&](LiveCell a, LiveCell b) {
                return cql::compare_values(*type.elements[0], a->first, b->first) < 0;
            });
        }
        row.values[index] = assemble(type, cells);
        any = true;
    }
    return any;
}

}  // namespace penumbra::sim
