#include "sim/store/data/replica.h"

#include <utility>

namespace penumbra::sim {

Result<std::vector<PartitionKey>> Replica::keys(const Table& table, TokenRange range) {
    std::vector<PartitionKey> found;
    const auto stored = tables_.find(table.id);
    if (stored == tables_.end()) return found;
    const auto& partitions = stored->second;
    for (auto at = partitions.lower_bound({range.first, {}}); at != partitions.end() && at->first.token <= range.last;
         ++at)
        found.push_back(at->first);
    return found;
}

Result<PartitionPtr> Replica::read(const Table& table, const PartitionKey& key, const RowFilter& /*wanted*/) {
    return find(table.id, key);
}

PartitionPtr Replica::find(const cql::Uuid& table, const PartitionKey& key) const {
    const auto stored = tables_.find(table);
    if (stored == tables_.end()) return nullptr;
    const auto found = stored->second.find(key);
    return found == stored->second.end() ? nullptr : found->second;
}

void Replica::put(const cql::Uuid& table, const PartitionKey& key, PartitionPtr partition) {
    if (partition && !partition->empty()) {
        tables_[table][key] = std::move(partition);
    } else {
        tables_[table].erase(key);
    }
}

void Replica::apply(const Table& table, const PartitionKey& key, const Partition& update) {
    const auto before = find(table.id, key);
    auto after = before ? std::make_shared<Partition>(*before) : std::make_shared<Partition>();
    merge(table, *after, update);
    put(table.id, key, std::move(after));
}

void Replica::copy_table(const cql::Uuid& table, const Replica& other) {
    tables_.erase(table);
    if (const auto found = other.tables_.find(table); found != other.tables_.end()) tables_.insert(*found);
}

void Replica::keep_only(const Catalog& catalog) {
    std::erase_if(tables_, [&](const auto& entry) { return !catalog.table(entry.first); });
}

void Replica::purge(const Catalog& catalog, std::int64_t seconds) {
    for (const auto& table : catalog.user_tables()) {
        auto& partitions = tables_[table->id];
        for (auto& [key, partition] : partitions) {
            auto purged = std::make_shared<Partition>(*partition);
            sim::purge(*table, *purged, seconds);
            partition = std::move(purged);
        }
        std::erase_if(partitions, [](const auto& entry) { return entry.second->empty(); });
    }
}

}  // namespace penumbra::sim
