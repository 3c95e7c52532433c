#include "control/model/lifetimes.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

constexpr WallMicros kSecond = 1'000'000;

bool has_only_keys(const cql::Table& table) {
    return std::ranges::all_of(table.columns, [](const cql::ColumnDef& column) {
        return column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
    });
}

/// Past the limit of observations, one in the default scope stands for all scopes.
bool had_rows_without_cells(const cql::Table& table, const Migration& migration, const sync::Observations& observed) {
    return std::ranges::any_of(std::array{migration.id, routing::kDefaultScope}, [&](routing::ScopeId scope) {
        return observed.contains({sync::Observation::Kind::row_without_cells, table.keyspace, table.name, {}, scope});
    });
}

}  // namespace

std::vector<std::string> open_lifetimes(const cql::Schema& source, const Migration& migration,
                                        const routing::TenantColumns& tenant_column, const EndedRows::Tables& ended,
                                        const sync::Observations& observed, WallMicros now) {
    std::vector<std::string> open;
    const auto switched = source_known_until(migration);
    if (!switched) return open;
    for (const auto* table : sync::tables_in_scope(source, migration.scope, tenant_column)) {
        WallMicros until = 0;
        if (table->default_ttl > 0 && migration.copy.finished_at &&
            (has_only_keys(*table) || had_rows_without_cells(*table, migration, observed)))
            until = *migration.copy.finished_at + table->default_ttl * kSecond;
        if (const auto last = ended.find(table->cql_name()); last != ended.end())
            until = std::max(until, last->second + (last->second - *switched));
        if (until <= now) continue;
        open.push_back(fmt::format(
            "copied rows of {} may still expire on the source until {}, and the target cannot expire them by itself "
            "(their key has a TTL, or they have no row marker); after `complete` they would stay on the target",
            table->cql_name(), to_iso(until)));
    }
    return open;
}

std::string overdue_expiry(const Migration& migration, const sync::KeyOnlyRows& rows, WallMicros now) {
    if (!has_copied_markers(migration)) return {};
    const auto overdue = rows.overdue(migration.id, migration.last_switch->at, now);
    if (!overdue) return {};
    const auto& check = overdue->check;
    const auto table = overdue->table.first + "." + overdue->table.second;
    if (!source_known_until(migration))
        return fmt::format("the expiry of copied rows of {} waits until the source is verified", table);
    if (check.rows > 0)
        return fmt::format("the expiry of {} copied row{} of {} is overdue: {}", check.rows, check.rows == 1 ? "" : "s",
                           table, check.obstacle);
    return fmt::format(
        "the expiry of copied rows of {} may be overdue: {}", table,
        check.obstacle.empty() ? "a check takes over a minute; raise background.idle-rows-per-second" : check.obstacle);
}

}  // namespace penumbra::control
