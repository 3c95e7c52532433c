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
    std::set<routing::ClosedTable> all;
    for (const auto& views : unbuilt_) all.insert(views.begin(), views.end());
    if (surroundings_.tables_without_ddl) {
        for (auto& table : surroundings_.tables_without_ddl()) all.insert(std::move(table));
    }
    if (std::ranges::equal(all, book_.service.unready)) return false;
    book_.service.unready.assign(all.begin(), all.end());
    return true;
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
    auto asking = builds_[at]->unbuilt(adjuster_.whole_schema(side), matters, unbuilt_[at],
                                       Deadline::in(Shard::here().clock(), timeout));
    unbuilt_[at] = co_await std::move(asking);
    co_return see_pending_changes();
}

}  // namespace penumbra::control
