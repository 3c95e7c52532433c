#include "control/table_closer.h"

#include <algorithm>
#include <utility>

#include "control/readiness/readiness.h"
#include "cql/ddl/effect.h"
#include "cql/language/parser.h"

namespace penumbra::control {

TableCloser::TableCloser(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book,
                         const SchemaAdjuster& adjuster)
    : options_(options), surroundings_(surroundings), book_(book), adjuster_(adjuster) {
    for (const auto side : routing::kSides) {
        if (surroundings.readiness)
            builds_[static_cast<std::size_t>(side)].emplace(side, surroundings.readiness->probe(side));
    }
}

Task<Status> TableCloser::load() {
    constexpr std::size_t kMostInherited = 20'000;
    auto& record = book_.service;
    for (const auto& closed : record.unready)
        unbuilt_[closed.rows == routing::ClosedTable::Rows::on_target ? 1 : 0].push_back(closed);
    if (!surroundings_.others) co_return ok();
    // A leader announces the default scope while it has a change to apply. Without that the stored list is stale.
    // An unconfirmed DROP is not announced, and is harmless if stale.
    if (!surroundings_.others->awaits_journal(routing::kDefaultScope)) {
        std::erase_if(record.pending_ddl, [&record](const schema::OwedSchemaChange& change) {
            if (change.is_unconfirmed_drop()) return false;
            record.inherited_ddl.erase(change.at);
            return true;
        });
    }
    while (record.inherited_ddl.size() > kMostInherited) record.inherited_ddl.erase(record.inherited_ddl.begin());
    for (const auto& change : record.pending_ddl) record.inherited_ddl.insert(change.at);
    co_await surroundings_.pending_ddl->inherit(record.pending_ddl, record.inherited_ddl);
    removals_since_ = Shard::here().clock().wall_micros();
    const auto removals = record.removals;
    for (const auto& removal : removals) {
        removals_since_ = std::min(removals_since_, removal.at);
        AWAIT_OK(surroundings_.pending_ddl->adopt(removal));
    }
    co_return ok();
}

std::vector<schema::Removal> TableCloser::removals_to_store() const {
    // Otherwise this leader has every pending write, and hands the times over with them.
    if (!surroundings_.others || !surroundings_.others->awaits_any_journal()) return {};
    auto removals = surroundings_.pending_ddl->removals();
    std::erase_if(removals, [this](const auto& removal) { return removal.at < removals_since_; });
    return removals;
}

bool TableCloser::see_pending_changes() {
    auto& record = book_.service;
    if (book_.is_service_stored()) repeatable_.clear();
    for (const auto& change : record.pending_ddl) {
        if (!cql::ddl::removes_data(cql::parse(change.statement))) continue;
        if (auto closed = schema::closure_of(change)) repeatable_.insert(std::move(*closed));
    }
    auto all = repeatable_;
    for (const auto& views : unbuilt_) all.insert(views.begin(), views.end());
    for (auto& table : surroundings_.pending_ddl->closed_tables()) all.insert(std::move(table));
    std::vector<schema::OwedSchemaChange> pending;
    for (const auto side : routing::kSides) {
        for (auto& change : surroundings_.pending_ddl->list(side)) {
            change.id = 0;
            change.sent = nullptr;  // It contains passwords.
            const bool is_in_flight = std::exchange(change.in_flight, false);
            if (surroundings_.others && (!is_in_flight || change.is_unconfirmed_drop()))
                pending.push_back(std::move(change));
        }
    }
    std::ranges::stable_sort(pending, {}, &schema::OwedSchemaChange::at);
    auto removals = removals_to_store();
    if (std::ranges::equal(all, record.unready) && pending == record.pending_ddl && removals == record.removals)
        return false;
    record.removals = std::move(removals);
    record.unready.assign(all.begin(), all.end());
    record.pending_ddl = std::move(pending);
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
    const auto schema = adjuster_.whole_schema(side);
    auto asking = builds_[at]->unbuilt(schema, matters, unbuilt_[at], Deadline::in(Shard::here().clock(), timeout));
    unbuilt_[at] = co_await std::move(asking);
    co_return see_pending_changes();
}

}  // namespace penumbra::control
