#include "control/table_closer.h"

#include <algorithm>

#include "control/readiness/readiness.h"

namespace penumbra::control {

TableCloser::TableCloser(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book,
                         const SchemaAdjuster& adjuster)
    : options_(options), surroundings_(surroundings), book_(book), adjuster_(adjuster) {
    for (const auto side : routing::kSides) {
        if (surroundings.readiness)
            builds_[static_cast<std::size_t>(side)].emplace(side, surroundings.readiness->probe(side));
    }
}

void TableCloser::load() {
    for (const auto& closed : book_.service.unready)
        unbuilt_[closed.rows == routing::ClosedTable::Rows::on_target ? 1 : 0].push_back(closed);
}

bool TableCloser::see_pending_changes() {
    for (const auto side : routing::kSides) {
        if (surroundings_.await_older_ddl) surroundings_.await_older_ddl(side, awaits_changes(side));
    }
    std::set<routing::ClosedTable> all;
    for (const auto& views : unbuilt_) all.insert(views.begin(), views.end());
    if (surroundings_.tables_without_ddl) {
        for (auto& table : surroundings_.tables_without_ddl()) all.insert(std::move(table));
    }
    if (std::ranges::equal(all, book_.service.unready)) return false;
    book_.service.unready.assign(all.begin(), all.end());
    return true;
}

bool TableCloser::awaits_changes(routing::Side side) const {
    if (unbuilt_[static_cast<std::size_t>(side)].empty()) return false;
    // A leader announces the default scope while it has a pending schema change.
    if (!surroundings_.others || !surroundings_.others->awaits_journal(routing::kDefaultScope)) return false;
    // A journal is abandoned only while both clusters are up. The operator may have given up the other one.
    const auto other = routing::other(side);
    const bool has_failed_over = std::ranges::any_of(book_.all(), [side](const auto& one) {
        return one.second.sync.failed_over_at && routing::primary_of(one.second.phase) == side;
    });
    return surroundings_.cluster(other).is_up() || (!has_failed_over && !book_.cluster(other).is_retired);
}

Task<bool> TableCloser::see_builds(routing::Side side, std::vector<routing::ScopeId> arriving, Nanos timeout) {
    const auto at = static_cast<std::size_t>(side);
    const auto turn = co_await looks_[at].take(SIZE_MAX);
    for (const auto& [id, migration] : book_.all()) {
        if (migration.sync.failed_over_at && routing::primary_of(migration.phase) == side) arriving.push_back(id);
    }
    if (!builds_[at] || !surroundings_.cluster(side).is_up() || (arriving.empty() && unbuilt_[at].empty()))
        co_return false;
    const std::function<bool(const cql::Table&)> matters = [&](const cql::Table& base) {
        return std::ranges::any_of(arriving, [&](routing::ScopeId id) {
            return book_.find(id) && book_.find(id)->scope.moves(base, options_.tenant_column);
        });
    };
    const auto schema = adjuster_.whole_schema(side);
    auto asking = builds_[at]->unbuilt(schema, matters, unbuilt_[at], Deadline::in(Shard::here().clock(), timeout));
    auto closed = co_await std::move(asking);
    if (schema && awaits_changes(side)) {
        for (const auto& stored : unbuilt_[at]) {
            const auto* table = schema->table(stored.keyspace, stored.table);
            const bool is_build = !stored.indexed_column.empty() || (table && table->is_view);
            if (!is_build && std::ranges::count(closed, stored) == 0) closed.push_back(stored);
        }
    }
    unbuilt_[at] = std::move(closed);
    co_return see_pending_changes();
}

}  // namespace penumbra::control
