#include "control/monitors/replica_doubts.h"

#include <charconv>
#include <cstdint>
#include <memory>
#include <utility>

#include "sync/evidence/recent_writes.h"
#include "sync/io/read_repair.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

KeyspaceRanges whole_keyspaces(const std::set<std::string>& keyspaces) {
    KeyspaceRanges ranges;
    for (const auto& keyspace : keyspaces) ranges[keyspace].add({});
    return ranges;
}

ReplicaRows replica_rows(const std::vector<const cql::Table*>& tables, const KeyspaceRanges& ranges) {
    sync::Extent::Tables repaired;
    sync::Extent::Tables unrepaired;
    for (const auto* table : tables) {
        if (const auto tokens = ranges.find(table->keyspace); tokens != ranges.end())
            (sync::repairs_on_read(*table) ? repaired : unrepaired)[{table->keyspace, table->name}] = tokens->second;
    }
    return {sync::Extent(std::move(repaired)), sync::Extent(std::move(unrepaired))};
}

bool doubt_lost_replicas(Book& book, const Migration& migration, routing::Side side, const cql::Schema& schema,
                         const KeyspaceRanges& ranges, const std::string& why) {
    auto tables = sync::tables_in_scope(schema, {}, {});
    std::erase_if(tables, [&](const cql::Table* one) { return !migration.scope.names(one->keyspace, one->name); });
    const auto rows = replica_rows(tables, ranges);
    if (!rows.repaired_on_read.empty()) book.note(migration.id, event::ReplicasLost{side, why, rows.repaired_on_read});
    if (!rows.unrepaired.empty())
        book.note(migration.id, event::ReplicasLost{side, why + std::string(kRepairByNodetool), rows.unrepaired, true});
    return !rows.empty();
}

bool is_long_sync_period(std::string_view setting) {
    // The other half of the window is for a slow disk.
    constexpr double kLongestMillis = sync::RecentWrites::kWindow * 1000.0 / 2;
    std::int64_t number = 0;
    const auto parsed = std::from_chars(setting.data(), setting.data() + setting.size(), number);
    const std::string_view unit(parsed.ptr, std::to_address(setting.end()));
    // An hour or a day is long in any case, so both count as minutes.
    const double millis_each = unit.empty() || unit == "ms" ? 1 : unit == "s" ? 1000 : 60'000;
    return static_cast<double>(number) * millis_each > kLongestMillis;
}

}  // namespace penumbra::control
