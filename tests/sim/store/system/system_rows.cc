#include "sim/store/system/system_rows.h"

#include <span>

#include "sim/store/data/elements.h"

namespace penumbra::sim {

void SystemRows::add(const Values& values) {
    std::vector<Bytes> key(table_.key_size());
    StoredRow row{.marker = StoredCell{.value = Bytes()}};
    for (const auto& [name, value] : values) {
        const auto* column = table_.column(name);
        if (column == nullptr) continue;
        if (column->position >= 0) {
            key[table_.index_of(*column)] = value;
            continue;
        }
        auto& cells = row.columns[column->name].cells;
        if (!column->type->is_multi_cell()) {
            cells[{}].value = value;
            continue;
        }
        const auto elements = split(*column->type, value);
        const bool is_map = column->type->kind == cql::TypeKind::map;
        for (std::size_t i = 0; i < elements.size(); i += is_map ? 2 : 1)
            cells[*elements[i]].value = is_map ? *elements[i + 1] : Bytes();
    }
    const auto partition = PartitionKey::of(std::span(key).first(table_.partition_key_size)).value();
    key.erase(key.begin(), key.begin() + static_cast<std::ptrdiff_t>(table_.partition_key_size));
    partitions_[partition].rows[key] = std::move(row);
}

Replica SystemRows::finish() && {
    Replica replica;
    for (auto& [key, partition] : partitions_)
        replica.put(table_.id, key, std::make_shared<const Partition>(std::move(partition)));
    return replica;
}

}  // namespace penumbra::sim
